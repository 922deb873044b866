package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Limits of steps. They are generous: what takes longer has gone wrong.
const (
	switchLimit  = 30 * time.Second // from the agreement that a master is down to its successor
	endLimit     = 30 * time.Second // until a process that was told to end is gone
	catchUpLimit = 10 * time.Second // until the replicas have what a paused master has
	moveLimit    = 2 * time.Minute  // until the slots that the probe writes to are elsewhere
	settleSpare  = 60 * time.Second // for synchronizations, on top of what the sentinels wait for
	// thawSpare is how much longer than the sentinels need a frozen master stays frozen.
	thawSpare = 8 * time.Second
)

// ours reports whether all sentinels are Vedettes. They coordinate a failover on request, and
// another one continues at once what a dead one has begun.
func ours(p *admin.Snapshot) bool {
	return !slices.ContainsFunc(p.Sentinels, func(s admin.Sentinel) bool { return s.Answered && !s.Ours })
}

// guard is the sentinel to ask or to end: the leader, or, of Redis's, any that answers.
func guard(p *admin.Snapshot) string {
	addr := ""
	for _, s := range p.Sentinels {
		if s.Answered && (addr == "" || s.Leader) {
			addr = s.Addr
		}
	}
	return addr
}

// detection is how long the sentinels are silent before they replace a master.
func (m *Machine) detection() time.Duration { return time.Duration(m.master.DownAfter) }

func (m *Machine) settleLimit() time.Duration { return m.detection() + settleSpare }

// one is the orders of a step that has a single one.
func one(o Order) func() []Order { return func() []Order { return []Order{o} } }

func (m *Machine) awaitSwitch(limit time.Duration) step {
	return step{title: "the sentinels name a new master", limit: limit, lacks: m.notSwitched}
}

// awaitSuccessor is awaitSwitch for a master that was made to fail.
func (m *Machine) awaitSuccessor(limit time.Duration) step {
	s := m.awaitSwitch(limit)
	s.vain = m.backTooSoon
	return s
}

func (m *Machine) switchover() []step {
	ask := Order{Do: Failover, Node: guard(m.start), Role: "sentinel", Text: "is asked for a failover", Strikes: true}
	if !ours(m.start) {
		return m.coordinated(ask)
	}
	return []step{{title: "asking for a failover", limit: switchLimit, orders: one(ask)}, m.awaitSwitch(switchLimit)}
}

// coordinated does what Redis's sentinels leave out: the master takes no writes while it is
// replaced, and follows the new one at once.
func (m *Machine) coordinated(ask Order) []step {
	hold := Order{Do: HoldWrites, Node: m.old, Role: "master", For: switchLimit, Text: "holds writes back", Strikes: true}
	free := Order{Do: FreeWrites, Node: m.old, Role: "master", Text: "lets writes go"}
	ask.Strikes = false
	return []step{
		{title: "holding writes back", limit: catchUpLimit, orders: func() []Order {
			m.breaks(&damage{what: m.old + " holds writes back", order: &free, limit: catchUpLimit,
				help: fmt.Sprintf("That ends by itself within %v; CLIENT UNPAUSE on it ends it now.", switchLimit)})
			return []Order{hold}
		}},
		{title: "the replicas catch up", limit: catchUpLimit, lacks: m.notCaughtUp},
		{title: "asking for a failover", limit: switchLimit, orders: one(ask)},
		m.awaitSwitch(switchLimit),
		{title: "the old master follows", limit: switchLimit, orders: func() []Order {
			return []Order{{Do: Follow, Node: m.old, Role: "master", To: m.current().Addr, Text: "is made a replica"}}
		}},
	}
}

// moveSlots only moves them away: the way back is what puts things back, also after Ctrl-C.
func (m *Machine) moveSlots() []step {
	away := Order{Do: Move, Node: m.old, Role: "master", To: m.means.Neighbour, For: moveLimit, Strikes: true,
		Text: "gives the slots " + m.means.Slots + " to " + m.means.Neighbour}
	back := Order{Do: MoveBack, Node: m.old, Role: "master", For: moveLimit, Text: "gets them back"}
	return []step{{title: "moving slots away", limit: moveLimit, orders: func() []Order {
		// The way back begins when the way there has ended, so it may take twice as long.
		m.breaks(&damage{what: "the slots " + m.means.Slots + " are at " + m.means.Neighbour, order: &back, limit: 2 * moveLimit,
			help: fmt.Sprintf("vedette cluster move --to %s %s moves them back.", m.old, m.means.Slots)})
		return []Order{away}
	}}}
}

func (m *Machine) killMaster() []step {
	return []step{
		{title: "ending the master", limit: endLimit, orders: func() []Order { return []Order{m.shutDown(m.old, "master")} }},
		m.awaitSuccessor(m.detection() + switchLimit),
	}
}

// shutDown notes that a data server is about to end, and returns the order that does it.
func (m *Machine) shutDown(addr, role string) Order {
	m.breaks(&damage{what: addr + " is ended", node: addr, order: m.mend(addr, role), limit: m.means.Return,
		lacks: func() string { return m.notBack(addr) },
		help:  "Start it again. It becomes a replica of the master by itself."})
	return m.blow(Order{Do: Stop, Node: addr, Role: role, Text: "is shut down", Strikes: role == "master"})
}

// blow is o, or the operator's means instead.
func (m *Machine) blow(o Order) Order {
	if m.means.Break != "" {
		o.Do, o.Text = Break, m.means.Break
	}
	return o
}

