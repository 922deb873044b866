package failover

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// An automatic failover of a master that is objectively down may be held back: by an
// operator (Pause), by failover-min-interval, or by the veto of the pre-failover
// script. Each is recorded once per outage.

const (
	vetoPause  = 10 * time.Second // between a veto and the next question
	checkValid = 5 * time.Second  // how long the script's consent is valid
	checkLimit = 10 * time.Second // how long an answer is waited for
	scriptHead = 2 * time.Second  // how long the others wait for the leader to run the script
)

// Refuse records that a failover was asked for, or called for by the state of the
// master, and not started.
type Refuse struct {
	Name     string   `json:"name"`
	Addr     Addr     `json:"addr"`
	Manual   bool     `json:"manual,omitempty"`
	Why      string   `json:"why"`
	Evidence Evidence `json:"evidence,omitzero"`
	// Candidates says of each replica whether it could have been promoted.
	Candidates []Candidate `json:"candidates,omitempty"`
}

func (Refuse) kind() string     { return "refuse" }
func (b Refuse) master() string { return b.Name }

func (b Refuse) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Addr:
		return Result{Reason: Outdated}
	}
	a.Records++
	attempt := Attempt{ID: a.Records, Claimant: e.From, Old: b.Addr, Manual: b.Manual, Started: e.At,
		Evidence: b.Evidence, Candidates: slices.Clone(b.Candidates)}
	attempt.note(e.At, "refused", e.From, b.Why)
	a.keep(Record{Name: m.Name, Attempt: attempt, Ended: e.At, Outcome: "refused: " + b.Why})
	return Result{}
}

// Pause stops automatic failovers of a master for the time For, or until Resume if that is 0.
type Pause struct {
	Name string        `json:"name"`
	For  time.Duration `json:"for,omitempty"`
}

func (Pause) kind() string     { return "pause" }
func (b Pause) master() string { return b.Name }

func (b Pause) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	m.Paused, m.Edited = &Paused{Since: e.At, By: e.From}, true
	if b.For > 0 {
		m.Paused.Until = e.At.Add(b.For)
	}
	return Result{}
}

// Resume ends a Pause.
type Resume struct {
	Name string `json:"name"`
}

func (Resume) kind() string     { return "resume" }
func (b Resume) master() string { return b.Name }

func (b Resume) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	m.Paused, m.Edited = nil, true
	return Result{}
}

// check is the state of the pre-failover script.
type check struct {
	token   uint64    // of the question under way, 0: none
	asked   time.Time // when it left
	allowed time.Time // when the script last consented
	due     time.Time // it is not run (again) earlier
	veto    string    // its last word, if that was no
}

// mayStart reports whether an automatic failover of w may be claimed now.
func (m *Machine) mayStart(w *watch) bool {
	if why, until := m.hold(w); why != "" {
		if !until.IsZero() {
			w.wake(until)
		}
		m.recordRefusal(w, why)
		return false
	}
	return m.scriptConsents(w)
}

// hold returns why no automatic failover of w may start now, and until when. why is empty if one
// may start, and until is zero if the end is not known.
func (m *Machine) hold(w *watch) (why string, until time.Time) {
	if left, paused := m.pausedFor(m.now, w); paused {
		if left > 0 {
			until = m.now.Add(left)
		}
		return "paused", until
	}
	if left := m.tooSoon(w); left > 0 {
		return "failover-min-interval", m.now.Add(left)
	}
	if w.check.veto != "" && m.now.Before(w.check.due) {
		return vetoed + w.check.veto, w.check.due
	}
	return "", time.Time{}
}

const vetoed = "pre-failover-script: "

// seen holds when this sentinel saw the last pause and switch of a master, by its own monotonic
// clock: the time since then does not depend on any wall clock.
type seen struct{ paused, switched time.Time }

// noteSeen notes the time of an entry of the log that was committed just now, not replayed.
func (m *Machine) noteSeen(c Command) {
	s := m.seen[c.Master()]
	switch c.Body.(type) {
	case Pause:
		s.paused = m.now
	case Switch:
		s.switched = m.now
	default:
		return
	}
	m.seen[c.Master()] = s
}

// since returns how long ago something happened: at seen if this sentinel saw it, else (seen is
// zero) at agreed, by the clock that most sentinels agree on.
func (m *Machine) since(now, seen, agreed time.Time) time.Duration {
	if !seen.IsZero() {
		return now.Sub(seen)
	}
	return m.wall(now).Add(-m.quorum.Ahead).Sub(agreed)
}

// pausedFor returns how much longer automatic failovers of w are paused; negative: until Resume.
func (m *Machine) pausedFor(now time.Time, w *watch) (left time.Duration, paused bool) {
	p := w.agreed.Paused
	switch {
	case p == nil:
		return 0, false
	case p.Until.IsZero():
		return -time.Millisecond, true
	}
	length := p.Until.Sub(p.Since)
	left = min(length, length-m.since(now, m.seen[w.name].paused, p.Since))
	return left, left > 0
}

