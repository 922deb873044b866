// Package raftnode runs one server of hashicorp/raft ("the library"): [Node] is the server, and [State] its state
// machine. DESIGN.md lists where the package steers the library.
//
// The caller supplies the store and authenticated connections, and decides which servers are members.
//
// Source: https://raft.github.io/raft.pdf
package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Raft log compaction and batching limits. Entries are small and infrequent.
const (
	snapshotInterval  = 30 * time.Second
	snapshotThreshold = 1024
	trailingLogs      = 256
	raftBatch         = 64
	// maxPooledStreams is the number of idle connections kept per peer. It covers the RPCs that a commit
	// sends concurrently, which would otherwise wait for a TLS handshake.
	maxPooledStreams = 6
)

// Node is this sentinel's Raft server. Its methods are safe for concurrent
// use.
type Node struct {
	id      string
	r       *raft.Raft
	t       *raftTransport
	stream  *peerStream
	logs    raft.LogStore
	stable  raft.StableStore
	commits broadcaster // sends commit notifications; see sendCommit
	// eager sends new entries to the followers while the leader is still writing them to its own disk;
	// see sendEagerly.
	eager    broadcaster
	shutdown chan struct{} // closed by close; also stops write retries

	watching      sync.WaitGroup // for watchLeader, early elections and forwardRequests
	probing       atomic.Bool    // electIfLeaderExited is running
	electing      atomic.Bool    // electEarly is running
	addrOf        func(id string) string
	promptChanged <-chan struct{} // signaled when the result of t.prompt changes
	// transferTerm is the last term for which a leader asked this server to succeed it.
	transferTerm atomic.Uint64

	mu      sync.Mutex // guards tenure and closing
	tenure  Tenure
	closing bool
	futures sync.WaitGroup // outstanding Raft futures
}

// Options holds the dependencies of a Node.
type Options struct {
	ID                string
	Addr              func() string // local address; "" while unknown
	Store             *raftstore.Store
	Timing            Timing
	State             *State
	Peers             Peers
	OnLeaderChange    func()              // called when the leader changes or is lost; must not block
	OnMissedHeartbeat func(server string) // called on the leader when a follower does not reply; must not block
	Log               zerolog.Logger

	// Connect opens an authenticated connection to a server. The other side passes it to [Node.Deliver].
	Connect func(ctx context.Context, server, addr string) (net.Conn, error)
	// OnBrokenConns is called when the established connections to a server have stopped working.
	OnBrokenConns func(server string)
}

// Open starts a Raft server on the given store. The caller must close it.
func Open(p Options) (*Node, error) {
	logger := raftstore.RaftLogger(p.Log)
	stream := newPeerStream(p.Connect)
	t := &raftTransport{stream: stream, peers: p.Peers, timing: p.Timing, prompt: p.State.prompt.Load,
		onMissedHeartbeat: p.OnMissedHeartbeat, onBrokenConns: p.OnBrokenConns, requests: make(chan raft.RPC),
		backoff: map[raft.ServerID]time.Duration{}, heartbeatAt: map[raft.ServerID]time.Time{}}
	stop := make(chan struct{})
	retry := func(write func() error) error { return p.Store.Writes.WriteWithRetry(stop, write) }
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: addressBook{p.ID, p.Addr, p.Peers.AddrOf},
		Logger:                logger,
		Stream:                streamLayer{stream, p.ID, p.Addr, t.rpcSlack},
		MaxPool:               maxPooledStreams,
		MaxRPCsInFlight:       1, // pipelining would bypass raftTransport.AppendEntries
		Timeout:               p.Timing.scaled(rpcTimeout),
	})
	// Cache recent entries. This also avoids reads from a file that was corrupted while open;
	// hashicorp/raft panics if it cannot read a committed entry. retryingLogStore must sit below the
	// cache, because the cache's errors cannot be unwrapped.
	logs, _ := raft.NewLogCache(trailingLogs, retryingLogStore{truncationDetector{p.Store.Logs, &p.State.history}, retry}) // fails only for a size of 0
	n := &Node{id: p.ID, t: t, stream: stream, logs: logs, shutdown: stop, addrOf: p.Peers.AddrOf, promptChanged: p.State.promptChanged,
		stable: &retryingStableStore{StableStore: p.Store.Stable, retry: retry}}
	r, err := raft.NewRaft(raftConfig(p.ID, p.Timing, logger), fsm{p.State},
		eagerLogs{logs, n}, n.stable, p.Store.Snapshots, t)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start raft: %w", err), t.Close())
	}
	n.r = r
	t.server.Store(r)
	n.watching.Go(n.forwardRequests)
	n.watching.Go(func() { n.watchLeader(p.OnLeaderChange) })
	return n, nil
}

