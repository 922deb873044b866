package quorum

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Status is a snapshot for SENTINEL commands, INFO and the machine.
type Status struct {
	Formed  bool   // the cluster may decide; false: this sentinel's state is its own
	Behind  bool   // the cluster may decide, and what it decided has not come here since the start
	Cluster string // id of the cluster, also while it is not complete yet
	Leader  string // myid of the Raft leader, "" if none is known
	Leading bool   // we are it
	Term    uint64
	Commit  uint64 // index
	// LastContact is when we last heard from the leader; now if we lead.
	LastContact time.Time
	Members     []Member
	// Foreign counts the live sentinels that do not speak to us as one of ours.
	Foreign int
	// Store is what is wrong with our store, "" if nothing: while we cannot write, we
	// take part in no decision and may not know the newest.
	Store StoreTrouble
	// Minority: our voters are no majority of all live sentinels, ours and foreign;
	// nothing may be claimed.
	Minority bool
	// Mixed: a member does not understand all that we write into the log, or was not heard yet.
	Mixed bool
	// PreLineage: a member has said that it does not understand failover.Confirm.
	PreLineage bool
	// PreInherit: likewise for failover.Inherit.
	PreInherit bool
	// LeaderElsewhere is the address of a member that has a leader while we have none.
	LeaderElsewhere string
	// Outdated is the address of a member that does not know no-loss operation, or was not heard
	// yet; "" if there is none.
	Outdated string
	// ClockAhead is by how much our clock is ahead of the one that most sentinels agree on, and
	// Clocks are those that differ from ours.
	ClockAhead time.Duration
	Clocks     []Clock
	// Waits is what forming a cluster waits for, "" once that is over.
	Waits string
	// Contested are the masters that sentinels of another cluster watch, too.
	Contested []string
	// Secret is one of the words for how far the cluster-secret counts.
	Secret string
	// Lacking are the members, by myid, that have another cluster-secret than we, or none.
	Lacking []string
	// Strangers are the addresses of those who are no members for want of it.
	Strangers []string
}

// How far the cluster-secret counts.
const (
	SecretNone     = "none"     // there is none: everybody is heard
	SecretChanging = "changing" // former ones count, too, or members without
	SecretRequired = "required"
)

// How a sentinel stands with its quorum.
const (
	HealthOK       = "ok"
	HealthForming  = "forming"
	HealthNoQuorum = "no-quorum"
)

// Health is one of the words above. An election in time does not count as being cut
// off.
func (st Status) Health() string {
	switch {
	case st.Behind:
		return HealthNoQuorum
	case !st.Formed:
		return HealthForming
	case st.Store.Stops(), st.Leader == "" && time.Since(st.LastContact) > failover.CutOffAfter:
		return HealthNoQuorum
	}
	return HealthOK
}

// StoreTrouble is why our store cannot be written.
type StoreTrouble struct {
	Kind string // StoreFailing, StoreStalled, StoreFull, or empty
	Text string // the error
}

const (
	StoreFailing = "failing" // writes fail: the disk is full, or broken
	StoreStalled = "stalled" // a write has not come to an end
	StoreFull    = "full"    // the disk is full, and no write has failed yet
)

// Stops reports whether a sentinel with this trouble takes part in no decision.
func (t StoreTrouble) Stops() bool { return t.Kind == StoreFailing || t.Kind == StoreStalled }

// trouble is what is wrong with writing.
func (w *writeWatch) trouble() StoreTrouble {
	if err := w.failure(); err != nil {
		return StoreTrouble{StoreFailing, err.Error()}
	}
	if w.stalled() > stallLimit+writesAwaited*w.latency() {
		return StoreTrouble{Kind: StoreStalled}
	}
	return StoreTrouble{}
}

// Member is one server of the cluster.
type Member struct {
	ID       string // myid
	ServerID string
	Addr     string
	Voter    bool
	Store    string // the kind of trouble its store has, as it said last; empty: none
}

// PeerKind says how a sentinel answered our greeting.
type PeerKind int

const (
	PeerUnknown PeerKind = iota // not reached yet, or not allowed to speak to us
	PeerOurs
	PeerForeign // a sentinel of Redis or Valkey
)

