package failover

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// committed applies an entry of the log and follows what it changed.
func (m *Machine) committed(ev Committed) {
	if ev.Replayed {
		m.replaying = true
		m.log.Apply(ev.Index, ev.Command)
		return
	}
	if m.replaying {
		m.replayDone()
	}
	_, again := m.log.answered(ev.Command.ID)
	r := m.log.Apply(ev.Index, ev.Command)
	if !again && r.OK() {
		m.noteSeen(ev.Command)
	}
	if again || !m.log.Formed() {
		return
	}
	if m.adrift != nil {
		m.learned(ev.Command.ID)
		m.settle(m.watch(ev.Command.Master()), ev.Command.ID, r)
		m.rejoinLog()
		return
	}
	if b, ok := ev.Command.Body.(Progress); ok && m.state == m.log {
		m.followProgress(b)
		return
	}
	w := m.watch(ev.Command.Master())
	m.changed(ev.Command, r)
	m.learned(ev.Command.ID)
	m.settle(w, ev.Command.ID, r)
	if b, ok := ev.Command.Body.(Learn); ok {
		for _, name := range b.masters() {
			if w := m.watch(name); w != nil {
				m.review(w)
			}
		}
		return
	}
	m.reviewAfter(ev.Command)
}

// reviewAfter reviews the masters that a command concerns.
func (m *Machine) reviewAfter(c Command) {
	if w := m.watch(c.Master()); w != nil {
		m.review(w)
		return
	}
	if _, gone := c.Body.(Remove); !gone { // a Remove does not concern the other masters
		m.reviewAll()
	}
}

// localCommand applies a command to the state of an unformed sentinel.
func (m *Machine) localCommand(ev Local) {
	r := m.local.Apply(0, ev.Command)
	if r.OK() {
		m.noteSeen(ev.Command)
	}
	if m.state == m.local {
		m.changed(ev.Command, r)
		m.reviewAfter(ev.Command)
	}
}

// applyLocally applies b to the state of an unformed sentinel, which has no log to propose it to.
func (m *Machine) applyLocally(b Body) {
	c := Command{From: m.id, At: m.now, Body: b}
	m.changed(c, m.local.Apply(0, c))
}

func (m *Machine) restored(ev Restored) {
	m.log, m.stored = ev.State.Clone(), nil
	if !m.log.Formed() { // the cluster was given up
		m.local, m.log = m.log, &Agreed{}
	}
	if ev.Replayed {
		m.replaying = true
		return
	}
	m.replaying = false
	m.sync(Command{}, false)
	m.settleCaughtUp()
	m.reviewAll()
}

func (m *Machine) replayDone() {
	m.replaying = false
	m.sync(Command{}, true)
	m.settleCaughtUp()
	m.reviewAll()
}

// changed follows a command that was applied to the state in force.
func (m *Machine) changed(c Command, r Result) {
	if m.state != m.inForce() {
		m.sync(c, false)
		return
	}
	if b, ok := c.Body.(Remove); ok && m.state.Master(b.Name) == nil {
		m.forgetOwn(b.Name)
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
			m.release(w)
			m.stopWatching(w)
		}
	case Set:
		m.align(b.Name, c)
		m.announceSet(b)
		m.overrule(b)
	case Learn:
		for _, name := range b.masters() {
			m.align(name, c)
		}
	case ClusterGive:
		m.followGive(b, c)
	case ClusterLeave:
		m.followLeave(b, c)
	case Left:
		m.align(b.Name, c)
		m.followLeft(b)
	case Discard:
		m.announceLeft(m.watch(b.Name), Left{Addr: b.Addr, Bytes: b.Bytes})
	case Confirm:
		m.align(b.Name, c)
		m.followConfirm(m.watch(b.Name), b)
	case NewEpoch:
	default:
		m.align(c.Master(), c)
	}
	m.dirty = true
}

// forgetOwn forgets what only this sentinel knows of a master: the next one of that name does not have it.
func (m *Machine) forgetOwn(name string) {
	delete(m.scripts, name)
	delete(m.asked, name)
	delete(m.seen, name)
	delete(m.left, name)
}

// sync brings all watches in line with the state in force. If it is quiet, the only event it
// publishes is +monitor for new masters.
func (m *Machine) sync(cause Command, quiet bool) {
	file := m.state == m.local
	m.state = m.inForce()
	file = file && m.state != m.local
	m.synced = true
	m.quiet = quiet
	m.announceEpoch(nil)
	for _, w := range slices.Clone(m.watches) {
		if m.state.Master(w.name) != nil {
			continue
		}
		m.stopWatching(w)
		if shard := w.agreed.Shard; shard != nil { // its cluster was given back
			m.forgetOwn(w.name)
			m.forgetOwn(shard.Cluster)
		}
	}
	for i := range m.state.Masters {
		name := m.state.Masters[i].Name
		w := m.watch(name)
		if w == nil || !file {
			m.align(name, cause)
			continue
		}
		former := w.master
		m.align(name, cause)
		m.seekAgain(w, former)
		m.loadSupervision(w)
	}
	m.quiet = false
	m.dirty = true
}

