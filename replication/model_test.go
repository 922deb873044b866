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

var modelSeeds = flag.Uint64("seeds", 300, "number of random histories that TestNoLossInvariants runs")

// TestNoLossInvariants runs a randomized simulation of three real Nodes and the sentinels' real
// replicated state, and checks the no-loss invariants after each step. Sentinel commands may be delayed
// or duplicated, connections break, ACKs are delayed, and servers restart with or without their data.
func TestNoLossInvariants(t *testing.T) {
	acked, terms := 0, 0
	for seed := range *modelSeeds {
		m := newModel(t, seed)
		for m.steps = 0; m.steps < 400; m.steps++ {
			m.step()
			m.check()
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, m.steps)
			}
		}
		acked, terms = acked+len(m.ackedWrites), terms+len(m.leaders)
	}
	if acked < 10*int(*modelSeeds) || terms < 2*int(*modelSeeds) {
		t.Errorf("insufficient coverage: only %d acknowledged writes and %d terms", acked, terms)
	}
}

// model simulates the servers, the sentinels' replicated state and the replies seen by clients.
type model struct {
	t              *testing.T
	r              *rand.Rand
	now            time.Time
	steps          int
	reads          string // read mode: "confirm" or "lease"
	maxClockStepMs int
	faults         bool // enables crashes and failovers; set once no-loss mode is in effect
	nodes          []*modelNode
	state          agreed.Agreed
	index          uint64
	terms          map[uint64]agreed.Safety // last committed state of each term
	proposals      []agreed.CopySet         // proposed in-sync sets, not yet committed
	pending        []pendingReply
	ackedWrites    []int // longest sequence of write IDs observed by any reply
	writes         int
	leaders        map[uint64]string // ID of the master's dataset (see Copy), by term
}

// modelNode is a simulated data server. Its dataset is the list of writes it has applied.
type modelNode struct {
	*harness
	host         string
	data         []write
	highestTerm  uint64 // highest term at the last check
	copyID       string // ID of its dataset (see Copy) at the last invariant check
	master       *modelNode
	registration *Replica // this node's entry in its master's replica list
	attempt      *Attempt
	full         *FullSync
	snap         []write // contents of the snapshot being loaded
	acks         []Offset
}

type write struct {
	id  int
	end Offset
}

// pendingReply is a client reply that is waiting for ACKs from the in-sync replicas.
type pendingReply struct {
	node        *modelNode
	off         Offset
	seen        int // number of writes that the command observed
	ackedBefore int // number of writes acknowledged when the command was issued
	wrote       bool
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, r: rand.New(rand.NewPCG(seed, 17)), now: time.Unix(1_700_000_000, 0),
		terms: map[uint64]agreed.Safety{}, leaders: map[uint64]string{}, reads: "confirm", maxClockStepMs: 400}
	// Odd seeds test read leases, with smaller clock steps so that more events fit into one lease.
	if seed%2 == 1 {
		m.reads, m.maxClockStepMs = "lease", 40
	}
	for i := range 3 {
		m.nodes = append(m.nodes, &modelNode{host: fmt.Sprintf("10.0.0.%d", i+1)})
		m.boot(m.nodes[i])
	}
	m.commit(agreed.Form{Cluster: "c", Masters: []agreed.Master{{Name: "m", Addr: m.nodes[0].addr(), Settings: agreed.DefaultSettings(2)}}})
	m.commit(agreed.Set{Name: "m", Edits: []agreed.Edit{{Option: "no-loss", Values: []string{"yes"}}}})
	m.commit(agreed.Lead{Name: "m", Copy: m.nodes[0].currentCopy()})
	for i := 0; !m.state.Master("m").Safety.Kept; i++ {
		if i > 20000 {
			t.Fatalf("no replica joined the in-sync set: %+v", m.state.Master("m").Safety)
		}
		m.step()
	}
	m.faults = true
	return m
}

// boot starts a process without data.
func (m *model) boot(n *modelNode) {
	n.harness = newHarness(m.t, func(c *Config) { c.DisklessDelay = 0 })
	n.harness.Node.opt.NewID = NewReplID
	n.stream.newID = NewReplID
	n.stream.Renew()
	n.RestoreNoLoss(Possession{}, m.now)
	n.data, n.master, n.registration, n.attempt, n.full, n.acks, n.highestTerm = nil, nil, nil, nil, nil, nil, 0
}

func (n *modelNode) addr() agreed.Addr { return agreed.Addr{Host: n.host, Port: 6379} }
func (n *modelNode) currentCopy() agreed.Copy {
	return agreed.Copy{Addr: n.addr(), ID: n.noLoss.copyID}
}

