package quorum

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
)

// Bounds of the log. Entries are small (a decision) and rare.
const (
	snapshotInterval  = 30 * time.Second
	snapshotThreshold = 1024
	trailingLogs      = 256
	raftBatch         = 64
)

// raftNode is this sentinel's Raft server. Its methods are safe for concurrent
// use.
type raftNode struct {
	id      string
	r       *raft.Raft
	t       *raftTransport
	stream  *peerStream
	logs    raft.LogStore
	stable  raft.StableStore
	commits spreader      // for sendCommit
	eager   spreader      // for sendEagerly
	giveUp  chan struct{} // closed by close: what cannot be written is not any more

	watching sync.WaitGroup // for watchLeader, electEarly and forwardRequests
	electing atomic.Bool    // electEarly runs
	addrOf   func(id string) string

	mu      sync.Mutex // guards closing
	closing bool
	asked   sync.WaitGroup // futures of the library somebody waits for
}

// raftParts is what a raftNode is made of.
type raftParts struct {
	id     string
	addr   func() string // our own, "" while unknown
	stores *Store
	timing timing
	state  *agreedReplica
	stream *peerStream
	addrOf func(id string) string // newest address of a server, "" if unknown
	led    func()                 // called when another server leads, or none; does not block
	missed func(server string)    // called when we lead and it does not answer; does not block
	log    zerolog.Logger
}

// openRaft starts the server on what its store holds. The caller must close it.
func openRaft(p raftParts) (*raftNode, error) {
	logger := raftLogger(p.log)
	t := &raftTransport{timing: p.timing, missed: p.missed, requests: make(chan raft.RPC),
		backoff: map[raft.ServerID]time.Duration{}, heartbeatAt: map[raft.ServerID]time.Time{}}
	stop := make(chan struct{})
	insist := func(write func() error) error { return p.stores.writes.insist(stop, write) }
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: addressBook{p.id, p.addr, p.addrOf},
		Logger:                logger,
		Stream:                streamLayer{p.stream, p.id, p.addr, t.rpcSlack},
		MaxPool:               3,
		MaxRPCsInFlight:       1, // no pipeline: it would bypass our AppendEntries
		Timeout:               p.timing.scaled(rpcTimeout),
	})
	// The cache also keeps the library, which panics if it cannot read a committed entry, away from a
	// file that was damaged while open. It flattens errors, so insist must see them first.
	logs, _ := raft.NewLogCache(trailingLogs, insistentLogs{watchedLogs{p.stores.logs, &p.state.history}, insist}) // fails only for a size of 0
	n := &raftNode{id: p.id, t: t, stream: p.stream, logs: logs, giveUp: stop, addrOf: p.addrOf,
		stable: &insistentStable{StableStore: p.stores.stable, insist: insist, setVote: p.stores.setVote}}
	r, err := raft.NewRaft(raftConfig(p.id, p.timing, logger), fsm{p.state},
		eagerLogs{logs, n}, n.stable, p.stores.snaps, t)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start raft: %w", err), t.Close())
	}
	n.r = r
	t.server.Store(r)
	n.watching.Go(n.forwardRequests)
	n.watching.Go(func() { n.watchLeader(p.led) })
	return n, nil
}

func raftConfig(id string, t timing, logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(id)
	c.HeartbeatTimeout = t.election
	c.ElectionTimeout = t.election
	c.LeaderLeaseTimeout = t.scaled(leaderLease)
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

// close stops the server and returns when its goroutines have ended, but for those of the
// library's transport, which end a moment later. What was asked of it before is answered
// first: the library forgets some of its futures when it is shut down, and a caller that
// waits for one waits for ever. Without a majority that takes as long as the leader's lease.
func (n *raftNode) close() error {
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	close(n.giveUp)
	n.watching.Wait()
	n.asked.Wait()
	n.t.stop()
	stopped := n.r.Shutdown()
	err := errors.Join(n.t.Close(), stopped.Error()) // closing ends the calls that Raft waits for
	n.commits.close()
	n.eager.close()
	return err
}

// future asks the library for something and waits for its answer.
func (n *raftNode) future(ask func() raft.Future) error {
	n.mu.Lock()
	if n.closing {
		n.mu.Unlock()
		return errNotLeader // Raft may be restarting
	}
	n.asked.Add(1)
	n.mu.Unlock()
	defer n.asked.Done()
	err := raftError(ask().Error())
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil && n.closing {
		return errLostLeader // our write was abandoned, but the followers may have the entry
	}
	return err
}

// bootstrap makes this server the only voter of a new cluster.
//
// The library stores the first term, and then the first entry. If the process ended between the two, it
// refuses to try again. Nothing can have happened in that term, so it is taken back.
func (n *raftNode) bootstrap() error {
	if n.term() > 0 {
		if err := n.stable.SetUint64([]byte(keyCurrentTerm), 0); err != nil {
			return err
		}
	}
	return n.r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: raft.ServerID(n.id), Address: n.t.LocalAddr(),
	}}}).Error()
}

// propose appends an entry and returns what apply answered once it is committed.
// errNotLeader and errLostLeader say that another server leads; after the latter
// the entry may be committed yet.
func (n *raftNode) propose(entry []byte, timeout time.Duration) (index uint64, answer any, err error) {
	var f raft.ApplyFuture
	err = n.future(func() raft.Future { f = n.r.Apply(entry, timeout); return f })
	if err != nil {
		return 0, nil, err
	}
	applied := f.Response().(applied)
	n.sendCommit(applied.index, applied.term)
	return applied.index, applied.answer, nil
}

