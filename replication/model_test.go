package replication

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	agreed "github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

var modelSeeds = flag.Uint64("seeds", 300, "how many random histories TestNoLossInvariants lives through")

// Three real nodes and the real log of the sentinels, in random steps. What sentinels say may come
// at any time, late and again; connections break, acknowledgements are late, servers die and are
// back without data, or with them. The invariants of no-loss operation hold after each step.
func TestNoLossInvariants(t *testing.T) {
	answers, terms := 0, 0
	for seed := range *modelSeeds {
		m := newModel(t, seed)
		for m.steps = 0; m.steps < 400; m.steps++ {
			m.step()
			m.check()
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, m.steps)
			}
		}
		answers, terms = answers+len(m.told), terms+len(m.leaders)
	}
	if answers < 10*int(*modelSeeds) || terms < 2*int(*modelSeeds) {
		t.Errorf("%d answered writes and %d leaders prove little", answers, terms)
	}
}

// model is the servers, the log, and what clients were told.
type model struct {
	t       *testing.T
	r       *rand.Rand
	now     time.Time
	steps   int
	reads   string // how they are confirmed
	pace    int    // how many ms pass at most, now and then
	faults  bool   // servers die and are replaced: not before the promise is in force
	nodes   []*peerNode
	log     agreed.Agreed
	index   uint64
	terms   map[uint64]agreed.Safety // as the log had each of them last
	wishes  []agreed.CopySet         // on their way to the log
	waits   []answer
	told    []int // the longest history that an answer reflects
	writes  int
	leaders map[uint64]string // by term
}

// peerNode is a data server. Its data are the writes in its history.
type peerNode struct {
	*world
	host    string
	data    []write
	heard   uint64 // the highest term
	copy    string // that has heard it
	of      *peerNode
	as      *Replica // how its master knows it
	attempt *Attempt
	full    *FullSync
	snap    []write // what it loads
	acks    []Offset
}

type write struct {
	id  int
	end Offset
}

// answer waits for the copies.
type answer struct {
	at    *peerNode
	off   Offset
	seen  int // writes it reflects
	told  int // when it was asked for
	wrote bool
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, r: rand.New(rand.NewPCG(seed, 17)), now: time.Unix(1_700_000_000, 0),
		terms: map[uint64]agreed.Safety{}, leaders: map[uint64]string{}, reads: "confirm", pace: 400}
	if seed%2 == 1 { // much happens while a lease lasts
		m.reads, m.pace = "lease", 40
	}
	for i := range 3 {
		m.nodes = append(m.nodes, &peerNode{host: fmt.Sprintf("10.0.0.%d", i+1)})
		m.boot(m.nodes[i])
	}
	m.do(agreed.Form{Cluster: "c", Masters: []agreed.Master{{Name: "m", Addr: m.nodes[0].addr(), Settings: agreed.DefaultSettings(2)}}})
	m.do(agreed.Set{Name: "m", Edits: []agreed.Edit{{Option: "no-loss", Values: []string{"yes"}}}})
	m.do(agreed.Lead{Name: "m", Copy: m.nodes[0].has()})
	for i := 0; !m.log.Master("m").Safety.Kept; i++ {
		if i > 20000 {
			t.Fatalf("no second copy joins: %+v", m.log.Master("m").Safety)
		}
		m.step()
	}
	m.faults = true
	return m
}

// boot starts a process without data.
func (m *model) boot(n *peerNode) {
	n.world = newWorld(m.t, func(c *Config) { c.DisklessDelay = 0 })
	n.world.Node.opt.NewID = NewReplID
	n.stream.newID = NewReplID
	n.stream.Renew()
	n.RestoreNoLoss(Possession{}, m.now)
	n.data, n.of, n.as, n.attempt, n.full, n.acks, n.heard = nil, nil, nil, nil, nil, nil, 0
}

func (n *peerNode) addr() agreed.Addr { return agreed.Addr{Host: n.host, Port: 6379} }
func (n *peerNode) has() agreed.Copy  { return agreed.Copy{Addr: n.addr(), ID: n.keep.copy} }

// do puts an entry into the log.
func (m *model) do(b agreed.Body) agreed.Result {
	m.index++
	r := m.log.Apply(m.index, agreed.Command{Body: b, At: m.now})
	if s := m.log.Master("m").Safety; s != nil && s.Term > 0 {
		m.terms[s.Term] = *s
	}
	return r
}

