package failover

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// simulation runs a whole deployment in virtual time: one Machine per sentinel, a model of the Raft
// log, and data nodes. It executes Actions and feeds back Events after small delays. It is
// deterministic for a given seed.
type simulation struct {
	now     time.Time
	start   time.Time
	queue   eventQueue
	seq     int
	rng     *rand.Rand // nil disables jitter
	masters []Master

	sentinels []*simSentinel
	nodes     []*simNode
	leader    int  // index of the Raft leader, or -1
	appointed bool // it became the leader through a transfer
	log       []Command
	agreed    Agreed             // state after applying log
	cut       map[[2]string]bool // partitioned pairs

	commitDelay time.Duration // added to each Raft commit, as by a slow disk

	redis *simRedis // if set, it simulates the nodes

	out      []string
	only     []string // a sentinel, and words of which its lines must contain one
	verbose  bool     // also print sends and proposals
	problems []string
	lost     int64             // lost bytes of the replication stream
	named    Addr              // the master's address, as an operator knows it
	removed  int               // number of RESET and REMOVE commands
	claims   map[string]string // failover leader or master address per epoch; see check
}

type simSentinel struct {
	name    string
	m       *Machine
	alive   bool
	frozen  bool
	full    bool // the disk is full
	applied int
	boots   int
	wakeAt  time.Time
	dialing map[Node]bool
	up      map[Node]int // generation of the connection
	wanted  map[Node]Connect
	gen     int
	held    []Event // events queued while frozen
	answers map[uint64]string
}

type simNode struct {
	addr             Addr
	alive            bool
	frozen           bool
	role             Role
	master           Addr
	link             bool // the replication link is up
	linkDown         time.Duration
	lostAt           time.Time // when its master stopped responding
	offset           int64
	priority         int
	runID            string
	features         string // supported way to stop writes: "failover", "pause" or "none"
	ignoresPromotion bool   // accepts SLAVEOF NO ONE, but stays a replica
	refuse           string // error reply to SLAVEOF
	pausedUntil      time.Time
	handoverUntil    time.Time // deadline of a running FAILOVER
	pingReply        Reply
	lag              int64 // replication lag in bytes
	held             []func()
	syncSlow         time.Duration
	promotedAt       int64 // offset when it last became a master
	replID           string
	keys             int64
	cache            bool
	missingFiles     bool // restarted without its data files
	expiring         int  // urgency level of TLS certificate expiry
	diskError        bool
	diskFree         int64
	host             string // name of the sentinel on its host, if any

	zone   string
	shard  ShardStanding
	noLoss Standing
	beats  simBeats
}

type queued struct {
	at  time.Time
	seq int
	run func()
}

type eventQueue []queued

func (q eventQueue) Len() int { return len(q) }
func (q eventQueue) Less(i, j int) bool {
	if !q[i].at.Equal(q[j].at) {
		return q[i].at.Before(q[j].at)
	}
	return q[i].seq < q[j].seq
}
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(x any)   { *q = append(*q, x.(queued)) }
func (q *eventQueue) Pop() any {
	old := *q
	x := old[len(old)-1]
	*q = old[:len(old)-1]
	return x
}

func newSimulation(seed uint64) *simulation {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	w := &simulation{now: start, start: start, leader: -1, cut: map[[2]string]bool{}, claims: map[string]string{}}
	if seed != 0 {
		w.rng = rand.New(rand.NewPCG(seed, 1))
	}
	return w
}

// delay returns d or, in a seeded simulation, a random duration between d and 4d.
func (w *simulation) delay(d time.Duration) time.Duration {
	if w.rng == nil {
		return d
	}
	return d + time.Duration(w.rng.Int64N(int64(3*d)+1))
}

func (w *simulation) after(d time.Duration, f func()) {
	w.seq++
	heap.Push(&w.queue, queued{at: w.now.Add(d), seq: w.seq, run: f})
}

// runUntil advances virtual time to t after the start.
func (w *simulation) runUntil(t time.Duration) {
	end := w.start.Add(t)
	for len(w.queue) > 0 && !w.queue[0].at.After(end) {
		q := heap.Pop(&w.queue).(queued)
		w.now = clock.Later(w.now, q.at)
		q.run()
	}
	w.now = clock.Later(w.now, end)
}

func (w *simulation) printf(format string, args ...any) {
	ms := w.now.Sub(w.start).Milliseconds()
	w.out = append(w.out, fmt.Sprintf("at %dms ", ms)+fmt.Sprintf(format, args...))
}

// Sentinels.

