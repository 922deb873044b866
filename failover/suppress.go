package failover

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/sequence"
)

// The automatic failover of an ODOWN master can be suppressed by an operator (Pause), by
// failover-min-interval, or by a veto from the pre-failover script. Each reason is recorded once per
// outage.

const (
	vetoRetryDelay = 10 * time.Second // delay before the script is rerun after a veto
	approvalTTL    = 5 * time.Second  // how long the script's approval is valid
	checkTimeout   = 10 * time.Second // timeout for the script's result
)

// scriptCheck is the state of the pre-failover script.
type scriptCheck struct {
	token     uint64 // token of the running check, or 0
	startedAt time.Time
	allowed   time.Time // when the script last approved
	due       time.Time // earliest time for the next run
	veto      string    // reason, if the last run vetoed
}

// suppression returns why automatic failover of w is suppressed, or "" if it is not. until is zero if
// the end is unknown.
func (m *Machine) suppression(w *watch) (reason string, until time.Time) {
	if left, paused := m.pausedFor(m.now(), w); paused {
		if left > 0 {
			until = m.now().Add(left)
		}
		return "paused", until
	}
	if left := m.minIntervalLeft(w); left > 0 {
		return "failover-min-interval", m.now().Add(left)
	}
	if w.check.veto != "" && m.now().Before(w.check.due) {
		return vetoPrefix + w.check.veto, w.check.due
	}
	return "", time.Time{}
}

const vetoPrefix = "pre-failover-script: "

// commitTimes holds when a master's failovers were last paused and when the master was last replaced.
// The times are local and monotonic, so wall clock changes do not affect elapsed time.
type commitTimes struct{ paused, switched time.Time }

// recordCommitTime records the local time of a live (not replayed) Pause or Switch.
func (m *Machine) recordCommitTime(c Command) {
	s := m.commitTimes[c.Master()]
	switch c.Body.(type) {
	case Pause:
		s.paused = m.now()
	case Switch:
		s.switched = m.now()
	default:
		return
	}
	m.commitTimes[c.Master()] = s
}

// since returns the time elapsed since an event. It uses the local monotonic time seen if set, and
// otherwise the replicated timestamp agreed, corrected for clock skew.
func (m *Machine) since(now, seen, agreed time.Time) time.Duration {
	if !seen.IsZero() {
		return now.Sub(seen)
	}
	return m.agreedTime(now).Sub(agreed)
}

// pausedFor returns the remaining time of a failover pause. A negative value means until Resume.
func (m *Machine) pausedFor(now time.Time, w *watch) (left time.Duration, paused bool) {
	p := w.Agreed.Paused
	switch {
	case p == nil:
		return 0, false
	case p.Until.IsZero():
		return -time.Millisecond, true
	}
	length := p.Until.Sub(p.Since)
	left = min(length, length-m.since(now, m.commitTimes[w.Name].paused, p.Since))
	return left, left > 0
}

// minIntervalLeft returns the remaining failover-min-interval, or 0. A switch dated more than one
// interval in the future indicates a wrong clock and is ignored, so that a dead master is still
// replaced.
func (m *Machine) minIntervalLeft(w *watch) time.Duration {
	last, minimum := w.Agreed.SwitchedAt, w.Settings().FailoverMinInterval
	if last.IsZero() {
		return 0
	}
	since := m.since(m.now(), m.commitTimes[w.Name].switched, last)
	if since <= -minimum {
		return 0
	}
	return max(0, minimum-since)
}

// recordRefusal proposes a history record of why a failover was not started, once per outage and
// reason. Only the Raft leader does so, except for a veto by the pre-failover script, which is known
// only to the sentinel that ran it.
func (m *Machine) recordRefusal(w *watch, reason string) {
	oursToRecord := m.isLeader() || strings.HasPrefix(reason, vetoPrefix)
	if w.refused == reason || !oursToRecord {
		return
	}
	w.Propose(m.refusal(w, &Attempt{}, reason))
}

