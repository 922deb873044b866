package failover

import "time"

// watch is one monitored master with its set: what this sentinel knows of it.
type watch struct {
	name   string
	agreed Master // own copy of the state in force; replaced whole by align, never edited

	nodes  []*node // data nodes in the order they became known, probes included; master is one of them
	master *node   // the one at agreed.Addr, whatever it says of itself; never nil
	sights []*sight
	next   time.Time // when review is due; changed by agenda.move and wake
	agenda *agenda   // where it waits for its review; nil: it is not watched any more
	place  int       // in the agenda

	changedAt time.Time // when the master's address was last seen to change; an INFO asked for earlier is outdated
	settledAt time.Time // when a failover last ended
	reached   bool      // some node of the set has answered since the start
	relocated bool      // we proposed to follow it to a new address, see seek
	lostAt    time.Time // when the master fell silent, noted at a RESET or REMOVE; zero: it has answered since

	supervision supervision
	// Whether this sentinel reaches a majority of the voters, a Raft leader, and any server of the set.
	majorityContact, leaderContact, serverContact contact

	odown      bool
	odownSince time.Time
	reportDue  time.Time // while the master is down
	reported   bool      // peers were told it is down

	notBefore     time.Time // we do not claim earlier: pause after an abort
	lackedReplica bool      // the abort was for want of a replica; if one is back the pause is short
	claimSeen     time.Time // when the claim, its claimant or its step last changed here
	renewedAt     time.Time // leader: the claimant's last renewal
	voted         string    // claimant of the last claim seen
	votedIn       uint64    // its epoch

	announcedLeft Left      // see recordLeft
	ignored       []ignored // lines of sentinel.conf that do not count

	paused  bool // the pause of agreed is announced
	aliases bool // two nodes may be one server, see alias
	// lastResort: the master was promoted for want of a better one, see betterIsBack.
	lastResort bool
	replIDs    []string // ids of the histories the master was seen to have, oldest first
	refused    string   // why no failover was started since the master is objectively down, as recorded
	check      check    // of the pre-failover script

	told       told   // leader: the newest order to the master in no-loss operation
	noLossSaid string // the last event about such orders
	concern    concern
	safetyAt   time.Time // when the term or the in-sync set last changed
	wishAsked  time.Time // when a new master was last asked which set of copies it wishes

	sampleDue time.Time // positions are not recorded earlier
	tendDue   time.Time // it is not looked at before whether this belongs to a cluster
	affirmed  affirmed  // leader: the last question of the master of a shard that was answered
	gaveAt    time.Time // when its slots last changed

	wantSince   time.Time // since when we try to claim in vain
	complainDue time.Time // -failover-abort-not-elected is not published earlier

	proposal proposal // the one outstanding step of this master: nothing else is proposed until it is settled
	run      *run     // the running failover; nil unless the log says that it is ours
	token    uint64   // FailoverRequest waiting for its claim
	waiting  bool     // token is valid
	inquiry  *inquiry // a FailoverRequest that waits before its claim is proposed; nil: none
}

// proposal is a Propose without outcome so far.
type proposal struct {
	id    string // empty: none
	at    time.Time
	claim bool      // it is a Claim: somebody may wait for the outcome
	retry time.Time // nothing is proposed earlier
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

func (w *watch) sight(id string) *sight {
	for _, s := range w.sights {
		if s.peer.id == id {
			return s
		}
	}
	return nil
}

// wake makes sure review is called at t at the latest.
func (w *watch) wake(t time.Time) {
	if w.agenda != nil && t.Before(w.next) {
		w.agenda.move(w, t)
	}
}

// claim returns the live claim, nil if there is none.
func (w *watch) claim() *Attempt { return w.agreed.Claim }

// undecided returns the live claim while it may still be aborted.
func (w *watch) undecided() *Attempt {
	if c := w.agreed.Claim; c != nil && c.Step != StepSwitched {
		return c
	}
	return nil
}

// health is how a link and the instance behind it are doing.
type health struct {
	up      bool
	everUp  bool
	pubsub  bool      // the Pub/Sub link of a data node is up
	changed time.Time // when up last changed
	fault   Fault     // of the last loss or dial, while down
	unnamed bool      // while down: its host name does not resolve
	// certificate says in words which TLS certificate is not accepted; empty: they are. The side
	// that connects may learn of it after a moment in which the link was up.
	certificate string

	// unanswered is since when the instance owes us a valid answer to a ping: when
	// the oldest was sent, or the link was lost. Zero: it owes nothing. A reconnect
	// does not reset it.
	unanswered time.Time
	inFlight   bool // a ping is unanswered on this connection
	lastPing   time.Time
	lastValid  time.Time // last valid answer, or when we first met
	lastReply  time.Time // last answer of any kind, or when we first met
	lastClass  Reply     // of the last answer to PING
	denied     bool      // the last answer or dial failed for our password, permissions, its name or a certificate

	refusedAt time.Time     // when a dial was last refused
	reopenGap time.Duration // how long a connection may be silent before it is replaced; grows
	helloDue  time.Time
}

// verdict is whether something is subjectively down.
type verdict struct {
	down     bool
	since    time.Time
	withheld time.Time // since when SDOWN has been due without interruption; zero: it is not
}

// reconf is how far a replica is with following the new master.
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
	id    Node
	role  Role // the role that the log gives it; info.Role is the one it says it has
	probe bool // it may not belong to the set, see redirect: never promoted, never told to clients
	filed bool // a probe since sentinel.conf names it, see seek
	sdown verdict

	runID       string       // of the process that answered last
	ownRunID    string       // of the last one that was known to belong to the set
	ownKeys     int64        // how many keys that had
	served      bool         // the process has followed the master as it is agreed now
	foreign     foreignClaim // another set has its master here
	toldHistory bool         // it told us its history when it was last the master
	troubled    Trouble      // as last announced
	silences    silences
	inSync      bool // a replica that was seen in sync with the master as it is agreed now
	info        Info
	infoClass   Reply       // the error that the last INFO was answered with; ReplyOther if none
	infoAt      time.Time   // when info came; zero: never
	infoAsked   time.Time   // when info was asked for: its content may be as old as this
	asks        []time.Time // when the INFOs left that have no answer, oldest first
	lastAsk     time.Time
	lastRoll    time.Time // when it was last asked for its replicas alone
	relayed     int       // hellos skipped since the last one sent to it, see relays
	learnDue    time.Time // no LearnReplica about it earlier
	newsAt      time.Time // when it became known here, or its run id or role last changed
	reported    Role      // role in info, or the configured one before
	reportedAt  time.Time // since when
	followsAt   time.Time // since when info.MasterAddr is what it is
	rebooted    bool
	rebootedAt  time.Time
	killed      bool      // SCRIPT KILL was sent
	dismissDue  time.Time // when its subscribers will be disconnected; zero: never
	reconf      reconf
	reconfAt    time.Time
	reconfSeq   uint64    // Send that last pointed it to the new master
	reconfAgain time.Time // when that is repeated, since it was refused; zero: never
	repairSeq   uint64    // Send of the last repair without reply
	repairEvent string
	repairDue   time.Time // no repair earlier
	bindDue     time.Time // no order of no-loss operation earlier
	obeyDue     time.Time // when a replica of a shard may be told again whom it obeys
	standingAt  time.Time // when info.NoLoss came

	metAt          time.Time // when the process first responded to this sentinel
	spentTerm      uint64    // no-loss mode: an earlier process may have led in this term
	metInPause     bool      // failovers were paused then
	formerRunID    string    // of the process before it
	stoppedInPause string    // run ID of a master that announced a graceful stop during a pause
	handedOver     bool      // the failover that the process asks for was proposed
	guarded        guardOrder
}