// step does one thing that can happen.
func (m *model) step() {
	n := m.nodes[m.r.IntN(3)]
	switch m.r.IntN(26) {
	case 0, 1, 2:
		m.ask(n, true)
	case 3, 24, 25:
		m.ask(n, false)
	case 4, 5, 6, 7:
		m.receive(n)
	case 8, 9, 10, 11:
		m.acknowledge(n)
	case 12, 13:
		m.connect(n)
	case 14:
		m.load(n)
	case 15:
		if m.r.IntN(3) == 0 {
			m.part(n)
		}
	case 16, 17:
		m.wish(n)
	case 18:
		m.choose()
	case 19, 20, 21:
		m.order(n)
	case 22:
		if m.faults && m.r.IntN(8) == 0 {
			m.crash(n)
		}
	case 23:
		m.now = m.now.Add(time.Duration(m.r.IntN(m.pace)) * time.Millisecond)
	}
	m.settle()
	m.release()
}

// ask executes a command of a client on a server that thinks it leads.
func (m *model) ask(n *peerNode, wrote bool) {
	if !n.Leads() || n.Obstacle(m.now) != "" {
		return
	}
	if wrote {
		m.writes++
		n.stream.AppendEffect(0, fmt.Appendf(nil, "%06d", m.writes))
		n.data = append(n.data, write{m.writes, n.stream.Offset()})
	}
	off := n.stream.Offset()
	switch {
	case wrote:
	case n.LeasedReads() && n.Leased(m.now):
		n.RenewLease(m.now)
	case n.LeasedReads() && n.RenewLease(m.now):
		off = n.stream.Offset()
	default:
		n.RequestAcks()
		off = n.stream.Offset()
	}
	m.waits = append(m.waits, answer{n, off, len(n.data), len(m.told), wrote})
}

// release gives the answers that all copies allow.
func (m *model) release() {
	m.waits = slices.DeleteFunc(m.waits, func(a answer) bool {
		if !a.at.Leads() {
			return true // its client is cut off
		}
		if !a.at.Alone() && a.at.Confirmed() < a.off {
			return false
		}
		var saw []int
		for _, w := range a.at.data[:a.seen] {
			saw = append(saw, w.id)
		}
		if both := min(len(saw), len(m.told)); !slices.Equal(saw[:both], m.told[:both]) {
			m.t.Errorf("an answer reflects %v, an earlier one %v", saw, m.told)
		}
		if len(saw) < a.told || a.wrote && len(saw) == a.told {
			m.t.Errorf("an answer reflects %v, and %d writes had been answered before it was asked for", saw, a.told)
		}
		if len(saw) > len(m.told) {
			m.told = saw
		}
		return true
	})
}

// receive applies something of the stream of the master, and acknowledges it.
func (m *model) receive(n *peerNode) {
	if n.of == nil || n.link.state != LinkConnected {
		return
	}
	p := n.as.Next()
	if len(p) == 0 {
		return
	}
	n.Received(len(p), m.now)
	if bytes.Contains(p, []byte("LEASE")) {
		n.Promise(m.now)
	}
	n.Applied(slices.Clone(p), 0)
	n.as.Advance(len(p))
	for _, w := range n.of.data {
		if w.end <= n.stream.Offset() && (len(n.data) == 0 || w.end > n.data[len(n.data)-1].end) {
			n.data = append(n.data, w)
		}
	}
	n.SendAck()
}

// acknowledge lets the master hear what was acknowledged first.
func (m *model) acknowledge(n *peerNode) {
	if n.of != nil && len(n.acks) > 0 {
		n.of.ackTo(n.as, n.acks[0])
		n.acks = n.acks[1:]
	}
}

// connect is the whole handshake with the master.
func (m *model) connect(n *peerNode) {
	a := n.attempt
	if a == nil {
		return
	}
	master, p := m.at(a.host), modern
	p.Port, p.IP = 6379, n.host
	fail := func(err error) { n.Attempted(a, Outcome{}, err, m.now) }
	n.attempt = nil
	if a.meets != nil {
		term, err := master.Meet(&p, words(fmt.Sprint(a.meets[2], " ", a.meets[3], " ", a.meets[4])))
		if a.term = term; err != nil || (term == 0 || term < a.promised) && !failpoint.Made(failpoint.OldStream) {
			fail(errOldTerm)
			return
		}
	}
	line := "PSYNC ? -1"
	if a.replID != "" {
		line = fmt.Sprintf("PSYNC %s %d", a.replID, a.offset+1)
	}
	m.settle()
	r, err := master.Sync(Caller{Addr: n.host + ":1"}, p, words(line), m.now)
	if err != nil {
		fail(err)
		return
	}
	n.of, n.as, n.acks = master, r, nil
	if r.state == Online {
		r.Advance(len(r.pre))
		n.Attempted(a, Outcome{Conn: masterConn(), NewID: master.stream.id}, nil, m.now)
		return
	}
	for r.sync == nil {
		master.Turn(m.now)
	}
	sync := r.sync
	n.snap = slices.Clone(master.data)
	sync.Transfer.Finish(nil)
	drain(r)
	master.Turn(m.now)
	n.Attempted(a, Outcome{Full: &FullSync{Conn: masterConn(), ReplID: sync.ReplID, Offset: sync.Offset}}, nil, m.now)
}

