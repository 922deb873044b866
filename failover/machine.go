package failover

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Timers are the periods SENTINEL DEBUG may change.
type Timers struct {
	InfoPeriod             time.Duration
	PingPeriod             time.Duration
	AskPeriod              time.Duration
	PublishPeriod          time.Duration
	DefaultDownAfter       time.Duration // for the caller: MONITOR
	DefaultFailoverTimeout time.Duration // for the caller: MONITOR
	TiltTrigger            time.Duration
	TiltPeriod             time.Duration
	SlaveReconfTimeout     time.Duration
	MinLinkReconnect       time.Duration
	ElectionTimeout        time.Duration
	ScriptMaxRuntime       time.Duration // for the caller
	ScriptRetryDelay       time.Duration // for the caller
}

// DefaultTimers are Redis's.
func DefaultTimers() Timers {
	return Timers{
		InfoPeriod:             10 * time.Second,
		PingPeriod:             time.Second,
		AskPeriod:              time.Second,
		PublishPeriod:          2 * time.Second,
		DefaultDownAfter:       DefaultDownAfter,
		DefaultFailoverTimeout: DefaultFailoverTimeout,
		TiltTrigger:            2 * time.Second,
		TiltPeriod:             30 * time.Second,
		SlaveReconfTimeout:     10 * time.Second,
		MinLinkReconnect:       15 * time.Second,
		ElectionTimeout:        10 * time.Second,
		ScriptMaxRuntime:       60 * time.Second,
		ScriptRetryDelay:       30 * time.Second,
	}
}

// Times that no directive changes.
const (
	pingLeast       = 50 * time.Millisecond  // fastest ping cadence
	calmPings       = 4                      // pings within down-after, see slowPing
	dialEvery       = 100 * time.Millisecond // slowest redial: a restarted master waits for us
	lateSlack       = 50 * time.Millisecond  // a deadline missed by less is the scheduler's noise
	reportExpiry    = 5                      // ask periods
	renewPeriod     = 200 * time.Millisecond
	renewValid      = 500 * time.Millisecond // a claimant sends orders only for so long after a renewal
	renewSilence    = time.Second            // without a renewal, until the leader takes the failover over
	newLeaderWait   = 600 * time.Millisecond // the same for a new leader; longer than renewValid
	deadClaimant    = 200 * time.Millisecond // the same if the claimant's port refuses connections
	followerDelay   = 60 * time.Millisecond  // how long followers wait for the leader to claim
	allDownDelay    = time.Second            // how long a sentinel that sees all nodes down waits for the others
	retryPeriod     = 100 * time.Millisecond // between proposals that came to nothing
	proposalLimit   = 3 * time.Second        // how long the outcome of a proposal is waited for
	freshInfoWait   = 250 * time.Millisecond // for INFO of all replicas before choosing
	targetPatience  = 2 * time.Second        // for a target that does not answer, if there is another
	promotionPoll   = 50 * time.Millisecond
	coordinatedPoll = 5 * time.Millisecond // writes are paused meanwhile
	reconfPoll      = 100 * time.Millisecond
	rollPeriod      = 900 * time.Millisecond // a new replica is known within a second
	loginRetry      = 2 * time.Second        // between connections to a node that refuses our password
	infoStuck       = time.Second            // how long an unanswered INFO keeps back the next
	repairRetry     = time.Second            // between two SLAVEOF to a node in the wrong role
	saneInfoAge     = 20 * time.Second       // of a master that replicas are pointed to
	youngLink       = 10 * time.Second       // while a link is young INFO goes out every second
	idleDeadline    = time.Second            // NextDeadline when nothing is due
	peersMax        = 1024                   // sentinels known by hello; more are ignored
	relayedHellos   = 5                      // periods in which a replica that relays gets one hello of its own
	peerHellosMax   = 64                     // hellos to one sentinel at once; data nodes carry all
	namesMax        = 4096                   // resolved host names
)

