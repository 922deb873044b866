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

// Sentinels with a cluster-secret begin each connection between them with
//
//	SENTINEL RAFT PROVE <name> [<name> ...]   of the keys that the dialling side has
//	<name>                                     the one that both have
//
// From there on it carries TLS: either side shows a certificate that is made of that key, and
// accepts no other. Inside, it begins again as any connection to the port does. An error means
// that there is no key that both have; the connection stays as it is.

const subProve = "PROVE"

// IsProof reports whether a command, from the name SENTINEL on, begins a proof. It has to be
// served before the client has logged in: sentinels send their password only to a peer that has proven
// a key.
func IsProof(args [][]byte) bool {
	return len(args) > 3 && strings.EqualFold(string(args[1]), "RAFT") && strings.EqualFold(string(args[2]), subProve)
}

// provenConn is a connection on which both sides have proven a key.
type provenConn struct {
	net.Conn
	key string // its name
}

// NetConn is the connection below.
func (c provenConn) NetConn() net.Conn { return c.Conn }

// keyProven is the name of the key that was proven on a connection, empty for none.
func keyProven(conn net.Conn) string {
	if c, ok := conn.(provenConn); ok {
		return c.key
	}
	if c, ok := conn.(*tls.Conn); ok && len(c.ConnectionState().VerifiedChains) > 0 {
		return certificateKey
	}
	return ""
}

// errUnproven: another sentinel has none of our keys, so we ignore it.
var errUnproven = errors.New("it does not prove the cluster-secret")

// errNoCommonKey is what the accepting side answers.
const errNoCommonKey = "NOSECRET this sentinel has no such cluster-secret"

// Dialer makes dial reach sentinels: what it returns was proven if the other side can.
func (q *Quorum) Dialer(dial client.DialFunc) client.DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		proven, err := q.prove(ctx, conn)
		if err == nil && keyProven(proven) == "" && !q.mayLogInUnproven(addr) {
			err = errUnproven
		}
		if err != nil {
			conn.Close()
			return nil, err
		}
		return proven, nil
	}
}

// mayLogInUnproven reports whether addr may get our password, and count as a Redis Sentinel, without a
// proof. While a secret is being introduced, hellos are not authenticated yet, so an address that only a
// hello has named may not.
func (q *Quorum) mayLogInUnproven(addr string) bool {
	harmless := q.cfg.Options().Password == "" && !q.readMeta().Ready // Redis Sentinels are still being discovered
	q.mu.Lock()
	defer q.mu.Unlock()
	if harmless || q.keys[0].kept == "" || slices.Contains(q.priorAddrs, addr) {
		return true
	}
	return q.node != nil && slices.ContainsFunc(q.node.configuration(), func(m member) bool {
		p := q.peers[myIDOf(m.ID)]
		return m.Addr == addr || p != nil && p.greeting.Addr == addr
	})
}

// prove is the dialling side's half.
func (q *Quorum) prove(ctx context.Context, conn net.Conn) (net.Conn, error) {
	q.mu.Lock()
	keys, closed := q.keys, q.closedLocked()
	q.mu.Unlock()
	ask := []any{"SENTINEL", "RAFT", subProve}
	for _, k := range keys {
		if k.tls != nil {
			ask = append(ask, k.name)
		}
	}
	if len(ask) > 3 {
		v, err := client.New(conn, resp.ReaderLimits{BytesMax: 1024, ElemsMax: 1, DepthMax: 1}).Do(ctx, ask...)
		if err == nil {
			return secured(ctx, conn, findKey(keys, v.Text()), tls.Client)
		}
		if !isAnswer(err) || !knowsNoProof(err.Error()) {
			return nil, err
		}
	}
	if _, ok := conn.(*tls.Conn); ok && findKey(keys, certificateKey) != nil {
		return provenConn{conn, certificateKey}, nil // the dialler has looked at it
	}
	if closed {
		return nil, errUnproven
	}
	return conn, nil
}

// knowsNoProof tells the answers of older versions, of Redis's sentinels, and of ours without
// a common key from those that concern the connection.
func knowsNoProof(answer string) bool {
	for _, prefix := range []string{"ERR unknown", "ERR Unknown", "ERR wrong number", "NOAUTH", "NOPERM", "NOSECRET"} {
		if strings.HasPrefix(answer, prefix) {
			return true
		}
	}
	return false
}

// secured does the handshake of one side.
func secured(ctx context.Context, conn net.Conn, key *passkey, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	if key == nil || key.tls == nil {
		return nil, errWrongProof
	}
	c := side(conn, key.tls)
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return provenConn{c, key.name}, conn.SetDeadline(time.Time{})
}