// refusal returns the command that records why the failover c was not started.
func (m *Machine) refusal(w *watch, c *Attempt, reason string) Refuse {
	c.Evidence = w.Evidence()
	return Refuse{Name: w.Name, Addr: w.Agreed.Addr, Manual: c.Manual, Why: reason, Evidence: c.Evidence, Candidates: w.judge.Candidates(promotion.RequestOf(c), c.Evidence.MasterOffset)}
}

// onRefusal handles a committed record of why a failover was not started. A veto by one sentinel's
// pre-failover script applies to all sentinels.
func (m *Machine) onRefusal(w *watch, b *Refuse) {
	if b.Manual {
		return
	}
	if name, ok := strings.CutPrefix(b.Why, monitor.SupervisedAs); ok {
		w.StandbyRecorded(name)
		return
	}
	w.refused = b.Why
	w.MasterEvent(Warning, "-failover-refused", "#"+b.Why)
	if text, ok := strings.CutPrefix(b.Why, vetoPrefix); ok {
		w.check.veto, w.check.due = text, m.now().Add(vetoRetryDelay)
		w.check.allowed = time.Time{}
		if !m.isLeader() {
			w.check.due = w.check.due.Add(sequence.ScriptFollowerDelay)
		}
	}
}

// scriptApproves reports whether the pre-failover script is unset or has recently approved. Otherwise
// it starts the script.
func (m *Machine) scriptApproves(w *watch) bool {
	path, c := m.scripts[w.Name].PreFailover, &w.check
	approved := !c.allowed.IsZero() && m.now().Sub(c.allowed) < approvalTTL
	if path == "" || approved {
		return true
	}
	if c.token != 0 {
		if due := c.startedAt.Add(checkTimeout); m.now().Before(due) {
			w.WakeAt(due)
			return false
		}
	}
	if m.now().Before(c.due) {
		w.WakeAt(c.due)
		return false
	}
	m.seq++
	c.token, c.startedAt = m.seq, m.now()
	addr := m.Shown(w.Agreed.Addr)
	m.emit(RunCheck{Token: c.token, Master: w.Name, Path: path, Args: []string{
		w.Name, addr.Host, strconv.Itoa(addr.Port), strconv.FormatUint(w.Agreed.ConfigEpoch, 10),
		string(w.ClassifyFault(w.Master)),
	}})
	w.WakeAt(m.now().Add(checkTimeout))
	return false
}

// checkDone handles the script's result. A veto is then committed, so that it applies to all sentinels.
func (m *Machine) checkDone(ev CheckDone) {
	for _, w := range m.watches {
		if w.check.token != ev.Token {
			continue
		}
		w.check.token = 0
		if ev.Allowed {
			w.check.allowed, w.check.veto = m.now(), ""
		} else {
			w.check.veto, w.check.due, w.refused = ev.Text, m.now().Add(vetoRetryDelay), ""
		}
		m.reconcile(w)
		return
	}
}

// syncPause publishes the start or end of a failover pause.
func (m *Machine) syncPause(w *watch, old *Master) {
	prev, cur := old.Paused, w.Agreed.Paused
	switch {
	case cur != nil && (prev == nil || *prev != *cur):
		until := "resume"
		if !cur.Until.IsZero() {
			until = cur.Until.UTC().Format(time.RFC3339)
		}
		w.refused = ""
		w.SetPaused(true)
		w.MasterEvent(Warning, "+failover-paused", "until", until)
	case cur == nil:
		m.endPause(w)
	}
}

func (m *Machine) endPause(w *watch) {
	if w.Paused {
		w.SetPaused(false)
		if n := w.Master; n.StoppedInPause != "" && n.StoppedInPause == n.RunID {
			w.seq.Postpone(m.now().Add(promotion.ConfirmWait)) // the master may still be starting
		}
		w.MasterEvent(Warning, "-failover-paused")
	}
}

// checkPauseExpiry ends a timed pause that has expired.
func (m *Machine) checkPauseExpiry(w *watch) {
	if !w.Paused {
		return
	}
	left, paused := m.pausedFor(m.now(), w)
	if !paused {
		m.endPause(w)
	} else if left > 0 {
		w.WakeAt(m.now().Add(left))
	}
}