// Config is what a Machine starts from.
type Config struct {
	ID     string // myid, 40 hex digits
	Boot   string // random, new for each start of the process: makes proposal ids unique
	Now    time.Time
	Timers Timers // zero value: DefaultTimers
	// Wall returns what the wall clock shows at the time of an Event; nil: that time. It is for
	// simulations in which a clock is wrong. Only times in the agreed state are read from it.
	Wall func(time.Time) time.Time
	// Hostnames: host names are shown as they are, not the addresses they stand for.
	Hostnames bool
	Scripts   map[string]Scripts // by master
	Local     *Agreed            // the state of an unformed sentinel (its sentinel.conf); nil: empty
	Logged    []Master           // switches in the Raft log that Local lacks; see tentative.go
	Filed     map[string]Addr    // the masters' addresses in sentinel.conf, by name
	Asked     map[string]Asked   // by master
}

// Machine is what one sentinel believes. It is not safe for concurrent use.
type Machine struct {
	id, boot string
	timers   Timers
	wall     func(time.Time) time.Time

	now      time.Time // of the event being stepped; never goes back
	expected time.Time // the last deadline returned to the caller: see noticeLateness
	settled  bool      // in a Tick: every reply that has arrived was passed on
	out      []Action
	quiet    bool // no events are published: a replay, or the first state
	seq      uint64

	log       *Agreed // what was committed
	local     *Agreed // what an unformed sentinel believes
	adrift    *adrift // of one alone among foreign sentinels; nil: it is not
	state     *Agreed // the one in force
	replaying bool    // log entries from before the start are coming in
	synced    bool    // watches follow state

	watches   []*watch // by name
	agenda    agenda   // the same by when they are due
	peers     []*peer  // by id
	names     map[string]string
	stored    map[string]Master      // what Config.Logged has replaced, by name
	filed     map[string]Addr        // of sentinel.conf, as long as they may count: see seek
	asked     map[string]*askedState // likewise: see followFile
	seen      map[string]seen        // by master
	locations int                    // see locate
	left      map[string]Left        // by master: not recorded yet
	born      time.Time
	scripts   map[string]Scripts // by master, see Scripts
	asNames   bool               // host names are shown as they are

	quorum      Quorum
	leaderSince time.Time // when quorum.Leader last changed
	behindSince time.Time // when quorum.Behind began, zero if it is not so
	shownCutOff bool      // as last announced: the quorum cannot be reached

	tiltSince     time.Time // zero: no tilt
	tilts         int
	distrustUntil time.Time // no node is judged down earlier
	alertUntil    time.Time // until then ticks are frequent: if this process is held up, it must notice before it judges somebody down
	sightDue      time.Time // when this sentinel next counts the nodes that it reaches
	fewerSince    time.Time // leader: since when it reaches fewer nodes than another sentinel, see Yield
	yieldDue      time.Time // it does not yield earlier
	seenEpoch     uint64    // last announced by +new-epoch
	epochProposed uint64
	learning      learning
	sampling      sampling
	removed       []removedSet // masters that were watched, oldest first
	dirty         bool         // sentinel.conf has changed
	tendDue       time.Time    // no TendCluster before
}

// New returns a Machine that knows c.Local and nothing else. The caller feeds
// Restored, Committed and ReplayDone of its log, then Peer and Quorum, then whatever
// happens.
func New(c Config) *Machine {
	if c.Timers == (Timers{}) {
		c.Timers = DefaultTimers()
	}
	if c.Wall == nil {
		c.Wall = func(t time.Time) time.Time { return t }
	}
	local := &Agreed{}
	if c.Local != nil {
		local = c.Local.Clone()
	}
	scripts := map[string]Scripts{}
	maps.Copy(scripts, c.Scripts)
	asked := map[string]*askedState{}
	for name, a := range c.Asked {
		asked[name] = &askedState{Asked: a}
	}
	m := &Machine{
		scripts: scripts, asked: asked, seen: map[string]seen{}, left: map[string]Left{},
		id: c.ID, boot: c.Boot, timers: c.Timers, wall: c.Wall, now: c.Now, expected: c.Now.Add(idleDeadline),
		asNames: c.Hostnames, log: &Agreed{}, local: local, state: local, names: map[string]string{},
		filed: maps.Clone(c.Filed), born: c.Now,
	}
	m.assumeSwitches(c.Logged)
	return m
}

