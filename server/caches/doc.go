// Package caches holds the state for client-side caching (CLIENT TRACKING): which keys each client has
// read (Table), and which prefixes it subscribes to in broadcast mode (Prefixes). The server sends the
// invalidation messages.
package caches
