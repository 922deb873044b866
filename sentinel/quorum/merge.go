package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// This file merges the local state of joining sentinels into the replicated state.

// proposeForm commits the cluster's initial state, merged from this sentinel and the members that have
// joined so far. State from a previous cluster takes precedence over state from a config file.
func (l *lifecycle) proposeForm(ctx context.Context) error {
	states := append([]joinReply{newJoinReply(l.local.State())}, l.reconfigurer.joinReplies()...)
	slices.SortStableFunc(states, func(a, b joinReply) int { return bit.Of(b.Survivor) - bit.Of(a.Survivor) })
	var first failover.Agreed
	for _, s := range states {
		first.Apply(0, failover.Command{At: time.Now(), Body: failover.Merge{Epoch: s.Epoch, Masters: s.Masters}})
	}
	return l.proposer.commitInternal(ctx, failover.Form{Cluster: l.local.Meta().Cluster, Epoch: first.Epoch, Masters: first.Masters})
}

func newJoinReply(local *failover.Agreed) joinReply {
	return joinReply{Epoch: local.Epoch, Masters: local.Masters, Survivor: local.Origin != nil}
}

// merge commits to the Raft log the state that this sentinel had before it joined the cluster.
// Afterward only the Raft log is authoritative. Concurrent proposals block on the store lock.
func (l *lifecycle) merge(ctx context.Context, state *raftnode.State) error {
	if !l.local.Lock() {
		return ErrStopping
	}
	defer l.local.Unlock()
	if _, current := l.raft.current(); current != state || l.local.Meta().Merged {
		return errStateChanged
	}
	local := l.local.State()
	if local.Origin != nil && l.peers.AwaitsHandshakes() {
		return errStateChanged
	}
	// This entry is a barrier: once it is applied locally, the replicated state is current.
	if err := l.proposer.commitInternal(ctx, failover.NewEpoch{Epoch: local.Epoch}); err != nil {
		return err
	}
	agreed := state.Clone()
	merge, inherit := agreed.Join(local, l.peers.ClusterTime(time.Now()))
	merge.Masters = slices.DeleteFunc(merge.Masters, func(in failover.Master) bool {
		m := agreed.Master(in.Name)
		return m != nil && local.Origin == nil && in.ConfigEpoch > m.ConfigEpoch && l.serversContradict(ctx, in.Name, m.Addr, in.Addr)
	})
	if err := l.proposer.commitInternal(ctx, merge); err != nil {
		return err
	}
	if inherit != nil && !l.peers.KnownBelowLevel(featurelevel.Inherit) {
		if err := l.proposer.commitInternal(ctx, *inherit); err != nil {
			return err
		}
	}
	if err := l.local.Update(func(m *raftstore.Meta) error { m.Merged = true; return nil }); err != nil {
		return err
	}
	state.Release(false)
	signal(l.changed)
	return nil
}

// serversContradict reports whether the data servers contradict a failover recorded only in
// sentinel.conf: the committed master is still a master, and the server in the file is not. Such a file
// comes from another deployment.
func (l *lifecycle) serversContradict(ctx context.Context, name string, agreed, inFile failover.Addr) bool {
	m := l.local.State().Master(name)
	if m == nil || agreed == inFile || l.isMaster == nil || !l.isMaster(ctx, m, agreed) || l.isMaster(ctx, m, inFile) {
		return false
	}
	l.log.Warn().Str("master", name).Stringer("addr", inFile).
		Msg("sentinel.conf has a higher config-epoch but names a server that is not a master: keeping the current master")
	return true
}

// compact takes a snapshot and deletes the first Raft log entry, so that new members begin with the
// snapshot. Older Vedette versions cannot apply the commands added in log format featurelevel.Inherit, but can
// read a snapshot of the resulting state. So they can still join, and a downgrade still works.
func (l *lifecycle) compact(node *raftnode.Node, state *raftnode.State) error {
	index := state.Uncompacted()
	if err := node.Snapshot(); err != nil {
		return err
	}
	if !l.local.Lock() {
		return ErrStopping
	}
	defer l.local.Unlock()
	if current, _ := l.raft.current(); current != node {
		// This sentinel has left the cluster in the meantime, and its Raft log was replaced.
		return errStateChanged
	}
	if err := node.DropFirstEntry(); err != nil {
		return err
	}
	state.MarkCompacted(index)
	signal(l.wake)
	return nil
}
