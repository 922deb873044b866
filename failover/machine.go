package failover

import (
	"maps"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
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
	wall     func(time.Time) time.Time

	clock *clock.Clock
	names *monitor.Hostnames
	mon   *monitor.Monitor

	watches []*watch // sorted by name

	out   []Action
	quiet bool // suppresses events during replay and initialization
	dirty bool // sentinel.conf must be rewritten
	seq   uint64

	log     *Agreed      // committed state
	local   *Agreed      // pre-bootstrap state
	passive *passiveMode // set while following Redis Sentinels without a Raft quorum
	// state is the state in effect: the log field, the local field, or the private copy in the passive
	// field.
	state     *Agreed
	replaying bool // the Raft log is being replayed at startup
	synced    bool // per-master monitoring has been initialized from state
	// stored holds the masters as they were before the possibly uncommitted changes in Config.Logged
	// were applied.
	stored map[string]Master

	quorum            Quorum
	leaderSince       time.Time // when quorum.Leader last changed
	behindSince       time.Time // when quorum.Behind was set, or zero
	noQuorumAnnounced bool      // +no-quorum has been published
	leadership        leadership
	seenEpoch         uint64 // last announced by +new-epoch
	epochProposed     uint64

	// Local state by master name, which can exist before or after the master is monitored.
	scripts         map[string]Scripts
	configuredAddrs map[string]Addr             // unverified addresses from sentinel.conf; see tryConfiguredAddr
	pending         map[string]*pendingSettings // sentinel.conf settings not yet in effect
	commitTimes     map[string]commitTimes
	pendingLoss     map[string]state.LostWrites // uncommitted loss corrections
	removed         []removedSet                // recently removed masters, oldest first

	startedAt       time.Time
	learnBatch      learnBatch
	sampling        sampling
	clusterCheckDue time.Time // earliest time for the next TendCluster
	locateCount     int       // round-robin counter that picks the node to ask for CLUSTER NODES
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
		id: c.ID, boot: c.Boot, wall: c.Wall, clock: clock.New(c.Now, c.Timers), names: &monitor.Hostnames{Announce: c.Hostnames},
		log: &Agreed{}, local: local, state: local, startedAt: c.Now,
		scripts: scripts, configuredAddrs: maps.Clone(c.Filed), pending: asked,
		commitTimes: map[string]commitTimes{}, pendingLoss: map[string]state.LostWrites{},
	}
	m.mon = monitor.New(c.ID, m.clock, m.names, host{m})
	m.assumeSwitches(c.Logged)
	return m
}

// Step processes one event and returns the resulting actions, in order. The slice is valid until the
// next Step.
func (m *Machine) Step(ev Event) []Action {
	m.out = m.out[:0]
	m.clock.Advance(ev.when())
	if !m.replaying && !m.synced && !replayed(ev) {
		m.sync(Command{}, true)
	}
	if m.clock.DetectStall() {
		m.publish(Warning, "+tilt", "#tilt mode entered", "")
	}
	m.route(ev)
	m.maybeExitPassiveMode()
	m.proposeLearned()
	m.proposeSamples()
	if m.dirty {
		m.dirty = false
		m.emit(Rewrite{})
	}
	m.clock.Expect(m.NextDeadline())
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
	case Heartbeat:
		m.heartbeat(&ev)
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
		m.mon.PeerReaches(ev.From, ev.Nodes)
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
	case SavedVotes:
		m.restoreVotes(ev)
	case VoteRequest:
		m.voteRequest(ev)
	case SupportReply:
		m.supportReply(ev)
	case Renewed:
		m.renewed(ev)
	case RenewRequest:
		m.renewRequest(ev)
	case FailoverRequest:
		m.failoverRequest(ev)
	case Draining:
		m.draining(ev)
	case Drained:
		m.drained(ev)
	case CheckDone:
		m.checkDone(ev)
	case SetScript:
		m.setScript(ev)
	case Resolved:
		m.names.Resolved(ev.Host, ev.IP)
	case SetHostnames:
		m.names.Announce = ev.Shown
	case Look:
		m.refreshInfo(ev)
	case SetTimers:
		m.clock.Timers = ev.Timers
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
	next := m.mon.Deadline()
	if m.state.Formed() {
		// Let the reachability check run a little late, so that it usually shares a tick with another
		// timer.
		next = clock.Earlier(next, m.leadership.due.Add(reachabilityInterval/4))
	}
	return next
}

// Tilt reports whether the machine is in tilt mode, and since when.
func (m *Machine) Tilt() (since time.Time, tilt bool) { return m.clock.TiltSince(), m.clock.InTilt() }

// Tilts returns how often tilt mode was entered.
func (m *Machine) Tilts() int { return m.clock.Tilts() }

// StalledSince reports whether this process was stalled at or after t, so that the time that has passed
// since then says nothing about other processes.
func (m *Machine) StalledSince(t time.Time) bool { return m.clock.StalledSince(t) }

func (m *Machine) now() time.Time { return m.clock.Now() }

// Agreed returns the state in effect: the replicated state after bootstrap, the local state before. The
// result is read-only and valid until the next Step.
func (m *Machine) Agreed() *Agreed { return m.state }

func (m *Machine) emit(a Action) { m.out = append(m.out, a) }
