package failover

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// What a failover has lost is usually unknown at first: the master may have acknowledged writes that no other
// server has seen. When a server returns with such writes, or with proof that there were none, the record
// is corrected.

// Left says how many bytes of writes only the server at Addr had when it came back.
type Left struct {
	Name  string `json:"name"`
	ID    uint64 `json:"id"` // of the record of the failover that replaced it
	Addr  Addr   `json:"addr"`
	Bytes int64  `json:"bytes"`
}

func (Left) kind() string     { return "left" }
func (b Left) master() string { return b.Name }

func (b Left) apply(a *Agreed, e Command) Result {
	if b.Bytes < 0 {
		return Result{Reason: BadValue, Text: "bytes"}
	}
	r := a.findSwitch(b.Name, func(c *Attempt) bool { return c.ID == b.ID })
	if r == nil {
		return Result{Reason: Outdated}
	}
	r.Loss = b.Bytes
	r.Moments = slices.Clone(r.Moments) // copies of the state share them
	r.note(e.At, oldMasterBack, e.From, b.Addr.String()+" had "+strconv.FormatInt(b.Bytes, 10)+" bytes alone")
	return Result{}
}

const oldMasterBack = "old master back"

// findSwitch returns the newest matching record in which a master took up its role, nil if there is none.
func (a *Agreed) findSwitch(name string, match func(*Attempt) bool) *Attempt {
	if m := a.Master(name); m != nil && m.Claim != nil && m.Claim.Step == StepSwitched && match(m.Claim) {
		return m.Claim
	}
	for i := len(a.History) - 1; i >= 0; i-- {
		if r := &a.History[i]; r.Name == name && !r.Switched.IsZero() && match(&r.Attempt) {
			return &r.Attempt
		}
	}
	return nil
}

func (a *Agreed) lastSwitch(name string) *Attempt {
	return a.findSwitch(name, func(*Attempt) bool { return true })
}

// loss returns [Attempt.Loss] for the switch to the target of c, which is n.
func (m *Machine) loss(w *watch, c *Attempt, n *node) int64 {
	step := w.run.coord.step
	switch {
	case n.info.Skipped > 0:
	case c.Manual && (step == coordHanding || step == coordCaughtUp) && !w.master.sdown.down && !m.unconfirmed(w):
		return 0 // the old master stopped its writes first
	case m.complete(w, n) && !w.run.rivalled && !c.AcceptLoss:
		return 0 // a write that it lacks was never acknowledged
	case w.agreed.Lineage == nil:
		return lossOf(c.Candidates, c.Target)
	}
	return m.knownLoss(w, n)
}

// knownLoss returns how many bytes of writes n lacks that the Raft log or another server knows of. Without
// any it returns -1: the master may have had more than either knows.
func (m *Machine) knownLoss(w *watch, n *node) int64 {
	l, has := w.agreed.Lineage, w.holding(n)
	if l == nil || has.anonymous {
		return unknownBytes
	}
	bytes := has.Lacks(l.at(l.Written))
	for _, other := range w.nodes {
		if !other.probe && !other.info.Loading {
			bytes = max(bytes, has.Lacks(l.valid(w.holding(other).Dataset)))
		}
	}
	return cmp.Or(bytes, unknownBytes)
}

// noteLeft compares what n holds, and what it held as a master, with the valid history. The leader corrects
// the record of the failover at which they parted.
func (m *Machine) noteLeft(w *watch, n *node) {
	l := w.agreed.Lineage
	if l == nil || !m.leads() || !n.isReplica() || w.alias(n) || n.info.Loading || w.undecided() != nil || m.unconfirmed(w) {
		return
	}
	note := func(c *Attempt, bytes int64) {
		// In no-loss mode the writes that only one server has were never acknowledged.
		acknowledged := !w.agreed.keeps() || !n.info.NoLoss.On && n.info.Role == RoleMaster
		if c != nil && bytes > c.Loss && (acknowledged || c.Loss != 0) {
			m.left[w.name] = Left{Name: w.name, ID: c.ID, Addr: n.id.Addr, Bytes: bytes}
		}
	}
	valid, has, had := l.at(math.MaxInt64), w.holding(n), n.info.Demoted
	if bytes := valid.Lacks(has.Dataset); bytes > 0 && !has.anonymous && !m.supersedes(w, n) {
		c := m.partedAt(w, has.Chain)
		if c == nil && n.info.Role == RoleMaster && !n.served && m.identify(w, n) != identityStranger {
			c = m.state.lastSwitch(w.name) // it has served clients without being confirmed
		}
		if c != nil && (c.Loss <= 0 || n.info.Role != RoleMaster) { // once is enough while the amount still grows
			note(c, bytes)
		}
	}
	if !had.Known() {
		return
	}
	c, bytes := m.partedAt(w, had.Chain), valid.Lacks(had)
	if c != nil && (bytes > 0 || c.OldRunID == n.runID || c.OldRunID == n.info.LastRunID && n.info.LastStop == lineage.StopClean) {
		note(c, bytes)
	}
}

// partedAt returns the record with which the valid history left chain, nil if there is none.
func (m *Machine) partedAt(w *watch, chain lineage.Chain) *Attempt {
	valid := w.agreed.Lineage.Chain
	i := slices.IndexFunc(valid, func(b lineage.Branch) bool { return chain.Has(b.ID) })
	if i < 1 {
		return nil
	}
	return m.state.findSwitch(w.name, func(c *Attempt) bool { return c.ReplID == valid[i-1].ID })
}

// recordLeft puts what noteLeft has noted into the log. While there are members of an older version,
// which cannot read it, only this sentinel announces it.
func (m *Machine) recordLeft(w *watch) {
	b, waits := m.left[w.name]
	if !waits || !m.state.Formed() {
		return
	}
	switch c := m.state.findSwitch(w.name, func(c *Attempt) bool { return c.ID == b.ID }); {
	case c == nil || c.Loss >= b.Bytes || w.announcedLeft == b:
		delete(m.left, w.name)
	case m.quorum.Mixed && m.quorum.PreLineage:
		delete(m.left, w.name)
		w.announcedLeft = b
		m.announceLeft(w, b)
	default:
		m.propose(w, b)
	}
}

func (m *Machine) announceLeft(w *watch, b Left) {
	if b.Bytes > 0 {
		m.onSlave(Warning, "+writes-lost", w, b.Addr, "#"+strconv.FormatInt(b.Bytes, 10)+" bytes that only "+m.Shown(b.Addr).String()+" had")
	}
}

// followLeft announces what another sentinel, or this one, has put into the log.
func (m *Machine) followLeft(b Left) {
	delete(m.left, b.Name)
	if w := m.watch(b.Name); w != nil {
		m.announceLeft(w, b)
	}
}