// align brings one watch in line with the state in force.
func (m *Machine) align(name string, cause Command) {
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
	w.agreed, w.lastResort = now.clone(), m.state.lastResort(name)
	m.followSettings(w, &old)
	m.followPause(w, &old)
	m.followSafety(w, &old)
	if b, ok := cause.Body.(Refuse); ok {
		m.followRefusal(w, &b)
	}
	if now.Resets != old.Resets {
		m.reset(w)
	}
	m.followClaim(w, &old, cause)
	if now.Addr != old.Addr {
		former := w.master
		m.switched(w, &old, cause)
		if now.Resets != old.Resets && w.agreed.replica(former.id.Addr) == nil && !m.followsAlive(w, former) {
			m.drop(w, former) // we missed a switch and then a reset, which forgot the old master
		}
	}
	if w.agreed.Claim == nil && old.Claim != nil {
		m.claimEnded(w, &old, cause)
	}
	m.followReplicas(w)
}

func (m *Machine) startWatching(master *Master, cause Command) {
	w := &watch{name: master.Name, agreed: master.clone(), next: m.now, claimSeen: m.now,
		lastResort: m.state.lastResort(master.Name)}
	_, w.paused = m.pausedFor(m.now, w)
	i, _ := slices.BinarySearchFunc(m.watches, w.name, func(w *watch, name string) int {
		return strings.Compare(w.name, name)
	})
	m.watches = slices.Insert(m.watches, i, w)
	m.agenda.add(w)
	if master.Shard != nil {
		m.inherit(w, cause)
	}
	w.master = m.addNode(w, w.agreed.Addr, RoleMaster)
	for _, r := range w.agreed.Replicas {
		n := m.addNode(w, r.Addr, RoleSlave)
		n.ownRunID = r.RunID
		w.identified(n, r.RunID)
	}
	for _, p := range m.peers {
		m.sightKnown(w, p)
	}
	quiet := m.quiet
	m.quiet = m.replaying
	m.onMaster(Warning, "+monitor", w, "quorum", strconv.Itoa(w.settings().Quorum))
	m.quiet = quiet
	m.probeRemoved(w)
	m.loadSupervision(w)
	if c := w.claim(); c != nil {
		w.voted, w.votedIn = c.Claimant, c.Epoch
	}
}

func (m *Machine) stopWatching(w *watch) {
	m.onMaster(Warning, "-monitor", w)
	for _, n := range w.nodes {
		m.do(Disconnect{Node: n.id})
	}
	m.answerRequest(w, "ERR No such master with that name")
	m.noteRemoved(w)
	i := sort.Search(len(m.watches), func(i int) bool { return m.watches[i].name >= w.name })
	m.watches = slices.Delete(m.watches, i, i+1)
	if w.inquiry != nil {
		m.failoverRequest(w.inquiry.request)
	}
	m.agenda.drop(w)
	for _, p := range slices.Clone(m.peers) {
		if !p.voter && !p.stated && !m.watched(p) {
			m.forget(p.id)
		}
	}
}

// followSettings reopens links whose greeting has changed, and changes their pace.
func (m *Machine) followSettings(w *watch, old *Master) {
	s, o := w.settings(), &old.Settings
	if s.greeting() == o.greeting() && m.redial(s) == m.redial(o) {
		return
	}
	for _, n := range w.nodes {
		m.connect(w, n)
	}
	for _, p := range m.peers {
		m.connectPeer(p)
	}
}

// hidden stands for a password.
const hidden = "******"

