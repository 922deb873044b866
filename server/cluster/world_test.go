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

// simulation is a deterministic discrete-event simulation of a cluster, with virtual time and seeded
// randomness. It uses no sockets or goroutines.
type simulation struct {
	t             testing.TB
	rand          *rand.Rand
	now           time.Time
	events        eventQueue
	seq           int
	nodes         []*simNode
	partitioned   map[[2]int]bool // node pairs that cannot communicate
	masterByEpoch map[uint64]*simNode
	maxLatency    int             // maximum packet delay in milliseconds
	slots         []int           // slots that have keys
	mayDiverge    map[simKey]bool // keys that asynchronous replication may have lost or duplicated
	log           []string
}

// simNode is a simulated server. The first group of fields survives a crash.
type simNode struct {
	w            *simulation
	n            int
	id           string // node ID
	disk         []byte // nodes.conf
	diskFull     bool
	keys         map[simKey]bool
	usedTakeover bool // promoted without an election, so its epoch may briefly collide

	*State
	incarnation int // incremented on start and crash, to cancel scheduled events
	stalled     time.Time
	master      *Node // replication source; nil on a master
	synced      time.Time
	offset      int64
	paused      time.Time
	conns       []*conn
	// redis models the slot map that a Redis node would derive from the same packets. It is nil unless
	// watchAsRedis was called.
	redis *redisView
}

// conn is one end of a connection. Packets arrive in order.
type conn struct {
	m           *simNode
	incarnation int
	link        *Link
	peer        *conn
	queue       []*wire.Packet
	// ahead is the number of queued packets that the model of a Redis node (redisView) has already
	// read.
	ahead  int
	closed bool
}

// simKey identifies the n-th key of a slot.
type simKey struct{ slot, n int }

type event struct {
	at  time.Time
	seq int
	do  func()
}

type eventQueue []event

func (a eventQueue) Len() int { return len(a) }
func (a eventQueue) Less(i, j int) bool {
	return a[i].at.Before(a[j].at) || a[i].at.Equal(a[j].at) && a[i].seq < a[j].seq
}
func (a eventQueue) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *eventQueue) Push(x any)   { *a = append(*a, x.(event)) }
func (a *eventQueue) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}

const simNodeTimeout = 2 * time.Second

func newSimulation(t testing.TB, seed uint64, nodes int) *simulation {
	w := &simulation{t: t, rand: rand.New(rand.NewPCG(seed, 1)), now: start, maxLatency: 3, partitioned: map[[2]int]bool{}, masterByEpoch: map[uint64]*simNode{}, mayDiverge: map[simKey]bool{}}
	for n := range nodes {
		m := &simNode{w: w, n: n, keys: map[simKey]bool{}}
		w.nodes = append(w.nodes, m)
		m.start()
	}
	return w
}

func (w *simulation) after(d time.Duration, do func()) {
	w.seq++
	heap.Push(&w.events, event{w.now.Add(d), w.seq, do})
}

// run advances simulated time by d, executing the events that become due.
func (w *simulation) run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.events) > 0 && !w.events[0].at.After(end) {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
	}
	w.now = end
}

func (w *simulation) ms(from, to int) time.Duration {
	return time.Duration(from+w.rand.IntN(to-from+1)) * time.Millisecond
}

func (w *simulation) reaches(a, b *simNode) bool {
	return !w.partitioned[[2]int{min(a.n, b.n), max(a.n, b.n)}]
}

func (w *simulation) failf(format string, args ...any) {
	w.t.Helper()
	for _, line := range w.log[max(0, len(w.log)-200):] {
		w.t.Log(line)
	}
	w.t.Fatalf(format, args...)
}

func (m *simNode) log(text string) {
	m.w.log = append(m.w.log, fmt.Sprintf("%7.3f m%d %s", m.w.now.Sub(start).Seconds(), m.n, text))
}

// address returns m's address. The ports encode its index.
func (m *simNode) address() Address { return Address{Port: 7000 + m.n, BusPort: 17000 + m.n} }

func (m *simNode) start() {
	conf := Config{Announce: m.address(), NodeTimeout: simNodeTimeout, FullCoverage: true, ValidityFactor: 10,
		ReplPingPeriod: 10 * time.Second, ReplicaMigration: true, MigrationBarrier: 1}
	opt := Options{
		NewID: func() string {
			return fmt.Sprintf("%016x%016x%08x", m.w.rand.Uint64(), m.w.rand.Uint64(), m.w.rand.Uint32())
		},
		Offset:  func() int64 { return m.offset },
		Silence: func() time.Duration { return m.w.now.Sub(m.synced) },
	}
	m.incarnation++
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
	m.log("starts")
	m.reconcileKeys()
	m.runActions()
	m.every(m.w.ms(0, 100), 100*time.Millisecond, func() { m.replicate(); m.Tick(m.w.now) })
}

