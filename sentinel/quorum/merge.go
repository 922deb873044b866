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

// How the state that sentinels bring along becomes that of their cluster.

// proposeForm writes the first state of the cluster: ours, and what those who joined so far know better.
// State from a former cluster goes before state from a file.
func (q *Quorum) proposeForm(ctx context.Context) error {
	states := []joinAnswer{answerWith(q.localState())}
	q.mu.Lock()
	for _, id := range slices.Sorted(maps.Keys(q.joined)) {
		states = append(states, q.joined[id])
	}
	q.mu.Unlock()
	slices.SortStableFunc(states, func(a, b joinAnswer) int { return bit.Of(b.Survivor) - bit.Of(a.Survivor) })
	var first failover.Agreed
	for _, s := range states {
		first.Apply(0, failover.Command{At: time.Now(), Body: failover.Merge{Epoch: s.Epoch, Masters: s.Masters}})
	}
	return q.enterBody(ctx, failover.Form{Cluster: q.readMeta().Cluster, Epoch: first.Epoch, Masters: first.Masters})
}

func answerWith(local *failover.Agreed) joinAnswer {
	return joinAnswer{Epoch: local.Epoch, Masters: local.Masters, Survivor: local.Origin != nil}
}

// merge brings in what we knew before we joined; from then on the log alone counts. Commands that come
// meanwhile wait for the turn.
func (q *Quorum) merge(ctx context.Context, state *agreedReplica) error {
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	if _, current := q.cluster(); current != state || q.readMeta().Merged {
		return errChanged
	}
	local := q.localState()
	if local.Origin != nil && q.awaitsGreetings() {
		return errChanged
	}
	// Once this entry is applied here, we have caught up and can compare.
	if err := q.enterBody(ctx, failover.NewEpoch{Epoch: local.Epoch}); err != nil {
		return err
	}
	agreed := state.clone()
	merge, inherit := agreed.Join(local, q.common(time.Now()))
	merge.Masters = slices.DeleteFunc(merge.Masters, func(in failover.Master) bool {
		m := agreed.Master(in.Name)
		return m != nil && local.Origin == nil && in.ConfigEpoch > m.ConfigEpoch && q.refuted(ctx, in.Name, m.Addr, in.Addr)
	})
	if err := q.enterBody(ctx, merge); err != nil {
		return err
	}
	if inherit != nil && !q.Status().PreInherit {
		if err := q.enterBody(ctx, *inherit); err != nil {
			return err
		}
	}
	if err := q.change(func(m *storeMeta) error { m.Merged = true; return nil }); err != nil {
		return err
	}
	state.release(false)
	signal(q.changed)
	return nil
}

// refuted reports whether the servers contradict a failover that only our sentinel.conf knows of: the agreed master
// still has its role, and the server in the file does not. Such a file is from another installation.
func (q *Quorum) refuted(ctx context.Context, name string, agreed, filed failover.Addr) bool {
	m := q.localState().Master(name)
	if m == nil || agreed == filed || q.cfg.IsMaster == nil || !q.cfg.IsMaster(ctx, m, agreed) || q.cfg.IsMaster(ctx, m, filed) {
		return false
	}
	q.log.Warn().Str("master", name).Stringer("addr", filed).
		Msg("sentinel.conf names a server that is not a master, in a higher config-epoch: the agreed master stays")
	return true
}

// awaitsGreetings reports whether a member may be about to tell us its version.
func (q *Quorum) awaitsGreetings() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.behindLocked(levelReasons) != "" && time.Since(q.opened) < q.cfg.HelloPeriod
}

// compact takes a snapshot and deletes the first entry, so that new members begin with the snapshot. Older
// versions cannot apply the commands of levelInherit, but they can read the resulting state. So they can
// still join, and a downgrade still works.
func (q *Quorum) compact(node *raftNode, state *agreedReplica) error {
	index := state.uncompacted.Load()
	if err := node.future(func() raft.Future { return node.r.Snapshot() }); err != nil {
		return err
	}
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	if current, _ := q.cluster(); current != node {
		return errChanged // the store holds another log by now
	}
	if err := node.logs.DeleteRange(1, 1); err != nil {
		return err
	}
	state.uncompacted.CompareAndSwap(index, 0)
	signal(q.wake)
	return nil
}
