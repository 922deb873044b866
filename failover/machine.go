package failover

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// Config is the initial configuration of a Machine.
type Config struct {
	ID     string // myid, 40 hex digits
	Boot   string // random per process; makes proposal IDs unique
	Now    time.Time
	Timers Timers // zero value: DefaultTimers
	// Wall maps event time to wall clock time, to simulate clock skew. It is used only with timestamps
	// in the replicated state. nil means no skew.
	Wall func(time.Time) time.Time
	// Hostnames is announce-hostnames: show host names instead of IP addresses.
	Hostnames bool
	Scripts   map[string]Scripts // by master name
	Local     *Agreed            // pre-bootstrap state from sentinel.conf; may be nil
	Logged    []Master           // master changes in the Raft log that Local lacks; see tentative.go
	Filed     map[string]Addr    // the masters' addresses in sentinel.conf, by name
	Asked     map[string]Asked   // settings from sentinel.conf, by master name
}

// Machine is the deterministic state machine of one sentinel. It is not safe for concurrent use.
type Machine struct {
	id, boot string
	timers   Timers
	wall     func(time.Time) time.Time

	now      time.Time // time of the current event; monotonic
	expected time.Time // last deadline given to the caller; see detectStall
	inTick   bool      // handling a Tick, so all received replies have been processed
	out      []Action
	quiet    bool // suppresses events during replay and initialization
	seq      uint64

	log     *Agreed      // committed state
	local   *Agreed      // pre-bootstrap state
	passive *passiveMode // set while following Redis Sentinels without a Raft quorum
	// state is the state in effect: the log field, the local field, or the private copy in the passive
	// field.
	state     *Agreed
	replaying bool // the Raft log is being replayed at startup
	synced    bool // per-master monitoring has been initialized from state

	watches  []*watch // sorted by name
	schedule schedule // monitored masters, ordered by next deadline
	peers    []*peer  // sorted by ID
	names    map[string]string
	// stored holds the masters as they were before the possibly uncommitted changes in Config.Logged
	// were applied.
	stored            map[string]Master
	configuredAddrs   map[string]Addr             // unverified addresses from sentinel.conf; see tryConfiguredAddr
	pending           map[string]*pendingSettings // sentinel.conf settings not yet in effect
	commitTimes       map[string]commitTimes      // by master name
	locateCount       int                         // round-robin counter that picks the node to ask for CLUSTER NODES
	pendingLoss       map[string]state.LostWrites // uncommitted loss corrections, by master name
	startedAt         time.Time
	scripts           map[string]Scripts // by master name
	announceHostnames bool

	quorum            Quorum
	leaderSince       time.Time // when quorum.Leader last changed
	behindSince       time.Time // when quorum.Behind was set, or zero
	noQuorumAnnounced bool      // +no-quorum has been published

	tiltSince       time.Time // zero outside tilt mode
	tilts           int
	stallGraceUntil time.Time // SDOWN is deferred until then after a local stall
	fastTicksUntil  time.Time // tick frequently until then, to detect a local stall before declaring SDOWN
	reachabilityDue time.Time // next count of reachable nodes
	fewerSince      time.Time // when this Raft leader began to reach fewer nodes than a peer
	transferDue     time.Time // earliest time for the next leadership transfer
	seenEpoch       uint64    // last announced by +new-epoch
	epochProposed   uint64
	learnBatch      learnBatch
	sampling        sampling
	removed         []removedSet // recently removed masters, oldest first
	dirty           bool         // sentinel.conf must be rewritten
	clusterCheckDue time.Time    // earliest time for the next TendCluster
}

