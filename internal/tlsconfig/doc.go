// Package tlsconfig builds TLS configurations from certificate and key files, and reloads them when the
// files change.
//
//	id, err := tlsconfig.Open(files)
//	nc, err = id.Greet(ctx, nc)     // server side of an accepted connection
//	dial = id.Dialer(dial)          // verifies servers against the configured CAs
//	changed, err := id.Refresh()    // call periodically; keeps the old certificates on error
//
// As in Redis, any certificate signed by a configured CA is accepted without host name verification,
// because node addresses change. The package does not parse RESP or configuration directives.
package tlsconfig
