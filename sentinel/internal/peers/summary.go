package peers

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Summary is the part of a sentinel's status that comes from its peers.
type Summary struct {
	Foreign int // live Redis and Valkey Sentinels
	// LeaderElsewhere is the address of a member that has reported a leader since the last local leader change.
	LeaderElsewhere string
	ClockAhead      time.Duration // of the local clock, relative to the median
	Clocks          []Clock
	Contested       []string // masters that another sentinel cluster also monitors
	Lacking         []string // myids of the members with a different cluster-secret or none
	Rejected        []string // addresses of the sentinels that failed to authenticate
}

// Summary returns the current summary.
func (t *Table) Summary() Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Summary{
		Foreign: t.foreignLocked(), ClockAhead: t.clockAheadLocked(), Clocks: t.skewedClocksLocked(),
		Contested: t.contestedLocked(), Lacking: t.secretMismatchesLocked(), Rejected: t.rejectedAddrsLocked(),
	}
	for _, p := range t.peers {
		if g := &p.handshake; t.responds(p) && g.Cluster == t.meta().Cluster && g.Ready && g.HasLeader && p.lastMessage.Sub(t.leaderChangedAt) > time.Second {
			s.LeaderElsewhere = max(s.LeaderElsewhere, p.addr)
		}
	}
	return s
}

// foreignLocked counts the live Redis and Valkey Sentinels. The caller holds mu.
func (t *Table) foreignLocked() (alive int) {
	for _, p := range t.peers {
		if p.kind == KindForeign && time.Since(p.lastReply) < foreignAlivePeriods*t.cfg.HelloPeriod {
			alive++
		}
	}
	return alive
}

// foreignAlivePeriods is the number of hello periods for which a Redis or Valkey Sentinel counts as
// alive after its last reply.
const foreignAlivePeriods = 5

// Kind is a peer's implementation, as determined by the handshake.
type Kind int

const (
	KindUnknown Kind = iota // not reached yet, or authentication failed
	KindVedette
	KindForeign // a Redis or Valkey Sentinel
)

// Info describes another sentinel.
type Info struct {
	ID     string // myid
	Addr   string // last announced address
	Kind   Kind
	Member bool // the peer is in the Raft configuration
	Seen   time.Time
	// Refusal is the peer's error reply to the last handshake, or "" if it succeeded.
	Refusal string
	// Proof is an opaque value that changes whenever a new connection to the peer might authenticate
	// with a different key.
	Proof string
}

// Peers returns the known sentinels, sorted by ID. If the cluster-secret is required, it omits
// unauthenticated non-members.
func (t *Table) Peers() []Info {
	t.mu.Lock()
	defer t.mu.Unlock()
	members := map[string]bool{}
	if t.node != nil {
		for _, m := range t.node.Configuration() {
			members[MyIDOf(m.ID)] = true
		}
	}
	own := t.keys().Fingerprints()
	infos := make([]Info, 0, len(t.peers))
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		p := t.peers[id]
		if t.keys().Required() && !members[id] && p.handshake.key == "" {
			// Skip a peer that is known from a hello message but has not proved that it has the
			// cluster-secret.
			continue
		}
		infos = append(infos, Info{id, p.addr, p.kind, members[id], p.lastReply, p.refusal, p.handshake.Secret + own})
	}
	return infos
}

// Placements returns the host and zone that each peer last reported, by myid.
func (t *Table) Placements() map[string]info.Placement {
	t.mu.Lock()
	defer t.mu.Unlock()
	places := make(map[string]info.Placement, len(t.peers))
	for id, p := range t.peers {
		places[id] = p.handshake.Placement
	}
	return places
}

// StoreFaultOf returns the kind of store fault that another server last reported, or "".
func (t *Table) StoreFaultOf(server string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[MyIDOf(server)]; p != nil && p.handshake.Server == server {
		return p.handshake.Store
	}
	return ""
}
