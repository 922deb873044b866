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
)

// Errors of [Quorum.Propose] and [Quorum.Ask].
var (
	// ErrNoQuorum: the cluster is formed, but within proposeTimeout no leader could
	// commit. The command may be committed yet; proposing it again under the same id
	// returns its one result.
	ErrNoQuorum = errors.New("no quorum of sentinels")
	// ErrStopping: this sentinel is shutting down.
	ErrStopping = errors.New("the sentinel is shutting down")
	// ErrUnformed: there is no leader to ask, and will not be until a cluster forms.
	ErrUnformed = errors.New("no cluster of sentinels is formed")
)

// commitQueue is how many commits may wait for the main loop. When it is full the
// log is not applied any further, here and only here, until the loop has read:
// nothing is dropped. So the loop must never wait for Propose itself.
const commitQueue = 256

// Config is what a quorum needs. Functions are called from several
// goroutines at once and must not call back into the quorum.
type Config struct {
	MyID  string // 40 hex digits; empty: the store's, or a new one
	Store *Store // owned by the quorum from here on
	// Initial is what sentinel.conf says. A store that already has a state keeps
	// that, see [Quorum.Local]; [fileEdits] has what an operator changed since.
	Initial *failover.Agreed
	// Announce is host:port where peers reach this sentinel, "" while unknown.
	Announce func() string
	// Secret is the cluster-secret, empty for none. Certificates: without one, a sentinel proves
	// by its TLS certificate that it is one of ours.
	Secret       string
	Certificates bool
	// Acquainted: sentinel.conf has been in use, so others may be there that know of no secret.
	Acquainted bool
	// KnownAddrs are the addresses of the known-sentinel lines.
	KnownAddrs []string
	// Options say how to connect to a peer's sentinel port: dialler, TLS, AUTH.
	Options func() client.Options
	// Answer serves a peer's [Quorum.Ask] while this sentinel leads.
	Answer func(kind string, body []byte) ([]byte, error)
	// IsMaster reports whether the server at addr responds as a master; m says how to log in. nil: none does.
	IsMaster func(ctx context.Context, m *failover.Master, addr failover.Addr) bool
	// EditsDone, if it is not nil, hears that the edits of sentinel.conf are agreed on.
	EditsDone func()
	// SawRoom, if it is not nil, hears now and then how many bytes are free on the store's disk.
	SawRoom func(free int64)
	// Expect is bootstrap-expect: how many sentinels to wait for before forming, 0
	// for the usual rule.
	Expect int
	// CleanupAfter is how long a voter may be away before it loses its vote, if enough
	// others remain; 0: DefaultCleanupAfter, negative: for ever.
	CleanupAfter time.Duration
	// ElectionTimeout is raft-election-timeout; 0 is DefaultElectionTimeout.
	ElectionTimeout time.Duration
	// HelloPeriod is how often data nodes carry our hello; 0 is two seconds.
	HelloPeriod time.Duration
	Random      io.Reader                 // nil is crypto/rand
	Wall        func(time.Time) time.Time // see [Options]; nil: the time itself
	Log         zerolog.Logger
}