func (w *simulation) boot(s *simSentinel, local *Agreed) {
	s.alive, s.frozen, s.held = true, false, nil
	s.boots++
	s.dialing, s.up, s.wanted = map[Node]bool{}, map[Node]int{}, map[Node]Connect{}
	s.answers = map[uint64]string{}
	s.wakeAt = time.Time{}
	scripts := map[string]Scripts{}
	for i := range w.masters {
		scripts[w.masters[i].Name] = w.masters[i].Settings.Scripts()
	}
	s.m = New(Config{ID: s.name, Boot: fmt.Sprint(s.boots), Now: w.now, Local: local, Scripts: scripts})
	for i := range w.log {
		s.applied = i + 1
		w.step(s, Committed{At: w.now, Index: uint64(i + 1), Command: w.log[i], Replayed: true})
	}
	w.step(s, ReplayDone{At: w.now})
	w.step(s, w.quorum())
}

func (w *simulation) quorum() Quorum {
	q := Quorum{At: w.now, Formed: len(w.log) > 0, Appointed: w.appointed, Locations: map[string]Location{}}
	for _, s := range w.sentinels {
		q.Voters = append(q.Voters, s.name)
		q.Locations[s.name] = Location{HostID: s.name}
		if s.full {
			q.Full = append(q.Full, s.name)
		}
	}
	if w.leader >= 0 {
		q.Leader = w.sentinels[w.leader].name
	}
	return q
}

func (w *simulation) step(s *simSentinel, ev Event) {
	if !s.alive {
		return
	}
	if s.frozen {
		s.held = append(s.held, ev)
		return
	}
	actions := slices.Clone(s.m.Step(ev))
	for _, a := range actions {
		w.act(s, a)
	}
	w.arm(s)
}

// arm sets the timer of a sentinel.
func (w *simulation) arm(s *simSentinel) {
	due := clock.Later(s.m.NextDeadline(), w.now)
	if !s.wakeAt.IsZero() && !s.wakeAt.After(due) && !s.wakeAt.Before(w.now) {
		return
	}
	s.wakeAt = due
	boots := s.boots
	w.after(due.Sub(w.now), func() {
		if !s.alive || s.boots != boots || !s.wakeAt.Equal(due) {
			return
		}
		s.wakeAt = time.Time{}
		w.step(s, Tick{At: w.now})
		if s.alive && !s.frozen && !s.m.NextDeadline().After(w.now) {
			// One extra tick is allowed; more would be a busy loop.
			w.step(s, Tick{At: w.now})
			if !s.m.NextDeadline().After(w.now) {
				w.problems = append(w.problems, fmt.Sprintf("%s: deadline not after the tick", s.name))
			}
		}
	})
}

func (w *simulation) act(s *simSentinel, a Action) {
	switch a := a.(type) {
	case Publish:
		if a.Level != Debug {
			w.printf("%s publish %s %s", s.name, a.Event, a.Payload)
		}
	case Connect:
		s.wanted[a.Node] = a
		w.startBeats(a)
		w.dial(s, a.Node, 0)
	case Disconnect:
		delete(s.wanted, a.Node)
		delete(s.up, a.Node)
	case Reconnect:
		if _, up := s.up[a.Node]; up {
			w.drop(s, a.Node, FaultClosed)
		}
	case Ping:
		w.request(s, a.Node, func() Event {
			r := ReplyPong
			if n := w.node(a.Node.Addr); n != nil && n.pingReply != ReplyOther {
				r = n.pingReply
			}
			return PingReply{At: w.now, Node: a.Node, Reply: r}
		})
	case AskInfo:
		w.request(s, a.Node, func() Event {
			if n := w.node(a.Node.Addr); n.pingReply == ReplyNoAuth {
				return InfoFailed{At: w.now, Node: a.Node, Reply: n.pingReply}
			}
			return InfoReply{At: w.now, Node: a.Node, Info: w.info(w.node(a.Node.Addr))}
		})
	case CallRoll:
		w.request(s, a.Node, func() Event {
			i := w.info(w.node(a.Node.Addr))
			return RollCall{At: w.now, Node: a.Node, Replicas: i.Replicas, NoLoss: i.NoLoss, Info: w.replicationInfo(i)}
		})
	case SayHello:
		w.checkHello(s, a)
		w.request(s, a.Node, func() Event { w.broadcastHello(s, a); return nil })
	case Send:
		w.send(s, a)
	case Report:
		w.report(s, a)
	case Propose:
		w.propose(s, a.Command)
	case Renew:
		w.renew(s, a)
	case Answer:
		w.printf("%s answer %s", s.name, cmp.Or(a.Err, "OK"))
	case RunScript:
		w.printf("%s script %s %s", s.name, a.Path, strings.Join(a.Args, " "))
	case RunCheck:
		w.runCheck(s, a)
	case Sight:
		w.reportSight(s, a)
	case Yield:
		w.yield(s, a)
	case AskMasterDown:
		w.request(s, Node{Sentinel: a.To}, func() Event {
			return PeerReport{At: w.now, From: a.To, Master: a.Master, Addr: a.Addr, Down: w.sentinel(a.To).m.MasterDown(a.Addr), Solicited: true}
		})
	case OrderRestart:
		w.restartStuck(w.node(a.Node.Addr), a.Request)
	case Rewrite, AnswerRenew, TendCluster:
	default:
		panic(fmt.Sprintf("unhandled action %T", a))
	}
}

