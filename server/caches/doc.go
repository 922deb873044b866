// Package caches knows what clients with CLIENT TRACKING may have cached: which keys they have read
// (Table), and of which prefixes they want to hear everything (Prefixes). Who tells them is the server.
package caches