// Quorum is this sentinel's part in the cluster: it finds the others, forms a
// Raft cluster with them, keeps the log, and hands out what is committed. Its
// methods are safe for concurrent use.
//
// Before there is a cluster, Propose applies commands to this sentinel's own
// state, which is durable and becomes part of the cluster's when it forms.
type Quorum struct {
	cfg            Config
	log            zerolog.Logger
	commits        chan Commit   // never closed
	changed        chan struct{} // holds a token when Status may have changed
	wake           chan struct{} // holds a token when the forming loop has something to look at
	takeovers      chan chan error
	done           chan struct{} // closed when Run ends: nothing is proposed or handed out any more
	turn           chan struct{} // holds a token unless the store or the raft node is being changed
	calls          caller
	started        time.Time
	room           room
	tasks          sync.WaitGroup    // goroutines of Run, HandleCommand and Propose
	claims         sync.Map          // master name to a channel that is closed when its claim has an outcome
	foundRead      [][]string        // the store's LastRead when we started
	loggedSwitches []failover.Master // see readSwitches
	asked          map[string]failover.Asked

	boot            string       // names this process
	electionTimeout atomic.Int64 // see SetElectionTimeout

	mu        sync.Mutex // guards what follows; never held during I/O
	meta      *storeMeta // as stored; replaced as a whole, never changed in place
	local     *failover.Agreed
	omitted   []omission
	edits     []failover.Command // of sentinel.conf that are not agreed on yet
	peers     map[string]*peer   // by myid
	node      *raftNode          // nil while we belong to no cluster
	state     *agreedReplica     // behind node
	reaching  time.Time          // since when a data node answers us; zero: none does
	waitsFor  string             // what forming waits for, as logged last
	led       string             // the leader, as logged last
	ledSince  time.Time          // when that changed
	opened    time.Time          // when node was
	warned    bool               // it was said that there is none for long
	busy      bool               // a goroutine is at [Quorum.duties]
	pending   bool               // more of them came meanwhile
	catchUp   uint64             // index up to which the log was written before we started
	lastSeen  uint64             // activity.decision at the last tick
	copied    *agreedReplica     // what the copy on disk is of, and ...
	copiedAt  uint64             // ... its index then, and ...
	switched  uint64             // ... its [agreedReplica.switched]
	copyNext  time.Time          // no copy before
	activity  activity
	joined    map[string]joinAnswer
	probation time.Time // until then, the cluster that we bootstrapped may turn out to be a minority
	vacant    vacancies
	closed    bool            // no new tasks
	complain  map[string]bool // what was logged once already

	keys       []*passkey // that count, that of our configuration first; never changed in place
	keyed      time.Time  // since when
	spread     time.Time  // when a peer last said that it has another key than before
	priorAddrs []string   // of the peers that were known before the cluster secret was set
	strangers  []stranger // who wanted to be one of ours lately
	twins      map[string]sighting
	copy       bool // we were told that another process has our store
	streams    map[*raftStream]bool
}

// Commit is one change of the agreed state, in the order in which all sentinels
// see it.
type Commit struct {
	Index   uint64 // of the log; 0 while unformed
	Command failover.Command
	Result  failover.Result
	// State is set, and Command is not, when the whole state was replaced: when the
	// log is replayed after a start, when a cluster has formed, and when a follower
	// was far behind. It belongs to the receiver.
	State *failover.Agreed
	// Replayed says that State was decided before this process started and is no
	// news to publish.
	Replayed bool
}

// New takes over the store and reads it. The caller runs Run, which also closes the
// store; after an error it is closed.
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
		commits: make(chan Commit, commitQueue),
		changed: make(chan struct{}, 1),
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),

		takeovers: make(chan chan error),

		turn:     make(chan struct{}, 1),
		started:  time.Now(),
		peers:    map[string]*peer{},
		complain: map[string]bool{},
		streams:  map[*raftStream]bool{},
	}
	q.electionTimeout.Store(int64(cfg.ElectionTimeout))
	q.boot = q.random(8)
	q.calls.options = q.peerOptions
	q.turn <- struct{}{}
	if err := q.readStore(); err != nil {
		return nil, err
	}
	if err := q.readKeys(); err != nil {
		return nil, err
	}
	q.foundRead, q.edits = q.meta.LastRead, q.findEdits()
	return q, nil
}

