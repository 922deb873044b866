package quorum

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
)

type (
	// PeerInfo describes another sentinel.
	PeerInfo = peers.Info
	// PeerKind is a peer's implementation, as determined by the handshake.
	PeerKind = peers.Kind
	// Clock describes a peer whose clock differs from the local one.
	Clock = peers.Clock
)

// Values of PeerKind.
const (
	PeerUnknown = peers.KindUnknown // not reached yet, or authentication failed
	PeerOurs    = peers.KindVedette
	PeerForeign = peers.KindForeign // a Redis or Valkey Sentinel
)

// PeersMax is the maximum number of tracked peers. Additional sentinels are ignored.
const PeersMax = peers.Max

// IsSentinelID reports whether id has the form of a myid: 40 hex digits.
func IsSentinelID(id string) bool { return peers.IsSentinelID(id) }

// Peers returns the known sentinels, sorted by ID. If the cluster-secret is required, it omits
// unauthenticated non-members.
func (q *Quorum) Peers() []PeerInfo { return q.peers.Peers() }

// Placements returns the host and zone that each peer last reported, by myid.
func (q *Quorum) Placements() map[string]info.Placement { return q.peers.Placements() }

// Heard processes a hello message from sentinel id at addr; code is the MAC of text. It returns the
// address to use ("" to ignore the message) and whether the other fields can be trusted. If the
// cluster-secret is required, the message may be a replay, so Heard returns only the address of an
// already authenticated peer.
func (q *Quorum) Heard(id, addr, text, code string) (at string, trusted bool) {
	return q.peers.Heard(id, addr, text, code)
}

// SawSentinel records a sentinel from a hello message or a known-sentinel directive. A new sentinel or
// address triggers an immediate handshake.
func (q *Quorum) SawSentinel(id, addr string) { q.peers.SawSentinel(id, addr) }

// SawDataNode records whether any data node is reachable. A sentinel that reaches none does not
// bootstrap a single-member cluster.
func (q *Quorum) SawDataNode(reachable bool) { q.peers.SawDataNode(reachable) }

// SawTwin records that a second sentinel, at addr, uses an already known myid.
func (q *Quorum) SawTwin(id, addr string) { q.peers.SawTwin(id, addr) }

// Twins returns the address of each recently seen duplicate sentinel, keyed by the duplicated myid.
func (q *Quorum) Twins() map[string]string { return q.peers.Twins() }

// ForgetAbsent forgets a non-member peer that has not replied for peer-cleanup-after, and reports
// whether it did. A hello message adds the peer again. A sentinel that is in no cluster yet forgets no
// peers, so that the two sides of a partition cannot both bootstrap a cluster.
func (q *Quorum) ForgetAbsent(id string) bool { return q.peers.ForgetAbsent(id) }
