package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// maxPendingInfos limits the outstanding INFO requests per node.
const maxPendingInfos = 8

// requestInfo sends INFO immediately.
func (m *Machine) requestInfo(w *watch, n *node) {
	if !n.up || len(n.pendingInfos) >= maxPendingInfos {
		return
	}
	n.pendingInfos = append(n.pendingInfos, m.now)
	n.lastInfoRequest = m.now
	m.emit(AskInfo{Node: n.id, Command: w.settings().Command("INFO")})
}

func (m *Machine) requestAllInfo(w *watch) {
	for _, n := range w.nodes {
		m.requestInfo(w, n)
	}
}

// pollInfo sends INFO if it is due.
func (m *Machine) pollInfo(w *watch, n *node) {
	period := m.infoPeriod(w, n)
	if len(n.pendingInfos) > 0 {
		period = max(period, infoRetryTimeout)
	}
	due := n.lastInfoRequest.Add(period)
	if m.now.Before(due) && !m.infoNeeded(w, n) {
		w.wakeAt(due)
		m.pollReplication(w, n)
		return
	}
	m.requestInfo(w, n)
	w.wakeAt(m.now.Add(period))
}

// infoNeeded reports whether n needs a fresh INFO for comparison with a server that has just returned.
func (m *Machine) infoNeeded(w *watch, n *node) bool {
	if n != w.master {
		return m.unconfirmed(w) && n.lastInfoRequest.Before(w.master.firstSeenAt)
	}
	return slices.ContainsFunc(w.nodes, func(r *node) bool { return n.lastInfoRequest.Before(r.changed) && m.isFailbackCandidate(w, r) })
}

func (m *Machine) infoPeriod(w *watch, n *node) time.Duration {
	slow := m.timers.InfoPeriod
	fast := min(slow, time.Second)
	if w.run != nil {
		if poll := m.pollPeriod(w, n); poll > 0 {
			return poll
		}
	}
	switch {
	case n == w.master && n.info.Loading && m.unconfirmed(w):
		return confirmPoll
	case n.probe, inFailover(&n.info), m.unconfirmed(w), m.now.Sub(n.changed) < newLinkPeriod:
		return fast
	case n.infoClass.isAuthError(), n.infoClass == ReplyUnknown, n.info.NoLoss.Stuck:
		return fast // detect the recovery quickly
	case n == w.master && n.info.Role != RoleSlave &&
		!slices.ContainsFunc(w.nodes, func(n *node) bool { return m.replLinkDown(w, n) }): // a broken link may mean that the master was demoted
		return slow
	case n == w.master, w.master.sdown.down, w.odown, w.claim() != nil, !n.info.MasterLinkUp:
		return fast
	}
	return slow
}

