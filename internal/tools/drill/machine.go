package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Means are what a drill may use.
type Means struct {
	// Break and Mend say in words what happens to a node when the operator's means break or mend
	// it: "is hit by --exec-fault". They are empty if there are none.
	Break, Mend string
	Restarts    bool          // a service manager starts again what ends
	Return      time.Duration // how long to wait for a node that somebody else must start
	// Slots are those that the probe writes to, as 5,7-9, if the master leads a shard of a cluster,
	// and Neighbour is the master of another shard, which can take them for a while; "": there is none.
	Slots, Neighbour string
}

// step is one thing to do and to wait for.
type step struct {
	title  string
	limit  time.Duration
	orders func() []Order // given when the step begins; may be nil
	// lacks says why the step is not done yet, "" when it is; nil: when its orders are.
	lacks func() string
	// vain says that nothing will come of waiting, if that stays true for a while; may be nil.
	vain func() string
	// mends is what this step puts back, nil if it does not put anything back.
	mends *damage
	// mendAll stands for the steps that mend all that is broken by then.
	mendAll bool
}

// damage is something that is not as it was.
type damage struct {
	what  string // "10.0.0.1:6379 is shut down"
	node  string // that is away until it is mended; "": all are there
	order *Order // that mends it; nil: it passes by itself, or somebody else sees to it
	lacks func() string
	limit time.Duration
	help  string // what a person can do
	error string // of the last attempt to mend it
}

// Machine takes a deployment through one scenario. The zero value is of no use: see [New].
type Machine struct {
	means  Means
	name   string           // of the master
	start  *admin.Snapshot  // before anything was done
	master *admin.Master    // in start
	old    string           // who was master then
	now    time.Time        // of the last event
	seen   *admin.Snapshot  // the last look, nil if none began after the last order
	acted  time.Time        // when the last order was given or carried out
	steps  []step           // what is left; the first is under way
	began  time.Time        // when the first step was begun, zero: not yet
	open   map[int]struct{} // orders of that step that are not done
	late   int              // orders of steps that were given up, and are not done
	ids    int
	lacks  string
	again  time.Time // when a repair that failed is tried again, zero: it is not
	vain   time.Time // since when the wait has been in vain, zero: it is not
	damage []*damage // what is broken now, the oldest first
	away   []string  // nodes that did not come back

	ending  bool // the last steps are there: things are put back, the set recovers
	over    bool
	outcome Outcome
}

// Outcome is how a scenario went.
type Outcome struct {
	Old, New   string // masters; equal if nobody was promoted
	Failure    string // why it did not come to its regular end, or ""
	Unrestored []Unrestored
}

// Unrestored is something the drill has changed and could not put back.
type Unrestored struct {
	What string `json:"what"`
	Help string `json:"help"`
}

// New begins a scenario for the master called name. start is the deployment as it is.
func New(s Scenario, name string, start *admin.Snapshot, means Means) *Machine {
	m := &Machine{means: means, name: name, start: start, master: start.Master(name), open: map[int]struct{}{}, now: start.At}
	m.old = m.master.Addr
	m.outcome.Old = m.old
	m.steps = s.steps(m)
	return m
}

// Over reports whether nothing is left to do.
func (m *Machine) Over() bool { return m.over }

// Outcome is how it went, once the machine is over.
func (m *Machine) Outcome() Outcome { return m.outcome }

// Waits says what the machine is waiting for, for those who watch.
func (m *Machine) Waits() string {
	if m.over || len(m.steps) == 0 {
		return ""
	}
	if m.lacks == "" {
		return m.steps[0].title
	}
	return m.steps[0].title + ": " + m.lacks
}

// Step takes one event and returns what is to be done now.
func (m *Machine) Step(ev Event) []Order {
	m.now = ev.when()
	switch ev := ev.(type) {
	case Seen:
		if !ev.Began.Before(m.acted) {
			m.seen = ev.Picture
		}
	case Done:
		m.done(ev)
	case Interrupted:
		m.fail(ev.Why)
	}
	return m.advance()
}

func (m *Machine) done(ev Done) {
	m.seen, m.acted = nil, ev.At
	if _, mine := m.open[ev.ID]; !mine {
		m.late--
		return
	}
	delete(m.open, ev.ID)
	if ev.Err == nil || len(m.steps) == 0 {
		return
	}
	switch s := &m.steps[0]; {
	case s.mends == nil:
		m.fail(fmt.Sprintf("%s: %v", s.title, ev.Err))
	case s.lacks == nil:
		m.lacks = ev.Err.Error()
		m.giveUp(s)
	default: // it may be mended all the same
		s.mends.error = ev.Err.Error()
		m.again = ev.At.Add(repairPause)
	}
}

// repairPause is the time between two attempts to put something back.
const repairPause = 3 * time.Second

