// Package peers tracks the other sentinels: their addresses, liveness, authentication and cluster membership.
//
// A [Prober] exchanges handshakes with them and records the results in a [Table]. The table turns them into the
// views from which package membership decides. This package changes neither the Raft configuration nor the store.
package peers

import (
	"maps"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Raft is what the table reads from the running Raft server; see [raftnode.Node].
type Raft interface {
	ID() string
	Configuration() []raftnode.Member
	Leader() string
	IsLeader() bool
	Term() uint64
	Timing() raftnode.Timing
	LastPosition() membership.Position
}

// Config configures a Table. Its functions are called with the table locked, and must not block or call it.
type Config struct {
	// Local describes this sentinel; see [raftstore.Local].
	Local interface {
		Meta() *raftstore.Meta
		State() *failover.Agreed
	}
	Keys       *peerconn.Keyring
	BootID     string        // random ID of this process
	Announce   func() string // this sentinel's address, or "" while it is unknown
	Placement  info.Placement
	KnownAddrs []string // addresses of the known-sentinel lines

	Expect       int           // bootstrap-expect
	CleanupAfter time.Duration // peer-cleanup-after; negative: never
	HelloPeriod  time.Duration

	Wake           func() // a handshake or a membership change may be due
	Changed        func() // the result of Summary or Peers may have changed
	PeerKeyChanged func() // a peer has announced another cluster-secret
	Wall           func(time.Time) time.Time
	Log            zerolog.Logger
}

// Table holds what a sentinel knows about the others. It does no I/O, and is safe for concurrent use.
type Table struct {
	cfg     Config
	log     zerolog.Logger
	started time.Time

	mu              sync.Mutex       // guards the fields below
	peers           map[string]*peer // by myid
	duplicates      map[string]duplicate
	cloned          bool // a peer reported that this sentinel's store is a clone
	lostPeers       lostPeers
	dataNodeUpSince time.Time       // zero if no data node is reachable
	loggedOnce      map[string]bool // keys already passed to logOnce

	node            Raft            // nil while this sentinel is in no cluster
	state           *raftnode.State // node's state machine
	openedAt        time.Time       // when node was started
	lastLeader      string          // myid of the last observed Raft leader
	leaderChangedAt time.Time
	warned          bool      // the current leaderless period has been logged
	probationEnd    time.Time // see BeginProbation

	keysChangedAt    time.Time
	peerKeyChangedAt time.Time      // when any peer last announced a change of its cluster-secret
	priorAddrs       []string       // peer addresses known before the cluster-secret was set
	rejected         []rejectedPeer // sentinels that recently failed to authenticate
}

// NewTable returns a table of the peers that are saved in the store.
func NewTable(cfg Config) *Table {
	now := time.Now()
	t := &Table{cfg: cfg, log: cfg.Log, started: now, keysChangedAt: now, priorAddrs: cfg.KnownAddrs,
		peers: map[string]*peer{}, loggedOnce: map[string]bool{}}
	for id, addr := range t.meta().Peers {
		t.peers[id] = &peer{id: id, addr: addr}
	}
	for id, addr := range t.meta().RedisSentinels {
		t.peers[id] = &peer{id: id, addr: addr, kind: KindForeign}
	}
	return t
}

func (t *Table) meta() *raftstore.Meta { return t.cfg.Local.Meta() }
func (t *Table) keys() *peerconn.Keys  { return t.cfg.Keys.Load() }

// peer is the locally known state of another sentinel. It is guarded by Table.mu.
type peer struct {
	id   string
	addr string // last announced address; "" if another sentinel took it over
	// altAddr is a new address that the peer announced while addr still responded. It is tried once.
	altAddr   string
	kind      Kind
	refusal   string    // its error reply to the last handshake, if any
	handshake Handshake // last one received; Version is 0 if none
	// discoveredAt is zero if the peer was loaded from the Raft store at startup.
	discoveredAt    time.Time
	lastReply       time.Time     // when it last replied to a handshake
	roundTrip       time.Duration // duration of that handshake
	lastMessage     time.Time     // when its last handshake arrived, as a request or a reply
	authenticatedAt time.Time     // when it last authenticated with a cluster-secret
	downSince       time.Time     // when it stopped replying; zero if responsive or not yet contacted
	replacedBy      replacement   // the sentinel that now replies at its address
	duplicateID     string        // another server ID that claims the same myid
	processes       []peerProcess // processes that have claimed this myid; see clones.go
	nextHandshake   time.Time     // zero means immediately
	inFlight        bool          // a handshake is in progress
	memberID        string        // the server ID with which it was last seen in the Raft configuration, if any
	removedAt       time.Time     // when memberID was first missing from the configuration; zero while it is in it
	// tooOld is set if the peer's Vedette version cannot read the cluster's Raft log, so it cannot
	// join; see tooOldLocked.
	tooOld bool
	// lacksRaft is set if the peer is of KindForeign, and has replied that it does not know SENTINEL RAFT.
	lacksRaft bool

	announced   bool          // listed in sentinel.conf or in a hello message for a monitored master
	clockOffset time.Duration // how far its clock is ahead of the local one
}

// replacement identifies a sentinel that replied at another peer's address.
type replacement struct{ server, addr string }

// FreshPeriods is the number of hello periods for which a handshake reply counts as recent.
const FreshPeriods = 2

// repliedRecently reports whether p is a Vedette sentinel that replied within FreshPeriods. The caller
// holds mu.
func (t *Table) repliedRecently(p *peer) bool {
	return p.kind == KindVedette && !p.lastReply.IsZero() && time.Since(p.lastReply) < FreshPeriods*t.cfg.HelloPeriod
}

// responds reports whether the last handshake with p succeeded and is recent. The caller holds mu.
func (t *Table) responds(p *peer) bool {
	return t.repliedRecently(p) && p.downSince.IsZero() && p.addr != ""
}

// Alive reports whether the sentinel replied recently.
func (t *Table) Alive(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	return p != nil && t.repliedRecently(p)
}

// SawSentinel records a sentinel from a hello message or a known-sentinel directive. A new sentinel or
// address triggers an immediate handshake.
func (t *Table) SawSentinel(id, addr string) {
	if !IsSentinelID(id) || !isAddr(addr) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if id == t.meta().MyID {
		return // our own hello message; handshakes detect a duplicate myid
	}
	p := t.peerLocked(id)
	if p == nil {
		return
	}
	if p.announced = true; p.addr == addr {
		return
	}
	if t.repliedRecently(p) {
		// Either the peer moved or a second sentinel uses its myid. Probe the new address to find out.
		p.altAddr = addr
	} else {
		t.setPeerAddr(p, addr)
	}
	p.nextHandshake = time.Time{}
	t.cfg.Wake()
}

// setPeerAddr sets p's address. Any other peer known at that address has moved or is gone, so it gets
// an immediate handshake. The caller holds mu.
func (t *Table) setPeerAddr(p *peer, addr string) {
	p.addr, p.replacedBy = addr, replacement{}
	for _, other := range t.peers {
		if other != p && other.addr == addr {
			other.nextHandshake = time.Time{}
			t.cfg.Wake()
		}
	}
}

// Max is the maximum number of tracked peers. Additional sentinels are ignored.
const Max = maxHandshakePeers

// peerLocked returns the peer with the given myid, creating it if needed. It returns nil if that would
// exceed Max.
func (t *Table) peerLocked(id string) *peer {
	p := t.peers[id]
	if p == nil {
		if len(t.peers) >= Max {
			return nil
		}
		p = &peer{id: id, discoveredAt: time.Now()}
		t.peers[id] = p
		t.cfg.Changed()
	}
	return p
}

// SawDataNode records whether any data node is reachable. A sentinel that reaches none does not
// bootstrap a single-member cluster.
func (t *Table) SawDataNode(reachable bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !reachable:
		t.dataNodeUpSince = time.Time{}
	case t.dataNodeUpSince.IsZero():
		t.dataNodeUpSince = time.Now()
	}
}

