package failover

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// The data loss of a failover is usually unknown at first, because the master may have acknowledged
// writes that it never replicated. The record is corrected when a server returns with such writes, or
// with proof that there were none.

// measureLostWrites compares the current and the pre-demotion dataset of n with the authoritative
// replication history. On the Raft leader, it queues a correction of the loss recorded for the failover
// at which they diverged.
func (m *Machine) measureLostWrites(w *watch, n *monitor.Server) {
	l := w.Agreed.Lineage
	if l == nil || !m.isLeader() || !n.IsReplica() || w.IsAlias(n) || n.Info.Loading || w.ClaimBeforeSwitch() != nil || w.Unconfirmed() {
		return
	}
	note := func(c *Attempt, bytes int64) {
		// In no-loss mode the writes that only one server has were never acknowledged.
		servedAlone := !n.Info.NoLoss.On && n.Info.Role == RoleMaster
		acknowledged := !w.Agreed.NoLossEnforced() || servedAlone
		acknowledged = acknowledged && w.Agreed.Voting == nil // nor can a proxy have acknowledged them over Redis
		if c != nil && bytes > c.Loss && (acknowledged || c.Loss != 0) {
			m.pendingLoss[w.Name] = state.LostWrites{Name: w.Name, ID: c.ID, Addr: n.ID.Addr, Bytes: bytes}
		}
	}
	valid, data, demoted := l.DatasetAt(math.MaxInt64), w.writtenData(n), n.Info.Demoted
	if bytes := valid.Lacks(data.Dataset); bytes > 0 && !data.Anonymous && !w.judge.Supersedes(n) {
		c := m.divergedAt(w, data.Chain)
		if c == nil && n.Info.Role == RoleMaster && !n.WasReplica && w.Identify(n) != monitor.Foreign {
			// n served clients before the sentinels accepted it as master, so attribute its writes to
			// the last master change.
			c = m.state.LastSwitch(w.Name)
		}
		// While n is still a master, its lost writes may keep growing, so record them only once.
		if c != nil && (c.Loss <= 0 || n.Info.Role != RoleMaster) {
			note(c, bytes)
		}
	}
	if !demoted.Known() {
		note(w.returnedWithFinalSnapshot(n), 0)
		return
	}
	c, bytes := m.divergedAt(w, demoted.Chain), valid.Lacks(demoted)
	if c == nil {
		return
	}
	// Only the old master's complete data proves that nothing was lost.
	savedByOldMaster := c.OldRunID == n.Info.LastRunID && n.Info.LastStop == lineage.StopClean
	if bytes > 0 || c.OldRunID == n.RunID || savedByOldMaster {
		note(c, bytes)
	}
}

// divergedAt returns the failover at which the authoritative replication history forked from chain, or
// nil.
func (m *Machine) divergedAt(w *watch, chain lineage.Chain) *Attempt {
	valid := w.Agreed.Lineage.Chain
	i := slices.IndexFunc(valid, func(b lineage.Branch) bool { return chain.Has(b.ID) })
	if i < 1 {
		return nil
	}
	return m.state.FindSwitch(w.Name, func(c *Attempt) bool { return c.ReplID == valid[i-1].ID })
}

// proposeLostWrites proposes the corrected data loss that measureLostWrites queued. If Raft members on
// older versions cannot read the command, the loss is only published locally.
func (m *Machine) proposeLostWrites(w *watch) {
	b, ok := m.pendingLoss[w.Name]
	if !ok || !m.state.Formed() {
		return
	}
	switch c := m.state.FindSwitch(w.Name, func(c *Attempt) bool { return c.ID == b.ID }); {
	case c == nil || c.Loss >= b.Bytes || w.announcedLoss == b:
		delete(m.pendingLoss, w.Name)
	case m.quorum.Mixed && m.quorum.PreLineage:
		delete(m.pendingLoss, w.Name)
		w.announcedLoss = b
		m.announceLostWrites(w, b)
	default:
		w.Propose(b)
	}
}

func (m *Machine) announceLostWrites(w *watch, b state.LostWrites) {
	if b.Bytes > 0 {
		w.ReplicaEvent(Warning, "+writes-lost", b.Addr, "#"+strconv.FormatInt(b.Bytes, 10)+" bytes that only "+m.Shown(b.Addr).String()+" had")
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
			w.MasterEvent(Warning, "+decisions-lost", "#the sentinels had diverged on "+strings.Join(lost, ", "))
		}
	}
}

// A server can hold writes that no failover accounts for: an operator promoted it by hand, or the sentinels have
// lost their history. It reports when it discards them, and the leader records the loss.

// recordDiscards proposes a history record for writes that a replica reports having discarded, unless
// the failover history explains them. In no-loss mode they are not a loss, because writes that only one
// server had were never acknowledged.
func (m *Machine) recordDiscards(w *watch) {
	l := w.Agreed.Lineage
	if l == nil || !m.isLeader() || w.Claim() != nil {
		return
	}
	if _, pending := m.pendingLoss[w.Name]; pending {
		return
	}
	for _, n := range w.Servers {
		if w.recordStrayWrites(n); m.quorum.PreInherit || w.Agreed.NoLossEnforced() {
			continue
		}
		d := n.Info.Discarded
		if !d.Known() || !n.IsReplica() || !w.FollowsMaster(n) || m.now().Sub(n.InfoAt) > monitor.MaxMasterInfoAge || m.divergedAt(w, d.Chain) != nil {
			continue
		}
		b := Discard{Name: w.Name, Addr: n.ID.Addr, Bytes: l.DatasetAt(math.MaxInt64).Lacks(d)}
		if b.Bytes > 0 && !m.state.AccountsFor(b, m.now()) {
			w.Propose(b)
		}
	}
}
