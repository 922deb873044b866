package quorum

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// This file merges the local state of joining sentinels into the replicated state.

// proposeForm commits the cluster's initial state, merged from this sentinel and the members that have
// joined so far. State from a previous cluster takes precedence over state from a config file.
func (q *Quorum) proposeForm(ctx context.Context) error {
	states := []joinReply{newJoinReply(q.localState())}
	q.mu.Lock()
	for _, id := range slices.Sorted(maps.Keys(q.joined)) {
		states = append(states, q.joined[id])
	}
	q.mu.Unlock()
	slices.SortStableFunc(states, func(a, b joinReply) int { return bit.Of(b.Survivor) - bit.Of(a.Survivor) })
	var first failover.Agreed
	for _, s := range states {
		first.Apply(0, failover.Command{At: time.Now(), Body: failover.Merge{Epoch: s.Epoch, Masters: s.Masters}})
	}
	return q.commitInternal(ctx, failover.Form{Cluster: q.readMeta().Cluster, Epoch: first.Epoch, Masters: first.Masters})
}

func newJoinReply(local *failover.Agreed) joinReply {
	return joinReply{Epoch: local.Epoch, Masters: local.Masters, Survivor: local.Origin != nil}
}

// merge commits to the Raft log the state that this sentinel had before it joined the cluster.
// Afterward only the Raft log is authoritative. Concurrent proposals block on storeLock.
func (q *Quorum) merge(ctx context.Context, state *replicatedState) error {
	if !q.lockStore() {
		return ErrStopping
	}
	defer q.unlockStore()
	if _, current := q.cluster(); current != state || q.readMeta().Merged {
		return errStateChanged
	}
	local := q.localState()
	if local.Origin != nil && q.awaitsHandshakes() {
		return errStateChanged
	}
	// This entry is a barrier: once it is applied locally, the replicated state is current.
	if err := q.commitInternal(ctx, failover.NewEpoch{Epoch: local.Epoch}); err != nil {
		return err
	}
	agreed := state.clone()
	merge, inherit := agreed.Join(local, q.clusterTime(time.Now()))
	merge.Masters = slices.DeleteFunc(merge.Masters, func(in failover.Master) bool {
		m := agreed.Master(in.Name)
		return m != nil && local.Origin == nil && in.ConfigEpoch > m.ConfigEpoch && q.serversContradict(ctx, in.Name, m.Addr, in.Addr)
	})
	if err := q.commitInternal(ctx, merge); err != nil {
		return err
	}
	if inherit != nil && !q.Status().PreInherit {
		if err := q.commitInternal(ctx, *inherit); err != nil {
			return err
		}
	}
	if err := q.updateMeta(func(m *storeMeta) error { m.Merged = true; return nil }); err != nil {
		return err
	}
	state.release(false)
	signal(q.changed)
	return nil
}

// serversContradict reports whether the data servers contradict a failover recorded only in
// sentinel.conf: the committed master is still a master, and the server in the file is not. Such a file
// comes from another deployment.
func (q *Quorum) serversContradict(ctx context.Context, name string, agreed, inFile failover.Addr) bool {
	m := q.localState().Master(name)
	if m == nil || agreed == inFile || q.cfg.IsMaster == nil || !q.cfg.IsMaster(ctx, m, agreed) || q.cfg.IsMaster(ctx, m, inFile) {
		return false
	}
	q.log.Warn().Str("master", name).Stringer("addr", inFile).
		Msg("sentinel.conf has a higher config-epoch but names a server that is not a master: keeping the current master")
	return true
}

// awaitsHandshakes reports whether Raft has just started and a member has yet to announce which version
// of the Raft log format it supports.
func (q *Quorum) awaitsHandshakes() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.memberBelowLevelLocked(levelReasons) != "" && time.Since(q.openedAt) < q.cfg.HelloPeriod
}

// compact takes a snapshot and deletes the first Raft log entry, so that new members begin with the
// snapshot. Older Vedette versions cannot apply the commands added in log format levelInherit, but can
// read a snapshot of the resulting state. So they can still join, and a downgrade still works.
func (q *Quorum) compact(node *raftNode, state *replicatedState) error {
	index := state.uncompacted.Load()
	if err := node.awaitFuture(func() raft.Future { return node.r.Snapshot() }); err != nil {
		return err
	}
	if !q.lockStore() {
		return ErrStopping
	}
	defer q.unlockStore()
	if current, _ := q.cluster(); current != node {
		// This sentinel has left the cluster in the meantime, and its Raft log was replaced.
		return errStateChanged
	}
	if err := node.logs.DeleteRange(1, 1); err != nil {
		return err
	}
	state.uncompacted.CompareAndSwap(index, 0)
	signal(q.wake)
	return nil
}