// Step takes one event and returns the actions that it calls for, in order. The slice is valid until
// the next Step.
func (m *Machine) Step(ev Event) []Action {
	m.out = m.out[:0]
	if at := ev.when(); at.After(m.now) {
		m.now = at
	}
	if !m.replaying && !m.synced && !replayed(ev) {
		m.sync(Command{}, true)
	}
	m.noticeLateness()
	m.route(ev)
	m.rejoinLog()
	m.proposeLearned()
	m.proposeSamples()
	if m.dirty {
		m.dirty = false
		m.do(Rewrite{})
	}
	m.expected = later(m.NextDeadline(), m.now)
	return m.out
}

func (m *Machine) route(ev Event) {
	switch ev := ev.(type) {
	case Tick:
		m.tick()
	case LinkUp:
		m.linkUp(ev)
	case LinkDown:
		m.linkDown(ev)
	case PubSubUp:
		m.pubsub(ev.Node, true)
	case PubSubDown:
		m.pubsub(ev.Node, false)
	case PingReply:
		m.pingReply(ev)
	case InfoReply:
		m.infoReply(ev)
	case RollCall:
		m.rollCall(ev)
	case InfoFailed:
		m.infoFailed(ev)
	case Wished:
		m.wished(ev)
	case Stopped:
		m.stopped(ev)
	case HandoverAsked:
		m.handoverAsked(ev)
	case ClusterView:
		m.clusterView(ev)
	case SendReply:
		m.sendReply(ev)
	default:
		m.routeOwn(ev)
	}
}

// routeOwn routes the events that come from sentinels and operators, not from a link.
func (m *Machine) routeOwn(ev Event) {
	switch ev := ev.(type) {
	case Hello:
		m.hello(ev)
	case OtherHello:
		m.otherHello(ev)
	case Peer:
		m.peerKnown(ev)
	case Forget:
		m.forget(ev.ID)
	case PeerReport:
		m.peerReport(ev)
	case PeerSight:
		m.peerSight(ev)
	case Quorum:
		m.quorumChanged(ev)
	case Committed:
		m.committed(ev)
	case Restored:
		m.restored(ev)
	case ReplayDone:
		m.replayDone()
	case Local:
		m.localCommand(ev)
	case ProposalFailed:
		m.proposalFailed(ev)
	case Renewed:
		m.renewed(ev)
	case RenewRequest:
		m.renewRequest(ev)
	case FailoverRequest:
		m.failoverRequest(ev)
	case CheckDone:
		m.checkDone(ev)
	case SetScript:
		m.setScript(ev)
	case Resolved:
		m.resolved(ev)
	case SetHostnames:
		m.asNames = ev.Shown
	case Look:
		m.look(ev)
	case SetTimers:
		m.timers = ev.Timers
		m.reviewAll()
	default:
		panic("failover: unknown event")
	}
}

// replayed reports whether ev is part of the log as it was when the process started.
func replayed(ev Event) bool {
	switch ev := ev.(type) {
	case Committed:
		return ev.Replayed
	case Restored:
		return ev.Replayed
	}
	return false
}

// NextDeadline returns when the next Tick is due at the latest. It is never zero and
// may be in the past.
func (m *Machine) NextDeadline() time.Time {
	next := m.agenda.earliest(m.now.Add(idleDeadline))
	if m.now.Before(m.alertUntil) {
		next = earlier(next, m.now.Add(pingLeast))
	}
	for _, p := range m.peers {
		next = earlier(next, p.next)
	}
	if m.state.Formed() {
		next = earlier(next, m.sightDue.Add(sightPeriod/4)) // mostly there is another tick before
	}
	if !m.tiltSince.IsZero() {
		next = earlier(next, m.tiltSince.Add(m.timers.TiltPeriod))
	}
	return next
}

// Agreed returns the state in force: the log's if the cluster is formed, else the local one. It is
// valid until the next Step, and must not be changed.
func (m *Machine) Agreed() *Agreed { return m.state }

// Tilt reports whether the machine is in tilt mode, in which it only observes, and since when.
func (m *Machine) Tilt() (since time.Time, tilt bool) {
	return m.tiltSince, !m.tiltSince.IsZero()
}

// Tilts returns how often tilt mode was entered.
func (m *Machine) Tilts() int { return m.tilts }