// HandleProof serves SENTINEL RAFT PROVE: args starts with PROVE, buffered is what the peer
// sent behind it. The caller has flushed its own output, and goes on with the connection that
// is returned; after an error there is none.
func (q *Quorum) HandleProof(ctx context.Context, conn net.Conn, args [][]byte, buffered []byte) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	q.mu.Lock()
	keys := q.keys
	q.mu.Unlock()
	var common *passkey
	for _, name := range args[1:] {
		if k := findKey(keys, string(name)); common == nil && k != nil && k.tls != nil {
			common = k
		}
	}
	var w resp.Writer
	if common == nil {
		w.Error(errNoCommonKey)
	} else {
		w.BulkString(common.name)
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
	proven, err := secured(ctx, next, common, tls.Server)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return proven, nil
}

// Credits reports whether a sentinel is heard that says on a connection that it is id.
func (q *Quorum) Credits(conn net.Conn, id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.credits(keyProven(conn), id)
}

// Every client that may subscribe on a data node receives hellos, and every client that may publish
// there can send one.

// helloCode is the code of a hello under a key.
func (k *passkey) helloCode(text string) string {
	mac := hmac.New(sha256.New, k.hello)
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// SignHello returns the code that belongs to our hello, empty while others may be there that
// do not understand it.
func (q *Quorum) SignHello(text string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if k := q.keys[0]; q.closedLocked() && k.hello != nil {
		return k.helloCode(text)
	}
	return ""
}

// Heard says that a hello named a sentinel at an address. It returns the address to go by and
// whether the rest of the hello counts, too. Where nobody is heard without a proof, only those
// count who have proven themselves on a connection, and nothing but where they are: a hello
// may be an old one.
func (q *Quorum) Heard(id, addr, text, code string) (at string, all bool) {
	q.mu.Lock()
	closed := q.closedLocked()
	if closed && !q.signedLocked(text, code) {
		q.strangeLocked(id, addr)
		if i := slices.IndexFunc(q.strangers, func(s stranger) bool { return s.id == id }); i >= 0 {
			q.strangers[i].signs = code != ""
		}
		q.mu.Unlock()
		return "", false
	}
	q.mu.Unlock()
	q.SawSentinel(id, addr)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isTwinsLocked(id, addr) {
		return "", false
	}
	if !closed {
		return addr, true
	}
	if p := q.peers[id]; p != nil && p.greeting.key != "" {
		return p.addr, false
	}
	return "", false
}

// Authentic reports whether a hello proves the cluster secret, or does not have to.
func (q *Quorum) Authentic(text, code string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.closedLocked() || q.signedLocked(text, code)
}

func (q *Quorum) signedLocked(text, code string) bool {
	for _, k := range q.keys {
		if k.kept == certificateKey || k.hello != nil && sameProof(code, k.helloCode(text)) {
			return true
		}
	}
	return false
}

// stranger is somebody who wants to be a sentinel of ours and has not proven it.
type stranger struct {
	id, addr string
	at       time.Time // when last heard
	signs    bool      // its hellos are signed, with another secret
}

const (
	strangersMax = 8
	strangerFor  = time.Minute // how long a stranger is remembered after it was last heard
)

// strangeLocked notes a stranger, and logs its address if it is new. The caller holds mu.
func (q *Quorum) strangeLocked(id, addr string) {
	if !isAddr(addr) {
		return
	}
	if p := q.peers[id]; p != nil && p.greeting.key != "" {
		return // it has proven itself: its hello is an old one, or somebody else's
	}
	now := time.Now()
	q.strangers = slices.DeleteFunc(q.strangers, func(s stranger) bool { return now.Sub(s.at) > strangerFor })
	for i := range q.strangers {
		if q.strangers[i].id == id {
			q.strangers[i].addr, q.strangers[i].at = addr, now
			return
		}
	}
	if len(q.strangers) >= strangersMax {
		return
	}
	q.strangers = append(q.strangers, stranger{id: id, addr: addr, at: now})
	signal(q.changed)
	q.log.Warn().Str("peer", id).Str("addr", addr).Msg("a sentinel does not prove our cluster-secret: it takes part in no decision. " +
		"If it belongs here, SENTINEL CONFIG SET cluster-secret on it lets it in")
}

// otherSecretsLocked counts the sentinels that monitor our masters under another cluster secret, and that are not
// among our peers. The caller holds mu.
func (q *Quorum) otherSecretsLocked() (count int) {
	for _, s := range q.strangers {
		if s.signs && q.peers[s.id] == nil && s.id != q.meta.MyID && time.Since(s.at) <= freshFor*q.cfg.HelloPeriod {
			count++
		}
	}
	return count
}

// strangersLocked returns the addresses of those who lately wanted to be sentinels of ours and have
// not proven it. The caller holds mu.
func (q *Quorum) strangersLocked() (addrs []string) {
	for _, s := range q.strangers {
		p := q.peers[s.id]
		admitted := p != nil && p.greeting.key != ""
		if !admitted && time.Since(s.at) <= strangerFor && !slices.Contains(addrs, s.addr) {
			addrs = append(addrs, s.addr)
		}
	}
	return addrs
}
