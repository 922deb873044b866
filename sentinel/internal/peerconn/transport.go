// Package peerconn is the transport between sentinels, with its two kinds of authentication. The cluster-secret
// ([Keys]) shows that a peer belongs to the deployment, and the cluster key ([Identity]) that it is a member of the
// Raft cluster.
//
// The package does not interpret the messages that it carries, and persists nothing.
package peerconn

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/client"
)

// Subcommands of SENTINEL RAFT, the protocol between Vedette sentinels. HELLO exchanges handshakes; it
// also identifies Redis Sentinels, which reject it. JOIN invites an unformed sentinel into a cluster.
// PROPOSE and ASK are sent to the Raft leader. CONNECT upgrades the connection to a Raft stream.
const (
	SubHello   = "HELLO"
	SubJoin    = "JOIN"
	SubPropose = "PROPOSE"
	SubAsk     = "ASK"
	SubConnect = "CONNECT"
)

// Policy decides about peers that the keys alone neither admit nor exclude, as during the rollout of a secret.
type Policy interface {
	// AllowsUnauthenticated reports whether an unauthenticated connection to addr may be used.
	AllowsUnauthenticated(addr string, sendsPassword bool) bool
	// AcceptsServer reports whether a connection that was authenticated with key ("" for none) may act as server.
	AcceptsServer(key, server string) bool
}

// Config configures a Transport. Its functions are called concurrently.
type Config struct {
	Keys      *Keyring
	Policy    Policy
	Options   func() client.Options // the dialer, TLS and AUTH settings
	RandomHex func(bytes int) string
}

// Transport opens, accepts and pools the connections between sentinels. It is safe for concurrent use.
type Transport struct {
	connPool
	cfg Config

	mu      sync.Mutex // guards streams; not held during I/O
	streams map[*raftStream]bool
}

// New returns a Transport without connections.
func New(cfg Config) *Transport {
	t := &Transport{cfg: cfg, streams: map[*raftStream]bool{}}
	t.options = t.peerOptions
	return t
}

// peerOptions returns the options for peer connections, including cluster-secret authentication.
func (t *Transport) peerOptions() client.Options {
	o := t.cfg.Options()
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	o.Dial = t.Dialer(o.Dial)
	return o
}

// CloseRetired closes the idle connections, and the Raft streams whose key is no longer accepted.
func (t *Transport) CloseRetired() {
	t.mu.Lock()
	streams := slices.Collect(maps.Keys(t.streams))
	t.mu.Unlock()
	for _, s := range streams {
		if !t.cfg.Keys.Load().Has(s.key) {
			s.Close()
		}
	}
	t.CloseIdle()
}

// Identity is a sentinel's proof of membership. Cluster is "" if it is in no cluster.
type Identity struct {
	Cluster, Server string
	Key             []byte // the cluster key
}

// SignRequest returns the command for a PROPOSE or ASK request to the server leader.
func (id Identity) SignRequest(sub, leader, kind string, body []byte) []any {
	return []any{"SENTINEL", "RAFT", sub, id.Cluster, leader, kind, body, requestMAC(id.Key, sub, id.Cluster, leader, kind, string(body))}
}

// VerifyRequest authenticates a request to this server. args holds the subcommand, cluster ID, server ID, kind,
// body and HMAC.
func (id Identity) VerifyRequest(args [6][]byte) (kind string, body []byte, err error) {
	sub, kind, body := strings.ToUpper(string(args[0])), string(args[3]), args[4]
	if id.Cluster == "" || string(args[1]) != id.Cluster || string(args[2]) != id.Server {
		return "", nil, ErrNotMember
	}
	if !equalMAC(string(args[5]), requestMAC(id.Key, sub, id.Cluster, id.Server, kind, string(body))) {
		return "", nil, ErrWrongProof
	}
	return kind, body, nil
}

// requestMAC returns the HMAC of a request's fields under the cluster key.
func requestMAC(key []byte, fields ...string) string {
	mac := hmac.New(sha256.New, key)
	for _, s := range fields {
		fmt.Fprintf(mac, "%d:%s,", len(s), s)
	}
	return hex.EncodeToString(mac.Sum(nil))
}
