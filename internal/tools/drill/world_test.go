package drill

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

const (
	downAfter = time.Second
	lookEvery = 100 * time.Millisecond
)

// process is a server or a sentinel of a world.
type process struct {
	addr    string
	dead    bool
	deadAt  time.Time
	frozen  time.Time // until then
	held    time.Time // writes, until then
	follows string    // "" for a master, and for sentinels
	armed   bool
	cut     bool
}

func (p *process) answers(now time.Time) bool { return !p.dead && !p.cut && !now.Before(p.frozen) }

// world is a set with its sentinels in virtual time, as simple as it can be: a server that is silent
// for downAfter is replaced, and who comes back follows.
type world struct {
	now        time.Time
	means      Means
	redis      bool // the sentinels are Redis's
	data       []*process
	sentinels  []*process
	master     *process
	silentFrom time.Time // the master
	refuse     Deed      // which is answered with an error
	refusals   int       // how many there are before it is done; 0: it never is
	stays      string    // a process that never comes back
	log        []string  // orders that were carried out
	slotsAt    string    // the master of another shard that has slots of this one, or ""
}

func newWorld(means Means) *world {
	w := &world{now: time.Unix(1000, 0), means: means}
	for i := range 3 {
		w.data = append(w.data, &process{addr: fmt.Sprintf("10.0.0.%d:6379", i+1)})
		w.sentinels = append(w.sentinels, &process{addr: fmt.Sprintf("10.0.0.%d:26379", i+1)})
	}
	w.master = w.data[0]
	w.data[1].follows, w.data[2].follows = w.master.addr, w.master.addr
	return w
}

func (w *world) find(addr string) *process {
	all := slices.Concat(w.data, w.sentinels)
	return all[slices.IndexFunc(all, func(p *process) bool { return p.addr == addr })]
}

// carryOut does an order.
func (w *world) carryOut(o Order) error {
	if o.Do == w.refuse {
		if w.refusals--; w.refusals == 0 {
			w.refuse = ""
		}
		return errors.New("NOPERM")
	}
	w.log = append(w.log, string(o.Do)+" "+o.Node)
	p := w.find(o.Node)
	switch o.Do {
	case Failover:
		w.promote()
	case Stop, StopGuard:
		p.dead, p.deadAt = true, w.now
	case Break:
		p.cut = true
	case Mend:
		if p.addr != w.stays {
			p.dead, p.cut, p.armed = false, false, false
		}
	case Freeze:
		p.frozen = w.now.Add(o.For)
	case HoldWrites:
		p.held = w.now.Add(o.For)
	case FreeWrites:
		p.held = time.Time{}
	case Move:
		w.slotsAt = o.To
	case MoveBack:
		w.slotsAt = ""
	case Follow:
		p.follows = o.To
	case Arm:
		p.armed = true
	case Disarm:
		if p.dead {
			return errors.New("connection refused")
		}
		p.armed = false
	}
	return nil
}

func (w *world) promote() {
	for _, p := range w.data {
		if p != w.master && p.answers(w.now) {
			p.follows, w.master = "", p
			break
		}
	}
	for _, p := range w.data {
		if p != w.master && p.answers(w.now) && !w.redis {
			p.follows = w.master.addr
		}
	}
}

// tick lets a moment pass.
func (w *world) tick() {
	w.now = w.now.Add(lookEvery)
	for _, p := range slices.Concat(w.data, w.sentinels) {
		if w.means.Restarts && p.dead && w.now.Sub(p.deadAt) > 2*downAfter && p.addr != w.stays {
			p.dead, p.armed = false, false
		}
	}
	switch {
	case w.master.answers(w.now):
		w.silentFrom = time.Time{}
	case w.silentFrom.IsZero():
		w.silentFrom = w.now
	case w.now.Sub(w.silentFrom) > downAfter:
		w.failOver()
	}
	for _, p := range w.data {
		if p != w.master && p.answers(w.now) && w.master.answers(w.now) {
			p.follows = w.master.addr
		}
	}
}

func (w *world) failOver() {
	i := slices.IndexFunc(w.sentinels, func(p *process) bool { return p.answers(w.now) })
	if leader := w.sentinels[i]; leader.armed {
		leader.dead, leader.deadAt = true, w.now
		w.silentFrom = w.now // the next one needs a moment
		return
	}
	w.promote()
}

// look is what a drill sees.
func (w *world) look() *admin.Snapshot {
	m := admin.Master{Name: "m", Node: w.node(w.master), Replaceable: true, DownAfter: admin.Span(downAfter), Timeout: admin.Span(3 * time.Second)}
	for _, p := range w.data {
		if p != w.master {
			m.Replicas = append(m.Replicas, admin.Replica{Node: w.node(p), Follows: p.follows, LinkUp: p.follows == w.master.addr})
		}
	}
	pic := &admin.Snapshot{At: w.now, Masters: []admin.Master{m}}
	leads := true
	for _, p := range w.sentinels {
		up := p.answers(w.now)
		s := admin.Sentinel{Addr: p.addr, Ours: !w.redis, Answered: up, Up: up, State: "ok", Leader: leads && up}
		if up {
			s.Masters, leads = map[string]admin.MasterView{"m": {Addr: w.master.addr}}, false
		}
		pic.Sentinels = append(pic.Sentinels, s)
	}
	return pic
}

func (w *world) node(p *process) admin.Node {
	n := admin.Node{Addr: p.addr, Up: p.answers(w.now), Answered: p.answers(w.now), Role: "slave"}
	if !n.Answered {
		n.Refusal = "silent"
	}
	if p.follows == "" {
		n.Role = "master"
	}
	return n
}

// damaged is what is not as it should be.
func (w *world) damaged() string {
	var list []string
	for _, p := range slices.Concat(w.data, w.sentinels) {
		if !p.answers(w.now) || p.armed || w.now.Before(p.held) {
			list = append(list, p.addr)
		}
	}
	if w.slotsAt != "" {
		list = append(list, "slots at "+w.slotsAt)
	}
	return strings.Join(list, " ")
}

// play takes a machine through a scenario. At the given look it is interrupted, unless that is
// negative; what it has just ordered then takes half a second to arrive.
func (w *world) play(s Scenario, interruptAt int) Outcome {
	const delay = int(time.Second / 2 / lookEvery)
	m := New(s, "m", w.look(), w.means)
	var slow []Order
	for i := 0; !m.Over() || len(slow) > 0; i++ {
		began := w.now
		w.tick()
		orders := m.Step(Seen{Began: began, At: w.now, Picture: w.look()})
		switch {
		case i == interruptAt:
			slow, orders = orders, m.Step(Interrupted{At: w.now, Why: "Ctrl-C"})
		case i == interruptAt+delay:
			slow, orders = nil, append(orders, slow...)
		}
		for len(orders) > 0 {
			o := orders[0]
			orders = orders[1:]
			if o.Do != Say {
				orders = append(orders, m.Step(Done{At: w.now, ID: o.ID, Err: w.carryOut(o)})...)
			}
		}
		if i > 100000 {
			panic("drill: it never ends: " + m.Waits())
		}
	}
	return m.Outcome()
}