// mend is the operator's means to mend a node, or a word to the people who watch.
func (m *Machine) mend(addr, role string) *Order {
	if m.means.Mend != "" {
		return &Order{Do: Mend, Node: addr, Role: role, Text: m.means.Mend}
	}
	if m.means.Restarts {
		return &Order{Do: Say, Node: addr, Role: role, Text: "is waited for: its service manager starts it again"}
	}
	return &Order{Do: Say, Node: addr, Role: role, Text: "must be started again now, by you"}
}

func (m *Machine) freezeMaster() []step {
	return []step{
		{title: "freezing the master", limit: endLimit, orders: func() []Order { return []Order{m.freeze(m.detection())} }},
		m.awaitSuccessor(m.detection() + switchLimit),
	}
}

// freeze notes that the master is about to be frozen, and returns the order that does it. It
// lasts a little longer than the sentinels need.
func (m *Machine) freeze(need time.Duration) Order {
	o := m.blow(Order{Do: Freeze, Node: m.old, Role: "master", For: need + thawSpare, Text: "is frozen", Strikes: true})
	d := &damage{what: m.old + " is frozen", node: m.old, lacks: func() string { return m.notBack(m.old) },
		limit: o.For + m.settleLimit(), help: fmt.Sprintf("It answers again by itself %v after it was frozen.", o.For)}
	if o.Do == Break {
		d.order, d.help = m.mend(m.old, "master"), "Undo what --exec-fault did."
	}
	m.breaks(d)
	return o
}

func (m *Machine) partitionMaster() []step {
	return []step{
		{title: "cutting the master off", limit: endLimit, orders: func() []Order {
			m.breaks(&damage{what: m.old + " is cut off", node: m.old, order: m.mend(m.old, "master"), limit: m.means.Return,
				lacks: func() string { return m.notBack(m.old) }, help: "Undo what --exec-fault did."})
			return []Order{m.blow(Order{Node: m.old, Role: "master", Strikes: true})}
		}},
		m.awaitSuccessor(m.detection() + switchLimit),
	}
}

func (m *Machine) restartReplicas() (steps []step) {
	for _, r := range m.master.Replicas {
		steps = append(steps,
			step{title: "ending the replica " + r.Addr, limit: endLimit, orders: func() []Order { return []Order{m.shutDown(r.Addr, "replica")} }},
			step{title: r.Addr + " is gone", limit: endLimit, lacks: func() string { return m.notGone(r.Addr) }},
			step{mendAll: true})
	}
	return steps
}

func (m *Machine) killSentinel() []step {
	victim := guard(m.start)
	return []step{
		{title: "ending the sentinel", limit: endLimit, orders: func() []Order {
			m.breaks(m.guardEnds(victim))
			return []Order{m.blow(Order{Do: StopGuard, Node: victim, Role: "sentinel", Text: "is shut down", Strikes: true})}
		}},
		{title: "the other sentinels go on", limit: m.detection() + switchLimit, lacks: func() string { return m.notGuardedWithout(victim) }},
	}
}

// guardEnds is a sentinel that does not run.
func (m *Machine) guardEnds(addr string) *damage {
	return &damage{what: "the sentinel " + addr + " is ended", node: addr, order: m.mend(addr, "sentinel"), limit: m.means.Return,
		lacks: func() string { return m.notOnGuard(addr) }, help: "Start it again. It joins the others by itself."}
}

// killLeader has the sentinel crash that begins to replace the master. Of ours the leader goes
// first; of Redis's nobody knows who will, so all are told to crash, and the others are told
// not to once one has: they wait twice failover-timeout before they try again.
func (m *Machine) killLeader() []step {
	armed, wait := []string{guard(m.start)}, m.detection()
	if !ours(m.start) {
		armed, wait = nil, wait+2*time.Duration(m.master.Timeout)
		for _, s := range m.start.Sentinels {
			if s.Answered {
				armed = append(armed, s.Addr)
			}
		}
	}
	return []step{
		{title: "preparing the crash", limit: endLimit, orders: func() (orders []Order) {
			for _, addr := range armed {
				orders = append(orders, Order{Do: Arm, Node: addr, Role: "sentinel", Text: "will crash when it leads a failover"})
				m.breaks(m.armed(addr))
			}
			return orders
		}},
		{title: "freezing the master", limit: endLimit, orders: func() []Order { return []Order{m.freeze(wait)} }},
		{title: "the leading sentinel crashes", limit: m.detection() + switchLimit, lacks: m.noneCrashed},
		{title: "keeping the others alive", limit: endLimit, orders: func() (orders []Order) {
			for _, addr := range armed {
				if m.answers(addr) {
					orders = append(orders, Order{Do: Disarm, Node: addr, Role: "sentinel", Text: "will not crash"})
					continue
				}
				m.breaks(m.guardEnds(addr))
			}
			return orders
		}},
		m.awaitSuccessor(wait + switchLimit),
	}
}

// armed is a sentinel that will crash when it leads a failover. One that has crashed forgets
// it.
func (m *Machine) armed(addr string) *damage {
	return &damage{what: "the sentinel " + addr + " may crash when it leads a failover", limit: endLimit,
		order: &Order{Do: Disarm, Node: addr, Role: "sentinel", Text: "will not crash"},
		help:  "Restart it, or send it SENTINEL SIMULATE-FAILURE help, which ends that."}
}
