package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// watch is this sentinel's monitoring state for one replica set.
type watch struct {
	name   string
	agreed Master // this master's entry in Machine.state, copied by syncWatch

	// Data nodes in discovery order, including the master and servers not yet known to belong to the
	// replica set.
	nodes     []*node
	master    *node // node at agreed.Addr, regardless of its reported role; never nil
	peerViews []*peerView
	next      time.Time // next reconcile time; set only by reschedule and wakeAt
	schedule  *schedule // nil once monitoring has stopped
	heapIndex int       // index in schedule.heap

	changedAt       time.Time // when the master last changed; INFO requested earlier is stale
	failoverEndedAt time.Time // when a failover last ended
	reached         bool      // some node has responded since startup
	relocated       bool      // tryConfiguredAddr has proposed a new master address
	lostAt          time.Time // start of the master's outage, kept across RESET and REMOVE; zero once it responds

	supervision supervision
	other       otherDeployment
	// Whether this sentinel reaches a majority of the voters, a Raft leader, and any server of the set.
	majorityContact, leaderContact, serverContact contact

	odown      bool
	odownSince time.Time
	reportDue  time.Time // next down report to the peers
	reported   bool      // a down report has been sent

	notBefore     time.Time // earliest start of the next failover (backoff after an abort)
	lackedReplica bool      // the last abort was no-good-slave; an eligible replica shortens the backoff
	claimSeen     time.Time // when the failover began, or its leader or phase last changed
	renewedAt     time.Time // Raft leader only: last lease renewal granted
	voted         string    // ID of the sentinel elected for the last failover
	votedIn       uint64    // epoch of the last failover

	announcedLoss state.LostWrites   // last data loss published by proposeLostWrites
	ignored       []ignoredDirective // overridden sentinel.conf directives

	paused         bool // +failover-paused has been published
	mayHaveAliases bool // two nodes may be the same server; see isAlias
	// LastResort is set if the master was chosen although newer data may exist (see shouldFailBack).
	lastResort bool
	replIDs    []string    // the master's observed replication IDs, oldest first
	refused    string      // why no failover started, as recorded during the current ODOWN
	check      scriptCheck // pre-failover script state

	// Raft leader only: the no-loss term and in-sync set version last sent to the master.
	lastAssignment  assignment
	lastNoLossEvent string // suppresses duplicate events
	alert           noLossAlert
	safetyAt        time.Time // when the term or the in-sync set last changed
	inSyncPolledAt  time.Time // when a new master was last polled for in-sync set changes

	sampleDue time.Time // earliest time for the next offset sample
	// Earliest time for the next attempt to take control of the Redis Cluster's failovers, or to look
	// up its nodes' addresses.
	clusterCheckDue time.Time
	// Raft leader only: the last CLUSTER LEAD sent, which authorizes the master to serve its slots.
	lastGrant      shardGrant
	slotsChangedAt time.Time

	claimingSince time.Time // when this sentinel began trying to become failover leader
	notElectedDue time.Time // rate-limits -failover-abort-not-elected

	proposal proposal       // in-flight Raft proposal; at most one per master
	run      *failoverRun   // nil unless this sentinel is the failover leader
	token    uint64         // token of the FailoverRequest whose proposal is in flight
	waiting  bool           // token is valid
	queued   *queuedRequest // FailoverRequest not yet proposed, or nil
}

// proposal tracks an in-flight Propose.
type proposal struct {
	id    string // empty if none is in flight
	at    time.Time
	claim bool      // the proposal starts a failover, so a client may be waiting
	retry time.Time // earliest time for the next proposal
}

func (w *watch) settings() *Settings { return &w.agreed.Settings }

func (w *watch) node(addr Addr) *node {
	for _, n := range w.nodes {
		if n.id.Addr == addr {
			return n
		}
	}
	return nil
}

func (w *watch) peerView(id string) *peerView {
	for _, s := range w.peerViews {
		if s.peer.id == id {
			return s
		}
	}
	return nil
}

// wakeAt schedules w to be reconciled no later than t.
func (w *watch) wakeAt(t time.Time) {
	if w.schedule != nil && t.Before(w.next) {
		w.schedule.reschedule(w, t)
	}
}

// claim returns the running failover, or nil.
func (w *watch) claim() *Attempt { return w.agreed.Claim }