// commit applies a Raft entry to the replicated state.
func (m *model) commit(b agreed.Body) agreed.Result {
	m.index++
	r := m.state.Apply(m.index, agreed.Command{Body: b, At: m.now})
	if s := m.state.Master("m").Safety; s != nil && s.Term > 0 {
		m.terms[s.Term] = *s
	}
	return r
}

// step simulates one random event.
func (m *model) step() {
	n := m.nodes[m.r.IntN(3)]
	switch m.r.IntN(26) {
	case 0, 1, 2:
		m.execCommand(n, true)
	case 3, 24, 25:
		m.execCommand(n, false)
	case 4, 5, 6, 7:
		m.receive(n)
	case 8, 9, 10, 11:
		m.deliverAck(n)
	case 12, 13:
		m.connect(n)
	case 14:
		m.load(n)
	case 15:
		if m.r.IntN(3) == 0 {
			m.disconnect(n)
		}
	case 16, 17:
		m.proposeInSyncSet(n)
	case 18:
		m.maybeFailOver()
	case 19, 20, 21:
		m.sendNoLossCommand(n)
	case 22:
		if m.faults && m.r.IntN(8) == 0 {
			m.crash(n)
		}
	case 23:
		m.now = m.now.Add(time.Duration(m.r.IntN(m.maxClockStepMs)) * time.Millisecond)
	}
	m.runActions()
	m.releaseReplies()
}

// execCommand executes a client read or write on n if n believes that it is the master appointed by the
// sentinels.
func (m *model) execCommand(n *modelNode, wrote bool) {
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
	m.pending = append(m.pending, pendingReply{n, off, len(n.data), len(m.ackedWrites), wrote})
}

// releaseReplies sends the replies that the in-sync set has acknowledged, and checks that they are
// linearizable.
func (m *model) releaseReplies() {
	m.pending = slices.DeleteFunc(m.pending, func(a pendingReply) bool {
		if !a.node.Leads() {
			return true // the client is disconnected
		}
		if !a.node.Alone() && a.node.Confirmed() < a.off {
			return false
		}
		var saw []int
		for _, w := range a.node.data[:a.seen] {
			saw = append(saw, w.id)
		}
		if both := min(len(saw), len(m.ackedWrites)); !slices.Equal(saw[:both], m.ackedWrites[:both]) {
			m.t.Errorf("a reply observed writes %v, but an earlier one observed %v", saw, m.ackedWrites)
		}
		if len(saw) < a.ackedBefore || a.wrote && len(saw) == a.ackedBefore {
			m.t.Errorf("a reply observed writes %v, but %d writes were acknowledged before its request", saw, a.ackedBefore)
		}
		if len(saw) > len(m.ackedWrites) {
			m.ackedWrites = saw
		}
		return true
	})
}

// receive applies and acknowledges the next chunk of the master's stream.
func (m *model) receive(n *modelNode) {
	if n.master == nil || n.link.state != LinkConnected {
		return
	}
	p := n.registration.Next()
	if len(p) == 0 {
		return
	}
	n.Received(len(p), m.now)
	if bytes.Contains(p, []byte("LEASE")) {
		n.Promise(m.now)
	}
	n.Applied(slices.Clone(p), 0)
	n.registration.Advance(len(p))
	for _, w := range n.master.data {
		if w.end <= n.stream.Offset() && (len(n.data) == 0 || w.end > n.data[len(n.data)-1].end) {
			n.data = append(n.data, w)
		}
	}
	n.SendAck()
}

// deliverAck delivers n's oldest in-flight ACK to its master.
func (m *model) deliverAck(n *modelNode) {
	if n.master != nil && len(n.acks) > 0 {
		n.master.ackTo(n.registration, n.acks[0])
		n.acks = n.acks[1:]
	}
}

