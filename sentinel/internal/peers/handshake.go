package peers

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Size limits for peer messages.
const (
	MaxHandshakeBytes = 32 << 10
	maxHandshakePeers = 256
)

// HandshakeVersion is incremented only to exclude older sentinels from the cluster.
const HandshakeVersion = 1

// Handshake is a sentinel's identity and status. Peers exchange it periodically as the request and
// reply of SENTINEL RAFT HELLO.
type Handshake struct {
	Version int                `json:"v"`
	ID      string             `json:"id"`     // myid
	Server  string             `json:"server"` // "<myid>-<incarnation>"
	Addr    string             `json:"addr,omitempty"`
	Cluster string             `json:"cluster,omitempty"`
	Ready   bool               `json:"ready,omitempty"`   // the cluster has completed its bootstrap
	Voters  int                `json:"voters,omitempty"`  // number of voters in the cluster
	Decided bool               `json:"decided,omitempty"` // the cluster has committed a failover
	Index   uint64             `json:"index,omitempty"`   // last applied Raft index
	Promise membership.Promise `json:"promise,omitzero"`

	HasLeader bool                `json:"has_leader,omitempty"`
	Live      int                 `json:"live,omitempty"` // number of responsive voters
	Last      membership.Position `json:"last,omitzero"`  // last entry of the sender's Raft log
	Applied   raftnode.Checkpoint `json:"applied,omitzero"`

	// Supersedes lists the clusters whose members must leave them and join the sender's.
	Supersedes []string `json:"supersedes,omitempty"`
	// Reach lists the myids of the peers that recently replied to the sender.
	Reach []string `json:"reach,omitempty"`
	// Outside maps myid to address for the sentinels that are in contact with the sender but in no
	// cluster yet. The Raft leader may not have discovered them.
	Outside map[string]string `json:"outside,omitempty"`
	// Masters lists the monitored master names, to detect overlap between clusters.
	Masters []string `json:"masters,omitempty"`
	// Dropped lists the masters and settings that were removed from the sender's sentinel.conf.
	Dropped []string `json:"dropped,omitempty"`
	// Store is the kind of fault in the sender's Raft store, if any. See [raftstore.Fault].
	Store string `json:"store,omitempty"`
	// Level is the newest version of the Raft log format (feature level) that the sender supports. See
	// [featurelevel.Current].
	Level int `json:"level,omitempty"`
	// Clock is the sender's wall-clock time in Unix milliseconds.
	Clock int64 `json:"clock,omitempty"`
	// Secret is the key fingerprint of the sender's cluster-secret, or "" if it has none.
	Secret string `json:"secret,omitempty"`
	// Placement is the sender's host and zone.
	Placement info.Placement `json:"placement,omitzero"`

	// Boot is a random ID of the sender's process.
	Boot string `json:"boot,omitempty"`
	// Copy is set in a reply to tell the requester that it runs on a clone of another sentinel's Raft
	// store. It holds the server ID that the two share. See clones.go.
	Copy string `json:"copy,omitempty"`

	key string // fingerprint of the key that authenticated the connection
}

// cluster describes the sender's cluster.
func (g *Handshake) cluster() membership.Cluster {
	return membership.Cluster{
		ID: g.Cluster, Ready: g.Ready, Decided: g.Decided, HasLeader: g.HasLeader, Voters: g.Voters, Live: g.Live, Supersedes: g.Supersedes,
	}
}

// ErrBadHandshake means that a peer sent an invalid handshake or join request.
var ErrBadHandshake = errors.New("malformed handshake")

// DecodeHandshake parses and validates a handshake received from a peer.
func DecodeHandshake(b []byte) (Handshake, error) {
	var g Handshake
	if len(b) > MaxHandshakeBytes {
		return g, fmt.Errorf("%w: longer than %d bytes", ErrBadHandshake, MaxHandshakeBytes)
	}
	if err := json.Unmarshal(b, &g); err != nil {
		return Handshake{}, fmt.Errorf("%w: %w", ErrBadHandshake, err)
	}
	switch {
	case g.Version != HandshakeVersion:
		return Handshake{}, fmt.Errorf("%w: version %d, this binary supports %d", ErrBadHandshake, g.Version, HandshakeVersion)
	case !IsSentinelID(g.ID), MyIDOf(g.Server) != g.ID, len(g.Server) > 128, len(g.Boot) > 64:
		return Handshake{}, fmt.Errorf("%w: id", ErrBadHandshake)
	case len(g.Reach) > maxHandshakePeers, len(g.Outside) > maxHandshakePeers, len(g.Supersedes) > raftstore.MaxSuperseded:
		return Handshake{}, fmt.Errorf("%w: too many peers", ErrBadHandshake)
	case g.Addr != "" && !isAddr(g.Addr):
		return Handshake{}, fmt.Errorf("%w: address", ErrBadHandshake)
	}
	return g, nil
}

// IsSentinelID reports whether id has the form of a myid: 40 hex digits.
func IsSentinelID(id string) bool {
	if len(id) != 40 {
		return false
	}
	for i := range len(id) {
		c := id[i]
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') && (c < 'A' || c > 'F') {
			return false
		}
	}
	return true
}

func isAddr(addr string) bool {
	host, port, err := net.SplitHostPort(addr)
	return err == nil && host != "" && port != "" && !strings.ContainsFunc(addr, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
}

// MyIDOf returns the myid part of a server ID, or "" if the ID is malformed.
func MyIDOf(server string) string {
	if len(server) < 41 || server[40] != '-' {
		return ""
	}
	return server[:40]
}
