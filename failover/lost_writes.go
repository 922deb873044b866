package failover

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// The data loss of a failover is usually unknown at first, because the master may have acknowledged
// writes that it never replicated. The record is corrected when a server returns with such writes, or
// with proof that there were none.

// loss returns how many bytes of writes are lost by making n the master, as defined by [Attempt.Loss].
func (m *Machine) loss(w *watch, c *Attempt, n *node) int64 {
	step := w.run.coord.step
	switch {
	case n.info.Skipped > 0:
	case c.Manual && (step == coordHandingOver || step == coordCaughtUp) && !w.master.sdown.down && !m.unconfirmed(w):
		return 0 // the old master stopped its writes first
	case step == coordCaughtUp && w.master.servesOldClients() && !m.unconfirmed(w):
		return 0 // likewise
	case m.inSyncMember(w, n) && !w.run.mayLackData && !c.AcceptLoss:
		return 0 // any write that n lacks was never acknowledged
	case w.agreed.Lineage == nil:
		return lossOf(c.Candidates, c.Target)
	}
	return m.knownLoss(w, n)
}

// knownLoss returns how many bytes of writes n lacks compared with the Raft log and the other servers.
// It returns -1 instead of 0, because the master may have had further writes.
func (m *Machine) knownLoss(w *watch, n *node) int64 {
	l, data := w.agreed.Lineage, w.dataOf(n)
	if l == nil || data.anonymous {
		return state.UnknownBytes
	}
	bytes := data.Lacks(l.DatasetAt(l.Written))
	for _, other := range w.nodes {
		if !other.probe && !other.info.Loading {
			bytes = max(bytes, data.Lacks(l.ClipAbandoned(w.dataOf(other).Dataset)))
		}
	}
	return cmp.Or(bytes, state.UnknownBytes)
}

// measureLostWrites compares the current and the pre-demotion dataset of n with the authoritative
// replication history. On the Raft leader, it queues a correction of the loss recorded for the failover
// at which they diverged.
func (m *Machine) measureLostWrites(w *watch, n *node) {
	l := w.agreed.Lineage
	if l == nil || !m.isLeader() || !n.isReplica() || w.isAlias(n) || n.info.Loading || w.claimBeforeSwitch() != nil || m.unconfirmed(w) {
		return
	}
	note := func(c *Attempt, bytes int64) {
		// In no-loss mode the writes that only one server has were never acknowledged.
		acknowledged := !w.agreed.NoLossEnforced() || !n.info.NoLoss.On && n.info.Role == RoleMaster
		if c != nil && bytes > c.Loss && (acknowledged || c.Loss != 0) {
			m.pendingLoss[w.name] = state.LostWrites{Name: w.name, ID: c.ID, Addr: n.id.Addr, Bytes: bytes}
		}
	}
	valid, data, demoted := l.DatasetAt(math.MaxInt64), w.dataOf(n), n.info.Demoted
	if bytes := valid.Lacks(data.Dataset); bytes > 0 && !data.anonymous && !m.supersedes(w, n) {
		c := m.divergedAt(w, data.Chain)
		if c == nil && n.info.Role == RoleMaster && !n.wasReplica && m.identify(w, n) != identityForeign {
			// n served clients before the sentinels accepted it as master, so attribute its writes to
			// the last master change.
			c = m.state.LastSwitch(w.name)
		}
		// While n is still a master, its lost writes may keep growing, so record them only once.
		if c != nil && (c.Loss <= 0 || n.info.Role != RoleMaster) {
			note(c, bytes)
		}
	}
	if !demoted.Known() {
		return
	}
	c, bytes := m.divergedAt(w, demoted.Chain), valid.Lacks(demoted)
	if c != nil && (bytes > 0 || c.OldRunID == n.runID || c.OldRunID == n.info.LastRunID && n.info.LastStop == lineage.StopClean) {
		note(c, bytes)
	}
}

// divergedAt returns the failover at which the authoritative replication history forked from chain, or
// nil.
func (m *Machine) divergedAt(w *watch, chain lineage.Chain) *Attempt {
	valid := w.agreed.Lineage.Chain
	i := slices.IndexFunc(valid, func(b lineage.Branch) bool { return chain.Has(b.ID) })
	if i < 1 {
		return nil
	}
	return m.state.FindSwitch(w.name, func(c *Attempt) bool { return c.ReplID == valid[i-1].ID })
}

// proposeLostWrites proposes the corrected data loss that measureLostWrites queued. If Raft members on
// older versions cannot read the command, the loss is only published locally.
func (m *Machine) proposeLostWrites(w *watch) {
	b, ok := m.pendingLoss[w.name]
	if !ok || !m.state.Formed() {
		return
	}
	switch c := m.state.FindSwitch(w.name, func(c *Attempt) bool { return c.ID == b.ID }); {
	case c == nil || c.Loss >= b.Bytes || w.announcedLoss == b:
		delete(m.pendingLoss, w.name)
	case m.quorum.Mixed && m.quorum.PreLineage:
		delete(m.pendingLoss, w.name)
		w.announcedLoss = b
		m.announceLostWrites(w, b)
	default:
		m.propose(w, b)
	}
}

func (m *Machine) announceLostWrites(w *watch, b state.LostWrites) {
	if b.Bytes > 0 {
		m.replicaEvent(Warning, "+writes-lost", w, b.Addr, "#"+strconv.FormatInt(b.Bytes, 10)+" bytes that only "+m.Shown(b.Addr).String()+" had")
	}
}

// onLostWrites publishes a committed loss correction.
func (m *Machine) onLostWrites(b state.LostWrites) {
	delete(m.pendingLoss, b.Name)
	if w := m.watch(b.Name); w != nil {
		m.announceLostWrites(w, b)
	}
}

// announceOverruled publishes the decisions that were lost when a Raft log was discarded after a split
// brain.
func (m *Machine) announceOverruled(b Inherit) {
	for _, o := range b.Overruled {
		lost := slices.Clone(o.Options)
		if !o.Addr.IsZero() {
			lost = append(lost, "the failover to "+m.Shown(o.Addr).String())
		}
		if w := m.watch(o.Name); w != nil {
			m.masterEvent(Warning, "+decisions-lost", w, "#the sentinels had diverged on "+strings.Join(lost, ", "))
		}
	}
}
