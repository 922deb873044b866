package failover

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// handleCommitted applies a Raft entry and reacts to the state change.
func (m *Machine) handleCommitted(ev Committed) {
	if ev.Replayed {
		m.replaying = true
		m.log.Apply(ev.Index, ev.Command)
		return
	}
	if m.replaying {
		m.replayDone()
	}
	_, duplicate := m.log.CachedResult(ev.Command.ID)
	r := m.log.Apply(ev.Index, ev.Command)
	if !duplicate && r.OK() {
		m.recordCommitTime(ev.Command)
	}
	if duplicate || !m.log.Formed() {
		return
	}
	if m.passive != nil {
		m.learnBatchDone(ev.Command.ID)
		m.completeProposal(m.watch(ev.Command.Master()), ev.Command.ID, r)
		m.maybeExitPassiveMode()
		return
	}
	if b, ok := ev.Command.Body.(Progress); ok && m.state == m.log {
		m.onProgress(b)
		return
	}
	w := m.watch(ev.Command.Master())
	m.afterApply(ev.Command, r)
	m.learnBatchDone(ev.Command.ID)
	m.completeProposal(w, ev.Command.ID, r)
	if b, ok := ev.Command.Body.(Learn); ok {
		for _, name := range b.MasterNames() {
			if w := m.watch(name); w != nil {
				m.reconcile(w)
			}
		}
		return
	}
	m.reconcileAfter(ev.Command)
}

// reconcileAfter reconciles the masters affected by c.
func (m *Machine) reconcileAfter(c Command) {
	if w := m.watch(c.Master()); w != nil {
		m.reconcile(w)
		return
	}
	if _, gone := c.Body.(Remove); !gone { // a Remove does not concern the other masters
		m.reconcileAll()
	}
}

// localCommand applies a command to the local, pre-bootstrap state.
func (m *Machine) localCommand(ev Local) {
	r := m.local.Apply(0, ev.Command)
	if r.OK() {
		m.recordCommitTime(ev.Command)
	}
	if m.state == m.local {
		m.afterApply(ev.Command, r)
		m.reconcileAfter(ev.Command)
	}
}

// applyLocally applies b to the local state. It is used before bootstrap, when there is no Raft log.
func (m *Machine) applyLocally(b Body) {
	c := Command{From: m.id, At: m.now, Body: b}
	m.afterApply(c, m.local.Apply(0, c))
}

func (m *Machine) handleRestored(ev Restored) {
	m.log, m.stored = ev.State.Clone(), nil
	if !m.log.Formed() { // this sentinel has left its cluster
		m.local, m.log = m.log, &Agreed{}
	}
	if ev.Replayed {
		m.replaying = true
		return
	}
	m.replaying = false
	m.sync(Command{}, false)
	m.completeReplayedProposals()
	m.reconcileAll()
}

func (m *Machine) replayDone() {
	m.replaying = false
	m.sync(Command{}, true)
	m.completeReplayedProposals()
	m.reconcileAll()
}

// afterApply updates the per-master monitoring state after c was applied to m.state.
func (m *Machine) afterApply(c Command, r Result) {
	if m.state != m.effectiveState() {
		m.sync(c, false)
		return
	}
	if b, ok := c.Body.(Remove); ok && m.state.Master(b.Name) == nil {
		m.dropLocalState(b.Name)
	}
	if !r.OK() {
		if _, partly := c.Body.(Set); !partly {
			return
		}
	}
	m.announceEpoch(m.watch(c.Master()))
	switch b := c.Body.(type) {
	case Form, Merge, ClusterMap, ClusterEnd, ReclaimShards:
		m.sync(c, false)
	case Inherit:
		m.sync(c, false)
		m.announceOverruled(b)
	case Remove:
		if w := m.watch(b.Name); w != nil && m.state.Master(b.Name) == nil {
			m.releaseGuards(w)
			m.stopWatching(w)
		}
	case Set:
		m.syncWatch(b.Name, c)
		m.announceSet(b)
		m.overridePending(b)
	case Learn:
		for _, name := range b.MasterNames() {
			m.syncWatch(name, c)
		}
	case state.TransferSlots:
		m.onSlotTransfer(b, c)
	case ClusterLeave:
		m.onClusterLeave(b, c)
	case state.LostWrites:
		m.syncWatch(b.Name, c)
		m.onLostWrites(b)
	case Discard:
		m.announceLostWrites(m.watch(b.Name), state.LostWrites{Addr: b.Addr, Bytes: b.Bytes})
	case Confirm:
		m.syncWatch(b.Name, c)
		m.onConfirm(m.watch(b.Name), b)
	case NewEpoch:
	default:
		m.syncWatch(c.Master(), c)
	}
	m.dirty = true
}