// claimBeforeSwitch returns the running failover if it has not committed a new master yet, or nil.
func (w *watch) claimBeforeSwitch() *Attempt {
	if c := w.agreed.Claim; c != nil && c.Step != StepSwitched {
		return c
	}
	return nil
}

// health is the liveness state of an instance and its link.
type health struct {
	up         bool
	everUp     bool
	pubsub     bool      // the Pub/Sub link of a data node is up
	changed    time.Time // when up last changed
	fault      Fault     // cause of the last disconnect or failed dial
	unresolved bool      // the link is down and the host name does not resolve
	// certificate describes a TLS certificate rejection, if any. A client may learn of it only after
	// the link was briefly up.
	certificate string

	// awaitingSince starts the down-after timer: it is the time of the oldest PING without a valid
	// reply, or of the disconnect. It is zero if no reply is outstanding. Reconnecting does not reset
	// it.
	awaitingSince time.Time
	inFlight      bool // a PING is outstanding on this connection
	lastPing      time.Time
	lastValid     time.Time // last valid reply; initially the discovery time
	lastReply     time.Time // last reply of any kind; initially the discovery time
	lastClass     Reply     // class of the last PING reply
	denied        bool      // the last reply or dial failed with an auth, DNS or certificate error

	everReplied bool // the instance was seen running
	// closedByUs means that this sentinel ended the last connection, and has only been refused since.
	closedByUs bool

	refusedAt        time.Time     // when a dial was last refused
	reconnectBackoff time.Duration // reply timeout before the next reconnect; grows exponentially
	helloDue         time.Time
}

// sdownState records whether an instance is subjectively down.
type sdownState struct {
	down          bool
	since         time.Time
	deferredSince time.Time // when the SDOWN condition began, or zero
}

// reconf is a replica's progress in switching to the new master.
type reconf int

const (
	reconfNone reconf = iota
	reconfSent
	reconfInprog
	reconfDone
)

// node is a data node.
type node struct {
	health
	id         Node
	role       Role // assigned role; info.Role is the reported one
	probe      bool // membership unconfirmed (see redirect): never promoted or shown to clients
	fromConfig bool // probed because sentinel.conf names it; see tryConfiguredAddr
	sdown      sdownState

	runID           string // last reported run ID
	memberRunID     string // last run ID known to belong to the replica set
	listed          bool   // the master last reported a replica at this address
	unlistedRunID   string // a process at this address that was not that replica
	memberKeys      int64  // key count of the process with memberRunID
	lastMember      lastMember
	wasReplica      bool          // this process has replicated from the current master
	foreign         foreignMaster // set if another replica set names this node as master
	upstreamSet     foreignMaster // set if other sentinels monitor the server that this node replicates from
	reportedReplID  bool          // it reported a replication ID when it was last master
	lastTrouble     Trouble       // last published fault
	stalls          stallHistory
	checks          connectionChecks
	inSync          bool // seen in sync with the current master
	info            Info
	infoClass       Reply       // error class of the last INFO reply; ReplyOther on success
	infoAt          time.Time   // when info was received; zero if never
	infoSentAt      time.Time   // when info was requested, which bounds its age
	pendingInfos    []time.Time // send times of outstanding INFO requests, oldest first
	lastInfoRequest time.Time
	lastReplPoll    time.Time // when INFO replication was last sent
	skippedHellos   int       // direct hellos skipped because replication delivers them
	learnDue        time.Time // earliest time for the next LearnReplica
	updatedAt       time.Time // time of discovery, or of the last run ID or role change
	reported        Role      // role from INFO; initially the assigned role
	reportedAt      time.Time // when reported last changed
	followsAt       time.Time // when info.MasterAddr last changed
	rebooted        bool
	rebootedAt      time.Time
	scriptKillSent  bool
	killPubSubAt    time.Time // when to disconnect subscribers; zero if not scheduled
	reconf          reconf
	reconfAt        time.Time
	reconfSeq       uint64    // sequence number of the last reconfiguration Send
	reconfRetryAt   time.Time // when to retry a rejected reconfiguration, or zero
	repairSeq       uint64    // sequence number of the in-flight repair Send
	repairEvent     string
	repairDue       time.Time // earliest time for the next repair
	noLossRetryAt   time.Time // earliest time for the next NOLOSS command
	shardRetryAt    time.Time // earliest time for the next CLUSTER FOLLOW
	noLossInfoAt    time.Time // when info.NoLoss was received

	firstSeenAt time.Time // when the process first responded to this sentinel
	// termAtStart is the no-loss term when the server's current process was first seen. The previous
	// process may have been master in that term.
	termAtStart      uint64
	firstSeenInPause bool   // failovers were paused at firstSeenAt
	formerRunID      string // run ID of the previous process
	stoppedInPause   string // run ID of a master that stopped gracefully while failovers were paused
	// handedOver is set once the failover that this master requested on shutdown has been proposed.
	handedOver bool
	lastGuard  sentGuard
}