func raftConfig(id string, t Timing, logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(id)
	c.HeartbeatTimeout = t.Election
	c.ElectionTimeout = t.Election
	c.LeaderLeaseTimeout = t.scaled(LeaderLease)
	c.CommitTimeout = commitTimeout
	c.MaxAppendEntries = raftBatch
	c.SnapshotInterval = snapshotInterval
	c.SnapshotThreshold = snapshotThreshold
	c.TrailingLogs = trailingLogs
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = logger
	return c
}

// Close stops the Raft server and waits for its goroutines, except those of hashicorp/raft's transport,
// which exit shortly after. It first waits for outstanding futures, because hashicorp/raft abandons
// some at shutdown and their callers would block forever. Without a majority that wait takes as long as
// the leader lease.
func (n *Node) Close() error {
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	close(n.shutdown)
	n.watching.Wait()
	n.futures.Wait()
	n.t.stop()
	stopped := n.r.Shutdown()
	err := errors.Join(n.t.Close(), stopped.Error()) // closing the transport aborts the RPCs that Shutdown waits for
	n.commits.close()
	n.eager.close()
	return err
}

// awaitFuture starts a Raft operation and waits for its result.
func (n *Node) awaitFuture(call func() raft.Future) error {
	n.mu.Lock()
	if n.closing {
		n.mu.Unlock()
		return ErrNotLeader // retryable, because Raft may only be restarting
	}
	n.futures.Add(1)
	n.mu.Unlock()
	defer n.futures.Done()
	err := raftError(call().Error())
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil && n.closing {
		// The local disk write was abandoned, but the followers may have the entry and still commit it.
		return ErrLostLeader
	}
	return err
}

// Bootstrap makes this server the only voter of a new cluster.
//
// The library persists the first term before the first entry, and refuses to bootstrap again after a
// crash between the two. Nothing can have happened in that term, so it is safe to reset it.
func (n *Node) Bootstrap() error {
	if n.Term() > 0 {
		if err := n.stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 0); err != nil {
			return err
		}
	}
	return n.r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: raft.ServerID(n.id), Address: n.t.LocalAddr(),
	}}}).Error()
}

// Propose appends an entry and returns the state machine's result once it is committed. It returns
// ErrNotLeader or ErrLostLeader if this server is not the leader. After ErrLostLeader the entry may
// still be committed.
func (n *Node) Propose(entry []byte, timeout time.Duration) (index uint64, result any, err error) {
	var f raft.ApplyFuture
	err = n.awaitFuture(func() raft.Future { f = n.r.Apply(entry, timeout); return f })
	if err != nil {
		return 0, nil, err
	}
	applied := f.Response().(applied)
	n.sendCommit(applied.index, applied.term)
	return applied.index, applied.result, nil
}

// barrierDelay is how long a configuration change may be pending before a barrier entry is appended.
// This works around a race in hashicorp/raft: if a new voter stores the change before the leader tracks
// it as a voter, its acknowledgment counts only with the next entry.
const barrierDelay = 50 * time.Millisecond

// reconfigure commits a configuration change and notifies the followers of the commit.
func (n *Node) reconfigure(change func() raft.IndexFuture) error {
	barrier := time.AfterFunc(barrierDelay, func() { n.r.Barrier(0) })
	defer barrier.Stop()
	var f raft.IndexFuture
	if err := n.awaitFuture(func() raft.Future { f = change(); return f }); err != nil {
		return err
	}
	var entry raft.Log
	if n.logs.GetLog(f.Index(), &entry) == nil {
		n.sendCommit(entry.Index, entry.Term)
	}
	return nil
}

// Errors after which a request may be retried on the next leader.
var (
	ErrNotLeader  = errors.New("not the leader")
	ErrLostLeader = errors.New("leadership lost while committing")
)

func raftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return ErrLostLeader
	}
	return err
}

// AddNonvoter commits a configuration in which id receives entries but does not vote.
func (n *Node) AddNonvoter(id, addr string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.AddNonvoter(raft.ServerID(id), target(id, addr), 0, timeout)
	})
}

// AddVoter commits a configuration in which id votes.
func (n *Node) AddVoter(id, addr string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.AddVoter(raft.ServerID(id), target(id, addr), 0, timeout)
	})
}

// Remove commits a configuration without id.
func (n *Node) Remove(id string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.RemoveServer(raft.ServerID(id), 0, timeout)
	})
}

// Configuration returns the latest Raft configuration, which may be uncommitted.
func (n *Node) Configuration() []Member {
	f := n.r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return membersOf(f.Configuration())
}

// Voters returns the number of voters in the configuration.
func (n *Node) Voters() int {
	count := 0
	for _, m := range n.Configuration() {
		if m.Voter {
			count++
		}
	}
	return count
}

// IsSoleVoter reports whether this server is the only voter.
func (n *Node) IsSoleVoter() bool {
	return n.Voters() == 1 && slices.ContainsFunc(n.Configuration(), func(m Member) bool { return m.Voter && m.ID == n.id })
}