// peer is another sentinel.
type peer struct {
	health
	id      string
	addr    Addr
	foreign bool
	voter   bool
	stated  bool      // a Peer event named it
	refusal string    // see Peer
	masters []string  // names it was said to watch, see Peer; hello adds sights directly
	next    time.Time // when reviewPeer is due
	greeted int       // hellos sent to it: each is about the next master in turn

	atOurAddr bool // see Peer

	reaches   int       // how many data nodes it says it reaches
	reachesAt time.Time // when it said so
	pingFrom  time.Time // from then on, any tick sends its ping
}

// sight is a peer as seen in the context of one master.
type sight struct {
	peer      *peer
	sdown     verdict
	lastHello time.Time

	// Its last report: whether the master at saidOf, in the config-epoch saidIn, is down.
	saysDown bool
	saidAt   time.Time
	saidOf   Addr
	saidIn   uint64
	askDue   time.Time // next AskMasterDown

	contact    contact
	verifiedAt time.Time // when it last replied "down" to AskMasterDown
}

func newHealth(now time.Time) health {
	return health{changed: now, unanswered: now, lastValid: now, lastReply: now, fault: FaultLost}
}

// silence returns since when h has to be counted as silent, and for how long that is
// tolerated. The zero time means it is not silent.
func (h *health) silence(s *Settings) (since time.Time, tolerated time.Duration) {
	if !h.up && h.fault == FaultRefused {
		return h.unanswered, s.CrashAfter()
	}
	if h.lastClass == ReplyBusy { // it has twice the time, so that SCRIPT KILL can help first
		return h.unanswered, s.DownAfter + min(s.DownAfter, max(h.lastReply.Sub(h.unanswered), 0))
	}
	return h.unanswered, s.DownAfter
}

// fastPing is how often a master is pinged.
func (m *Machine) fastPing(s *Settings) time.Duration {
	return max(pingLeast, min(m.timers.PingPeriod, s.DownAfter/10))
}

// pingPeriod is how often a data node is pinged. While the master is well, nothing depends on how
// soon a silent replica is noticed.
func (m *Machine) pingPeriod(w *watch, n *node) time.Duration {
	if n == w.master || !w.calm() {
		return m.fastPing(w.settings())
	}
	return m.slowPing(w.settings())
}

// slowPing is how often sentinels are pinged, and replicas while the master is well.
func (m *Machine) slowPing(s *Settings) time.Duration {
	return max(m.fastPing(s), min(m.timers.PingPeriod, s.DownAfter/calmPings))
}

// calm reports whether the master is well and no failover runs.
func (w *watch) calm() bool {
	n := w.master
	return n.up && n.troubled == TroubleNone && !n.sdown.down && w.claim() == nil
}

// redial is how often a down link is dialled again.
func (m *Machine) redial(s *Settings) time.Duration {
	return max(pingLeast, min(m.fastPing(s), s.CrashAfter()/4, dialEvery))
}

// isReplica reports whether n is a known replica of its set.
func (n *node) isReplica() bool { return n.role == RoleSlave && !n.probe }
