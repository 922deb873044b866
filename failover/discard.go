package failover

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A server can hold writes that no failover accounts for: an operator promoted it by hand, or the sentinels have
// lost their history. It reports when it discards them, and the leader records the loss.

// Discard records that the server at Addr has discarded Bytes of writes that the master lacks.
type Discard struct {
	Name  string `json:"name"`
	Addr  Addr   `json:"addr"`
	Bytes int64  `json:"bytes"`
}

func (Discard) kind() string     { return "discard" }
func (b Discard) master() string { return b.Name }

func (b Discard) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case b.Bytes <= 0:
		return Result{Reason: BadValue, Text: "bytes"}
	case a.accountsFor(b, e.At):
		return Result{Reason: Outdated}
	}
	if r := a.lastRecord(b.Name); r != nil && r.Outcome == diagnosis.Discarded && r.recent(e.At) {
		// Update the recent record instead of adding one: chained replicas each report the same
		// discarded writes.
		r.Old, r.Loss, r.Ended = b.Addr, b.Bytes, e.At
		return Result{}
	}
	a.Records++
	r := Attempt{
		ID: a.Records, Claimant: e.From, Epoch: m.ConfigEpoch, Old: b.Addr, Target: m.Addr, Step: StepSwitched,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: unknownBytes}, Loss: b.Bytes,
	}
	r.note(e.At, diagnosis.Discarded, e.From, b.Addr.String())
	a.appendHistory(Record{Name: b.Name, Attempt: r, Ended: e.At, Outcome: diagnosis.Discarded})
	return Result{}
}

// recent reports whether r may be about the same event as a discard that a server reports now.
func (r *Record) recent(now time.Time) bool {
	return now.Sub(r.updatedAt()) < 2*lineage.DiscardReportTime
}

// accountsFor reports whether a recent history record explains the discarded writes in b: it reports at
// least as many lost bytes, or an operator's choice of older data.
func (a *Agreed) accountsFor(b Discard, now time.Time) bool {
	for i := range a.History {
		r := &a.History[i]
		if r.Name == b.Name && !r.Switched.IsZero() && r.recent(now) && (r.Loss >= b.Bytes || r.Manual && r.Loss != 0) {
			return true
		}
	}
	return false
}

// recordDiscards proposes a history record for writes that a replica reports having discarded, unless
// the failover history explains them. In no-loss mode they are not a loss, because writes that only one
// server had were never acknowledged.
func (m *Machine) recordDiscards(w *watch) {
	l := w.agreed.Lineage
	if l == nil || !m.isLeader() || m.quorum.PreInherit || w.claim() != nil || w.agreed.noLossEnforced() {
		return
	}
	if _, pending := m.pendingLoss[w.name]; pending {
		return
	}
	for _, n := range w.nodes {
		d := n.info.Discarded
		if !d.Known() || !n.isReplica() || !m.followsMaster(w, n) || m.now.Sub(n.infoAt) > maxMasterInfoAge || m.divergedAt(w, d.Chain) != nil {
			continue
		}
		b := Discard{Name: w.name, Addr: n.id.Addr, Bytes: l.at(math.MaxInt64).Lacks(d)}
		if b.Bytes > 0 && !m.state.accountsFor(b, m.now) {
			m.propose(w, b)
		}
	}
}
