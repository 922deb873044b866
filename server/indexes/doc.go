// Package indexes maintains search indexes over the keys of database 0 and implements the FT.*
// commands.
//
// A [Set] reindexes keys as they change and runs queries in time slices, between which other clients
// are served. It runs on the server's event loop. The index data structures and the query engine are in
// package search, which is independent of the keyspace and of clients.
package indexes
