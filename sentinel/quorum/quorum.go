package quorum

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
)

// Errors of [Quorum.Propose] and [Quorum.Ask].
var (
	// ErrNoQuorum means that the cluster is formed but no leader committed the command within
	// proposeTimeout. It may still be committed. Retrying with the same ID is idempotent.
	ErrNoQuorum = errors.New("no quorum of sentinels")
	// ErrStopping means that this sentinel is shutting down.
	ErrStopping = errors.New("the sentinel is shutting down")
	// ErrUnformed means that there is no Raft leader because no cluster has been bootstrapped yet.
	ErrUnformed = errors.New("no cluster of sentinels is formed")
)

// commitQueueSize is the number of commits buffered for the sentinel's event loop. A full queue blocks
// the local state machine instead of dropping commits, so the event loop must never block on Propose.
const commitQueueSize = 256

// Config configures a Quorum. Its functions are called concurrently and must not call back into the
// Quorum.
type Config struct {
	MyID  string // 40 hex digits; if empty, read from the store or generated
	Store *Store // the Quorum takes ownership
	// Initial is the state parsed from sentinel.conf. State in the store takes precedence (see
	// [Quorum.Local]), except for operator edits (see [fileEdits]).
	Initial *failover.Agreed
	// Announce returns the host:port at which peers reach this sentinel, or "" while it is unknown.
	Announce func() string
	// Placement is this sentinel's host and zone, which its peers learn.
	Placement info.Placement
	// Secret is the cluster-secret, if any. If it is empty and Certificates is set, peers authenticate
	// with their TLS certificates.
	Secret       string
	Certificates bool
	// Acquainted is true if a sentinel has run with this sentinel.conf before, so it may have peers
	// that lack the cluster-secret.
	Acquainted bool
	// KnownAddrs are the addresses of the known-sentinel lines.
	KnownAddrs []string
	// Options returns the dialer, TLS and AUTH settings for peer connections.
	Options func() client.Options
	// Answer serves [Quorum.Ask] requests while this sentinel is the Raft leader.
	Answer func(kind string, body []byte) ([]byte, error)
	// IsMaster reports whether the server at addr responds as a master, using m's credentials. If nil,
	// no server is considered a master.
	IsMaster func(ctx context.Context, m *failover.Master, addr failover.Addr) bool
	// EditsDone, if non-nil, is called when sentinel.conf edits have been committed.
	EditsDone func()
	// SawRoom, if non-nil, is called periodically with the free bytes on the store's disk.
	SawRoom func(free int64)
	// Expect is bootstrap-expect, the number of sentinels required to bootstrap a cluster. 0 selects
	// the default rule.
	Expect int
	// CleanupAfter is how long a voter may be unresponsive before it is removed, provided enough voters
	// remain. 0 means DefaultCleanupAfter; a negative value means never.
	CleanupAfter time.Duration
	// ElectionTimeout is raft-election-timeout; 0 is DefaultElectionTimeout.
	ElectionTimeout time.Duration
	// HelloPeriod is the interval between hello messages. It defaults to two seconds.
	HelloPeriod time.Duration
	Random      io.Reader                 // defaults to crypto/rand
	Wall        func(time.Time) time.Time // maps a time to the wall clock; defaults to the identity
	Log         zerolog.Logger
}