// advance goes on as far as it can without another event.
func (m *Machine) advance() (orders []Order) {
	for !m.over {
		if len(m.steps) == 0 {
			m.end()
			continue
		}
		s := &m.steps[0]
		if s.mendAll {
			m.steps = append(m.repairs(), m.steps[1:]...)
			continue
		}
		if m.late > 0 { // or a repair would overtake the blow, which then stays. Each order has a time limit
			m.lacks = "an earlier order is still under way"
			return orders
		}
		if m.began.IsZero() {
			m.began, m.lacks = m.now, ""
			orders = append(orders, m.issue(s)...)
		}
		done := m.isDone(s)
		if !done && !m.again.IsZero() && !m.now.Before(m.again) {
			orders = append(orders, m.issue(s)...)
		}
		switch why := m.inVain(s); {
		case done:
			m.next()
		case why != "":
			m.fail(why)
		case m.now.Sub(m.began) < s.limit:
			return orders
		case s.mends != nil:
			m.giveUp(s)
		default:
			m.fail(m.tooLong(s))
		}
	}
	return orders
}

// tooLong says that a step was given up.
func (m *Machine) tooLong(s *step) string {
	if s.lacks == nil {
		return fmt.Sprintf("%s took longer than %v: %s", s.title, s.limit, m.lacks)
	}
	return fmt.Sprintf("after %v it still waited until %s: %s", s.limit, s.title, m.lacks)
}

// issue gives the orders of a step.
func (m *Machine) issue(s *step) []Order {
	m.again = time.Time{}
	if s.orders == nil {
		return nil
	}
	orders := s.orders()
	for i := range orders {
		m.ids++
		orders[i].ID = m.ids
		if orders[i].Do != Say {
			m.open[m.ids] = struct{}{}
			m.seen, m.acted = nil, m.now
		}
	}
	return orders
}

// isDone reports whether the orders of a step were carried out and its end has been seen.
func (m *Machine) isDone(s *step) bool {
	switch {
	case len(m.open) > 0:
		m.lacks = "no answer yet"
		return false
	case s.lacks == nil:
		return true
	case m.seen == nil:
		return false
	}
	m.lacks = s.lacks()
	return m.lacks == ""
}

// vainFor is how long a wait must have been in vain, on top of what sentinels wait for.
const vainFor = 3 * time.Second

// inVain says why a step will never be done, or "".
func (m *Machine) inVain(s *step) string {
	if s.vain == nil || m.seen == nil {
		return ""
	}
	why := s.vain()
	switch {
	case why == "":
		m.vain = time.Time{}
	case m.vain.IsZero():
		m.vain = m.now
	case m.now.Sub(m.vain) > m.detection()+vainFor:
		return why
	}
	return ""
}

// giveUp leaves something broken. Nothing more is broken after that.
func (m *Machine) giveUp(s *step) {
	d := s.mends
	what := d.what
	if d.error != "" {
		what += " (" + d.error + ")"
	}
	m.outcome.Unrestored = append(m.outcome.Unrestored, Unrestored{What: what, Help: d.help})
	if d.node != "" {
		m.away = append(m.away, d.node)
	}
	title, lacks := s.title, m.lacks
	m.next()
	if !m.ending {
		m.fail(title + ": " + lacks)
	}
}

func (m *Machine) next() {
	if d := m.steps[0].mends; d != nil {
		m.damage = slices.DeleteFunc(m.damage, func(e *damage) bool { return e == d })
	}
	m.goOnWith(m.steps[1:])
}

// goOnWith leaves the step that is under way.
func (m *Machine) goOnWith(steps []step) {
	m.steps = steps
	m.began, m.again, m.vain, m.lacks = time.Time{}, time.Time{}, time.Time{}, ""
	m.late += len(m.open)
	clear(m.open)
}

// fail gives the scenario up; what is broken is mended. While that is under way it only ends
// the wait for the rest of the set.
func (m *Machine) fail(why string) {
	if m.outcome.Failure == "" {
		m.outcome.Failure = why
	}
	if m.ending {
		if len(m.steps) > 0 && m.steps[0].mends == nil {
			m.next()
		}
		return
	}
	m.goOnWith(nil)
}

// end begins the last part, or ends it.
func (m *Machine) end() {
	if m.ending {
		m.over = true
		if now := m.current(); now != nil {
			m.outcome.New = now.Addr
		}
		return
	}
	m.ending = true
	m.steps = append(m.repairs(), step{title: "the set becomes whole again", limit: m.settleLimit(), lacks: m.notWhole})
}

// breaks notes what an order does, before it is given.
func (m *Machine) breaks(d *damage) { m.damage = append(m.damage, d) }

// repairs are the steps that mend all damage, the latest first.
func (m *Machine) repairs() (steps []step) {
	for _, d := range slices.Backward(m.damage) {
		s := step{title: "putting back: " + d.what, limit: d.limit, lacks: d.lacks, mends: d}
		if d.order != nil {
			s.orders = func() []Order { return []Order{*d.order} }
		}
		steps = append(steps, s)
	}
	return steps
}

// current is the master as last seen, or nil.
func (m *Machine) current() *admin.Master {
	if m.seen == nil {
		return nil
	}
	return m.seen.Master(m.name)
}
