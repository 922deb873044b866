package failover

import (
	"slices"
	"time"
)

// asksMax is how many INFOs to one node may be without an answer.
const asksMax = 8

// askInfo sends INFO now.
func (m *Machine) askInfo(w *watch, n *node) {
	if !n.up || len(n.asks) >= asksMax {
		return
	}
	n.asks = append(n.asks, m.now)
	n.lastAsk = m.now
	m.do(AskInfo{Node: n.id, Command: w.settings().Command("INFO")})
}

func (m *Machine) askAll(w *watch) {
	for _, n := range w.nodes {
		m.askInfo(w, n)
	}
}

// keepInformed sends INFO if it is due.
func (m *Machine) keepInformed(w *watch, n *node) {
	period := m.infoPeriod(w, n)
	if len(n.asks) > 0 {
		period = max(period, infoStuck)
	}
	due := n.lastAsk.Add(period)
	if m.now.Before(due) && !m.infoNeeded(w, n) {
		w.wake(due)
		m.callRoll(w, n)
		return
	}
	m.askInfo(w, n)
	w.wake(m.now.Add(period))
}

// infoNeeded reports whether n has to be compared with a server that has returned since its last INFO.
func (m *Machine) infoNeeded(w *watch, n *node) bool {
	if n != w.master {
		return m.unconfirmed(w) && n.lastAsk.Before(w.master.metAt)
	}
	return slices.ContainsFunc(w.nodes, func(r *node) bool { return n.lastAsk.Before(r.changed) && m.challenges(w, r) })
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
	case n.probe, inFailover(&n.info), m.unconfirmed(w), m.now.Sub(n.changed) < youngLink:
		return fast
	case n.infoClass.denies(), n.infoClass == ReplyUnknown:
		return fast // so that it shows when an operator has mended it
	case n == w.master && n.info.Role != RoleSlave &&
		!slices.ContainsFunc(w.nodes, func(n *node) bool { return m.lost(w, n) }): // if one has lost it, it may be a replica by now
		return slow
	case n == w.master, w.master.sdown.down, w.odown, w.claim() != nil, !n.info.MasterLinkUp:
		return fast
	}
	return slow
}