// New returns a Machine initialized from c.Local. The caller first replays the Raft log (Restored,
// Committed, ReplayDone), then sends Peer and Quorum, and then live events.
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
	asked := map[string]*pendingSettings{}
	for name, a := range c.Asked {
		asked[name] = &pendingSettings{Asked: a}
	}
	m := &Machine{
		scripts: scripts, pending: asked, commitTimes: map[string]commitTimes{}, pendingLoss: map[string]state.LostWrites{},
		id: c.ID, boot: c.Boot, timers: c.Timers, wall: c.Wall, now: c.Now, expected: c.Now.Add(idleDeadline),
		announceHostnames: c.Hostnames, log: &Agreed{}, local: local, state: local, names: map[string]string{},
		configuredAddrs: maps.Clone(c.Filed), startedAt: c.Now,
	}
	m.assumeSwitches(c.Logged)
	return m
}

// Step processes one event and returns the resulting actions, in order. The slice is valid until the
// next Step.
func (m *Machine) Step(ev Event) []Action {
	m.out = m.out[:0]
	if at := ev.when(); at.After(m.now) {
		m.now = at
	}
	if !m.replaying && !m.synced && !replayed(ev) {
		m.sync(Command{}, true)
	}
	m.detectStall()
	m.route(ev)
	m.maybeExitPassiveMode()
	m.proposeLearned()
	m.proposeSamples()
	if m.dirty {
		m.dirty = false
		m.emit(Rewrite{})
	}
	m.expected = clock.Later(m.NextDeadline(), m.now)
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
	case ConnectionChecked:
		m.connectionChecked(ev)
	case InfoReply:
		m.infoReply(ev)
	case RollCall:
		m.handleReplicationInfo(ev)
	case InfoFailed:
		m.infoFailed(ev)
	case Wished:
		m.handleChangeRequest(ev)
	case Stopped:
		m.handleStopped(ev)
	case HandoverAsked:
		m.handoverAsked(ev)
	case ClusterView:
		m.clusterView(ev)
	case SendReply:
		m.sendReply(ev)
	default:
		m.routeControl(ev)
	}
}

// routeControl dispatches the events that come from Raft, peers and operators.
func (m *Machine) routeControl(ev Event) {
	switch ev := ev.(type) {
	case Hello:
		m.handleHello(ev)
	case OtherHello:
		m.otherHello(ev)
	case Peer:
		m.handlePeer(ev)
	case Forget:
		m.removePeer(ev.ID)
	case PeerReport:
		m.peerReport(ev)
	case PeerSight:
		m.handlePeerReachability(ev)
	case Quorum:
		m.quorumChanged(ev)
	case Committed:
		m.handleCommitted(ev)
	case Restored:
		m.handleRestored(ev)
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
		m.announceHostnames = ev.Shown
	case Look:
		m.refreshInfo(ev)
	case SetTimers:
		m.timers = ev.Timers
		m.reconcileAll()
	default:
		panic("failover: unknown event")
	}
}

// replayed reports whether ev is part of the Raft log replay at startup.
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
	next := m.schedule.earliest(m.now.Add(idleDeadline))
	if m.now.Before(m.fastTicksUntil) {
		next = clock.Earlier(next, m.now.Add(minPingInterval))
	}
	for _, p := range m.peers {
		next = clock.Earlier(next, p.next)
	}
	if m.state.Formed() {
		// Let the reachability check run a little late, so that it usually shares a tick with another
		// timer.
		next = clock.Earlier(next, m.reachabilityDue.Add(reachabilityInterval/4))
	}
	if !m.tiltSince.IsZero() {
		next = clock.Earlier(next, m.tiltSince.Add(m.timers.TiltPeriod))
	}
	return next
}

// Agreed returns the state in effect: the replicated state after bootstrap, the local state before. The
// result is read-only and valid until the next Step.
func (m *Machine) Agreed() *Agreed { return m.state }

// Tilt reports whether the machine is in tilt mode, in which it only observes, and since when.
func (m *Machine) Tilt() (since time.Time, tilt bool) {
	return m.tiltSince, !m.tiltSince.IsZero()
}

// Tilts returns how often tilt mode was entered.
func (m *Machine) Tilts() int { return m.tilts }

