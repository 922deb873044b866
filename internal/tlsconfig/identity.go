package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Identity has the certificates that this process shows to others, and those that it trusts. Safe for
// concurrent use.
type Identity struct {
	files Files
	now   atomic.Pointer[material]

	mu     sync.Mutex // guards what Renew and Warn have told
	failed string     // why changed files could not be used
	urgent int        // of the last warning about expiry
}

// Open reads the files.
func Open(f Files) (*Identity, error) {
	m, err := f.read()
	if err != nil {
		return nil, err
	}
	id := &Identity{files: f}
	id.now.Store(m)
	return id, nil
}

// Remarks are what the files and lists say and has no effect.
func (id *Identity) Remarks() []string { return id.now.Load().remarks }

// Refresh reads the files again if one of them has changed. On an error all stays as it
// was: certificate and key may have been caught between two writes, and the next call
// tries again.
func (id *Identity) Refresh() (changed bool, err error) {
	old := id.now.Load()
	if !slices.ContainsFunc(old.read, func(s stamp) bool { return stampOf(s.path) != s }) {
		return false, nil
	}
	m, err := id.files.read()
	if err != nil {
		return false, err
	}
	if now := time.Now(); m.expires.Before(now) && old.expires.After(now) {
		return false, fmt.Errorf("a certificate in them expired on %s", m.expires.UTC().Format(time.DateTime))
	}
	id.now.Store(m)
	return true, nil
}

// Expires returns when the first of our certificates expires.
func (id *Identity) Expires() time.Time { return id.now.Load().expires }

// handshakeTimeout is how long the other side may take.
const handshakeTimeout = 10 * time.Second

// Greet does the handshake of a connection that was accepted. It closes nc if that comes to
// nothing.
func (id *Identity) Greet(ctx context.Context, nc net.Conn) (net.Conn, error) {
	secure := tls.Server(nc, id.now.Load().server)
	err := shake(ctx, secure)
	if err == nil {
		return secure, nil
	}
	var plain tls.RecordHeaderError
	if errors.As(err, &plain) {
		turnAway(plain)
	}
	nc.Close()
	return nil, err
}

func shake(ctx context.Context, secure *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	return secure.HandshakeContext(ctx)
}

// Dial is how connections are made.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// Dialer makes dial speak TLS.
func (id *Identity) Dialer(dial Dial) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conf := id.now.Load().client.Clone()
		conf.ServerName, _, _ = net.SplitHostPort(addr) // for SNI
		if conf.ClientSessionCache != nil {
			conf.ClientSessionCache = sessionsOf{conf.ClientSessionCache, addr}
		}
		return Connect(ctx, dial, network, addr, conf)
	}
}