// readStore takes over what the store remembers, or starts a new one.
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
				Msg("the store belongs to a sentinel with another myid: it is replaced")
		}
		m = &storeMeta{Version: storeVersion, MyID: q.cfg.MyID}
	}
	if m.Incarnation == "" {
		next := *m
		next.Incarnation = q.random(8)
		if m = &next; m.Cluster == "" {
			if err := q.cfg.Store.forget(); err != nil {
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

// readSwitches returns the masters whose address in the Raft log is newer than in the stored copy.
// A switch is in the log before it is published, and in the copy only afterwards.
func (q *Quorum) readSwitches() []failover.Master {
	logged, err := q.cfg.Store.survive()
	if err != nil {
		return nil // resume handles an unreadable log
	}
	return slices.DeleteFunc(logged.agreed.Masters, func(m failover.Master) bool {
		copied := q.local.Master(m.Name)
		return copied == nil || copied.ConfigEpoch >= m.ConfigEpoch
	})
}

// MyID is who this sentinel is.
func (q *Quorum) MyID() string { return q.cfg.MyID }

// ReadBefore is what sentinel.conf said when it was last read or written before this
// start, as [DirectivesOf] has it; nil: never.
func (q *Quorum) ReadBefore() [][]string { return q.foundRead }

// Local is the state this sentinel starts from: the last it knew of, or that of
// sentinel.conf. It belongs to the caller. That of a member of a cluster says so, however
// old it is: such a sentinel decides nothing by itself while it cannot read the log. (It
// may not know yet that the cluster decides.)
func (q *Quorum) Local() *failover.Agreed {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.local.Clone()
	if a.Cluster == "" {
		a.Cluster = q.meta.Cluster
	}
	return a
}

// LoggedSwitches returns the masters that had a newer address in the Raft log than in Local at the
// start. The entries may be uncommitted.
func (q *Quorum) LoggedSwitches() []failover.Master { return q.loggedSwitches }

// signal leaves a token in c unless one is there.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run forms or joins the cluster and keeps it in order until ctx ends. It returns
// when all goroutines have ended and the store is closed.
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
	q.calls.close()
	<-q.turn            // lock may fail from now on
	q.keepLocalLocked() // what was committed since the last time
	q.unlock()
	err = errors.Join(err, q.closeNode())
	q.tasks.Wait()
	return errors.Join(err, q.cfg.Store.close())
}

// Commits is where changes of the agreed state arrive. One goroutine must read it
// all the time; it is not closed.
func (q *Quorum) Commits() <-chan Commit { return q.commits }

// Changed holds a token when Status or Peers may say something new.
func (q *Quorum) Changed() <-chan struct{} { return q.changed }

// peerOptions say how to connect to a peer, proofs included.
func (q *Quorum) peerOptions() client.Options {
	o := q.cfg.Options()
	if o.Dial == nil {
		o.Dial = (&net.Dialer{}).DialContext
	}
	o.Dial = q.Dialer(o.Dial)
	return o
}

// addrOf is the newest address a server announced, "" if it is unknown.
func (q *Quorum) addrOf(server string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.addrOfLocked(server, "")
}

// storeOfLocked is the trouble that a server has with its store, as far as we know.
func (q *Quorum) storeOfLocked(server string) string {
	if server == q.meta.serverID() {
		return q.storeTrouble().Kind
	}
	if p := q.peers[myIDOf(server)]; p != nil && p.greeting.Server == server {
		return p.greeting.Store
	}
	return ""
}

func (q *Quorum) addrOfLocked(server, fallback string) string {
	if server == q.meta.serverID() {
		return q.cfg.Announce()
	}
	p := q.peers[myIDOf(server)]
	if p == nil || p.addr == "" || p.greeting.Server != "" && p.greeting.Server != server {
		return fallback
	}
	return p.addr
}

func (q *Quorum) readMeta() *storeMeta {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.meta
}

// lock takes the turn to change the store or the raft node; false: Run has ended.
// It is a channel, since its holder waits for the disk.
func (q *Quorum) lock() bool {
	select {
	case <-q.turn:
		return true
	case <-q.done:
		return false
	}
}

func (q *Quorum) unlock() { q.turn <- struct{}{} }

// change stores what edit makes of the meta, then puts it into force. edit gets a
// shallow copy and may refuse. The caller has the turn.
func (q *Quorum) change(edit func(m *storeMeta) error) error {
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

// spawn runs f on a goroutine that Run waits for; false: Run is ending.
func (q *Quorum) spawn(f func()) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.tasks.Go(f)
	return true
}

// complainOnce logs a condition that stays until somebody does something about it.
func (q *Quorum) complainOnce(key string, log func(e *zerolog.Event)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.complainLocked(key, log)
}

// complainLocked is complainOnce for a caller that holds mu; logging waits for
// nobody.
func (q *Quorum) complainLocked(key string, log func(e *zerolog.Event)) {
	if q.complain[key] || len(q.complain) >= complaintsMax {
		return
	}
	q.complain[key] = true
	log(q.log.Error())
}

// complaintsMax bounds what is remembered of complaints; strangers have no end.
const complaintsMax = 1024
