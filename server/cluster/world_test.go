package cluster

import (
	"container/heap"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A world is machines with a node each, in virtual time: a heap of what happens next, and
// chance from a seed. There are no sockets and no goroutines.
type world struct {
	t        testing.TB
	rand     *rand.Rand
	now      time.Time
	agenda   agenda
	order    int
	machines []*machine
	cut      map[[2]int]bool // pairs that do not reach each other
	leaders  map[uint64]*machine
	lag      int               // ms until a packet is read, at most
	slots    []int             // that have keys
	excused  map[worldKey]bool // what may be lost, or be there twice: replication is asynchronous
	log      []string
}

// machine is a server: what survives a crash, and what does not.
type machine struct {
	w    *world
	n    int
	id   string // of its node
	disk []byte // nodes.conf
	full bool   // nothing can be written
	keys map[worldKey]bool
	took bool // leads without votes: an epoch may have two owners for a moment

	*State
	life    int // rises with each start: what was planned for an earlier one is void
	stalled time.Time
	master  *Node // that it follows
	synced  time.Time
	offset  int64
	paused  time.Time
	conns   []*conn
	redis   *redisView // nil: nobody asks how Redis would see it
}

// conn is one end of a connection. Packets arrive in order.
type conn struct {
	m      *machine
	life   int
	link   *Link
	peer   *conn
	queue  []*wire.Packet
	ahead  int // how many of them a redisView has read
	closed bool
}

// worldKey is a key: the n-th of its slot.
type worldKey struct{ slot, n int }

type event struct {
	at    time.Time
	order int
	do    func()
}

type agenda []event

func (a agenda) Len() int { return len(a) }
func (a agenda) Less(i, j int) bool {
	return a[i].at.Before(a[j].at) || a[i].at.Equal(a[j].at) && a[i].order < a[j].order
}
func (a agenda) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(x any)   { *a = append(*a, x.(event)) }
func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}

const worldTimeout = 2 * time.Second

func newWorld(t testing.TB, seed uint64, machines int) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 1)), now: start, lag: 3, cut: map[[2]int]bool{}, leaders: map[uint64]*machine{}, excused: map[worldKey]bool{}}
	for n := range machines {
		m := &machine{w: w, n: n, keys: map[worldKey]bool{}}
		w.machines = append(w.machines, m)
		m.start()
	}
	return w
}

func (w *world) after(d time.Duration, do func()) {
	w.order++
	heap.Push(&w.agenda, event{w.now.Add(d), w.order, do})
}

// run lets time pass.
func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.agenda) > 0 && !w.agenda[0].at.After(end) {
		e := heap.Pop(&w.agenda).(event)
		w.now = e.at
		e.do()
	}
	w.now = end
}

func (w *world) ms(from, to int) time.Duration {
	return time.Duration(from+w.rand.IntN(to-from+1)) * time.Millisecond
}

func (w *world) reaches(a, b *machine) bool {
	return !w.cut[[2]int{min(a.n, b.n), max(a.n, b.n)}]
}

func (w *world) failf(format string, args ...any) {
	w.t.Helper()
	for _, line := range w.log[max(0, len(w.log)-200):] {
		w.t.Log(line)
	}
	w.t.Fatalf(format, args...)
}

func (m *machine) note(text string) {
	m.w.log = append(m.w.log, fmt.Sprintf("%7.3f m%d %s", m.w.now.Sub(start).Seconds(), m.n, text))
}

// address is machine n's: its bus port is its number.
func (m *machine) address() Address { return Address{Port: 7000 + m.n, BusPort: 17000 + m.n} }

func (m *machine) start() {
	conf := Config{Announce: m.address(), NodeTimeout: worldTimeout, FullCoverage: true, ValidityFactor: 10,
		ReplPingPeriod: 10 * time.Second, ReplicaMigration: true, MigrationBarrier: 1}
	opt := Options{
		NewID: func() string {
			return fmt.Sprintf("%016x%016x%08x", m.w.rand.Uint64(), m.w.rand.Uint64(), m.w.rand.Uint32())
		},
		Offset:  func() int64 { return m.offset },
		Silence: func() time.Duration { return m.w.now.Sub(m.synced) },
	}
	m.life++
	if m.disk == nil {
		m.State = New(conf, opt)
	} else {
		s, err := Load(m.disk, conf, opt, m.w.now)
		if err != nil {
			m.w.failf("m%d cannot start: %v\n%s", m.n, err, m.disk)
		}
		m.State = s
		m.master = s.self.Master
	}
	m.id, m.synced, m.paused = m.self.ID, time.Time{}, time.Time{}
	m.note("starts")
	m.adopt()
	m.act()
	m.each(m.w.ms(0, 100), 100*time.Millisecond, func() { m.replicate(); m.Tick(m.w.now) })
}

// each does something again and again while this life lasts.
func (m *machine) each(first, period time.Duration, do func()) {
	m.soon(first, func() { do(); m.each(period, period, do) })
}

