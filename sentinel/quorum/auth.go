package quorum

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"slices"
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

const subProve = "PROVE"

// IsProof reports whether args, starting with SENTINEL, is SENTINEL RAFT PROVE. The command must be
// allowed before AUTH, because a sentinel sends its password only to an authenticated peer.
func IsProof(args [][]byte) bool {
	return len(args) > 3 && strings.EqualFold(string(args[1]), "RAFT") && strings.EqualFold(string(args[2]), subProve)
}

// authenticatedConn is a connection that is mutually authenticated with a shared key.
type authenticatedConn struct {
	net.Conn
	key string // key fingerprint
}

// NetConn returns the underlying connection.
func (c authenticatedConn) NetConn() net.Conn { return c.Conn }

// authenticatedKey returns the fingerprint of the key that authenticated conn, or "".
func authenticatedKey(conn net.Conn) string {
	if c, ok := conn.(authenticatedConn); ok {
		return c.key
	}
	if c, ok := conn.(*tls.Conn); ok && len(c.ConnectionState().VerifiedChains) > 0 {
		return certificateKey
	}
	return ""
}

// errUnauthenticated means that a peer has none of the accepted keys and is ignored.
var errUnauthenticated = errors.New("the peer did not authenticate with the cluster-secret")

// errNoCommonKey is the reply to PROVE if the two sides share no key.
const errNoCommonKey = "NOSECRET this sentinel has no such cluster-secret"

// Dialer wraps dial for peer connections, authenticating them with the cluster-secret if the peer
// supports it.
func (q *Quorum) Dialer(dial client.DialFunc) client.DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		upgraded, err := q.authenticate(ctx, conn)
		if err == nil && authenticatedKey(upgraded) == "" && !q.allowsUnauthenticated(addr) {
			err = errUnauthenticated
		}
		if err != nil {
			conn.Close()
			return nil, err
		}
		return upgraded, nil
	}
}

// allowsUnauthenticated reports whether a peer at addr that has not proved the cluster-secret may
// receive this sentinel's password and be counted as a Redis Sentinel. An address known only from hello
// messages does not qualify: while a secret is rolled out, those are unsigned and could be forged.
func (q *Quorum) allowsUnauthenticated(addr string) bool {
	// Allow any peer if this sentinel has no password to leak and its cluster is still bootstrapping,
	// because bootstrap must discover Redis Sentinels too.
	harmless := q.cfg.Options().Password == "" && !q.readMeta().Ready
	q.mu.Lock()
	defer q.mu.Unlock()
	if harmless || q.keys[0].stored == "" || slices.Contains(q.priorAddrs, addr) {
		return true
	}
	return q.node != nil && slices.ContainsFunc(q.node.configuration(), func(m member) bool {
		p := q.peers[myIDOf(m.ID)]
		return m.Addr == addr || p != nil && p.handshake.Addr == addr
	})
}

