package quorum

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/internal/confedits"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Errors of [Quorum.Propose] and [Quorum.Ask].
var (
	// ErrNoQuorum means that the cluster is formed but no leader committed the command within
	// proposeTimeout. It may still be committed. Retrying with the same ID is idempotent.
	ErrNoQuorum = errors.New("no quorum of sentinels")
	// ErrStopping means that this sentinel is shutting down.
	ErrStopping = raftstore.ErrStopping
	// ErrUnformed means that there is no Raft leader because no cluster has been bootstrapped yet.
	ErrUnformed = errors.New("no cluster of sentinels is formed")
)

// Bounds of raft-election-timeout. The default is also the minimum: a shorter timeout would expire
// between the heartbeats of a leader that uses the default.
const (
	DefaultElectionTimeout = raftnode.ElectionTimeout
	MaxElectionTimeout     = time.Minute
)

// DefaultCleanupAfter is how long a voter may be unresponsive before it is removed. It exceeds the time
// of a host reboot.
const DefaultCleanupAfter = time.Minute

// Config configures a Quorum. Its functions are called concurrently and must not call back into the
// Quorum.
type Config struct {
	MyID  string // 40 hex digits; if empty, read from the store or generated
	Store *Store // the Quorum takes ownership
	// Initial is the state parsed from sentinel.conf. State in the store takes precedence (see
	// [Quorum.Local]), except for operator edits (see [Quorum.Edits]).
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
	wakeups
	store        *raftstore.Store
	local        *raftstore.Local
	keys         *peerconn.Keyring
	conns        *peerconn.Transport
	peers        *peers.Table
	prober       *peers.Prober
	edits        *confedits.Tracker
	raft         *raftServer
	proposer     *proposer
	reconfigurer *reconfigurer
	saver        *saver
	secrets      *secrets
	lifecycle    *lifecycle
	tasks        *taskGroup

	answer         func(kind string, body []byte) ([]byte, error) // Config.Answer
	loggedSwitches []failover.Master
}

// Commit is one change to the replicated state. All sentinels receive commits in the same order.
type Commit = raftnode.Commit

// New loads cfg.Store and takes ownership of it. The caller must call Run, which closes the store on
// exit. If New fails, it closes the store itself.
func New(cfg Config) (*Quorum, error) {
	q, err := newQuorum(cfg)
	if err != nil {
		return nil, errors.Join(err, cfg.Store.Close())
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
		wakeups: wakeups{wake: make(chan struct{}, 1), changed: make(chan struct{}, 1)},
		store:   cfg.Store.store, keys: new(peerconn.Keyring), tasks: &taskGroup{done: make(chan struct{})}, answer: cfg.Answer,
	}
	random := randomSource{cfg.Random}
	bootID := random.hex(8)
	local, err := raftstore.Load(q.store, raftstore.LoadOptions{
		MyID: cfg.MyID, Initial: cfg.Initial, RandomHex: random.hex, Done: q.tasks.done, Log: cfg.Log,
	})
	if err != nil {
		return nil, err
	}
	q.local, q.loggedSwitches = local, local.LoggedSwitches()
	q.assemble(cfg, random, bootID)
	return q, q.secrets.load(cfg.Secret, cfg.Acquainted)
}

// assemble creates the components, each after those that it depends on.
func (q *Quorum) assemble(cfg Config, random randomSource, bootID string) {
	q.edits = confedits.New(confedits.Config{
		File: cfg.Initial, Acquainted: cfg.Acquainted, Local: q.local, EditsDone: cfg.EditsDone,
		StartupGrace: peers.FreshPeriods * cfg.HelloPeriod, RetryDelay: cfg.HelloPeriod, RandomHex: random.hex, Log: cfg.Log,
	})
	q.peers = peers.NewTable(peers.Config{
		Local: q.local, Keys: q.keys, BootID: bootID, Announce: cfg.Announce, Placement: cfg.Placement, KnownAddrs: slices.Clone(cfg.KnownAddrs),
		Expect: cfg.Expect, CleanupAfter: cfg.CleanupAfter, HelloPeriod: cfg.HelloPeriod, Wall: cfg.Wall, Log: cfg.Log,
		Wake: func() { signal(q.wake) }, Changed: func() { signal(q.changed) }, PeerKeyChanged: func() { q.conns.CloseIdle() },
	})
	q.conns = peerconn.New(peerconn.Config{Keys: q.keys, Policy: q.peers, Options: cfg.Options, RandomHex: random.hex})
	q.prober = &peers.Prober{Table: q.peers, Send: q.conns.Do, Dropped: q.edits.Dropped, StoreFault: q.store.Fault}
	q.secrets = &secrets{
		wakeups: q.wakeups, local: q.local, keys: q.keys, peers: q.peers, conns: q.conns, certificates: cfg.Certificates, log: cfg.Log,
	}
	q.raft = &raftServer{
		wakeups: q.wakeups, store: q.store, local: q.local, peers: q.peers, conns: q.conns, tasks: q.tasks,
		announce: cfg.Announce, log: cfg.Log, commits: make(chan Commit, commitQueueSize),
	}
	q.raft.electionTimeout.Store(int64(cfg.ElectionTimeout))
	q.saver = &saver{local: q.local, raft: q.raft, peers: q.peers, log: cfg.Log}
	q.proposer = &proposer{local: q.local, raft: q.raft, peers: q.peers, conns: q.conns, tasks: q.tasks, random: random}
	q.reconfigurer = &reconfigurer{
		wakeups: q.wakeups, local: q.local, raft: q.raft, peers: q.peers, prober: q.prober, conns: q.conns, keys: q.keys, log: cfg.Log,
	}
	q.lifecycle = &lifecycle{
		wakeups: q.wakeups, store: q.store, local: q.local, raft: q.raft, peers: q.peers, prober: q.prober,
		proposer: q.proposer, reconfigurer: q.reconfigurer, saver: q.saver, secrets: q.secrets, tasks: q.tasks,
		helloPeriod: cfg.HelloPeriod, isMaster: cfg.IsMaster, sawRoom: cfg.SawRoom, random: random, log: cfg.Log,
		takeovers: make(chan chan error),
	}
}