// Quorum is the local member of the sentinel cluster. It discovers peers, forms a Raft cluster with
// them and delivers committed commands. Its methods are safe for concurrent use.
//
// Until a cluster exists, Propose applies commands to a durable local state, which is later merged into
// the replicated state.
type Quorum struct {
	cfg       Config
	log       zerolog.Logger
	commits   chan Commit   // never closed
	changed   chan struct{} // signaled when Status may have changed
	wake      chan struct{} // wakes the membership loop
	takeovers chan chan error
	done      chan struct{} // closed when Run ends; stops proposals and commit delivery
	storeLock chan struct{} // semaphore that serializes changes to the store and the Raft node
	pool      connPool
	started   time.Time
	diskSpace diskSpace
	tasks     sync.WaitGroup // goroutines of Run, HandleCommand and Propose
	// claims tracks the requests to run a failover that are being committed. It maps a master name to a
	// channel that is closed when the proposal completes.
	claims          sync.Map
	lastReadAtStart [][]string // sentinel.conf directives recorded before this start
	// loggedSwitches holds the masters whose address at startup was newer in the Raft log than in the
	// saved state.
	loggedSwitches []failover.Master
	asked          map[string]failover.Asked

	bootID          string       // random ID of this process
	electionTimeout atomic.Int64 // raft-election-timeout; see SetElectionTimeout

	mu              sync.Mutex // guards the fields below; never held during I/O
	meta            *storeMeta // persisted metadata; copy-on-write
	local           *failover.Agreed
	omitted         []omission
	edits           []failover.Command // uncommitted sentinel.conf edits
	peers           map[string]*peer   // by myid
	node            *raftNode          // nil while this sentinel is in no cluster
	state           *replicatedState   // node's state machine
	dataNodeUpSince time.Time          // zero if no data node is reachable
	waitsFor        string             // last logged reason why bootstrap is waiting
	lastLeader      string             // myid of the last logged Raft leader
	leaderChangedAt time.Time
	openedAt        time.Time // when node was started
	warned          bool      // the current leaderless period has been logged
	busy            bool      // a goroutine is running [Quorum.backgroundTasks]
	pending         bool      // more tasks became due while busy
	replayIndex     uint64    // index of the last command in the Raft log when node was started
	// lastDecision is the Raft index of the last committed command as of the previous tick, and is used
	// to detect an idle log. Commands that only record replication offsets (failover.Progress) do not
	// count.
	lastDecision uint64
	savedState   *replicatedState // state machine from which meta.Local was last saved
	savedIndex   uint64           // applied index of savedState when it was saved
	// savedEpochSum is the sum of all masters' config epochs at the last save. A different sum means
	// that a master's address has changed.
	savedEpochSum uint64
	nextSave      time.Time // earliest time of the next save
	activity      activity
	joined        map[string]joinReply
	// probationEnd ends a short period after this sentinel bootstraps a cluster. During that period,
	// newly discovered peers may show that the cluster includes only a minority of the sentinels.
	probationEnd time.Time
	lostPeers    lostPeers
	closed       bool            // no new tasks may start
	loggedOnce   map[string]bool // keys already passed to logOnce

	keys          []*authKey // accepted keys, the configured one first; copy-on-write
	keysChangedAt time.Time
	// peerKeyChangedAt is when any peer last announced a change of its cluster-secret.
	peerKeyChangedAt time.Time
	priorAddrs       []string       // peer addresses known before the cluster-secret was set
	rejected         []rejectedPeer // sentinels that recently failed to authenticate
	duplicates       map[string]duplicate
	cloned           bool // a peer reported that this sentinel's store is a clone
	streams          map[*raftStream]bool
}

// Commit is one change to the replicated state. All sentinels receive commits in the same order.
type Commit struct {
	Index   uint64 // Raft log index; 0 before a cluster is formed
	Command failover.Command
	Result  failover.Result
	// State is set instead of Command when the whole state is replaced: after log replay at startup,
	// when a cluster forms, and when a lagging follower installs a snapshot. The receiver owns it.
	State *failover.Agreed
	// Replayed is true if State was committed before this process started, so no events should be
	// published for it.
	Replayed bool
}

// New loads cfg.Store and takes ownership of it. The caller must call Run, which closes the store on
// exit. If New fails, it closes the store itself.
func New(cfg Config) (*Quorum, error) {
	q, err := newQuorum(cfg)
	if err != nil {
		return nil, errors.Join(err, cfg.Store.close())
	}
	return q, nil
}