// authenticate runs the dialer's side of SENTINEL RAFT PROVE.
func (q *Quorum) authenticate(ctx context.Context, conn net.Conn) (net.Conn, error) {
	q.mu.Lock()
	keys, authRequired := q.keys, q.authRequiredLocked()
	q.mu.Unlock()
	cmd := []any{"SENTINEL", "RAFT", subProve}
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
		if !isReply(err) || !isProveUnsupported(err.Error()) {
			return nil, err
		}
	}
	if _, ok := conn.(*tls.Conn); ok && findKey(keys, certificateKey) != nil {
		return authenticatedConn{conn, certificateKey}, nil // the dialer has verified the certificate
	}
	if authRequired {
		return nil, errUnauthenticated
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
		return nil, errWrongProof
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
func (q *Quorum) HandleProof(ctx context.Context, conn net.Conn, args [][]byte, buffered []byte) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	q.mu.Lock()
	keys := q.keys
	q.mu.Unlock()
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

// Credits reports whether conn is sufficiently authenticated to act as the sentinel with the given
// myid.
func (q *Quorum) Credits(conn net.Conn, id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.acceptsPeerLocked(authenticatedKey(conn), id)
}

// Hello messages need a MAC because any client with Pub/Sub access to a data node can read or publish
// them.

// helloMAC returns the truncated HMAC of a hello message.
func (k *authKey) helloMAC(text string) string {
	mac := hmac.New(sha256.New, k.helloKey)
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// SignHello returns the MAC for an outgoing hello message, or "" while there may be peers that cannot
// parse it.
func (q *Quorum) SignHello(text string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if k := q.keys[0]; q.authRequiredLocked() && k.helloKey != nil {
		return k.helloMAC(text)
	}
	return ""
}

// Heard processes a hello message from sentinel id at addr; code is the MAC of text. It returns the
// address to use ("" to ignore the message) and whether the other fields can be trusted. If the
// cluster-secret is required, the message may be a replay, so Heard returns only the address of an
// already authenticated peer.
func (q *Quorum) Heard(id, addr, text, code string) (at string, trusted bool) {
	q.mu.Lock()
	authRequired := q.authRequiredLocked()
	if authRequired && !q.validHelloMACLocked(text, code) {
		q.recordRejectedLocked(id, addr)
		if i := slices.IndexFunc(q.rejected, func(s rejectedPeer) bool { return s.id == id }); i >= 0 {
			q.rejected[i].signed = code != ""
		}
		q.mu.Unlock()
		return "", false
	}
	q.mu.Unlock()
	q.SawSentinel(id, addr)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isDuplicateAddrLocked(id, addr) {
		return "", false
	}
	if !authRequired {
		return addr, true
	}
	if p := q.peers[id]; p != nil && p.handshake.key != "" {
		return p.addr, false
	}
	return "", false
}

// Authentic reports whether a hello message has a valid MAC or needs none.
func (q *Quorum) Authentic(text, code string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.authRequiredLocked() || q.validHelloMACLocked(text, code)
}

func (q *Quorum) validHelloMACLocked(text, code string) bool {
	for _, k := range q.keys {
		if k.stored == certificateKey || k.helloKey != nil && equalMAC(code, k.helloMAC(text)) {
			return true
		}
	}
	return false
}

// rejectedPeer is a sentinel that announced itself but did not authenticate with the cluster-secret.
type rejectedPeer struct {
	id, addr string
	at       time.Time // when it was last seen
	signed   bool      // its hello messages are signed with a different secret
}

const (
	maxRejectedPeers = 8
	rejectedPeerTTL  = time.Minute // counted from when the peer was last seen
)

// recordRejectedLocked records an unauthenticated sentinel and logs it the first time. The caller holds
// mu.
func (q *Quorum) recordRejectedLocked(id, addr string) {
	if !isAddr(addr) {
		return
	}
	if p := q.peers[id]; p != nil && p.handshake.key != "" {
		return // the peer is authenticated, so this message is stale or forged
	}
	now := time.Now()
	q.rejected = slices.DeleteFunc(q.rejected, func(s rejectedPeer) bool { return now.Sub(s.at) > rejectedPeerTTL })
	for i := range q.rejected {
		if q.rejected[i].id == id {
			q.rejected[i].addr, q.rejected[i].at = addr, now
			return
		}
	}
	if len(q.rejected) >= maxRejectedPeers {
		return
	}
	q.rejected = append(q.rejected, rejectedPeer{id: id, addr: addr, at: now})
	signal(q.changed)
	q.log.Warn().Str("peer", id).Str("addr", addr).Msg("a sentinel did not authenticate with the cluster-secret and is excluded from all decisions. " +
		"If it belongs to this cluster, run SENTINEL CONFIG SET cluster-secret on it")
}

// otherSecretsLocked counts the sentinels that monitor our masters but have a different cluster-secret
// directive, and are not among our peers. The caller holds mu.
func (q *Quorum) otherSecretsLocked() (count int) {
	for _, s := range q.rejected {
		if s.signed && q.peers[s.id] == nil && s.id != q.meta.MyID && time.Since(s.at) <= freshPeriods*q.cfg.HelloPeriod {
			count++
		}
	}
	return count
}

// rejectedAddrsLocked returns the addresses of the sentinels that recently failed to authenticate. The
// caller holds mu.
func (q *Quorum) rejectedAddrsLocked() (addrs []string) {
	for _, s := range q.rejected {
		p := q.peers[s.id]
		admitted := p != nil && p.handshake.key != ""
		if !admitted && time.Since(s.at) <= rejectedPeerTTL && !slices.Contains(addrs, s.addr) {
			addrs = append(addrs, s.addr)
		}
	}
	return addrs
}