// tick reviews whatever is due.
func (m *Machine) tick() {
	m.settled = true
	defer func() { m.settled = false }()
	if since, tilt := m.Tilt(); tilt && m.now.Sub(since) >= m.timers.TiltPeriod {
		m.tiltSince = time.Time{}
		m.publish(Warning, "-tilt", "#tilt mode exited", nil)
		m.reviewAll()
		return
	}
	for _, p := range m.peers {
		if !p.next.After(m.now) || !p.pingFrom.After(m.now) {
			m.reviewPeer(p)
		}
	}
	for _, w := range m.agenda.due(m.now) {
		m.review(w)
	}
	m.noticeCutOff()
	m.compareSights()
	m.tendClusters()
}

func (m *Machine) reviewAll() {
	for _, p := range m.peers {
		m.reviewPeer(p)
	}
	for _, w := range m.watches {
		m.review(w)
	}
}

// review does everything that is due for one master at this moment. It is called
// after each change and at each deadline: what it does follows from the state alone,
// and doing it twice does no more than once.
func (m *Machine) review(w *watch) {
	if w.agenda == nil {
		return // watched no more
	}
	w.agenda.move(w, m.now.Add(idleDeadline))
	for _, n := range w.nodes {
		m.keepInTouch(w, n)
		m.dismissSubscribers(w, n)
	}
	m.judgeProbes(w)
	m.noticeTrouble(w)
	m.noticeExpiry(w)
	m.judge(w)
	if m.reclaim(w) {
		return
	}
	m.trackContact(w)
	m.reviewSupervision(w)
	m.reconsider(w)
	if w.passive() {
		m.judgeObjectively(w)
		return
	}
	m.confirm(w) // also in tilt mode: a master waits for it, and it rests on offsets
	m.guard(w)
	if !m.tiltSince.IsZero() {
		return // observe, act on nothing
	}
	m.judgeObjectively(w)
	m.report(w)
	m.leadClaims(w)
	m.forgetLeft(w)
	m.safeguard(w)
	m.leadShard(w)
	m.noticeConcern(w)
	m.seek(w)
	m.handOver(w)
	m.failOver(w)
	m.repair(w)
	m.followFile(w)
	m.recordLeft(w)
	m.recordDiscards(w)
}

// noticeLateness notes that this process was held up, since an event comes after its deadline. For as
// long again nobody is judged down: replies may have been missed here, not there.
func (m *Machine) noticeLateness() {
	late := m.now.Sub(m.expected)
	if late < lateSlack {
		return
	}
	m.expected = m.now
	m.distrustUntil = later(m.distrustUntil, m.now.Add(late))
	if late < m.timers.TiltTrigger {
		return
	}
	if m.tiltSince.IsZero() {
		m.tilts++
		m.publish(Warning, "+tilt", "#tilt mode entered", nil)
	}
	m.tiltSince = m.now
}

// trusts reports whether the machine has lately kept its deadlines, so that it may judge silence.
func (m *Machine) trusts() bool {
	return m.tiltSince.IsZero() && !m.now.Before(m.distrustUntil)
}

// mayJudge reports whether a silence overdue since due may be judged now. If not it returns when to
// try again.
func (m *Machine) mayJudge(due time.Time) (ok bool, again time.Time) {
	switch {
	case !m.trustsSince(due):
		return false, later(m.trustedFrom(due), m.now.Add(pingLeast))
	case !m.settled:
		return false, m.now
	}
	return true, time.Time{}
}

func (m *Machine) do(a Action) { m.out = append(m.out, a) }

func (m *Machine) watch(name string) *watch {
	i, ok := slices.BinarySearchFunc(m.watches, name, func(w *watch, name string) int {
		return strings.Compare(w.name, name)
	})
	if !ok {
		return nil
	}
	return m.watches[i]
}

func (m *Machine) peer(id string) *peer {
	i, ok := m.peerIndex(id)
	if !ok {
		return nil
	}
	return m.peers[i]
}

func (m *Machine) peerIndex(id string) (int, bool) {
	return slices.BinarySearchFunc(m.peers, id, func(p *peer, id string) int {
		return strings.Compare(p.id, id)
	})
}

// dataNode returns the data node and its watch, nil if it is not known (any more).
func (m *Machine) dataNode(id Node) (*watch, *node) {
	w := m.watch(id.Master)
	if w == nil || id.IsSentinel() {
		return nil, nil
	}
	n := w.node(id.Addr)
	if n == nil {
		return nil, nil
	}
	return w, n
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