// tooSoon returns how long failover-min-interval keeps the next failover back, 0 if it does not.
// If the last switch lies in the future by more than that interval, a clock is wrong: then it is
// ignored, so that a dead master is replaced.
func (m *Machine) tooSoon(w *watch) time.Duration {
	last, least := w.agreed.SwitchedAt, w.settings().FailoverMinInterval
	if last.IsZero() {
		return 0
	}
	since := m.since(m.now, m.seen[w.name].switched, last)
	if since <= -least {
		return 0
	}
	return max(0, least-since)
}

// recordRefusal puts into the log why no failover was started, once per outage and reason. Only the
// leader does, but for a veto, which only the sentinel that ran the script knows.
func (m *Machine) recordRefusal(w *watch, why string) {
	if w.refused == why || !m.leads() && !strings.HasPrefix(why, vetoed) {
		return
	}
	m.propose(w, m.refusal(w, &Attempt{}, why))
}

// refusal returns the command that records why the failover c was not started.
func (m *Machine) refusal(w *watch, c *Attempt, why string) Refuse {
	c.Evidence = m.evidence(w)
	return Refuse{Name: w.name, Addr: w.agreed.Addr, Manual: c.Manual, Why: why, Evidence: c.Evidence, Candidates: m.candidates(w, c)}
}

// followRefusal takes in a recorded refusal. A veto counts for all sentinels.
func (m *Machine) followRefusal(w *watch, b *Refuse) {
	if b.Manual {
		return
	}
	if name, ok := strings.CutPrefix(b.Why, supervisedAs); ok {
		w.supervision.name, w.supervision.recorded = name, true
		return
	}
	w.refused = b.Why
	m.onMaster(Warning, "-failover-refused", w, "#"+b.Why)
	if text, ok := strings.CutPrefix(b.Why, vetoed); ok {
		w.check.veto, w.check.due = text, m.now.Add(vetoPause)
		w.check.allowed = time.Time{}
		if !m.leads() {
			w.check.due = w.check.due.Add(scriptHead)
		}
	}
}

// scriptConsents reports whether the pre-failover script has allowed the failover lately, or there
// is none. Otherwise it runs the script.
func (m *Machine) scriptConsents(w *watch) bool {
	path, c := m.scripts[w.name].PreFailover, &w.check
	if path == "" || !c.allowed.IsZero() && m.now.Sub(c.allowed) < checkValid {
		return true
	}
	if c.token != 0 {
		if due := c.asked.Add(checkLimit); m.now.Before(due) {
			w.wake(due)
			return false
		}
	}
	if m.now.Before(c.due) {
		w.wake(c.due)
		return false
	}
	m.seq++
	c.token, c.asked = m.seq, m.now
	addr := m.Shown(w.agreed.Addr)
	m.do(RunCheck{Token: c.token, Master: w.name, Path: path, Args: []string{
		w.name, addr.Host, strconv.Itoa(addr.Port), strconv.FormatUint(w.agreed.ConfigEpoch, 10),
		string(m.trouble(w, w.master)),
	}})
	w.wake(m.now.Add(checkLimit))
	return false
}

// checkDone takes in the script's answer. A veto is recorded in the log, and then counts for all
// sentinels.
func (m *Machine) checkDone(ev CheckDone) {
	for _, w := range m.watches {
		if w.check.token != ev.Token {
			continue
		}
		w.check.token = 0
		if ev.Allowed {
			w.check.allowed, w.check.veto = m.now, ""
		} else {
			w.check.veto, w.check.due, w.refused = ev.Text, m.now.Add(vetoPause), ""
		}
		m.review(w)
		return
	}
}

// followPause announces that automatic failovers are stopped, or go on.
func (m *Machine) followPause(w *watch, old *Master) {
	was, is := old.Paused, w.agreed.Paused
	switch {
	case is != nil && (was == nil || *was != *is):
		until := "resume"
		if !is.Until.IsZero() {
			until = is.Until.UTC().Format(time.RFC3339)
		}
		w.refused, w.paused = "", true
		m.onMaster(Warning, "+failover-paused", w, "until", until)
	case is == nil:
		m.endPause(w)
	}
}

func (m *Machine) endPause(w *watch) {
	if w.paused {
		w.paused = false
		if n := w.master; n.stoppedInPause != "" && n.stoppedInPause == n.runID {
			w.notBefore = later(w.notBefore, m.now.Add(confirmWait)) // it may have been started just now
		}
		m.onMaster(Warning, "-failover-paused", w)
	}
}

// noticeExpiry announces that the time of a pause is over.
func (m *Machine) noticeExpiry(w *watch) {
	if !w.paused {
		return
	}
	left, paused := m.pausedFor(m.now, w)
	if !paused {
		m.endPause(w)
	} else if left > 0 {
		w.wake(m.now.Add(left))
	}
}

// hasReplica reports whether addr is a known replica of w.
func (m *Machine) hasReplica(w *watch, addr Addr) bool {
	for _, n := range w.nodes {
		if n.isReplica() && m.same(n.id.Addr, addr) {
			return true
		}
	}
	return false
}