// load ends a full synchronization.
func (m *model) load(n *peerNode) {
	if f := n.full; f != nil {
		n.full, n.data = nil, n.snap
		n.Loaded(f, nil, m.now)
	}
}

// part ends the connection of a replica.
func (m *model) part(n *peerNode) {
	if n.of == nil || n.link.state != LinkConnected {
		return
	}
	master, r := n.of, n.as
	n.of = nil
	master.Disconnected(r, m.now)
	n.MasterLost(false, m.now)
}

// crash ends a process. Another one takes its place: without data, or, after an orderly end,
// with all of it.
func (m *model) crash(n *peerNode) {
	for _, o := range m.nodes {
		if o.of == n {
			o.of = nil
			o.MasterLost(false, m.now)
		}
	}
	if n.of != nil {
		n.of.Disconnected(n.as, m.now)
	}
	m.waits = slices.DeleteFunc(m.waits, func(a answer) bool { return a.at == n })
	has, data, old, loads := n.Possession(), n.data, n.Node, n.full != nil
	m.boot(n)
	if loads || m.r.IntN(2) == 0 {
		if failpoint.Made(failpoint.KeepCopy) {
			n.RestoreNoLoss(has, m.now)
		}
		return
	}
	n.data = data
	n.stream.Restore(old.stream.id, old.stream.Offset(), old.IsMaster())
	n.RestoreNoLoss(has, m.now)
	if host, port := old.Master(); !old.IsMaster() {
		n.FollowAtStart(host, port, true, m.now)
	}
}

func (m *model) at(host string) *peerNode { return m.nodes[host[len(host)-1]-'1'] }

// settle does what the nodes have decided.
func (m *model) settle() {
	for _, n := range m.nodes {
		n.now = m.now
		n.Tick(m.now)
	}
	for again := true; again; {
		again = false
		for _, n := range m.nodes {
			for _, a := range n.Take() {
				again = true
				m.act(n, a)
			}
		}
	}
}

func (m *model) act(n *peerNode, a Action) {
	switch a := a.(type) {
	case Connect:
		n.attempt = a.Attempt
	case Cancel:
		n.attempt = nil
	case Load:
		n.full = a.Full
	case SendAck:
		n.acks = append(n.acks, n.stream.Offset())
	case CloseMaster:
		if n.of != nil {
			n.of.Disconnected(n.as, m.now)
			n.of = nil
		}
	case CloseReplica:
		for _, o := range m.nodes {
			if o.of == n && o.as == a.Replica {
				o.of = nil
				o.MasterLost(false, m.now)
			}
		}
	}
}

// check looks at the invariants.
func (m *model) check() {
	s := m.log.Master("m").Safety
	for _, n := range m.nodes {
		k := &n.keep
		if k.term != 0 { // ONE
			if was, ok := m.leaders[k.term]; ok && was != k.copy {
				m.t.Errorf("ONE: %s and %s lead in term %d", was, k.copy, k.term)
			}
			m.leaders[k.term] = k.copy
		}
		if n.copy == k.copy && k.promised < n.heard || k.term != 0 && k.term != k.promised { // PROMISED
			m.t.Errorf("PROMISED: %s has heard of term %d, and is in %d", n.host, max(n.heard, k.promised), k.term)
		}
		n.copy, n.heard = k.copy, k.promised
		if !slices.ContainsFunc(s.Set, func(c agreed.Copy) bool { return c.ID == k.copy }) || !s.Kept || n.full != nil {
			continue
		}
		for i, id := range m.told { // HOLDS
			if i >= len(n.data) || n.data[i].id != id {
				m.t.Errorf("HOLDS: %s is in the set %v, and lacks write %d of %v", n.host, s.Set, id, m.told)
				break
			}
		}
		if k.term == s.Term { // WIDER
			for _, c := range s.Set {
				if k.member(c.ID) == nil {
					m.t.Errorf("WIDER: the leader does not wait for %s of %v", c, s.Set)
				}
			}
		}
	}
}