// every calls do periodically until m crashes.
func (m *simNode) every(first, period time.Duration, do func()) {
	m.schedule(first, func() { do(); m.every(period, period, do) })
}

// schedule calls do after d. The call is postponed while m is stalled and dropped if m crashes.
func (m *simNode) schedule(d time.Duration, do func()) {
	incarnation := m.incarnation
	m.w.after(d, func() {
		switch {
		case m.incarnation != incarnation || m.State == nil:
		case m.w.now.Before(m.stalled):
			m.schedule(m.stalled.Sub(m.w.now), do)
		default:
			do()
			m.runActions()
		}
	})
}

// replicate syncs a replica with its master. On a master it simulates a write.
func (m *simNode) replicate() {
	if m.hasMasterRole() {
		if m.w.now.After(m.paused) && m.Up() {
			m.offset++
		}
		return
	}
	for _, other := range m.w.nodes {
		if other.State != nil && m.master != nil && other.self.ID == m.master.ID && other.hasMasterRole() && m.w.reaches(m, other) && !m.w.now.Before(other.stalled) {
			m.synced, m.offset = m.w.now, other.offset
			m.keys = maps.Clone(other.keys)
		}
	}
}

// hasMasterRole reports whether m's simulated replication role is master.
func (m *simNode) hasMasterRole() bool { return m.master == nil }

func (m *simNode) runActions() {
	m.Turn(m.w.now)
	for _, a := range m.Take() {
		m.execute(a)
	}
}