// soon does something if the machine lives until then, and after a stall.
func (m *machine) soon(d time.Duration, do func()) {
	life := m.life
	m.w.after(d, func() {
		switch {
		case m.life != life || m.State == nil:
		case m.w.now.Before(m.stalled):
			m.soon(m.stalled.Sub(m.w.now), do)
		default:
			do()
			m.act()
		}
	})
}

// replicate copies the master's data, or writes some as a master.
func (m *machine) replicate() {
	if m.IsLeading() {
		if m.w.now.After(m.paused) && m.Up() {
			m.offset++
		}
		return
	}
	for _, other := range m.w.machines {
		if other.State != nil && m.master != nil && other.self.ID == m.master.ID && other.IsLeading() && m.w.reaches(m, other) && !m.w.now.Before(other.stalled) {
			m.synced, m.offset = m.w.now, other.offset
			m.keys = maps.Clone(other.keys)
		}
	}
}

// IsLeading tells whether the machine's replication is that of a master.
func (m *machine) IsLeading() bool { return m.master == nil }

func (m *machine) act() {
	m.Turn(m.w.now)
	for _, a := range m.Take() {
		m.carryOut(a)
	}
}

func (m *machine) carryOut(a Action) {
	switch a := a.(type) {
	case Save:
		m.soon(m.w.ms(1, 20), func() {
			if m.full {
				m.Saved(errors.New("no space left on device"), m.w.now)
				return
			}
			m.disk = a.Text
			m.Saved(nil, m.w.now)
		})
	case Note:
		m.soon(m.w.ms(0, 2), func() {
			if m.full {
				m.disk = append(m.disk, a.Text[:len(a.Text)/2]...)
				m.Noted(errors.New("no space left on device"), m.w.now)
				return
			}
			m.disk = append(m.disk, a.Text...)
			m.Noted(nil, m.w.now)
		})
	case Follow:
		m.note("follows " + a.Master.ID[:4])
		if m.master != a.Master {
			m.master, m.synced = a.Master, time.Time{} // its data are not ours yet
		}
	case Lead:
		m.note(fmt.Sprintf("leads with epoch %d", m.self.ConfigEpoch))
		m.excuse()
		m.master = nil
		m.adopt()
		if other := m.w.leaders[m.self.ConfigEpoch]; other != nil && other != m && !m.took && m.self.slots > 0 {
			m.w.failf("m%d and m%d were elected with epoch %d", other.n, m.n, m.self.ConfigEpoch)
		}
		m.w.leaders[m.self.ConfigEpoch] = m
	case DeleteKeys:
		for _, slot := range a.Slots {
			if m.Owner(slot) == m.self {
				m.w.failf("m%d deletes keys of its own slot %d", m.n, slot)
			}
			maps.DeleteFunc(m.keys, func(k worldKey, _ bool) bool { return k.slot == slot })
		}
		m.finishDeleting()
	case PauseWrites:
		m.paused = a.Until
	case ResumeWrites:
		m.paused = time.Time{}
	case Dial:
		m.dial(a)
	case HangUp:
		if a.Link.Conn != nil {
			a.Link.Conn.(*conn).close()
		}
	case Send:
		a.Link.Conn.(*conn).send(a.Packet)
	case Changed:
		m.note(fmt.Sprintf("is up: %v", a.Up))
	case Log:
		m.note(a.Text)
	}
}

// excuse notes the keys in which a replica that takes over differs from its master: it had not heard of
// them yet, or what the old master is told from now on is lost.
func (m *machine) excuse() {
	for _, other := range m.w.machines {
		if other == m || m.master == nil || other.id != m.master.ID {
			continue
		}
		for k := range other.keys {
			m.w.excused[k] = m.w.excused[k] || !m.keys[k]
		}
		for k := range m.keys {
			m.w.excused[k] = m.w.excused[k] || !other.keys[k]
		}
	}
}

// finishDeleting tells the State, after a while, that the keys of lost slots are gone: nobody sees them
// from the beginning.
func (m *machine) finishDeleting() {
	m.soon(m.w.ms(0, 3000), func() {
		for _, slot := range m.OutdatedSlots() {
			m.Deleted(slot)
		}
	})
}

func (m *machine) dial(a Dial) {
	target := m.w.machines[a.Port-17000]
	m.soon(m.w.ms(1, 3), func() {
		switch {
		case a.Link.closed:
		case !m.w.reaches(m, target):
			m.soon(worldTimeout, func() {
				if !a.Link.closed {
					m.Lost(a.Link, m.w.now)
				}
			})
		case target.State == nil:
			m.Lost(a.Link, m.w.now)
		default: // the kernel accepts, also for one that is stalled
			here, there := &conn{m: m, life: m.life, link: a.Link}, &conn{m: target, life: target.life}
			here.peer, there.peer = there, here
			m.conns, target.conns = append(m.conns, here), append(target.conns, there)
			a.Link.Conn = here
			target.soon(0, func() { there.link = target.Accept(there, "10.0.0.1", "10.0.0.1", m.w.now) })
			m.Connected(a.Link, "10.0.0.1", "10.0.0.1", m.w.now)
		}
	})
}