// pollReplication polls the master with INFO replication, so that a new replica is known before the
// master can fail. The full INFO is too large to poll this often. If there is a Raft leader, only it
// polls; followers learn from the Raft log.
func (m *Machine) pollReplication(w *watch, n *node) {
	if n != w.master || m.state.Formed() && m.quorum.Leader != "" && !m.isLeader() {
		return
	}
	due := clock.Later(n.lastInfoRequest, n.lastReplPoll).Add(replPollInterval)
	withPing := n.lastPing.Equal(m.now) && m.now.Add(m.fastPingInterval(w.settings())).After(due) // piggyback on the last PING before due
	if m.now.Before(due) && !withPing {
		w.wakeAt(due)
		return
	}
	n.lastReplPoll = m.now
	w.wakeAt(m.now.Add(replPollInterval))
	m.emit(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

func (m *Machine) handleReplicationInfo(ev RollCall) {
	w, n := m.dataNode(ev.Node)
	if n == nil || n != w.master || n.info.Role != RoleMaster {
		return
	}
	if w.agreed.Shard != nil && ev.Shard.ID != "" {
		n.info.Shard = ev.Shard
		m.superviseShard(w)
	}
	known := len(w.nodes)
	for _, addr := range ev.Replicas {
		m.discoverReplica(w, addr)
	}
	m.checkListed(w, ev.Replicas)
	if ev.Info.ReplID != "" && ev.Info.ReplID != n.info.ReplID || inFailover(&ev.Info) {
		// Get the full INFO: a new replication ID must be committed to the Raft log, and a running
		// FAILOVER may get stuck.
		m.requestInfo(w, n)
	}
	m.sample(w, &ev.Info)
	if len(w.nodes) > known || w.settings().NoLoss {
		n.info.NoLoss, n.noLossInfoAt = ev.NoLoss, m.now
		m.reconcile(w)
	}
}

// infoReply processes a data node's INFO. A reply requested before the master last changed is stale and
// only proves liveness.
func (m *Machine) infoReply(ev InfoReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil || len(n.pendingInfos) == 0 {
		return
	}
	asked := n.pendingInfos[0]
	n.pendingInfos = append(n.pendingInfos[:0], n.pendingInfos[1:]...)
	w.reached = true
	n.denied, n.infoClass = false, ReplyOther
	if asked.Before(w.changedAt) {
		m.reconcile(w)
		return
	}
	if ev.Info.MasterAddr != n.info.MasterAddr || n.infoAt.IsZero() {
		n.followsAt = m.now
	}
	m.detectRestart(w, n, &ev.Info)
	m.checkCertificateExpiry(w, n, &ev.Info)
	n.info, n.infoAt, n.infoSentAt, n.noLossInfoAt = ev.Info, m.now, asked, m.now
	m.trackReplIDs(w, n)
	m.recordMembership(w, n)
	m.trackRole(w, n)
	if n == w.master && n.info.Role == RoleMaster {
		for _, addr := range ev.Info.Replicas {
			m.discoverReplica(w, addr)
		}
		m.checkListed(w, ev.Info.Replicas)
		m.sample(w, &n.info)
	}
	if n.listed && n.firstSeenAt.Equal(m.now) && m.cannotBeListed(w, n) {
		m.requestInfo(w, w.master) // the replica may have left since the master listed it
	}
	if w.master.sdown.down && m.inSyncMember(w, n) { // the master may be back at a new address
		for _, addr := range ev.Info.Replicas {
			if slices.Contains(ev.Info.Waiting, addr) {
				m.discoverReplica(w, addr)
			}
		}
	}
	m.measureLostWrites(w, n)
	m.updateSupervision(w)
	m.redirect(w, n)
	m.reconcile(w)
}

func (m *Machine) infoFailed(ev InfoFailed) {
	w, n := m.dataNode(ev.Node)
	if n == nil || len(n.pendingInfos) == 0 {
		return
	}
	n.pendingInfos = append(n.pendingInfos[:0], n.pendingInfos[1:]...)
	n.denied, n.infoClass = ev.Reply.isAuthError(), ev.Reply
	m.reconcile(w)
}

func (m *Machine) detectRestart(w *watch, n *node, now *Info) {
	runID := now.RunID
	if runID != n.info.RunID || n.infoAt.IsZero() {
		n.firstSeenAt, n.firstSeenInPause, n.formerRunID, n.handedOver = m.now, w.paused, n.info.RunID, false
		n.termAtStart = w.agreed.Term()
	}
	if runID == n.runID || runID == "" {
		return
	}
	known := n.runID != ""
	n.updatedAt = m.now
	w.setRunID(n, runID)
	m.dirty = true
	if !known || n.probe {
		return
	}
	n.inSync, n.wasReplica = false, false
	m.nodeEvent(Notice, "+reboot", w, n)
	if n == w.master && w.settings().RebootDownAfter > 0 {
		n.rebooted, n.rebootedAt = true, m.now
	}
}

// trackReplIDs records the master's replication IDs and which replicas are in sync with it.
func (m *Machine) trackReplIDs(w *watch, n *node) {
	restarted := w.agreed.Lineage != nil && m.unconfirmed(w)
	if n == w.master && n.info.Role == RoleMaster && !restarted {
		n.reportedReplID = n.info.ReplID != ""
		for _, id := range []string{n.info.ReplID2, n.info.ReplID} {
			if id != "" && !slices.Contains(w.replIDs, id) {
				w.replIDs = state.DropOldest(append(w.replIDs, id), state.MaxRecordedBranches)
			}
		}
	}
	switch follows := m.followsMaster(w, n); {
	case !n.isReplica() || restarted:
	case !follows:
		n.inSync = false
	case n.info.MasterLinkUp:
		n.inSync = true
	}
}

func (m *Machine) trackRole(w *watch, n *node) {
	if n.info.Role == n.reported || n.info.Role == RoleUnknown {
		return
	}
	n.reported, n.reportedAt = n.info.Role, m.now
	if n.probe {
		return
	}
	event := "-role-change"
	if n.reported == n.role {
		event = "+role-change"
	}
	m.nodeEvent(Verbose, event, w, n, "new reported role is", n.reported.String())
}

// discoverReplica adds a replica listed by the master.
func (m *Machine) discoverReplica(w *watch, addr Addr) {
	if !m.displaced(w) {
		m.addReplica(w, addr)
	}
}

// addReplica monitors the server at addr as a replica, unless it is known.
func (m *Machine) addReplica(w *watch, addr Addr) {
	if m.sameAddr(addr, w.agreed.Addr) || len(w.nodes) > state.MaxReplicas {
		return
	}
	for _, n := range w.nodes {
		if m.sameAddr(n.id.Addr, addr) {
			if n.probe {
				n.probe = false
				m.replicaEvent(Notice, "+slave", w, n.id.Addr)
			}
			return
		}
	}
	m.addNode(w, addr, RoleSlave)
	m.dirty = true
	m.replicaEvent(Notice, "+slave", w, addr)
}

// addNode creates a data node and connects to it.
func (m *Machine) addNode(w *watch, addr Addr, role Role) *node {
	n := &node{
		health: newHealth(m.now), id: Node{Master: w.name, Addr: addr}, role: role,
		reported: role, reportedAt: m.now, updatedAt: m.now,
	}
	n.info.Priority, n.info.Announced = 100, true
	w.nodes = append(w.nodes, n)
	m.connect(w, n)
	return n
}

func (m *Machine) connect(w *watch, n *node) {
	s := w.settings()
	m.emit(Connect{Node: n.id, Addr: n.id.Addr, Every: m.redialInterval(s), Greeting: handshake(s)})
}

// proposeReplicas proposes the replicas and run IDs that the replicated state lacks. The Raft leader
// does so immediately, followers after one second.
func (m *Machine) proposeReplicas(w *watch) {
	if !m.state.Formed() || m.quorum.Leader == "" || w.claimBeforeSwitch() != nil {
		return
	}
	for _, n := range w.nodes {
		if !n.isReplica() || n.runID != n.memberRunID || m.leftShard(w, n) || m.wrongAddress(w, n) != "" {
			continue // n may belong to another replica set
		}
		if r := w.agreed.Replica(n.id.Addr); r != nil && (n.runID == "" || r.RunID == n.runID) {
			continue
		}
		due := n.learnDue
		if !m.isLeader() {
			due = clock.Later(due, n.updatedAt.Add(time.Second))
		}
		if m.now.Before(due) {
			w.wakeAt(due)
			continue
		}
		n.learnDue = m.now.Add(baseProposalTimeout)
		w.wakeAt(n.learnDue)
		m.learn(LearnReplica{Name: w.name, Addr: n.id.Addr, RunID: n.runID})
	}
}

// redirect handles a configured master that is actually a replica: it probes the upstream server and
// adopts it if it is a master of no other deployment. This is safe only if no failover was ever
// attempted, because an aborted one may have promoted its target.
func (m *Machine) redirect(w *watch, n *node) {
	if w.agreed.Shard != nil || w.agreed.ConfigEpoch > 0 || w.agreed.Decided || w.agreed.Failed > 0 || w.claim() != nil ||
		m.restartedAsReplica(w) || w.observeOnly() || handingOver(&w.master.info) {
		return
	}
	if n == w.master && n.info.Role == RoleSlave && !n.info.MasterAddr.IsZero() {
		if w.node(m.canonicalAddr(w, n.info.MasterAddr)) == nil && !w.probing() {
			m.addNode(w, n.info.MasterAddr, RoleMaster).probe = true
		}
		return
	}
	master := w.master
	if n == master || n.info.Role != RoleMaster || master.info.Role != RoleSlave ||
		!m.sameAddr(master.info.MasterAddr, n.id.Addr) || !m.mayAdopt(w, n) {
		return
	}
	adopt := Adopt{Name: w.name, Old: w.agreed.Addr, Addr: n.id.Addr, Why: "redirect"}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case m.isLeader():
		m.propose(w, adopt)
	}
}

func (w *watch) probing() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.probe && !n.isReplicaProbe() })
}

// LookAge is the maximum age of a node's INFO when a user inspects its replica set. It is short because
// users check right after making a fix.
const LookAge = 100 * time.Millisecond

// refreshInfo requests INFO from a replica set that a user is inspecting. Healthy nodes are otherwise
// polled only every ten seconds.
func (m *Machine) refreshInfo(ev Look) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	for _, n := range w.nodes {
		if m.now.Sub(n.lastInfoRequest) >= LookAge {
			m.requestInfo(w, n)
		}
	}
}

func handshake(s *Settings) Greeting {
	return Greeting{
		User: s.AuthUser, Pass: s.AuthPass,
		Auth: s.Command("AUTH"), Client: s.Command("CLIENT"), Subscribe: s.Command("SUBSCRIBE"),
	}
}