func (m *simNode) execute(a Action) {
	switch a := a.(type) {
	case Save:
		m.schedule(m.w.ms(1, 20), func() {
			if m.diskFull {
				m.Saved(errors.New("no space left on device"), m.w.now)
				return
			}
			m.disk = a.Text
			m.Saved(nil, m.w.now)
		})
	case Note:
		m.schedule(m.w.ms(0, 2), func() {
			if m.diskFull {
				m.disk = append(m.disk, a.Text[:len(a.Text)/2]...)
				m.Noted(errors.New("no space left on device"), m.w.now)
				return
			}
			m.disk = append(m.disk, a.Text...)
			m.Noted(nil, m.w.now)
		})
	case Follow:
		m.log("replicates " + a.Master.ID[:4])
		if m.master != a.Master {
			m.master, m.synced = a.Master, time.Time{} // not yet synced with the new master
		}
	case Lead:
		m.log(fmt.Sprintf("is promoted in epoch %d", m.self.ConfigEpoch))
		m.recordDivergedKeys()
		m.master = nil
		m.reconcileKeys()
		if other := m.w.masterByEpoch[m.self.ConfigEpoch]; other != nil && other != m && !m.usedTakeover && m.self.slots > 0 {
			m.w.failf("m%d and m%d were elected with epoch %d", other.n, m.n, m.self.ConfigEpoch)
		}
		m.w.masterByEpoch[m.self.ConfigEpoch] = m
	case DeleteKeys:
		for _, slot := range a.Slots {
			if m.Owner(slot) == m.self {
				m.w.failf("m%d deletes keys of its own slot %d", m.n, slot)
			}
			maps.DeleteFunc(m.keys, func(k simKey, _ bool) bool { return k.slot == slot })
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
		m.log(fmt.Sprintf("is up: %v", a.Up))
	case Log:
		m.log(a.Text)
	}
}

// recordDivergedKeys exempts from the final check the keys on which a promoted replica differs from its
// old master, since a failover loses unreplicated changes.
func (m *simNode) recordDivergedKeys() {
	for _, other := range m.w.nodes {
		if other == m || m.master == nil || other.id != m.master.ID {
			continue
		}
		for k := range other.keys {
			m.w.mayDiverge[k] = m.w.mayDiverge[k] || !m.keys[k]
		}
		for k := range m.keys {
			m.w.mayDiverge[k] = m.w.mayDiverge[k] || !other.keys[k]
		}
	}
}

// finishDeleting reports, after a random delay, that the keys of slots lost to another master are
// deleted. The simulation removes the keys earlier, since clients cannot see them anyway.
func (m *simNode) finishDeleting() {
	m.schedule(m.w.ms(0, 3000), func() {
		for _, slot := range m.OutdatedSlots() {
			m.Deleted(slot)
		}
	})
}

func (m *simNode) dial(a Dial) {
	target := m.w.nodes[a.Port-17000]
	m.schedule(m.w.ms(1, 3), func() {
		switch {
		case a.Link.closed:
		case !m.w.reaches(m, target):
			m.schedule(simNodeTimeout, func() {
				if !a.Link.closed {
					m.Lost(a.Link, m.w.now)
				}
			})
		case target.State == nil:
			m.Lost(a.Link, m.w.now)
		default: // the kernel accepts connections even for a stalled process
			local, remote := &conn{m: m, incarnation: m.incarnation, link: a.Link}, &conn{m: target, incarnation: target.incarnation}
			local.peer, remote.peer = remote, local
			m.conns, target.conns = append(m.conns, local), append(target.conns, remote)
			a.Link.Conn = local
			target.schedule(0, func() { remote.link = target.Accept(remote, "10.0.0.1", "10.0.0.1", m.w.now) })
			m.Connected(a.Link, "10.0.0.1", "10.0.0.1", m.w.now)
		}
	})
}

func (c *conn) send(p *wire.Packet) {
	c.peer.queue = append(c.peer.queue, p)
	c.peer.deliver(c.m.w.ms(1, c.m.w.maxLatency))
}

// deliver schedules delivery of the oldest queued packet after d.
func (c *conn) deliver(d time.Duration) {
	c.m.schedule(d, func() {
		switch {
		case c.closed || c.incarnation != c.m.incarnation:
		case !c.m.w.reaches(c.m, c.peer.m) || c.link == nil:
			c.deliver(50 * time.Millisecond) // retransmit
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
	peer.m.schedule(c.m.w.ms(1, 3), func() { peer.peerClosed() })
}

// peerClosed notifies the node that the peer closed the connection.
func (c *conn) peerClosed() {
	switch {
	case c.closed || c.link == nil || c.incarnation != c.m.incarnation:
	case !c.m.w.reaches(c.m, c.peer.m):
		c.m.schedule(50*time.Millisecond, c.peerClosed)
	case len(c.queue) > 0: // deliver queued packets first
		c.m.schedule(time.Millisecond, c.peerClosed)
	default:
		c.closed = true
		c.m.Lost(c.link, c.m.w.now)
	}
}

func (m *simNode) crash() {
	m.log("crashes")
	for _, c := range m.conns {
		c.close()
	}
	m.State, m.conns = nil, nil
	m.incarnation++
}

// bootstrap forms a cluster with the given number of masters. The remaining nodes become replicas.
func (w *simulation) bootstrap(masters int) {
	for n, m := range w.nodes[:masters] {
		slots := allSlots()[n*Slots/masters : (n+1)*Slots/masters]
		if err := errors.Join(m.AddSlots(slots), m.SetConfigEpoch(int64(n+1))); err != nil {
			w.failf("%v", err)
		}
		w.slots = append(w.slots, slots[:movingSlots]...)
		for _, slot := range slots[:movingSlots] {
			m.keys[simKey{slot, 0}], m.keys[simKey{slot, 1}] = true, true
		}
	}
	for _, m := range w.nodes[1:] {
		m.Meet("10.0.0.1", 7000, 17000)
	}
	w.run(3 * time.Second)
	for n, m := range w.nodes[masters:] {
		if err := m.Replicate(w.nodes[n%masters].self.ID, 0); err != nil {
			w.failf("m%d: %v", masters+n, err)
		}
	}
	w.run(5 * time.Second)
	if reason := w.disagreement(); reason != "" {
		w.failf("after bootstrap: %s", reason)
	}
}

// healthProblem describes the first unhealthy node, or returns "".
func (w *simulation) healthProblem() string {
	for _, m := range w.nodes {
		switch {
		case m.State == nil:
			continue
		case !m.Up():
			return fmt.Sprintf("m%d is down", m.n)
		case (m.master == nil) != m.self.IsMaster() || m.master != m.self.Master:
			return fmt.Sprintf("m%d: replication state does not match its cluster role", m.n)
		}
		for _, n := range m.nodes {
			if i := slices.IndexFunc(w.nodes, func(o *simNode) bool { return o.State != nil && o.id == n.ID }); i >= 0 && n.Flags&(Suspect|Failed) != 0 {
				return fmt.Sprintf("m%d has m%d marked as failing", m.n, i)
			}
		}
	}
	return ""
}

// disagreement describes a slot map conflict, stray key, open slot or unhealthy node. It returns "" if
// the cluster has converged.
func (w *simulation) disagreement() string {
	var first *simNode
	for _, m := range w.nodes {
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
			if m.Owner(k.slot).ID != m.self.shardMaster().ID {
				return fmt.Sprintf("m%d has keys in slot %d, which its shard does not own", m.n, k.slot)
			}
		}
		if open := m.appendOpen(nil); len(open) > 0 {
			return fmt.Sprintf("m%d has open slots:%s", m.n, open)
		}
	}
	return w.healthProblem()
}

// A crashed master is replaced shortly after the node timeout.
func TestMasterDies(t *testing.T) {
	for seed := range uint64(20) {
		w := newSimulation(t, seed, 6)
		w.bootstrap(3)
		w.nodes[0].crash()
		died := w.now
		for w.nodes[3].self.slots == 0 || !w.nodes[3].Up() {
			if w.now.Sub(died) > time.Minute {
				w.failf("no replica was promoted")
			}
			w.run(10 * time.Millisecond)
		}
		if took := w.now.Sub(died); took < simNodeTimeout || took > simNodeTimeout+300*time.Millisecond {
			w.failf("the failover took %v", took)
		}
	}
}