func (c *conn) send(p *wire.Packet) {
	c.peer.queue = append(c.peer.queue, p)
	c.peer.deliver(c.m.w.ms(1, c.m.w.lag))
}

// deliver hands over the oldest packet that has not arrived.
func (c *conn) deliver(d time.Duration) {
	c.m.soon(d, func() {
		switch {
		case c.closed || c.life != c.m.life:
		case !c.m.w.reaches(c.m, c.peer.m) || c.link == nil:
			c.deliver(50 * time.Millisecond) // it is sent again
		default:
			if c.m.redis != nil {
				c.readAsRedis()
			}
			p := c.queue[0]
			c.queue = c.queue[1:]
			c.m.Received(c.link, p, c.m.w.now)
		}
	})
}

func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	peer := c.peer
	peer.m.soon(c.m.w.ms(1, 3), func() { peer.ended() })
}

// ended tells a machine that the other end is gone.
func (c *conn) ended() {
	switch {
	case c.closed || c.link == nil || c.life != c.m.life:
	case !c.m.w.reaches(c.m, c.peer.m):
		c.m.soon(50*time.Millisecond, c.ended)
	case len(c.queue) > 0: // what was sent before is read first
		c.m.soon(time.Millisecond, c.ended)
	default:
		c.closed = true
		c.m.Lost(c.link, c.m.w.now)
	}
}

func (m *machine) crash() {
	m.note("crashes")
	for _, c := range m.conns {
		c.close()
	}
	m.State, m.conns = nil, nil
	m.life++
}

// form makes the machines a cluster: the first are masters, the rest replicas.
func (w *world) form(masters int) {
	for n, m := range w.machines[:masters] {
		slots := allSlots()[n*Slots/masters : (n+1)*Slots/masters]
		if err := errors.Join(m.AddSlots(slots), m.SetConfigEpoch(int64(n+1))); err != nil {
			w.failf("%v", err)
		}
		w.slots = append(w.slots, slots[:movingSlots]...)
		for _, slot := range slots[:movingSlots] {
			m.keys[worldKey{slot, 0}], m.keys[worldKey{slot, 1}] = true, true
		}
	}
	for _, m := range w.machines[1:] {
		m.Meet("10.0.0.1", 7000, 17000)
	}
	w.run(3 * time.Second)
	for n, m := range w.machines[masters:] {
		if err := m.Replicate(w.machines[n%masters].self.ID, 0); err != nil {
			w.failf("m%d: %v", masters+n, err)
		}
	}
	w.run(5 * time.Second)
	if why := w.disagreement(); why != "" {
		w.failf("after forming: %s", why)
	}
}

// unwell says which node is not as it should be in a healthy cluster; empty: none.
func (w *world) unwell() string {
	for _, m := range w.machines {
		switch {
		case m.State == nil:
			continue
		case !m.Up():
			return fmt.Sprintf("m%d is down", m.n)
		case (m.master == nil) != m.self.IsMaster() || m.master != m.self.Master:
			return fmt.Sprintf("m%d replicates otherwise than it should", m.n)
		}
		for _, n := range m.nodes {
			if i := slices.IndexFunc(w.machines, func(o *machine) bool { return o.State != nil && o.id == n.ID }); i >= 0 && n.Flags&(Suspect|Failed) != 0 {
				return fmt.Sprintf("m%d thinks that m%d fails", m.n, i)
			}
		}
	}
	return ""
}

// disagreement says what is wrong with the nodes or their slots in a healthy cluster; empty: nothing.
func (w *world) disagreement() string {
	var first *machine
	for _, m := range w.machines {
		if m.State == nil {
			continue
		}
		if first == nil {
			first = m
		}
		for slot := range Slots {
			if a, b := m.Owner(slot), first.Owner(slot); a == nil || b == nil || a.ID != b.ID || a.ConfigEpoch != b.ConfigEpoch {
				return fmt.Sprintf("m%d and m%d do not agree on slot %d", m.n, first.n, slot)
			}
		}
		for k := range m.keys {
			if m.Owner(k.slot).ID != m.self.leader().ID {
				return fmt.Sprintf("m%d has keys of slot %d, which is not its own", m.n, k.slot)
			}
		}
		if open := m.appendOpen(nil); len(open) > 0 {
			return fmt.Sprintf("m%d has open slots:%s", m.n, open)
		}
	}
	return w.unwell()
}

// A cluster forms, and a master that dies is replaced soon after the timeout.
func TestMasterDies(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, seed, 6)
		w.form(3)
		w.machines[0].crash()
		died := w.now
		for w.machines[3].self.slots == 0 || !w.machines[3].Up() {
			if w.now.Sub(died) > time.Minute {
				w.failf("nobody took over")
			}
			w.run(10 * time.Millisecond)
		}
		if took := w.now.Sub(died); took < worldTimeout || took > worldTimeout+300*time.Millisecond {
			w.failf("its replica took over after %v", took)
		}
	}
}
