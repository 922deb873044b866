package peerconn

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Sentinels with a cluster-secret start every peer connection with:
//
//	SENTINEL RAFT PROVE <name> [<name> ...]   fingerprints of the dialer's keys
//	<name>                                     reply: a key that both sides have
//
// The connection then upgrades to mutual TLS. Each side presents a certificate derived from that key
// and accepts no other. A normal client session starts inside TLS. An error reply means that there is
// no common key, and the connection is not upgraded.

// SubProve is the subcommand of SENTINEL RAFT that authenticates a connection.
const SubProve = "PROVE"

// authenticatedConn is a connection that is mutually authenticated with a shared key.
type authenticatedConn struct {
	net.Conn
	key string // key fingerprint
}

// NetConn returns the underlying connection.
func (c authenticatedConn) NetConn() net.Conn { return c.Conn }

// AuthenticatedKey returns the fingerprint of the key that authenticated conn, or "".
func AuthenticatedKey(conn net.Conn) string {
	if c, ok := conn.(authenticatedConn); ok {
		return c.key
	}
	if c, ok := conn.(*tls.Conn); ok && len(c.ConnectionState().VerifiedChains) > 0 {
		return certificateKey
	}
	return ""
}

// ErrUnauthenticated means that a peer has none of the accepted keys and is ignored.
var ErrUnauthenticated = errors.New("the peer did not authenticate with the cluster-secret")

// errNoCommonKey is the reply to PROVE if the two sides share no key.
const errNoCommonKey = "NOSECRET this sentinel has no such cluster-secret"

// Dialer wraps dial for peer connections, authenticating them with the cluster-secret if the peer
// supports it.
func (t *Transport) Dialer(dial client.DialFunc) client.DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		upgraded, err := t.authenticate(ctx, conn)
		if err == nil && AuthenticatedKey(upgraded) == "" && !t.cfg.Policy.AllowsUnauthenticated(addr, t.cfg.Options().Password != "") {
			err = ErrUnauthenticated
		}
		if err != nil {
			conn.Close()
			return nil, err
		}
		return upgraded, nil
	}
}

// authenticate runs the dialer's side of SENTINEL RAFT PROVE.
func (t *Transport) authenticate(ctx context.Context, conn net.Conn) (net.Conn, error) {
	keys := *t.cfg.Keys.Load()
	cmd := []any{"SENTINEL", "RAFT", SubProve}
	for _, k := range keys {
		if k.tls != nil {
			cmd = append(cmd, k.fingerprint)
		}
	}
	if len(cmd) > 3 {
		v, err := client.New(conn, resp.ReaderLimits{BytesMax: 1024, ElemsMax: 1, DepthMax: 1}).Do(ctx, cmd...)
		if err == nil {
			return upgradeToTLS(ctx, conn, findKey(keys, v.Text()), tls.Client)
		}
		if !IsReply(err) || !isProveUnsupported(err.Error()) {
			return nil, err
		}
	}
	if _, ok := conn.(*tls.Conn); ok && findKey(keys, certificateKey) != nil {
		return authenticatedConn{conn, certificateKey}, nil // the dialer has verified the certificate
	}
	if keys.Required() {
		return nil, ErrUnauthenticated
	}
	return conn, nil
}

// isProveUnsupported reports whether an error reply to PROVE indicates an older version, a Redis
// Sentinel or no common key, rather than a connection problem.
func isProveUnsupported(reply string) bool {
	for _, prefix := range []string{"ERR unknown", "ERR Unknown", "ERR wrong number", "NOAUTH", "NOPERM", "NOSECRET"} {
		if strings.HasPrefix(reply, prefix) {
			return true
		}
	}
	return false
}

// upgradeToTLS performs the mutual TLS handshake. side is tls.Client or tls.Server.
func upgradeToTLS(ctx context.Context, conn net.Conn, key *authKey, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	if key == nil || key.tls == nil {
		return nil, ErrWrongProof
	}
	c := side(conn, key.tls)
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return authenticatedConn{c, key.fingerprint}, conn.SetDeadline(time.Time{})
}

// HandleProof serves SENTINEL RAFT PROVE. args starts with PROVE, and buffered holds any bytes already
// read past the command. The caller must flush its output first and continue on the returned
// connection. On error, conn is closed.
func (t *Transport) HandleProof(ctx context.Context, conn net.Conn, args [][]byte, buffered []byte) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	keys := *t.cfg.Keys.Load()
	var common *authKey
	for _, name := range args[1:] {
		if k := findKey(keys, string(name)); common == nil && k != nil && k.tls != nil {
			common = k
		}
	}
	var w resp.Writer
	if common == nil {
		w.Error(errNoCommonKey)
	} else {
		w.BulkString(common.fingerprint)
	}
	_ = conn.SetWriteDeadline(time.Now().Add(connectTimeout))
	if _, err := conn.Write(w.Buf); err != nil {
		conn.Close()
		return nil, err
	}
	next := conn
	if len(buffered) > 0 {
		next = prefixedConn{conn, io.MultiReader(bytes.NewReader(bytes.Clone(buffered)), conn)}
	}
	if common == nil {
		return next, conn.SetDeadline(time.Time{})
	}
	upgraded, err := upgradeToTLS(ctx, next, common, tls.Server)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return upgraded, nil
}
