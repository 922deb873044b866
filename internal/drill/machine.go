package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/waits"
)

// Capabilities describes the ways in which a drill can inject faults and recover from them.
type Capabilities struct {
	// FaultText and HealText describe what the operator's fault and heal hooks do to a node, as in "is
	// hit by --exec-fault". Each is empty if there is no such hook.
	FaultText, HealText string
	Restarts            bool          // a service manager restarts stopped processes
	RestartTimeout      time.Duration // how long to wait for an external restart
	// In a Redis Cluster, Slots lists the slots of the drill's test writes, as in "5,7-9". Neighbor is
	// the master of another shard to which they can be migrated, or "".
	Slots, Neighbor string
	StandbyZone     string // see [StandbyZone]
}

// step is one stage of a scenario: optional actions, followed by an optional wait condition.
type step struct {
	title   string
	timeout time.Duration
	actions func() []Action // issued when the step starts; may be nil
	// check returns why the step is incomplete, or "". If nil, the step completes with its actions.
	check func() string
	// abortReason, if set, returns why the step cannot succeed, or "". The step fails if the reason
	// persists.
	abortReason func() string
	// heals is the fault that this step undoes, if any.
	heals *fault
	// healAll marks a placeholder that expands into repair steps for all active faults.
	healAll bool
}

// fault is a change that the drill has made and must undo.
type fault struct {
	what    string  // description, such as "10.0.0.1:6379 is shut down"
	node    string  // node that is unavailable until the repair, if any
	undo    *Action // nil if the fault clears without an action
	check   func() string
	timeout time.Duration
	help    string // manual recovery instructions
	error   string // error of the last repair attempt
}

// Machine is the state machine that runs one scenario. Create it with [New].
type Machine struct {
	caps       Capabilities
	name       string           // master name
	start      *admin.Snapshot  // snapshot before the scenario
	master     *admin.Master    // the master's entry in start
	oldMaster  string           // master address at the start
	now        time.Time        // time of the last event
	seen       *admin.Snapshot  // latest deployment snapshot; nil until one is taken after lastAction
	lastAction time.Time        // when an action was last issued or completed
	steps      []step           // remaining steps; steps[0] is current
	stepStart  time.Time        // zero until the current step starts; advances with a load or a full sync
	inFlight   map[int]struct{} // IDs of the current step's unfinished actions
	abandoned  int              // number of unfinished actions of abandoned steps
	lastID     int
	waitReason string
	retryAt    time.Time // when to retry a failed repair, or zero
	abortSince time.Time // when abortReason became non-empty, or zero
	faults     []*fault  // active faults, oldest first
	unrestored []string  // nodes that could not be restored

	progress waits.ProgressTracker

	cleaningUp bool // the final repair and recovery steps are running
	finished   bool
	outcome    Outcome
}

// Outcome is the result of a scenario.
type Outcome struct {
	Old, New   string // master addresses; equal if there was no failover
	Failure    string // why the scenario did not complete, or ""
	Unrestored []Unrestored
}

// Unrestored describes a change that the drill could not undo.
type Unrestored struct {
	What string `json:"what"`
	Help string `json:"help"`
}

// New returns a Machine that runs s against the master called name. start is the current state of the
// deployment.
func New(s Scenario, name string, start *admin.Snapshot, caps Capabilities) *Machine {
	m := &Machine{caps: caps, name: name, start: start, master: start.Master(name), inFlight: map[int]struct{}{}, now: start.At}
	m.oldMaster = m.master.Addr
	m.outcome.Old = m.oldMaster
	m.steps = s.steps(m)
	return m
}

// Finished reports whether the scenario and its cleanup are complete.
func (m *Machine) Finished() bool { return m.finished }

// Outcome returns the result. It is valid once Finished reports true.
func (m *Machine) Outcome() Outcome { return m.outcome }

// Waits describes the current step and what it is waiting for, for progress output.
func (m *Machine) Waits() string {
	if m.finished || len(m.steps) == 0 {
		return ""
	}
	if m.waitReason == "" {
		return m.steps[0].title
	}
	return m.steps[0].title + ": " + m.waitReason
}

// Step processes one event and returns the actions to execute.
func (m *Machine) Step(ev Event) []Action {
	m.now = ev.when()
	switch ev := ev.(type) {
	case Observation:
		if !ev.Began.Before(m.lastAction) {
			m.seen = ev.Snapshot
		}
		if m.progress.Advanced(ev.Snapshot.Progress()) && !m.stepStart.IsZero() {
			m.stepStart = m.now
		}
	case Done:
		m.done(ev)
	case Interrupted:
		m.fail(ev.Why)
	}
	return m.advance()
}

func (m *Machine) done(ev Done) {
	m.seen, m.lastAction = nil, ev.At
	if _, mine := m.inFlight[ev.ID]; !mine {
		m.abandoned--
		return
	}
	delete(m.inFlight, ev.ID)
	if ev.Err == nil || len(m.steps) == 0 {
		return
	}
	switch s := &m.steps[0]; {
	case s.heals == nil:
		m.fail(fmt.Sprintf("%s: %v", s.title, ev.Err))
	case s.check == nil:
		m.waitReason = ev.Err.Error()
		m.giveUp(s)
	default: // the repair failed, but the fault may still clear; keep checking and retry the repair
		s.heals.error = ev.Err.Error()
		m.retryAt = ev.At.Add(repairRetryInterval)
	}
}

const repairRetryInterval = 3 * time.Second