func (m *Machine) announceSet(b Set) {
	w := m.watch(b.Name)
	if w == nil {
		return
	}
	check := DefaultSettings(1)
	for _, e := range b.Edits {
		if check.Set(e) != nil {
			return // as far as Apply got
		}
		values := e.Values
		if strings.EqualFold(e.Option, "auth-pass") {
			values = []string{hidden}
		}
		m.onMaster(Warning, "+set", w, append([]string{e.Option}, values...)...)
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

// reset forgets what was discovered and observed for w. Voters stay, and replicas that
// follow the master; foreign sentinels will say hello again.
func (m *Machine) reset(w *watch) {
	kept := []*node{w.master}
	for _, n := range w.nodes {
		if m.followsAlive(w, n) {
			n.newsAt = m.now // see proposeReplicas: it has to come into the log again
			kept = append(kept, n)
		} else if n != w.master {
			m.do(Disconnect{Node: n.id})
		}
	}
	w.nodes, w.lostAt = kept, w.lostSince()
	n := w.master
	n.sdown, n.runID, n.rebooted, n.reported, n.reportedAt = verdict{}, "", false, n.role, m.now
	n.lastValid, n.lastReply = m.now, m.now
	if !n.unanswered.IsZero() {
		n.unanswered = m.now
	}
	w.sights = slices.DeleteFunc(w.sights, func(s *sight) bool { return !s.peer.voter && !s.peer.stated })
	for _, s := range w.sights {
		s.saysDown = false
	}
	w.odown, w.notBefore = false, time.Time{}
	m.askInfo(w, n)
	m.onMaster(Warning, "+reset-master", w)
	for _, s := range w.sights { // clients that count these events start again from none
		if !s.peer.addr.IsZero() {
			m.onSentinel(Notice, "+sentinel", w, s.peer)
		}
	}
	for _, n := range kept[1:] {
		m.onSlave(Notice, "+slave", w, n.id.Addr)
	}
}

// drop forgets a data node.
func (m *Machine) drop(w *watch, n *node) {
	m.do(Disconnect{Node: n.id})
	w.nodes = slices.DeleteFunc(w.nodes, func(x *node) bool { return x == n })
}

// followReplicas adds the replicas others have found.
func (m *Machine) followReplicas(w *watch) {
	for _, r := range w.agreed.Replicas {
		n := w.node(r.Addr)
		if n == nil {
			m.addReplica(w, r.Addr)
			n = w.node(r.Addr)
		}
		if n != nil && n.probe {
			n.probe, n.role = false, RoleSlave
			m.onSlave(Notice, "+slave", w, n.id.Addr)
		}
		if n != nil && n.runID == "" {
			n.ownRunID = r.RunID
			w.identified(n, r.RunID)
		}
	}
}

// followClaim notices a new claim, a new claimant or a new step.
func (m *Machine) followClaim(w *watch, old *Master, cause Command) {
	c, o := w.agreed.Claim, old.Claim
	if c == nil {
		return
	}
	if o != nil && o.Epoch == c.Epoch && o.Claimant == c.Claimant && o.Step == c.Step && o.Restarts == c.Restarts {
		return
	}
	w.claimSeen = m.now
	if o == nil || o.Epoch != c.Epoch {
		m.claimed(w, cause)
	}
	if o != nil && o.Epoch == c.Epoch && o.Claimant != c.Claimant {
		m.takenOver(w, cause)
	}
	if o != nil && o.Epoch == c.Epoch && o.Restarts != c.Restarts && c.Claimant == m.id {
		m.begin(w, w.proposedAt(cause), true)
	}
	if w.run != nil && c.Step == StepSelected && (o == nil || o.Step != StepSelected) {
		m.onSlave(Warning, "+selected-slave", w, c.Target)
		m.onSlave(Notice, "+failover-state-send-slaveof-noone", w, c.Target)
	}
}

// claimed announces a new claim as Redis announces an election: all sentinels vote for the claim
// that the log accepted.
func (m *Machine) claimed(w *watch, cause Command) {
	c := w.claim()
	ours := c.Claimant == m.id
	w.run = nil
	w.clearReconf(m.now)
	w.voted, w.votedIn = c.Claimant, c.Epoch
	m.announceEpoch(w)
	if ours {
		m.onMaster(Warning, "+try-failover", w)
	}
	m.publish(Warning, "+vote-for-leader", c.Claimant+" "+strconv.FormatUint(c.Epoch, 10), w)
	if !ours || m.quiet { // a claim of ours found in a replay is from before a restart: see failOver
		return
	}
	m.onMaster(Warning, "+elected-leader", w)
	m.onMaster(Warning, "+failover-state-select-slave", w)
	m.begin(w, w.proposedAt(cause), false)
}

func (m *Machine) takenOver(w *watch, cause Command) {
	c := w.claim()
	w.run = nil
	w.voted, w.votedIn = c.Claimant, c.Epoch
	m.publish(Warning, "+vote-for-leader", c.Claimant+" "+strconv.FormatUint(c.Epoch, 10), w)
	if c.Claimant != m.id {
		return
	}
	m.publish(Warning, "+elected-leader", m.masterText(w.name, c.Old), w)
	m.begin(w, w.proposedAt(cause), true)
}

// proposedAt returns when this sentinel sent the proposal that became the entry cause, zero if the
// entry is not ours.
func (w *watch) proposedAt(cause Command) time.Time {
	if cause.ID == "" || cause.ID != w.proposal.id {
		return time.Time{}
	}
	return w.proposal.at
}

// claimEnded notices the end of a failover: done, or given up.
func (m *Machine) claimEnded(w *watch, old *Master, cause Command) {
	r := w.run
	w.run = nil
	w.settledAt = m.now
	switch b := cause.Body.(type) {
	case Abort:
		w.notBefore = m.now.Add(retryDelay(w.agreed.Failed, w.settings()))
		w.lackedReplica = b.Why == "no-good-slave"
		if r != nil {
			m.onMaster(Warning, "-failover-abort-"+b.Why, w)
		}
	case End:
		if r != nil {
			m.ended(w, old.Claim, r, b.Timeout)
		}
	}
	w.clearReconf(m.now)
	m.askAll(w)
}