// callRoll asks the master for its replicas alone. The whole INFO is too long to ask for it often,
// and a replica that joined since the last one would be unknown if the master died. It is enough if
// one sentinel asks: the others learn from the log.
func (m *Machine) callRoll(w *watch, n *node) {
	if n != w.master || m.state.Formed() && m.quorum.Leader != "" && !m.leads() {
		return
	}
	due := later(n.lastAsk, n.lastRoll).Add(rollPeriod)
	withPing := n.lastPing.Equal(m.now) && m.now.Add(m.fastPing(w.settings())).After(due) // the last one before due
	if m.now.Before(due) && !withPing {
		w.wake(due)
		return
	}
	n.lastRoll = m.now
	w.wake(m.now.Add(rollPeriod))
	m.do(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

func (m *Machine) rollCall(ev RollCall) {
	w, n := m.dataNode(ev.Node)
	if n == nil || n != w.master || n.info.Role != RoleMaster {
		return
	}
	if w.agreed.Shard != nil && ev.Shard.ID != "" {
		n.info.Shard = ev.Shard
		m.leadShard(w)
	}
	known := len(w.nodes)
	for _, addr := range ev.Replicas {
		m.meetReplica(w, addr)
	}
	if ev.Info.ReplID != "" && ev.Info.ReplID != n.info.ReplID || inFailover(&ev.Info) {
		m.askInfo(w, n) // a new ID has to be confirmed, and FAILOVER may get stuck
	}
	m.sample(w, &ev.Info)
	if len(w.nodes) > known || w.settings().NoLoss {
		n.info.NoLoss, n.standingAt = ev.NoLoss, m.now
		m.review(w)
	}
}

// infoReply takes in the INFO of a data node. If it was asked for before the last switch, its
// content is outdated: it only shows that the node answers.
func (m *Machine) infoReply(ev InfoReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil || len(n.asks) == 0 {
		return
	}
	asked := n.asks[0]
	n.asks = append(n.asks[:0], n.asks[1:]...)
	w.reached = true
	n.denied, n.infoClass = false, ReplyOther
	if asked.Before(w.changedAt) {
		m.review(w)
		return
	}
	if ev.Info.MasterAddr != n.info.MasterAddr || n.infoAt.IsZero() {
		n.followsAt = m.now
	}
	m.noticeRestart(w, n, &ev.Info)
	m.noticeCertificate(w, n, &ev.Info)
	n.info, n.infoAt, n.infoAsked, n.standingAt = ev.Info, m.now, asked, m.now
	m.noticeHistory(w, n)
	m.recognize(w, n)
	m.noticeRole(w, n)
	if n == w.master && n.info.Role == RoleMaster {
		for _, addr := range ev.Info.Replicas {
			m.meetReplica(w, addr)
		}
		m.sample(w, &n.info)
	}
	if w.master.sdown.down && m.complete(w, n) { // the master may be back at a new address
		for _, addr := range ev.Info.Replicas {
			if slices.Contains(ev.Info.Waiting, addr) {
				m.meetReplica(w, addr)
			}
		}
	}
	m.noteLeft(w, n)
	m.reviewSupervision(w)
	m.redirect(w, n)
	m.review(w)
}

func (m *Machine) infoFailed(ev InfoFailed) {
	w, n := m.dataNode(ev.Node)
	if n == nil || len(n.asks) == 0 {
		return
	}
	n.asks = append(n.asks[:0], n.asks[1:]...)
	n.denied, n.infoClass = ev.Reply.denies(), ev.Reply
	m.review(w)
}

func (m *Machine) noticeRestart(w *watch, n *node, now *Info) {
	runID := now.RunID
	if runID != n.info.RunID || n.infoAt.IsZero() {
		n.metAt, n.metInPause, n.formerRunID, n.handedOver = m.now, w.paused, n.info.RunID, false
		n.spentTerm = w.agreed.term()
	}
	if runID == n.runID || runID == "" {
		return
	}
	known := n.runID != ""
	n.newsAt = m.now
	w.identified(n, runID)
	m.dirty = true
	if !known || n.probe {
		return
	}
	n.inSync, n.served = false, false
	m.onNode(Notice, "+reboot", w, n)
	if n == w.master && w.settings().RebootDownAfter > 0 {
		n.rebooted, n.rebootedAt = true, m.now
	}
}

// noticeHistory notes the histories that the master has had, and which replicas are in sync with it.
func (m *Machine) noticeHistory(w *watch, n *node) {
	restarted := w.agreed.Lineage != nil && m.unconfirmed(w)
	if n == w.master && n.info.Role == RoleMaster && !restarted {
		n.toldHistory = n.info.ReplID != ""
		for _, id := range []string{n.info.ReplID2, n.info.ReplID} {
			if id != "" && !slices.Contains(w.replIDs, id) {
				w.replIDs = dropOldest(append(w.replIDs, id), maxRecordedBranches)
			}
		}
	}
	switch follows := m.follows(w, n); {
	case !n.isReplica() || restarted:
	case !follows:
		n.inSync = false
	case n.info.MasterLinkUp:
		n.inSync = true
	}
}

func (m *Machine) noticeRole(w *watch, n *node) {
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
	m.onNode(Verbose, event, w, n, "new reported role is", n.reported.String())
}

// meetReplica adds a replica the master lists.
func (m *Machine) meetReplica(w *watch, addr Addr) {
	if !m.displaced(w) {
		m.addReplica(w, addr)
	}
}

// addReplica monitors the server at addr as a replica, unless it is known.
func (m *Machine) addReplica(w *watch, addr Addr) {
	if m.same(addr, w.agreed.Addr) || len(w.nodes) > replicasMax {
		return
	}
	for _, n := range w.nodes {
		if m.same(n.id.Addr, addr) {
			if n.probe {
				n.probe = false
				m.onSlave(Notice, "+slave", w, n.id.Addr)
			}
			return
		}
	}
	m.addNode(w, addr, RoleSlave)
	m.dirty = true
	m.onSlave(Notice, "+slave", w, addr)
}

// addNode creates a data node and has its links opened.
func (m *Machine) addNode(w *watch, addr Addr, role Role) *node {
	n := &node{
		health: newHealth(m.now), id: Node{Master: w.name, Addr: addr}, role: role,
		reported: role, reportedAt: m.now, newsAt: m.now,
	}
	n.info.Priority, n.info.Announced = 100, true
	w.nodes = append(w.nodes, n)
	m.connect(w, n)
	return n
}

func (m *Machine) connect(w *watch, n *node) {
	s := w.settings()
	m.do(Connect{Node: n.id, Addr: n.id.Addr, Every: m.redial(s), Greeting: s.greeting()})
}

// proposeReplicas puts the replicas and run ids into the log that this sentinel knows and the log
// does not. The leader does it at once, the others if they are still missing after a second.
func (m *Machine) proposeReplicas(w *watch) {
	if !m.state.Formed() || m.quorum.Leader == "" || w.undecided() != nil {
		return
	}
	for _, n := range w.nodes {
		if !n.isReplica() || n.runID != n.ownRunID || m.hasLeft(w, n) {
			continue // it may belong to somebody else
		}
		if r := w.agreed.replica(n.id.Addr); r != nil && (n.runID == "" || r.RunID == n.runID) {
			continue
		}
		due := n.learnDue
		if !m.leads() {
			due = later(due, n.newsAt.Add(time.Second))
		}
		if m.now.Before(due) {
			w.wake(due)
			continue
		}
		n.learnDue = m.now.Add(proposalLimit)
		w.wake(n.learnDue)
		m.learn(LearnReplica{Name: w.name, Addr: n.id.Addr, RunID: n.runID})
	}
}

// redirect handles a configured address that turns out to be a replica: the server it follows is
// asked and, if it is a master, adopted. That is safe only as long as no failover of this master was
// ever decided or tried: one that was given up may have promoted its target.
func (m *Machine) redirect(w *watch, n *node) {
	if w.agreed.Shard != nil || w.agreed.ConfigEpoch > 0 || w.agreed.Decided || w.agreed.Failed > 0 || w.claim() != nil ||
		m.restartedAsReplica(w) || w.passive() || handingOver(&w.master.info) {
		return
	}
	if n == w.master && n.info.Role == RoleSlave && !n.info.MasterAddr.IsZero() {
		if w.node(m.asKnown(w, n.info.MasterAddr)) == nil && !w.probing() {
			m.addNode(w, n.info.MasterAddr, RoleMaster).probe = true
		}
		return
	}
	master := w.master
	if n == master || n.info.Role != RoleMaster || master.info.Role != RoleSlave ||
		!m.same(master.info.MasterAddr, n.id.Addr) {
		return
	}
	adopt := Adopt{Name: w.name, Old: w.agreed.Addr, Addr: n.id.Addr, Why: "redirect"}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case m.leads():
		m.propose(w, adopt)
	}
}

func (w *watch) probing() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.probe && !n.supposed() })
}

// LookAge is how old the last INFO of a node may be when somebody looks at its master. It is short:
// people look right after they have repaired something.
const LookAge = 100 * time.Millisecond

// look asks the nodes of a master for INFO, since somebody looks at them. Otherwise a healthy node is
// asked every ten seconds.
func (m *Machine) look(ev Look) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	for _, n := range w.nodes {
		if m.now.Sub(n.lastAsk) >= LookAge {
			m.askInfo(w, n)
		}
	}
}
