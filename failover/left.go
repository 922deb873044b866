package failover

import (
	"slices"
	"strconv"
)

// A master that was cut off may come back with writes that its successor lacks. They are lost when
// it is made a replica. By then the offsets of both are known, so the history can say how many bytes
// were lost, which is unknown at the failover.

// Left says how many bytes of writes only a former master had when it came back.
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
	r := a.replaced(b.Name, b.Addr)
	if r == nil || r.ID != b.ID {
		return Result{Reason: Outdated}
	}
	r.Loss = b.Bytes
	r.Moments = slices.Clone(r.Moments) // copies of the state share them
	r.note(e.At, oldMasterBack, e.From, b.Addr.String()+" had "+strconv.FormatInt(b.Bytes, 10)+" bytes alone")
	return Result{}
}

const oldMasterBack = "old master back"

// replaced returns the last failover that replaced the master at addr, nil if there was none.
func (a *Agreed) replaced(name string, addr Addr) *Attempt {
	if m := a.Master(name); m != nil && m.Claim != nil && m.Claim.Step == StepSwitched && m.Claim.Old == addr {
		return m.Claim
	}
	for i := len(a.History) - 1; i >= 0; i-- {
		if r := &a.History[i]; r.Name == name && r.Old == addr && !r.Switched.IsZero() {
			return &r.Attempt
		}
	}
	return nil
}

// loss returns the bytes that the switch to the target of c, which is n, is known to lose; -1 if
// nothing is known.
func (m *Machine) loss(w *watch, c *Attempt, n *node) int64 {
	if s := w.run.coord.step; c.Manual && (s == coordHanding || s == coordCaughtUp) {
		return 0 // the old master stopped its writes first
	}
	if m.complete(w, n) {
		return 0 // a write that it lacks was never answered
	}
	if old := w.master; old.up && !old.sdown.down {
		if bytes, known := leftBehind(&old.info, &n.info); known {
			return bytes
		}
	}
	bytes := lossOf(c.Candidates, c.Target)
	if bytes < 0 && c.Evidence.Trouble == TroubleRefused && n.info.idleSince(c.Evidence.MasterOffset) {
		return 0 // the old master has ended, and had nothing to write
	}
	return bytes
}

// idleSince reports whether a stream has no write beyond an offset that its master told.
func (i *Info) idleSince(offset int64) bool {
	return offset >= 0 && i.Written >= 0 && i.Vedette && i.Written <= offset && i.MasterOffset >= offset
}

// noteLeft notes how many bytes of writes n has and the master lacks, before n is made a replica.
func (m *Machine) noteLeft(w *watch, n *node) {
	c := m.state.replaced(w.name, n.id.Addr)
	if c == nil || slices.ContainsFunc(c.Moments, func(x Moment) bool { return x.What == oldMasterBack }) {
		return
	}
	bytes, known := leftBehind(&n.info, &w.master.info)
	if w.agreed.keeps() { // a write that only it has was never answered
		bytes, known = 0, true
	}
	if known {
		m.left[w.name] = Left{Name: w.name, ID: c.ID, Addr: n.id.Addr, Bytes: bytes}
	}
}

// leftBehind returns how many bytes of writes a former master has beyond the point at which the
// history of its successor begins.
func leftBehind(was, is *Info) (bytes int64, known bool) {
	if is.ReplID2 == "" || is.SecondOffset < 1 || is.ReplID2 != was.ReplID && is.ReplID2 != was.ReplID2 {
		return 0, false
	}
	end := was.Written // only PING and hellos of sentinels follow
	if end < 0 {
		end = was.MasterOffset
	}
	return max(0, end-(is.SecondOffset-1)), true
}

// recordLeft puts what noteLeft has noted into the log. While there are members of an older version,
// which cannot read it, only this sentinel announces it.
func (m *Machine) recordLeft(w *watch) {
	b, waits := m.left[w.name]
	if c := m.state.replaced(w.name, b.Addr); waits && (c == nil || c.ID != b.ID) {
		delete(m.left, w.name) // it has been replaced again
		return
	}
	switch {
	case !waits || !m.state.Formed():
	case m.quorum.Mixed:
		delete(m.left, w.name)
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
