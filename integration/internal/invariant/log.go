package invariant

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file checks Raft entries by the state before and after them, and tracks the newest committed state.

type setID struct{ cluster, name string }

// replicaSet is the newest state of a master that any sentinel has applied.
type replicaSet struct {
	failover.Master
	progress []uint64
	// acked is a prefix of the acknowledged replication stream. It is nil while the no-loss guarantee is not
	// in effect, and shared by all terms during which it has been.
	acked *lineage.Dataset
}

// termID identifies a no-loss term by its number and its master's copy ID. Shards can share numbers.
type termID struct {
	number uint64
	master string
}

type term struct {
	set   *replicaSet
	acked *lineage.Dataset // see replicaSet
	begun bool             // a server has been its master
}

// assignment is a shard epoch that the Raft log has issued.
type assignment struct {
	set      *replicaSet
	owner    string    // node ID, once a master has reported the epoch
	replaced time.Time // when a failover of the shard was next committed
}

func phaseOf(m *failover.Master) failover.Stand {
	if m.Claim == nil {
		return failover.Stand{}
	}
	return failover.Stand{Name: m.Name, Epoch: m.Claim.Epoch, Claimant: m.Claim.Claimant, Step: m.Claim.Step, Target: m.Claim.Target}
}

func awaitsSwitch(m *failover.Master) bool {
	return m.Claim != nil && m.Claim.Step != failover.StepSwitched
}

func guaranteed(m *failover.Master) bool {
	return m.Settings.NoLoss && m.Safety != nil && m.Safety.Kept
}

func hasCopy(set []info.Copy, id string) bool {
	return slices.ContainsFunc(set, func(c info.Copy) bool { return c.ID == id })
}

func (c *Checker) checkClaim(body failover.Body, before, after *failover.Master, lastEpoch uint64) {
	from, to := phaseOf(before), phaseOf(after)
	if from == to {
		return
	}
	var seen failover.Stand
	switch b := body.(type) {
	case failover.Claim:
		c.require(OneClaimPerEpoch, to.Epoch > lastEpoch && !awaitsSwitch(before), "%+v follows %+v and epoch %d", to, from, lastEpoch)
		return
	case failover.Select:
		seen = b.Stand
	case failover.TargetFailed:
		seen = b.Stand
	case failover.Switch:
		seen = b.Stand
	case failover.End:
		seen = b.Stand
	case failover.Abort:
		seen = b.Stand
	case failover.Takeover:
		seen = b.Stand
	default:
		return
	}
	c.require(AdvancesFromSeenPhase, seen == from, "%T for %+v was applied to %+v", body, seen, from)
}

func (c *Checker) checkSafety(body failover.Body, before, after *failover.Master) {
	from, to := before.Safety, after.Safety
	if from == nil || to == nil || from == to {
		return
	}
	if b, ok := body.(failover.CopySet); ok {
		largeEnough := !from.Kept || len(to.Set) >= min(len(from.Set), before.Settings.MinCopies())
		c.require(SetChangesFromSeenVersion, b.Term == from.Term && b.Version == from.Version && largeEnough, "%+v was applied to %+v", b, from)
	}
	if to.Leader.ID == "" || from.Leader.ID == "" || to.Leader.ID == from.Leader.ID {
		return
	}
	c.require(OneMasterPerTerm, to.Term > from.Term, "%+v follows %+v", to, from)
	confirm, _ := body.(failover.Confirm)
	lossAccepted := confirm.Outcome == topology.Restored || before.Settings.PreferAvailability || before.Claim != nil && before.Claim.AcceptLoss
	if guaranteed(before) && !lossAccepted {
		c.require(OnlyMembersPromoted, hasCopy(from.Set, to.Leader.ID), "%T makes %v the master of %v", body, to.Leader, from.Set)
	}
}

func (c *Checker) checkSlots(body failover.Body, before, after *failover.Master) {
	b, ok := body.(failover.ClusterGive)
	if !ok || before.Shard == nil || after.Shard == nil || before.Shard.Slots == after.Shard.Slots {
		return
	}
	seen := b.Led
	if before.Name == b.Name {
		seen = b.Epoch
	}
	c.require(SlotsMoveBetweenSeenEpochs, seen == before.Shard.Epoch, "%+v was applied to %s in epoch %d", b, before.Name, before.Shard.Epoch)
}

// progress orders the states of a master. The Raft index alone does not, because it restarts when the
// sentinels recover from the loss of their log.
func progress(m *failover.Master, index uint64) []uint64 {
	var epoch uint64
	if m.Shard != nil {
		if epoch = m.Shard.Epoch; m.Claim != nil {
			epoch = max(epoch, m.Claim.ShardEpoch)
		}
	}
	return []uint64{epoch, m.Term(), index}
}

// committed adopts each master's state, unless a sentinel has applied a newer one.
func (c *Checker) committed(now time.Time, state *failover.Agreed) {
	for _, m := range state.Masters {
		id := setID{state.Cluster, m.Name}
		if c.sets[id] == nil {
			c.sets[id] = &replicaSet{}
		}
		set, reached := c.sets[id], progress(&m, state.Index)
		if slices.Compare(reached, set.progress) <= 0 {
			if m.Safety != nil && c.terms[termID{m.Term(), m.Safety.Leader.ID}] == nil { // issued by a fork of the log
				c.terms[termID{m.Term(), m.Safety.Leader.ID}] = &term{set: set}
			}
			continue
		}
		set.progress = reached
		failedOver := m.ConfigEpoch != set.ConfigEpoch
		if set.acked != nil && m.Safety != nil && !hasCopy(set.Safety.Set, m.Safety.Leader.ID) { // a loss was accepted
			set.acked = nil
		}
		set.Master = m.Clone()
		c.trackTerm(set)
		if m.Shard != nil {
			c.trackAssignments(now, set, failedOver)
		}
	}
}

func (c *Checker) trackTerm(set *replicaSet) {
	if !guaranteed(&set.Master) {
		set.acked = nil
	} else if set.acked == nil {
		set.acked = &lineage.Dataset{}
	}
	if set.Safety == nil {
		return
	}
	id := termID{set.Safety.Term, set.Safety.Leader.ID}
	if c.terms[id] == nil {
		c.terms[id] = &term{}
	}
	c.terms[id].set, c.terms[id].acked = set, set.acked
}

func (c *Checker) trackAssignments(now time.Time, set *replicaSet, failedOver bool) {
	for epoch, a := range c.assignments {
		if failedOver && a.set == set && epoch < set.Shard.Epoch && a.replaced.IsZero() {
			a.replaced = now
		}
	}
	epochs := []uint64{set.Shard.Epoch}
	if set.Claim != nil && set.Claim.ShardEpoch != 0 {
		epochs = append(epochs, set.Claim.ShardEpoch)
	}
	for _, epoch := range epochs {
		if c.assignments[epoch] == nil {
			c.assignments[epoch] = &assignment{}
		}
		c.assignments[epoch].set = set
	}
}