// dropLocalState deletes a master's unreplicated state, so that a later master with the same name does
// not inherit it.
func (m *Machine) dropLocalState(name string) {
	delete(m.scripts, name)
	delete(m.pending, name)
	delete(m.commitTimes, name)
	delete(m.pendingLoss, name)
}

// sync updates every master's monitoring state from m.state. If quiet is set, it publishes only
// +monitor events.
func (m *Machine) sync(cause Command, quiet bool) {
	file := m.state == m.local
	m.state = m.effectiveState()
	file = file && m.state != m.local
	m.synced = true
	m.quiet = quiet
	m.announceEpoch(nil)
	for _, w := range slices.Clone(m.watches) {
		if m.state.Master(w.name) != nil {
			continue
		}
		m.stopWatching(w)
		if shard := w.agreed.Shard; shard != nil { // the sentinels no longer run this Redis Cluster's failovers
			m.dropLocalState(w.name)
			m.dropLocalState(shard.Cluster)
		}
	}
	for i := range m.state.Masters {
		name := m.state.Masters[i].Name
		w := m.watch(name)
		if w == nil || !file {
			m.syncWatch(name, cause)
			continue
		}
		former := w.master
		m.syncWatch(name, cause)
		m.keepConfiguredAddr(w, former)
		m.loadSupervision(w)
	}
	m.quiet = false
	m.dirty = true
}

// syncWatch updates the named master's monitoring state from m.state.
func (m *Machine) syncWatch(name string, cause Command) {
	now := m.state.Master(name)
	if now == nil {
		return
	}
	w := m.watch(name)
	if w == nil {
		m.startWatching(now, cause)
		return
	}
	old := w.agreed
	w.agreed, w.lastResort = now.Clone(), m.state.LastResort(name)
	m.syncSettings(w, &old)
	m.syncPause(w, &old)
	m.announceInSyncChanges(w, &old)
	if b, ok := cause.Body.(Refuse); ok {
		m.onRefusal(w, &b)
	}
	if now.Resets != old.Resets {
		m.reset(w)
	}
	m.syncClaim(w, &old, cause)
	if now.Addr != old.Addr {
		former := w.master
		m.switchMaster(w, &old, cause)
		if now.Resets != old.Resets && w.agreed.Replica(former.id.Addr) == nil && !m.isLiveReplica(w, former) {
			// This sentinel missed a master change and then a SENTINEL RESET, which dropped the old
			// master.
			m.removeNode(w, former)
		}
	}
	if w.agreed.Claim == nil && old.Claim != nil {
		m.claimEnded(w, &old, cause)
	}
	m.syncReplicas(w)
}

func (m *Machine) startWatching(master *Master, cause Command) {
	w := &watch{name: master.Name, agreed: master.Clone(), next: m.now, claimSeen: m.now,
		lastResort: m.state.LastResort(master.Name)}
	_, w.paused = m.pausedFor(m.now, w)
	i, _ := slices.BinarySearchFunc(m.watches, w.name, func(w *watch, name string) int {
		return strings.Compare(w.name, name)
	})
	m.watches = slices.Insert(m.watches, i, w)
	m.schedule.add(w)
	if master.Shard != nil {
		m.inheritLocalConfig(w, cause)
	}
	w.master = m.addNode(w, w.agreed.Addr, RoleMaster)
	for _, r := range w.agreed.Replicas {
		n := m.addNode(w, r.Addr, RoleSlave)
		n.memberRunID = r.RunID
		w.setRunID(n, r.RunID)
	}
	for _, p := range m.peers {
		m.ensurePeerView(w, p)
	}
	quiet := m.quiet
	m.quiet = m.replaying
	m.masterEvent(Warning, "+monitor", w, "quorum", strconv.Itoa(w.settings().Quorum))
	m.quiet = quiet
	m.probeRemoved(w)
	m.loadSupervision(w)
	if c := w.claim(); c != nil {
		w.voted, w.votedIn = c.Claimant, c.Epoch
	}
}