// AddrOf returns a server's last announced address, or "" if it is unknown.
func (t *Table) AddrOf(server string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.addrOfLocked(server, "")
}

func (t *Table) addrOfLocked(server, fallback string) string {
	if server == t.meta().ServerID() {
		return t.cfg.Announce()
	}
	p := t.peers[MyIDOf(server)]
	if p == nil || p.addr == "" || p.handshake.Server != "" && p.handshake.Server != server {
		return fallback
	}
	return p.addr
}

// RoundTripTo returns the duration of the last handshake with a server, or 0.
func (t *Table) RoundTripTo(server string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[MyIDOf(server)]; p != nil {
		return p.roundTrip
	}
	return 0
}

// Addrs returns the addresses for raftstore.Meta.Peers.
func (t *Table) Addrs() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	addrs := map[string]string{}
	for id, p := range t.peers {
		if p.addr != "" && p.kind != KindForeign {
			addrs[id] = p.addr
		}
	}
	return addrs
}

// ForgetAbsent forgets a non-member peer that has not replied for peer-cleanup-after, and reports
// whether it did. A hello message adds the peer again. A sentinel that is in no cluster yet forgets no
// peers, so that the two sides of a partition cannot both bootstrap a cluster.
func (t *Table) ForgetAbsent(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, limit := t.peers[id], t.cfg.CleanupAfter
	if p == nil || t.node == nil || limit < 0 || p.inFlight {
		return false
	}
	if p.replacedBy != (replacement{}) {
		limit = membership.FastRemovalTimeout
	} else if t.mixedLocked() && !t.allVotersRespondLocked() {
		return false
	}
	if time.Since(later(later(p.lastReply, p.discoveredAt), t.started)) < limit {
		return false
	}
	delete(t.peers, id)
	return true
}

// ForgetUnresponsive forgets the peers that have not replied recently, except Redis Sentinels.
func (t *Table) ForgetUnresponsive() {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.peers, func(_ string, p *peer) bool { return !t.repliedRecently(p) && p.kind != KindForeign })
	t.cfg.Changed()
}

// DropRemoved forgets peers that were removed from the cluster and no longer respond.
func (t *Table) DropRemoved(node Raft) {
	ms := node.Configuration()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trackMembersLocked(ms)
	for id, p := range t.peers {
		if !p.removedAt.IsZero() && !t.repliedRecently(p) && p.kind != KindForeign {
			delete(t.peers, id)
			t.cfg.Changed()
		}
	}
}

// logOnce logs an error once per key. It is for conditions that persist until an operator intervenes.
func (t *Table) logOnce(key string, log func(e *zerolog.Event)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logOnceLocked(key, log)
}

// logOnceLocked is logOnce for callers that hold mu. Logging does not block.
func (t *Table) logOnceLocked(key string, log func(e *zerolog.Event)) {
	if t.loggedOnce[key] || len(t.loggedOnce) >= maxLogOnceKeys {
		return
	}
	t.loggedOnce[key] = true
	log(t.log.Error())
}

// maxLogOnceKeys bounds loggedOnce, because remote peers can generate unlimited keys.
const maxLogOnceKeys = 1024

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
