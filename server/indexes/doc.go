// Package indexes keeps the indexes over the keys of database 0, and has the commands FT.*.
//
// A [Set] reads the documents of keys that change, and answers queries in slices, between which other
// clients are served. It runs on the server's loop. What an index holds, and how a query finds its
// documents, is the work of package search, which knows neither keys nor clients.
package indexes