func (m *Machine) stopWatching(w *watch) {
	m.masterEvent(Warning, "-monitor", w)
	for _, n := range w.nodes {
		m.emit(Disconnect{Node: n.id})
	}
	m.replyToRequest(w, "ERR No such master with that name")
	m.rememberRemoved(w)
	i := sort.Search(len(m.watches), func(i int) bool { return m.watches[i].name >= w.name })
	m.watches = slices.Delete(m.watches, i, i+1)
	if w.queued != nil {
		m.failoverRequest(w.queued.request)
	}
	m.schedule.remove(w)
	for _, p := range slices.Clone(m.peers) {
		if !p.voter && !p.registered && !m.sharesMaster(p) {
			m.removePeer(p.id)
		}
	}
}

// syncSettings updates the links if the handshake or redial interval has changed.
func (m *Machine) syncSettings(w *watch, old *Master) {
	s, o := w.settings(), &old.Settings
	if handshake(s) == handshake(o) && m.redialInterval(s) == m.redialInterval(o) {
		return
	}
	for _, n := range w.nodes {
		m.connect(w, n)
	}
	for _, p := range m.peers {
		m.connectPeer(p)
	}
}

// redacted replaces passwords in output.
const redacted = "******"

func (m *Machine) announceSet(b Set) {
	w := m.watch(b.Name)
	if w == nil {
		return
	}
	check := DefaultSettings(1)
	for _, e := range b.Edits {
		if check.Set(e) != nil {
			return // Apply stopped at this edit too
		}
		values := e.Values
		if strings.EqualFold(e.Option, "auth-pass") {
			values = []string{redacted}
		}
		m.masterEvent(Warning, "+set", w, append([]string{e.Option}, values...)...)
	}
}

// announceEpoch publishes the current epoch if it has risen.
func (m *Machine) announceEpoch(w *watch) {
	if m.state.Epoch <= m.seenEpoch {
		return
	}
	m.seenEpoch = m.state.Epoch
	m.publish(Warning, "+new-epoch", strconv.FormatUint(m.state.Epoch, 10), w)
}

// reset clears the discovered state of w. It keeps Raft voters and live replicas of the master. Redis
// Sentinels are rediscovered from their hello messages.
func (m *Machine) reset(w *watch) {
	kept := []*node{w.master}
	for _, n := range w.nodes {
		if m.isLiveReplica(w, n) {
			n.updatedAt = m.now // makes proposeReplicas register this replica again
			kept = append(kept, n)
		} else if n != w.master {
			m.emit(Disconnect{Node: n.id})
		}
	}
	w.nodes, w.lostAt = kept, w.lostSince()
	n := w.master
	n.sdown, n.runID, n.rebooted, n.reported, n.reportedAt = sdownState{}, "", false, n.role, m.now
	n.lastValid, n.lastReply = m.now, m.now
	if !n.awaitingSince.IsZero() {
		n.awaitingSince = m.now
	}
	w.peerViews = slices.DeleteFunc(w.peerViews, func(s *peerView) bool { return !s.peer.voter && !s.peer.registered })
	for _, s := range w.peerViews {
		s.reportedDown = false
	}
	w.odown, w.notBefore = false, time.Time{}
	m.requestInfo(w, n)
	m.masterEvent(Warning, "+reset-master", w)
	// Publish +sentinel for each peer again: clients that count these events restart from zero after a
	// reset.
	for _, s := range w.peerViews {
		if !s.peer.addr.IsZero() {
			m.sentinelEvent(Notice, "+sentinel", w, s.peer)
		}
	}
	for _, n := range kept[1:] {
		m.replicaEvent(Notice, "+slave", w, n.id.Addr)
	}
}

// removeNode disconnects a data node and stops monitoring it.
func (m *Machine) removeNode(w *watch, n *node) {
	m.emit(Disconnect{Node: n.id})
	w.nodes = slices.DeleteFunc(w.nodes, func(x *node) bool { return x == n })
}