func (w *simulation) reportSight(s *simSentinel, a Sight) {
	w.request(s, Node{Sentinel: a.To}, func() Event {
		w.step(w.sentinel(a.To), PeerSight{At: w.now, From: s.name, Nodes: a.Nodes})
		return nil
	})
}

// runCheck simulates the pre-failover script. The path selects the result: "yes", "no" or "hang".
func (w *simulation) runCheck(s *simSentinel, a RunCheck) {
	w.printf("%s check %s %s", s.name, a.Path, strings.Join(a.Args, " "))
	if a.Path == "hang" {
		return
	}
	w.after(w.delay(20*time.Millisecond), func() {
		w.step(s, CheckDone{At: w.now, Token: a.Token, Allowed: a.Path == "yes", Text: "exit status 1"})
	})
}

// reachable reports whether s and n are not partitioned from each other.
func (w *simulation) reachable(s *simSentinel, n Node) bool {
	other := n.Sentinel
	if other == "" {
		other = n.Addr.String()
	}
	return !w.cut[[2]string{s.name, other}] && !w.cut[[2]string{other, s.name}]
}

func (w *simulation) listening(n Node) bool {
	if n.IsSentinel() {
		p := w.sentinel(n.Sentinel)
		return p != nil && p.alive
	}
	d := w.node(n.Addr)
	return d != nil && d.alive
}

func (w *simulation) stalled(n Node) bool {
	if n.IsSentinel() {
		p := w.sentinel(n.Sentinel)
		return p != nil && p.frozen
	}
	d := w.node(n.Addr)
	return d != nil && d.frozen
}

func (w *simulation) dial(s *simSentinel, n Node, d time.Duration) {
	if s.dialing[n] {
		return
	}
	if _, up := s.up[n]; up {
		return
	}
	s.dialing[n] = true
	boots := s.boots
	w.after(d+w.delay(200*time.Microsecond), func() {
		c, wanted := s.wanted[n]
		if s.boots != boots || !s.alive {
			return
		}
		s.dialing[n] = false
		if !wanted {
			return
		}
		switch {
		case s.frozen && w.redis != nil: // package sentinel uses no connection that the Machine has yet to learn of
		case !w.reachable(s, n), w.stalled(n) && !w.runsKillableScript(n):
			w.step(s, LinkDown{At: w.now, Node: n, Fault: FaultTimeout})
		case !w.listening(n):
			w.step(s, LinkDown{At: w.now, Node: n, Fault: FaultRefused})
		default:
			s.gen++
			s.up[n] = s.gen
			w.step(s, LinkUp{At: w.now, Node: n})
			return
		}
		w.dial(s, n, c.Every)
	})
}

func (w *simulation) drop(s *simSentinel, n Node, f Fault) {
	delete(s.up, n)
	w.step(s, LinkDown{At: w.now, Node: n, Fault: f})
	w.dial(s, n, 0)
}

// request delivers the result of f after a round trip, unless the link drops first. A frozen node
// replies when it is thawed.
func (w *simulation) request(s *simSentinel, n Node, f func() Event) {
	gen, up := s.up[n]
	if !up {
		return
	}
	if w.redis != nil && !n.IsSentinel() {
		w.redis.request(s, n, f)
		return
	}
	answer := func() {
		if ev := f(); ev != nil && s.up[n] == gen {
			w.step(s, ev)
		}
	}
	w.after(w.delay(100*time.Microsecond), func() {
		if !w.reachable(s, n) || !w.listening(n) {
			return
		}
		if d := w.node(n.Addr); d != nil && d.frozen {
			d.held = append(d.held, answer)
			return
		}
		if !w.stalled(n) {
			answer()
		}
	})
}

func (w *simulation) sentinel(name string) *simSentinel {
	for _, s := range w.sentinels {
		if s.name == name {
			return s
		}
	}
	return nil
}

func (w *simulation) node(a Addr) *simNode {
	for _, n := range w.nodes {
		if n.addr == a {
			return n
		}
	}
	return nil
}