// MyID returns this sentinel's ID.
func (q *Quorum) MyID() string { return q.local.Meta().MyID }

// Local returns a copy of the startup state: the last saved state, or else that of sentinel.conf. If
// this sentinel belongs to a cluster, the state's Cluster field is set even if the state was saved
// before it joined. This prevents the sentinel from acting alone before it has replayed the Raft log.
func (q *Quorum) Local() *failover.Agreed {
	a := q.local.State().Clone()
	if a.Cluster == "" {
		a.Cluster = q.local.Meta().Cluster
	}
	return a
}

// LoggedSwitches returns the masters whose address at startup was newer in the Raft log than in the
// saved state ([Quorum.Local]). The Raft entries with those addresses may be uncommitted.
func (q *Quorum) LoggedSwitches() []failover.Master { return q.loggedSwitches }

// Run bootstraps or joins the cluster and maintains its membership until ctx is done. It returns after
// all goroutines have exited and the store is closed.
func (q *Quorum) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	err := q.lifecycle.resume()
	q.tasks.spawn(func() { q.edits.Run(ctx, q.editsCluster()) })
	if err == nil {
		err = q.lifecycle.run(ctx)
	}
	stop()
	q.tasks.stop()
	q.conns.Close()
	q.local.LockAtShutdown()
	q.saver.saveLocked() // save the commits since the last save
	q.local.Unlock()
	err = errors.Join(err, q.raft.close())
	q.tasks.running.Wait()
	return errors.Join(err, q.store.Close())
}

// Commits returns the channel of changes to the replicated state. One goroutine must drain it
// continuously. It is never closed.
func (q *Quorum) Commits() <-chan Commit { return q.raft.commits }

// Changed returns a channel that is signaled when Status or Peers may have changed.
func (q *Quorum) Changed() <-chan struct{} { return q.changed }

// Propose commits c to the replicated state and returns the result of applying it. It assigns c an ID
// if it has none. It fails with ErrNoQuorum within two seconds plus [Quorum.Slack], or with ctx's
// error. The goroutine that reads Commits must not call it, because applying c may block until that
// channel is drained.
func (q *Quorum) Propose(ctx context.Context, c failover.Command) (failover.Result, error) {
	return q.proposer.propose(ctx, c)
}

// ProposeAll is like Propose for several commands. A sentinel that is in no cluster yet persists its
// state once for the whole batch.
func (q *Quorum) ProposeAll(ctx context.Context, cs []failover.Command) (results []failover.Result, err error) {
	return q.proposer.proposeAll(ctx, cs)
}

// RefusedError is the text of a peer's error reply.
type RefusedError string

func (e RefusedError) Error() string { return string(e) }

// Ask sends a request, such as a lease renewal, to the Raft leader without writing to the Raft log. The
// leader serves it with Config.Answer. Ask fails with ErrUnformed, ErrNoQuorum, ctx's error or the
// leader's error reply.
func (q *Quorum) Ask(ctx context.Context, kind string, body []byte) ([]byte, error) {
	ctx, cancel := q.raft.proposalContext(ctx)
	defer cancel()
	return retryUntilLeader(ctx, q.tasks.done, func() ([]byte, error) {
		node, _ := q.raft.current()
		switch {
		case node == nil:
			return nil, ErrUnformed
		case node.IsLeader():
			return q.handleAsk(kind, body)
		}
		return q.proposer.forwardToLeader(ctx, node, peerconn.SubAsk, kind, body)
	})
}

// Verify returns nil if a majority confirms this sentinel's Raft leadership after the call starts.
func (q *Quorum) Verify(ctx context.Context) error {
	node, _ := q.raft.current()
	if node == nil {
		return ErrUnformed
	}
	done := make(chan error, 1)
	if !q.tasks.spawn(func() { done <- node.Verify() }) {
		return ErrStopping
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// YieldToFailover blocks until clients no longer wait for a failover, for at most the proposal timeout.
// Call it before a non-urgent disk write.
func (q *Quorum) YieldToFailover(ctx context.Context) {
	ctx, cancel := q.raft.proposalContext(ctx)
	defer cancel()
	for _, state := q.raft.current(); state != nil && ctx.Err() == nil; {
		next := state.Index() + 1
		if !q.raft.failingOver() {
			return
		}
		waitCtx, cancel := context.WithTimeout(ctx, reconnectTime)
		state.Await(waitCtx, next)
		cancel()
	}
}

// SetElectionTimeout changes raft-election-timeout; 0 is the default. Raft restarts in the
// background, since the library cannot change the lease of a running server.
func (q *Quorum) SetElectionTimeout(d time.Duration) {
	q.raft.electionTimeout.Store(int64(d))
	signal(q.wake)
}

// Slack returns the extra time, in whole seconds, that proposals currently get for a slow disk or a
// longer election timeout.
func (q *Quorum) Slack() time.Duration { return q.raft.slack() }

// Reason returns reason, for use in a command's Why field, if all members support that field. Otherwise
// it returns "", because older members would ignore the field and record a different history than the
// rest.
func (q *Quorum) Reason(reason string) string {
	if q.supportsReasons() {
		return reason
	}
	return ""
}

func (q *Quorum) supportsReasons() bool { return q.peers.MemberBelowLevel(featurelevel.Reasons) == "" }