// nudgeAfter is how long a change of the configuration may take before another entry is
// written behind it. The library does not count the new voter if that stores the change
// before the library has noticed that it votes; it counts it with the next entry.
const nudgeAfter = 50 * time.Millisecond

// reconfigure changes the configuration and spreads that.
func (n *raftNode) reconfigure(change func() raft.IndexFuture) error {
	nudge := time.AfterFunc(nudgeAfter, func() { n.r.Barrier(0) })
	defer nudge.Stop()
	var f raft.IndexFuture
	if err := n.future(func() raft.Future { f = change(); return f }); err != nil {
		return err
	}
	var entry raft.Log
	if n.logs.GetLog(f.Index(), &entry) == nil {
		n.sendCommit(entry.Index, entry.Term)
	}
	return nil
}

var (
	errNotLeader  = errors.New("not the leader")
	errLostLeader = errors.New("leadership lost while committing")
)

func raftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errNotLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return errLostLeader
	}
	return err
}

func (n *raftNode) addNonvoter(id, addr string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.AddNonvoter(raft.ServerID(id), target(id, addr), 0, timeout)
	})
}

func (n *raftNode) addVoter(id, addr string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.AddVoter(raft.ServerID(id), target(id, addr), 0, timeout)
	})
}

func (n *raftNode) remove(id string, timeout time.Duration) error {
	return n.reconfigure(func() raft.IndexFuture {
		return n.r.RemoveServer(raft.ServerID(id), 0, timeout)
	})
}

// configuration is the newest one known, committed or not.
func (n *raftNode) configuration() []member {
	f := n.r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return membersOf(f.Configuration())
}

// voters is how many servers of the configuration vote.
func (n *raftNode) voters() int {
	count := 0
	for _, m := range n.configuration() {
		if m.Voter {
			count++
		}
	}
	return count
}

// alone reports that this server is the only one that votes.
func (n *raftNode) alone() bool {
	return n.voters() == 1 && slices.ContainsFunc(n.configuration(), func(m member) bool { return m.Voter && m.ID == n.id })
}

func (n *raftNode) others() []member {
	return slices.DeleteFunc(n.configuration(), func(m member) bool { return m.ID == n.id })
}

// leader is the server id of the leader we follow or are, "" if none is known.
func (n *raftNode) leader() string {
	_, id := n.r.LeaderWithID()
	return string(id)
}

func (n *raftNode) leading() bool       { return n.r.State() == raft.Leader }
func (n *raftNode) term() uint64        { return n.r.CurrentTerm() }
func (n *raftNode) commitIndex() uint64 { return n.r.CommitIndex() }
func (n *raftNode) lastIndex() uint64   { return n.r.LastIndex() }

// snapshotIndex is that of the newest snapshot, which the replica holds; 0 if there is none.
func (n *raftNode) snapshotIndex() uint64 {
	index, _ := strconv.ParseUint(n.r.Stats()["last_snapshot_index"], 10, 64)
	return index
}

func (n *raftNode) lastContact() time.Time { return n.r.LastContact() }

// transfer makes another voter the leader: the one named, or the one that is most up
// to date.
func (n *raftNode) transfer(to *member) error {
	return n.future(func() raft.Future {
		if to == nil {
			return n.r.LeadershipTransfer()
		}
		return n.r.LeadershipTransferToServer(raft.ServerID(to.ID), target(to.ID, to.Addr))
	})
}

// target is how an address is written in the configuration: with the id, which
// keeps it unique and tells the dialler whom to expect there.
func target(id, addr string) raft.ServerAddress { return raft.ServerAddress(id + "@" + addr) }

func membersOf(c raft.Configuration) []member {
	ms := make([]member, 0, len(c.Servers))
	for _, s := range c.Servers {
		_, addr := splitTarget(string(s.Address))
		ms = append(ms, member{ID: string(s.ID), Addr: addr, Voter: s.Suffrage == raft.Voter})
	}
	return ms
}

// fsm hands the log to the replica.
type fsm struct{ state replica }

// applied is what fsm.Apply answers to the proposer's future.
type applied struct {
	index, term uint64
	answer      any
}

func (f fsm) Apply(l *raft.Log) any {
	return applied{l.Index, l.Term, f.state.apply(l.Index, l.Data)}
}

func (f fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.state.members(index, membersOf(c))
}

func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	b, err := f.state.encode()
	return encodedState(b), err
}

func (f fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, stateMaxBytes+1))
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	if len(b) > stateMaxBytes {
		return fmt.Errorf("snapshot larger than %d bytes", stateMaxBytes)
	}
	return f.state.decode(b)
}

// encodedState is a snapshot on its way to the disk.
type encodedState []byte

func (s encodedState) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (encodedState) Release() {}

// raftLogger passes the library's lines on at debug level: what an operator
// should know of them (who leads, whom we cannot reach) is logged by us, once.
func raftLogger(log zerolog.Logger) hclog.Logger {
	if log.GetLevel() > zerolog.DebugLevel {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Info, Output: raftLines{log}, JSONFormat: true,
	})
}

// raftLines rewrites the library's JSON lines as events of our log.
type raftLines struct{ log zerolog.Logger }

func (l raftLines) Write(line []byte) (int, error) {
	var fields map[string]any
	if err := json.Unmarshal(bytes.TrimSpace(line), &fields); err != nil {
		l.log.Debug().Bytes("raft", line).Msg("raft")
		return len(line), nil
	}
	msg, _ := fields["@message"].(string)
	for _, k := range []string{"@message", "@level", "@module", "@timestamp"} {
		delete(fields, k)
	}
	l.log.Debug().Fields(fields).Msg("raft: " + msg)
	return len(line), nil
}
