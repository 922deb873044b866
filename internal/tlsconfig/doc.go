// Package tlsconfig makes TLS out of files of certificates and keys, and follows the files
// when they change.
//
//	id, err := tlsconfig.Open(files)
//	nc, err = id.Greet(ctx, nc)    // the handshake of a connection that was accepted
//	dial = id.Dialer(dial)         // connects to servers whose certificate our CA signed
//	changed, err := id.Refresh()   // now and then: the old ones stay in use if the new ones are bad
//
// As in Redis, a certificate is valid if our CA signed it, whatever name it carries: nodes
// are known by addresses that change. The package knows no RESP and no configuration.
package tlsconfig