func newQuorum(cfg Config) (*Quorum, error) {
	if cfg.Random == nil {
		cfg.Random = rand.Reader
	}
	if cfg.Wall == nil {
		cfg.Wall = func(t time.Time) time.Time { return t }
	}
	if cfg.CleanupAfter == 0 {
		cfg.CleanupAfter = DefaultCleanupAfter
	}
	if cfg.HelloPeriod == 0 {
		cfg.HelloPeriod = 2 * time.Second
	}
	q := &Quorum{
		cfg:     cfg,
		log:     cfg.Log,
		commits: make(chan Commit, commitQueueSize),
		changed: make(chan struct{}, 1),
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),

		takeovers: make(chan chan error),

		storeLock:  make(chan struct{}, 1),
		started:    time.Now(),
		peers:      map[string]*peer{},
		loggedOnce: map[string]bool{},
		streams:    map[*raftStream]bool{},
	}
	q.electionTimeout.Store(int64(cfg.ElectionTimeout))
	q.bootID = q.random(8)
	q.pool.options = q.peerOptions
	q.storeLock <- struct{}{}
	if err := q.readStore(); err != nil {
		return nil, err
	}
	if err := q.readKeys(); err != nil {
		return nil, err
	}
	q.lastReadAtStart, q.edits = q.meta.LastRead, q.findEdits()
	return q, nil
}

// readStore loads the metadata and local state, or initializes a new store.
func (q *Quorum) readStore() error {
	m, err := q.cfg.Store.readMeta()
	if err != nil {
		return err
	}
	switch {
	case q.cfg.MyID != "":
	case m != nil:
		q.cfg.MyID = m.MyID
	default:
		q.cfg.MyID = q.random(20)
	}
	if m == nil || m.MyID != q.cfg.MyID {
		if m != nil {
			q.log.Warn().Str("store", m.MyID).Str("myid", q.cfg.MyID).
				Msg("replacing the Raft store, which belongs to a sentinel with another myid")
		}
		m = &storeMeta{Version: storeVersion, MyID: q.cfg.MyID}
	}
	if m.Incarnation == "" {
		next := *m
		next.Incarnation = q.random(8)
		if m = &next; m.Cluster == "" {
			if err := q.cfg.Store.clearRaftState(); err != nil {
				return err
			}
		}
		if err := q.cfg.Store.saveMeta(m); err != nil {
			return err
		}
	}
	q.meta, q.local = m, q.cfg.Initial.Clone()
	if len(m.Local) > 0 {
		if q.local, err = failover.ReadSnapshot(m.Local); err != nil {
			return fmt.Errorf("read the sentinel's store: %w", err)
		}
	}
	for id, addr := range m.Peers {
		q.peers[id] = &peer{id: id, addr: addr}
	}
	if m.Merged {
		q.loggedSwitches = q.readSwitches()
	}
	return nil
}

// readSwitches returns the masters whose address in the Raft log is newer than in the saved copy of the
// state. A new address is in the Raft log before it is published to clients, and in the saved copy only
// afterward.
func (q *Quorum) readSwitches() []failover.Master {
	logged, err := q.cfg.Store.replayLog()
	if err != nil {
		return nil // Quorum.resume handles an unreadable Raft log later
	}
	return slices.DeleteFunc(logged.agreed.Masters, func(m failover.Master) bool {
		copied := q.local.Master(m.Name)
		return copied == nil || copied.ConfigEpoch >= m.ConfigEpoch
	})
}

// MyID returns this sentinel's ID.
func (q *Quorum) MyID() string { return q.cfg.MyID }

// ReadBefore returns the sentinel.conf directives as last read or written before this start, in the
// format of [DirectivesOf]. It returns nil on the first start.
func (q *Quorum) ReadBefore() [][]string { return q.lastReadAtStart }

// Local returns a copy of the startup state: the last saved state, or else that of sentinel.conf. If
// this sentinel belongs to a cluster, the state's Cluster field is set even if the state was saved
// before it joined. This prevents the sentinel from acting alone before it has replayed the Raft log.
func (q *Quorum) Local() *failover.Agreed {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.local.Clone()
	if a.Cluster == "" {
		a.Cluster = q.meta.Cluster
	}
	return a
}