// connect simulates the whole replication handshake.
func (m *model) connect(n *modelNode) {
	a := n.attempt
	if a == nil {
		return
	}
	master, p := m.nodeAt(a.host), modernPeer
	p.Port, p.IP = 6379, n.host
	fail := func(err error) { n.Attempted(a, Outcome{}, err, m.now) }
	n.attempt = nil
	if a.noLossCommand != nil {
		term, err := master.Meet(&p, splitArgs(fmt.Sprint(a.noLossCommand[2], " ", a.noLossCommand[3], " ", a.noLossCommand[4])))
		if a.term = term; err != nil || (term == 0 || term < a.minTerm) && !failpoint.Enabled(failpoint.OldStream) {
			fail(errStaleTerm)
			return
		}
	}
	line := "PSYNC ? -1"
	if a.replID != "" {
		line = fmt.Sprintf("PSYNC %s %d", a.replID, a.offset+1)
	}
	m.runActions()
	r, err := master.Sync(Caller{Addr: n.host + ":1"}, p, splitArgs(line), m.now)
	if err != nil {
		fail(err)
		return
	}
	n.master, n.registration, n.acks = master, r, nil
	if r.state == Online {
		r.Advance(len(r.preamble))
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

// load completes a pending full sync.
func (m *model) load(n *modelNode) {
	if f := n.full; f != nil {
		n.full, n.data = nil, n.snap
		n.Loaded(f, nil, m.now)
	}
}

// disconnect breaks the link between n and its master.
func (m *model) disconnect(n *modelNode) {
	if n.master == nil || n.link.state != LinkConnected {
		return
	}
	master, r := n.master, n.registration
	n.master = nil
	master.Disconnected(r, m.now)
	n.MasterLost(false, m.now)
}

// crash restarts n, either without data or, as after a graceful shutdown, with all of it.
func (m *model) crash(n *modelNode) {
	for _, o := range m.nodes {
		if o.master == n {
			o.master = nil
			o.MasterLost(false, m.now)
		}
	}
	if n.master != nil {
		n.master.Disconnected(n.registration, m.now)
	}
	m.pending = slices.DeleteFunc(m.pending, func(a pendingReply) bool { return a.node == n })
	saved, data, old, loads := n.Possession(), n.data, n.Node, n.full != nil
	m.boot(n)
	if loads || m.r.IntN(2) == 0 {
		if failpoint.Enabled(failpoint.KeepCopy) {
			n.RestoreNoLoss(saved, m.now)
		}
		return
	}
	n.data = data
	n.stream.Restore(old.stream.id, old.stream.Offset(), old.IsMaster())
	n.RestoreNoLoss(saved, m.now)
	if host, port := old.Master(); !old.IsMaster() {
		n.FollowAtStart(host, port, true, m.now)
	}
}

func (m *model) nodeAt(host string) *modelNode { return m.nodes[host[len(host)-1]-'1'] }

// runActions ticks all nodes and executes their actions until none remain.
func (m *model) runActions() {
	for _, n := range m.nodes {
		n.now = m.now
		n.Tick(m.now)
	}
	for again := true; again; {
		again = false
		for _, n := range m.nodes {
			for _, a := range n.Take() {
				again = true
				m.runAction(n, a)
			}
		}
	}
}

func (m *model) runAction(n *modelNode, a Action) {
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
		if n.master != nil {
			n.master.Disconnected(n.registration, m.now)
			n.master = nil
		}
	case CloseReplica:
		for _, o := range m.nodes {
			if o.master == n && o.registration == a.Replica {
				o.master = nil
				o.MasterLost(false, m.now)
			}
		}
	}
}

// check verifies the no-loss invariants.
func (m *model) check() {
	s := m.state.Master("m").Safety
	for _, n := range m.nodes {
		k := &n.noLoss
		// Invariant ONE: each term has at most one master.
		if k.term != 0 {
			if was, ok := m.leaders[k.term]; ok && was != k.copyID {
				m.t.Errorf("ONE: %s and %s are both master in term %d", was, k.copyID, k.term)
			}
			m.leaders[k.term] = k.copyID
		}
		// Invariant PROMISED: a server's term never decreases.
		if n.copyID == k.copyID && k.highestTerm < n.highestTerm || k.term != 0 && k.term != k.highestTerm {
			m.t.Errorf("PROMISED: %s has seen term %d but is in term %d", n.host, max(n.highestTerm, k.highestTerm), k.term)
		}
		n.copyID, n.highestTerm = k.copyID, k.highestTerm
		if !slices.ContainsFunc(s.Set, func(c agreed.Copy) bool { return c.ID == k.copyID }) || !s.Kept || n.full != nil {
			continue
		}
		// Invariant HOLDS: each member of the in-sync set has every acknowledged write.
		for i, id := range m.ackedWrites {
			if i >= len(n.data) || n.data[i].id != id {
				m.t.Errorf("HOLDS: %s is in the in-sync set %v but lacks write %d of %v", n.host, s.Set, id, m.ackedWrites)
				break
			}
		}
		// Invariant WIDER: the master waits for ACKs from at least every member of the committed
		// in-sync set.
		if k.term == s.Term {
			for _, c := range s.Set {
				if k.member(c.ID) == nil {
					m.t.Errorf("WIDER: the master does not wait for %s of in-sync set %v", c, s.Set)
				}
			}
		}
	}
}