// Others returns the configuration without this server.
func (n *Node) Others() []Member {
	return slices.DeleteFunc(n.Configuration(), func(m Member) bool { return m.ID == n.id })
}

// Leader returns the Raft leader's server ID, or "" if none is known.
func (n *Node) Leader() string {
	_, id := n.r.LeaderWithID()
	return string(id)
}

// Tenure is the period until a server's successor as leader is known.
type Tenure struct {
	Leader  string
	Context context.Context
	end     context.CancelFunc
}

// CurrentTenure returns the tenure of the last known leader, and ends that of its predecessor.
func (n *Node) CurrentTenure() Tenure {
	n.mu.Lock()
	defer n.mu.Unlock()
	if leader := n.Leader(); leader != "" && leader != n.tenure.Leader {
		if n.tenure.end != nil {
			n.tenure.end()
		}
		n.tenure.Leader = leader
		n.tenure.Context, n.tenure.end = context.WithCancel(context.Background())
	}
	return n.tenure
}

// IsLeader reports whether this server is the Raft leader.
func (n *Node) IsLeader() bool { return n.r.State() == raft.Leader }

// Term returns the current term.
func (n *Node) Term() uint64 { return n.r.CurrentTerm() }

// CommitIndex returns the highest index that is known to be committed.
func (n *Node) CommitIndex() uint64 { return n.r.CommitIndex() }

// LastIndex returns the index of the last entry.
func (n *Node) LastIndex() uint64 { return n.r.LastIndex() }

// SnapshotIndex returns the index of the latest snapshot, or 0 if there is none. The state machine
// includes all entries up to it.
func (n *Node) SnapshotIndex() uint64 {
	index, _ := strconv.ParseUint(n.r.Stats()["last_snapshot_index"], 10, 64)
	return index
}

// LastContact returns when a follower last heard from its leader.
func (n *Node) LastContact() time.Time { return n.r.LastContact() }

// ID returns the server ID.
func (n *Node) ID() string { return n.id }

// Timing returns the timing with which the server was opened.
func (n *Node) Timing() Timing { return n.t.timing }

// AppointedIn reports whether a leader asked this server to succeed it in term.
func (n *Node) AppointedIn(term uint64) bool { return n.transferTerm.Load() == term }

// Yielding reports whether a leader withholds heartbeats because its disk is stalled.
func (n *Node) Yielding() bool { return n.t.shouldYieldLeadership() }

// Deliver takes ownership of an authenticated connection from another server.
func (n *Node) Deliver(conn net.Conn) error { return n.stream.deliver(conn) }

// Snapshot takes a snapshot and compacts the log.
func (n *Node) Snapshot() error { return n.awaitFuture(func() raft.Future { return n.r.Snapshot() }) }

// DropFirstEntry makes new members begin with a snapshot, which must exist.
func (n *Node) DropFirstEntry() error { return n.logs.DeleteRange(1, 1) }

// Transfer transfers leadership to the given voter, or to the most up-to-date one if to is nil.
// The library rejects proposals until a transfer ends, so to must first reply to an empty append. Unlike a
// heartbeat, that waits for any disk write in progress.
func (n *Node) Transfer(to *Member) error {
	if term := n.Term(); to != nil && n.isLeaderInTerm(term) {
		probe := n.appendRequest(term)
		if last := new(raft.Log); n.logs.GetLog(n.CommitIndex(), last) == nil {
			probe.PrevLogEntry, probe.PrevLogTerm = last.Index, last.Term
		}
		if _, err := n.send(*to, probe); err != nil {
			return fmt.Errorf("reach the next Raft leader: %w", err)
		}
	}
	return n.awaitFuture(func() raft.Future {
		if to == nil {
			return n.r.LeadershipTransfer()
		}
		return n.r.LeadershipTransferToServer(raft.ServerID(to.ID), target(to.ID, to.Addr))
	})
}

// target returns the Raft address "id@addr". The ID keeps addresses unique and tells the dialer which
// server to expect.
func target(id, addr string) raft.ServerAddress { return raft.ServerAddress(id + "@" + addr) }

func membersOf(c raft.Configuration) []Member {
	ms := make([]Member, 0, len(c.Servers))
	for _, s := range c.Servers {
		_, addr := splitTarget(string(s.Address))
		ms = append(ms, Member{ID: string(s.ID), Addr: addr, Voter: s.Suffrage == raft.Voter})
	}
	return ms
}

// splitTarget splits "<server id>@<host:port>" into its two parts.
func splitTarget(to string) (server, addr string) {
	for i := range len(to) {
		if to[i] == '@' {
			return to[:i], to[i+1:]
		}
	}
	return "", to
}

// signal does a non-blocking send on c.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
