package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Identity holds this process's certificates and trusted CAs. It is safe for concurrent use.
type Identity struct {
	files   Files
	current atomic.Pointer[loadedConfig]

	mu        sync.Mutex // guards the fields below, which suppress duplicate log lines
	lastError string     // last reload error logged
	urgency   int        // certificate expiry warning level at the last check
}

// Open loads the certificates, keys and CAs that f names.
func Open(f Files) (*Identity, error) {
	m, err := f.load()
	if err != nil {
		return nil, err
	}
	id := &Identity{files: f}
	id.current.Store(m)
	return id, nil
}

// Remarks describes the settings and file contents that are ignored.
func (id *Identity) Remarks() []string { return id.current.Load().warnings }

// Refresh reloads the files if any has changed. On error it keeps the current configuration and the
// next call retries, since the certificate and key may be in the middle of an update.
func (id *Identity) Refresh() (changed bool, err error) {
	old := id.current.Load()
	if !old.isOutdated() {
		return false, nil
	}
	m, err := id.files.load()
	if err != nil {
		return false, err
	}
	if now := time.Now(); m.expires.Before(now) && old.expires.After(now) {
		return false, fmt.Errorf("a new certificate expired on %s", m.expires.UTC().Format(time.DateTime))
	}
	id.current.Store(m)
	return true, nil
}

// CheckAsPeer returns an error if a peer with the same settings would reject our certificates.
func (id *Identity) CheckAsPeer() error { return id.current.Load().peerErr }

// ValidFrom returns when our server certificate becomes valid.
func (id *Identity) ValidFrom() time.Time { return id.current.Load().validFrom }

// Expires returns when the first of our certificates expires.
func (id *Identity) Expires() time.Time { return id.current.Load().expires }

const handshakeTimeout = 10 * time.Second

// Greet performs the server side of the TLS handshake. It closes nc on failure.
func (id *Identity) Greet(ctx context.Context, nc net.Conn) (net.Conn, error) {
	tlsConn := tls.Server(nc, id.current.Load().server)
	err := handshakeWithTimeout(ctx, tlsConn)
	if err == nil {
		return tlsConn, nil
	}
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		rejectPlaintext(plain)
	}
	nc.Close()
	return nil, err
}

func handshakeWithTimeout(ctx context.Context, tlsConn *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	return tlsConn.HandshakeContext(ctx)
}

// Dial is a function that opens a connection, like net.Dialer.DialContext.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// Dialer wraps dial with TLS. Callers that retry use a [Pacer] instead.
func (id *Identity) Dialer(dial Dial) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		return Connect(ctx, dial, network, addr, id.ClientConfig(addr))
	}
}

// ClientConfig returns the current configuration for a connection to addr.
func (id *Identity) ClientConfig(addr string) *tls.Config {
	conf := id.current.Load().client.Clone()
	conf.ServerName, _, _ = net.SplitHostPort(addr) // for SNI
	if conf.ClientSessionCache != nil {
		conf.ClientSessionCache = addrSessionCache{conf.ClientSessionCache, addr}
	}
	return conf
}

// CheckUsable returns an error if peers would reject the certificate now. If the process dials its peers with
// TLS, its CAs must cover the deployment's certificates; otherwise they may be meant for client certificates
// only. A nil Identity passes.
func (id *Identity) CheckUsable(dialsPeers bool) error {
	switch {
	case id == nil:
	case id.Expires().Before(time.Now()):
		return fmt.Errorf("the TLS certificate %s expired on %s, so peers would reject it", id.files.Cert, id.Expires().UTC().Format(time.DateTime))
	case time.Until(id.ValidFrom()) > time.Minute: // the issuer's clock may be a little ahead
		return fmt.Errorf("the TLS certificate %s is not valid before %s, so peers would reject it", id.files.Cert, id.ValidFrom().UTC().Format(time.DateTime))
	case dialsPeers:
		return id.CheckAsPeer()
	}
	return nil
}