// syncReplicas adds the replicas that other sentinels have discovered.
func (m *Machine) syncReplicas(w *watch) {
	for _, r := range w.agreed.Replicas {
		n := w.node(r.Addr)
		if n == nil {
			m.addReplica(w, r.Addr)
			n = w.node(r.Addr)
		}
		if n != nil && n.probe {
			n.probe, n.role = false, RoleSlave
			m.replicaEvent(Notice, "+slave", w, n.id.Addr)
		}
		if n != nil && n.runID == "" {
			n.memberRunID = r.RunID
			w.setRunID(n, r.RunID)
		}
	}
}

// syncClaim reacts when a failover starts, passes to another sentinel or changes phase.
func (m *Machine) syncClaim(w *watch, old *Master, cause Command) {
	c, o := w.agreed.Claim, old.Claim
	if c == nil {
		return
	}
	if o != nil && o.Epoch == c.Epoch && o.Claimant == c.Claimant && o.Step == c.Step && o.Restarts == c.Restarts {
		return
	}
	w.claimSeen = m.now
	if o == nil || o.Epoch != c.Epoch {
		m.onClaimed(w, cause)
	}
	if o != nil && o.Epoch == c.Epoch && o.Claimant != c.Claimant {
		m.onTakeover(w, cause)
	}
	if o != nil && o.Epoch == c.Epoch && o.Restarts != c.Restarts && c.Claimant == m.id {
		m.startRun(w, w.proposedAt(cause), true)
	}
	if w.run != nil && c.Step == StepSelected && (o == nil || o.Step != StepSelected) {
		m.replicaEvent(Warning, "+selected-slave", w, c.Target)
		m.replicaEvent(Notice, "+failover-state-send-slaveof-noone", w, c.Target)
	}
}

// onClaimed handles a failover that Raft has granted to a sentinel. It publishes the events of a Redis
// Sentinel election in which every sentinel votes for that one. If that is this sentinel, it starts the
// failover.
func (m *Machine) onClaimed(w *watch, cause Command) {
	c := w.claim()
	ours := c.Claimant == m.id
	w.run = nil
	w.clearReconf(m.now)
	w.voted, w.votedIn = c.Claimant, c.Epoch
	m.announceEpoch(w)
	if ours {
		m.masterEvent(Warning, "+try-failover", w)
	}
	m.publish(Warning, "+vote-for-leader", c.Claimant+" "+strconv.FormatUint(c.Epoch, 10), w)
	// A failover seen in log replay began before our restart; driveFailover resumes it.
	if !ours || m.quiet {
		return
	}
	m.masterEvent(Warning, "+elected-leader", w)
	m.masterEvent(Warning, "+failover-state-select-slave", w)
	m.startRun(w, w.proposedAt(cause), false)
}

func (m *Machine) onTakeover(w *watch, cause Command) {
	c := w.claim()
	w.run = nil
	w.voted, w.votedIn = c.Claimant, c.Epoch
	m.publish(Warning, "+vote-for-leader", c.Claimant+" "+strconv.FormatUint(c.Epoch, 10), w)
	if c.Claimant != m.id {
		return
	}
	m.publish(Warning, "+elected-leader", m.masterText(w.name, c.Old), w)
	m.startRun(w, w.proposedAt(cause), true)
}

// proposedAt returns when this sentinel proposed cause, or zero if it did not.
func (w *watch) proposedAt(cause Command) time.Time {
	if cause.ID == "" || cause.ID != w.proposal.id {
		return time.Time{}
	}
	return w.proposal.at
}

// claimEnded cleans up after a completed or aborted failover.
func (m *Machine) claimEnded(w *watch, old *Master, cause Command) {
	r := w.run
	w.run = nil
	w.failoverEndedAt = m.now
	switch b := cause.Body.(type) {
	case Abort:
		w.notBefore = m.now.Add(retryDelay(w.agreed.Failed, w.settings()))
		w.lackedReplica = b.Why == "no-good-slave"
		if r != nil {
			m.masterEvent(Warning, "-failover-abort-"+b.Why, w)
		}
	case End:
		if r != nil {
			m.finishFailover(w, old.Claim, r, b.Timeout)
		}
	}
	w.clearReconf(m.now)
	m.requestAllInfo(w)
}