// LoggedSwitches returns the masters whose address at startup was newer in the Raft log than in the
// saved state ([Quorum.Local]). The Raft entries with those addresses may be uncommitted.
func (q *Quorum) LoggedSwitches() []failover.Master { return q.loggedSwitches }

// signal does a non-blocking send on c.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run bootstraps or joins the cluster and maintains its membership until ctx is done. It returns after
// all goroutines have exited and the store is closed.
func (q *Quorum) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	err := q.resume()
	q.spawn(func() { q.proposeEdits(ctx) })
	if err == nil {
		err = q.loop(ctx)
	}
	stop()
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	close(q.done)
	q.pool.close()
	<-q.storeLock            // acquire directly, because lockStore may fail once done is closed
	q.saveLocalStateLocked() // save the commits since the last save
	q.unlockStore()
	err = errors.Join(err, q.closeNode())
	q.tasks.Wait()
	return errors.Join(err, q.cfg.Store.close())
}

// Commits returns the channel of changes to the replicated state. One goroutine must drain it
// continuously. It is never closed.
func (q *Quorum) Commits() <-chan Commit { return q.commits }

// Changed returns a channel that is signaled when Status or Peers may have changed.
func (q *Quorum) Changed() <-chan struct{} { return q.changed }

// peerOptions returns the options for peer connections, including cluster-secret authentication.
func (q *Quorum) peerOptions() client.Options {
	o := q.cfg.Options()
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	o.Dial = q.Dialer(o.Dial)
	return o
}

// addrOf returns a server's last announced address, or "" if it is unknown.
func (q *Quorum) addrOf(server string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.addrOfLocked(server, "")
}

// storeFaultLocked returns the kind of store fault that a server last reported, or "".
func (q *Quorum) storeFaultLocked(server string) string {
	if server == q.meta.serverID() {
		return q.storeFault().Kind
	}
	if p := q.peers[myIDOf(server)]; p != nil && p.handshake.Server == server {
		return p.handshake.Store
	}
	return ""
}

func (q *Quorum) addrOfLocked(server, fallback string) string {
	if server == q.meta.serverID() {
		return q.cfg.Announce()
	}
	p := q.peers[myIDOf(server)]
	if p == nil || p.addr == "" || p.handshake.Server != "" && p.handshake.Server != server {
		return fallback
	}
	return p.addr
}

func (q *Quorum) readMeta() *storeMeta {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.meta
}

// lockStore acquires storeLock, or returns false if Run has ended. The lock is a channel because it is
// held during disk I/O.
func (q *Quorum) lockStore() bool {
	select {
	case <-q.storeLock:
		return true
	case <-q.done:
		return false
	}
}

func (q *Quorum) unlockStore() { q.storeLock <- struct{}{} }

// updateMeta calls edit on a shallow copy of the metadata, then persists and installs the copy. An
// error from edit aborts the update. The caller holds storeLock.
func (q *Quorum) updateMeta(edit func(m *storeMeta) error) error {
	next := *q.readMeta()
	if err := edit(&next); err != nil {
		return err
	}
	if err := q.cfg.Store.saveMeta(&next); err != nil {
		return err
	}
	q.mu.Lock()
	q.meta = &next
	q.mu.Unlock()
	return nil
}

// spawn runs f on a goroutine that Run waits for. It returns false during shutdown.
func (q *Quorum) spawn(f func()) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.tasks.Go(f)
	return true
}

// logOnce logs an error once per key. It is for conditions that persist until an operator intervenes.
func (q *Quorum) logOnce(key string, log func(e *zerolog.Event)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logOnceLocked(key, log)
}

// logOnceLocked is logOnce for callers that hold mu. Logging does not block.
func (q *Quorum) logOnceLocked(key string, log func(e *zerolog.Event)) {
	if q.loggedOnce[key] || len(q.loggedOnce) >= maxLogOnceKeys {
		return
	}
	q.loggedOnce[key] = true
	log(q.log.Error())
}

// maxLogOnceKeys bounds loggedOnce, because remote peers can generate unlimited keys.
const maxLogOnceKeys = 1024