// tick processes all expired timers.
func (m *Machine) tick() {
	m.inTick = true
	defer func() { m.inTick = false }()
	if since, tilt := m.Tilt(); tilt && m.now.Sub(since) >= m.timers.TiltPeriod {
		m.tiltSince = time.Time{}
		m.publish(Warning, "-tilt", "#tilt mode exited", nil)
		m.reconcileAll()
		return
	}
	for _, p := range m.peers {
		if !p.next.After(m.now) || !p.pingFrom.After(m.now) {
			m.pollPeer(p)
		}
	}
	for _, w := range m.schedule.due(m.now) {
		m.reconcile(w)
	}
	m.announceQuorum()
	m.checkReachability()
	m.reconcileClusters()
}

func (m *Machine) reconcileAll() {
	for _, p := range m.peers {
		m.pollPeer(p)
	}
	for _, w := range m.watches {
		m.reconcile(w)
	}
}

// reconcile performs all work that is due for one master. It runs after every change and at every
// deadline. It is idempotent and level-triggered: its actions depend only on the current state.
func (m *Machine) reconcile(w *watch) {
	if w.schedule == nil {
		return // no longer monitored
	}
	w.schedule.reschedule(w, m.now.Add(idleDeadline))
	for _, n := range w.nodes {
		m.pollNode(w, n)
		m.disconnectSubscribers(w, n)
	}
	m.resolveProbes(w)
	m.announceFaults(w)
	m.checkPauseExpiry(w)
	m.updateSDown(w)
	if m.reclaim(w) {
		return
	}
	m.trackContact(w)
	m.updateSupervision(w)
	m.resumeRequest(w)
	if w.observeOnly() {
		m.updateODown(w)
		return
	}
	// A restarted master waits for the sentinels to accept its dataset. That is safe even in tilt mode,
	// because the decision relies on replication offsets.
	m.confirmMaster(w)
	m.updateGuards(w)
	if !m.tiltSince.IsZero() {
		return // tilt mode only observes
	}
	m.updateODown(w)
	m.report(w)
	m.takeOverExpiredClaim(w)
	m.removeDepartedNodes(w)
	m.reconcileNoLoss(w)
	m.superviseShard(w)
	m.updateNoLossAlert(w)
	m.tryConfiguredAddr(w)
	m.handOver(w)
	m.driveFailover(w)
	m.repair(w)
	m.proposePendingSettings(w)
	m.proposeLostWrites(w)
	m.recordDiscards(w)
}

// detectStall detects that this process was stalled, from an event that arrives after its deadline.
// SDOWN is then deferred for the length of the stall, because missing replies may be our fault. A long
// stall enters tilt mode.
func (m *Machine) detectStall() {
	late := m.now.Sub(m.expected)
	if late < stallThreshold {
		return
	}
	m.expected = m.now
	m.stallGraceUntil = clock.Later(m.stallGraceUntil, m.now.Add(late))
	if late < m.timers.TiltTrigger {
		return
	}
	if m.tiltSince.IsZero() {
		m.tilts++
		m.publish(Warning, "+tilt", "#tilt mode entered", nil)
	}
	m.tiltSince = m.now
}

// timingReliable reports whether the process has had no recent stall, so that timeouts are meaningful.
func (m *Machine) timingReliable() bool {
	return m.tiltSince.IsZero() && !m.now.Before(m.stallGraceUntil)
}

// mayTimeOut reports whether a timeout that expired at due may be acted on now. If not, it returns when
// to retry.
func (m *Machine) mayTimeOut(due time.Time) (ok bool, retryAt time.Time) {
	switch {
	case !m.timeoutReliable(due):
		return false, clock.Later(m.stallGraceEnd(due), m.now.Add(minPingInterval))
	case !m.inTick:
		return false, m.now
	}
	return true, time.Time{}
}

func (m *Machine) emit(a Action) { m.out = append(m.out, a) }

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

// dataNode returns a data node and the monitoring state of its replica set, or nil if the node is
// unknown.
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