// PeerInfo is what the quorum knows of another sentinel.
type PeerInfo struct {
	ID     string // myid
	Addr   string // newest announced
	Kind   PeerKind
	Member bool // of our cluster
	Seen   time.Time
	// Refusal is the error with which it last answered a greeting, empty if it let us in.
	Refusal string
	// Proof changes when a new connection to it could prove another key than an older one.
	Proof string
}

// Status returns what is known now.
func (q *Quorum) Status() Status {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := Status{Cluster: q.meta.Cluster, Store: q.storeTrouble()}
	voters := 1
	if q.node != nil {
		s.Formed = q.state.released.Load()
		s.Leader = myIDOf(q.node.leader())
		s.Leading = q.node.leading()
		if s.Leading && (s.Store.Kind == StoreFailing || q.node.t.handsOver()) {
			s.Leader, s.Leading = "", false // the library has yet to notice
		}
		s.Term, s.Commit = q.node.term(), q.node.commitIndex()
		if s.LastContact = q.node.lastContact(); s.Leading {
			s.LastContact = time.Now()
		}
		for _, m := range q.node.configuration() {
			s.Members = append(s.Members, Member{myIDOf(m.ID), m.ID, q.addrOfLocked(m.ID, m.Addr), m.Voter, q.storeOfLocked(m.ID)})
		}
		voters = max(voters, q.node.voters())
	}
	s.Behind = q.meta.Ready && !s.Formed
	if !q.meta.Ready {
		s.Waits = q.waitsFor
	}
	if s.Formed && q.state.level.Load() < levelNoLoss {
		s.Outdated = q.behindLocked(levelNoLoss)
	}
	s.Mixed = q.behindLocked(levelGive) != ""
	s.PreLineage, s.PreInherit = q.knownBehindLocked(levelLineage), q.knownBehindLocked(levelInherit)
	for _, p := range q.peers {
		if g := &p.greeting; s.Leader == "" && q.responds(p) && g.Cluster == s.Cluster && g.Ready && g.HasLeader && p.said.Sub(q.ledSince) > time.Second {
			s.LeaderElsewhere = max(s.LeaderElsewhere, p.addr)
		}
	}
	s.ClockAhead, s.Clocks = q.clockAheadLocked(), q.clocksLocked()
	s.Contested = q.contestedLocked()
	s.Lacking, s.Strangers = q.lackingLocked(q.node), q.strangersLocked()
	switch {
	case len(q.keys) > 1:
		s.Secret = SecretChanging
	case q.demandsLocked():
		s.Secret = SecretRequired
	default:
		s.Secret = SecretNone
	}
	s.Foreign = q.foreignLocked()
	s.Minority = s.Foreign > 0 && voters <= s.Foreign
	return s
}

// foreignLocked counts the foreign sentinels that are alive. The caller holds mu.
func (q *Quorum) foreignLocked() (alive int) {
	for _, p := range q.peers {
		if p.kind == PeerForeign && time.Since(p.heard) < foreignAlive*q.cfg.HelloPeriod {
			alive++
		}
	}
	return alive
}

// foreignAlive is for how many hello periods a foreign sentinel counts as alive
// after its last answer.
const foreignAlive = 5

// Peers returns all sentinels known that count, sorted by id.
func (q *Quorum) Peers() []PeerInfo {
	q.mu.Lock()
	defer q.mu.Unlock()
	members := map[string]bool{}
	if q.node != nil {
		for _, m := range q.node.configuration() {
			members[myIDOf(m.ID)] = true
		}
	}
	own := ""
	for _, k := range q.keys {
		own += "," + k.name
	}
	infos := make([]PeerInfo, 0, len(q.peers))
	for _, id := range slices.Sorted(maps.Keys(q.peers)) {
		p := q.peers[id]
		if q.closedLocked() && !members[id] && p.greeting.key == "" {
			continue // a hello named it; it has yet to prove itself
		}
		infos = append(infos, PeerInfo{id, p.addr, p.kind, members[id], p.heard, p.refusal, p.greeting.Secret + own})
	}
	return infos
}