// advance runs steps until one has to wait for an event.
func (m *Machine) advance() (actions []Action) {
	for !m.finished {
		if len(m.steps) == 0 {
			m.end()
			continue
		}
		s := &m.steps[0]
		if s.healAll {
			m.steps = append(m.repairs(), m.steps[1:]...)
			continue
		}
		// Wait for actions still running from abandoned steps; all have timeouts. Otherwise a repair
		// could run before the fault is injected, and leave the fault in place.
		if m.abandoned > 0 {
			m.waitReason = "an earlier action is still in progress"
			return actions
		}
		if m.stepStart.IsZero() {
			m.stepStart, m.waitReason = m.now, ""
			actions = append(actions, m.issue(s)...)
		}
		done := m.isDone(s)
		if !done && !m.retryAt.IsZero() && !m.now.Before(m.retryAt) {
			actions = append(actions, m.issue(s)...)
		}
		switch reason := m.checkAbort(s); {
		case done:
			m.next()
		case reason != "":
			m.fail(reason)
		case m.now.Sub(m.stepStart) < s.timeout:
			return actions
		case s.heals != nil:
			m.giveUp(s)
		default:
			m.fail(m.timeoutMessage(s))
		}
	}
	return actions
}

func (m *Machine) timeoutMessage(s *step) string {
	if s.check == nil {
		return fmt.Sprintf("%s took longer than %v: %s", s.title, s.timeout, m.waitReason)
	}
	return fmt.Sprintf("timed out after %v waiting until %s: %s", s.timeout, s.title, m.waitReason)
}

// issue returns the step's actions with IDs assigned, and marks them as in flight.
func (m *Machine) issue(s *step) []Action {
	m.retryAt = time.Time{}
	if s.actions == nil {
		return nil
	}
	actions := s.actions()
	for i := range actions {
		m.lastID++
		actions[i].ID = m.lastID
		if actions[i].Kind != Notify {
			m.inFlight[m.lastID] = struct{}{}
			m.seen, m.lastAction = nil, m.now
		}
	}
	return actions
}

// isDone reports whether the step's actions have completed and its condition is met.
func (m *Machine) isDone(s *step) bool {
	switch {
	case len(m.inFlight) > 0:
		m.waitReason = "no reply yet"
		return false
	case s.check == nil:
		return true
	case m.seen == nil:
		return false
	}
	m.waitReason = s.check()
	return m.waitReason == ""
}

// abortGracePeriod is how long an abort reason must persist, in addition to down-after-milliseconds.
const abortGracePeriod = 3 * time.Second

// checkAbort returns the step's abort reason once it has persisted long enough, and "" otherwise.
func (m *Machine) checkAbort(s *step) string {
	if s.abortReason == nil || m.seen == nil {
		return ""
	}
	reason := s.abortReason()
	switch {
	case reason == "":
		m.abortSince = time.Time{}
	case m.abortSince.IsZero():
		m.abortSince = m.now
	case m.now.Sub(m.abortSince) > m.downAfter()+abortGracePeriod:
		return reason
	}
	return ""
}

// giveUp records the step's fault as unrestored and ends the scenario, so that no further faults are
// injected.
func (m *Machine) giveUp(s *step) {
	d := s.heals
	what := d.what
	if d.error != "" {
		what += " (" + d.error + ")"
	}
	m.outcome.Unrestored = append(m.outcome.Unrestored, Unrestored{What: what, Help: d.help})
	if d.node != "" {
		m.unrestored = append(m.unrestored, d.node)
	}
	title, unmet := s.title, m.waitReason
	m.next()
	if !m.cleaningUp {
		m.fail(title + ": " + unmet)
	}
}

func (m *Machine) next() {
	if d := m.steps[0].heals; d != nil {
		m.faults = slices.DeleteFunc(m.faults, func(e *fault) bool { return e == d })
	}
	m.setSteps(m.steps[1:])
}

// setSteps leaves the current step and continues with steps.
func (m *Machine) setSteps(steps []step) {
	m.steps = steps
	m.stepStart, m.retryAt, m.abortSince, m.waitReason = time.Time{}, time.Time{}, time.Time{}, ""
	m.abandoned += len(m.inFlight)
	clear(m.inFlight)
}

// fail aborts the scenario and starts cleanup. During cleanup it skips only the final wait for
// recovery, never a repair.
func (m *Machine) fail(reason string) {
	if m.outcome.Failure == "" {
		m.outcome.Failure = reason
	}
	if m.cleaningUp {
		if len(m.steps) > 0 && m.steps[0].heals == nil {
			m.next()
		}
		return
	}
	m.setSteps(nil)
}

// end starts the cleanup phase, or finishes if cleanup is complete.
func (m *Machine) end() {
	if m.cleaningUp {
		m.finished = true
		if now := m.current(); now != nil {
			m.outcome.New = now.Addr
		}
		return
	}
	m.cleaningUp = true
	m.steps = append(m.repairs(), step{title: "the replica set recovers", timeout: m.recoveryTimeout(), check: m.checkRecovered})
}

// recordFault registers a fault for cleanup. Call it before issuing the action that injects it.
func (m *Machine) recordFault(d *fault) { m.faults = append(m.faults, d) }

// repairs returns the steps that undo all active faults, newest first.
func (m *Machine) repairs() (steps []step) {
	for _, d := range slices.Backward(m.faults) {
		s := step{title: "restoring: " + d.what, timeout: d.timeout, check: d.check, heals: d}
		if d.undo != nil {
			s.actions = func() []Action { return []Action{*d.undo} }
		}
		steps = append(steps, s)
	}
	return steps
}

// current returns the master from the latest snapshot, or nil.
func (m *Machine) current() *admin.Master {
	if m.seen == nil {
		return nil
	}
	return m.seen.Master(m.name)
}