// peer is another sentinel.
type peer struct {
	health
	id         string
	addr       Addr
	foreign    bool
	voter      bool
	registered bool      // introduced by a Peer event
	refusal    string    // its error reply to our join request, if any
	masters    []string  // masters it monitors, from Peer.Masters; not updated by hellos
	next       time.Time // when pollPeer is due
	hellosSent int       // round-robin position in the list of masters

	atOurAddr bool // this sentinel has taken over the peer's address

	reachable   int       // number of data nodes the peer can reach
	reachableAt time.Time // when reachable was reported
	pingFrom    time.Time // earliest time at which a tick sends the next PING
}

// peerView is the per-master state of another sentinel.
type peerView struct {
	peer      *peer
	sdown     sdownState
	lastHello time.Time

	// The peer's last report on the master.
	reportedDown  bool
	reportedAt    time.Time
	reportedAddr  Addr
	reportedEpoch uint64
	askDue        time.Time // next AskMasterDown

	contact    contact
	verifiedAt time.Time // when it last replied "down" to AskMasterDown
}

func newHealth(now time.Time) health {
	return health{changed: now, awaitingSince: now, lastValid: now, lastReply: now, fault: FaultLost}
}

// exited reports whether the instance's process has ended: it was seen running, its connection broke, and
// a new one is refused. A refusal alone may come from a host that is still starting, or from a firewall.
func (h *health) exited() bool {
	return !h.up && h.fault == FaultRefused && h.everReplied && !h.closedByUs
}

// downTimer returns when the instance stopped responding, and the timeout after which it is SDOWN.
// since is zero if no reply is outstanding.
func (h *health) downTimer(s *Settings) (since time.Time, timeout time.Duration) {
	if h.exited() {
		return h.awaitingSince, s.CrashAfter()
	}
	if h.lastClass == ReplyBusy { // up to twice the timeout, to give SCRIPT KILL a chance
		return h.awaitingSince, s.DownAfter + min(s.DownAfter, max(h.lastReply.Sub(h.awaitingSince), 0))
	}
	return h.awaitingSince, s.DownAfter
}

// fastPingInterval returns the PING interval for a master.
func (m *Machine) fastPingInterval(s *Settings) time.Duration {
	return max(minPingInterval, min(m.timers.PingPeriod, s.DownAfter/10))
}

// pingPeriod returns the PING interval for a data node. While the master is healthy, detecting a failed
// replica is not urgent.
func (m *Machine) pingPeriod(w *watch, n *node) time.Duration {
	if n == w.master || !w.healthy() {
		return m.fastPingInterval(w.settings())
	}
	return m.slowPingInterval(w.settings())
}

// slowPingInterval returns the PING interval for sentinels and for replicas of a healthy master.
func (m *Machine) slowPingInterval(s *Settings) time.Duration {
	return max(m.fastPingInterval(s), min(m.timers.PingPeriod, s.DownAfter/slowPingsPerTimeout))
}

// healthy reports whether the master has no fault and no failover is running.
func (w *watch) healthy() bool {
	n := w.master
	return n.up && n.lastTrouble == TroubleNone && !n.sdown.down && w.claim() == nil
}

// redialInterval returns the delay between dials while a link is down.
func (m *Machine) redialInterval(s *Settings) time.Duration {
	return max(minPingInterval, min(m.fastPingInterval(s), s.CrashAfter()/4, maxRedialInterval))
}

// isReplica reports whether n is a known replica of its set.
func (n *node) isReplica() bool { return n.role == RoleSlave && !n.probe }
