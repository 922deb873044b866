package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// commitQueueSize is the number of commits buffered for the sentinel's event loop. A full queue blocks
// the local state machine instead of dropping commits, so the event loop must never block on Propose.
const commitQueueSize = 256

// raftServer starts and stops Raft as the sentinel joins and leaves clusters, and delivers the commits of each. It
// is safe for concurrent use.
type raftServer struct {
	wakeups
	store    *raftstore.Store
	local    *raftstore.Local
	peers    *peers.Table
	conns    *peerconn.Transport
	tasks    *taskGroup
	announce func() string
	log      zerolog.Logger

	commits         chan Commit // never closed
	activity        activity
	electionTimeout atomic.Int64 // raft-election-timeout

	mu          sync.Mutex      // guards the fields below; acquired before the lock of peers, and never held during I/O
	node        *raftnode.Node  // nil while this sentinel is in no cluster
	state       *raftnode.State // node's state machine
	replayIndex uint64          // index of the last command in the Raft log when node was started
}

// current returns the Raft node and its state machine, or nils if Raft is not running.
func (r *raftServer) current() (*raftnode.Node, *raftnode.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.node, r.state
}

// open starts Raft on the local store. The caller holds the store lock.
func (r *raftServer) open() error {
	meta := r.local.Meta()
	catchUp, err := r.store.LastCommand(math.MaxUint64)
	if err != nil {
		return err
	}
	var applied uint64
	if saved, err := failover.ReadSnapshot(meta.Local); err == nil {
		applied = saved.Index
	}
	state := raftnode.NewState(r.log, applied, r.deliver, func() { signal(r.wake) })
	node, err := raftnode.Open(raftnode.Options{
		ID: meta.ServerID(), Addr: r.announce, Store: r.store, State: state, Timing: r.timing(), Peers: r.peers, Log: r.log,
		Connect: func(ctx context.Context, server, addr string) (net.Conn, error) {
			return r.conns.Connect(ctx, identityOf(r.local.Meta()), server, addr)
		},
		OnLeaderChange:    func() { signal(r.wake); signal(r.changed) },
		OnMissedHeartbeat: r.peers.OnMissedHeartbeat,
		OnBrokenConns:     r.closeIdleConns,
	})
	if err != nil {
		return err
	}
	if meta.BootstrappedHere() && node.LastIndex() == 0 {
		if err := node.Bootstrap(); err != nil {
			return errors.Join(fmt.Errorf("bootstrap the cluster: %w", err), node.Close())
		}
	}
	if node.IsSoleVoter() {
		node.CheckLeaderNow() // a sole voter need not wait for a heartbeat timeout
	}
	r.mu.Lock()
	r.node, r.state, r.replayIndex = node, state, catchUp
	r.peers.RaftStarted(node, state)
	r.mu.Unlock()
	return nil
}

// close stops Raft if it is running.
func (r *raftServer) close() error {
	r.mu.Lock()
	node := r.node
	r.node, r.state = nil, nil
	r.peers.RaftStopped()
	r.mu.Unlock()
	if node == nil {
		return nil
	}
	return node.Close()
}

// releaseReplayed starts delivering commits once the entries that were in the Raft log at startup have
// been replayed, so that they are not published as new events. It rereads the log on each call because
// a leader may truncate uncommitted entries.
func (r *raftServer) releaseReplayed(node *raftnode.Node, state *raftnode.State) {
	if node.Leader() == "" {
		return
	}
	r.mu.Lock()
	written := r.replayIndex
	r.mu.Unlock()
	last, err := r.store.LastCommand(written) // may fail during a concurrent truncation
	if err == nil && last <= max(state.Index(), node.SnapshotIndex()) {
		state.Release(true)
		signal(r.changed)
	}
}

// deliver sends c to the sentinel's event loop. A new master address also wakes the membership
// loop, which saves it, and so does the end of a failover that may have delayed that.
func (r *raftServer) deliver(c Commit) {
	masters := 0
	if _, state := r.current(); state != nil {
		masters = state.Masters()
	}
	r.activity.record(c, masters)
	select {
	case r.commits <- c:
	case <-r.tasks.done:
	}
	switch c.Command.Body.(type) {
	case failover.Switch, failover.End, failover.Adopt:
		signal(r.wake)
	}
}

// failingOver reports whether clients are waiting for a failover that is making progress.
func (r *raftServer) failingOver() bool {
	return r.activity.failingOver(r.timing().WithDisk(proposeTimeout))
}

func (r *raftServer) timing() raftnode.Timing {
	return raftnode.Timing{Election: cmp.Or(time.Duration(r.electionTimeout.Load()), raftnode.ElectionTimeout), Writes: &r.store.Writes}
}

// slack returns the extra time, in whole seconds, that proposals currently get for a slow disk or a
// longer election timeout.
func (r *raftServer) slack() time.Duration {
	return (r.timing().WithDisk(proposeTimeout) - proposeTimeout).Truncate(time.Second)
}

// proposalContext returns a context that is canceled with ErrNoQuorum after the proposal timeout.
func (r *raftServer) proposalContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, proposeTimeout+r.slack(), ErrNoQuorum)
}

// closeIdleConns closes the pooled connections to a server for requests other than Raft's RPCs.
func (r *raftServer) closeIdleConns(server string) { r.conns.CloseIdleTo(r.peers.AddrOf(server)) }

func identityOf(m *raftstore.Meta) peerconn.Identity {
	return peerconn.Identity{Cluster: m.Cluster, Server: m.ServerID(), Key: m.Key}
}
