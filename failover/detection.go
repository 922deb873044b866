package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// pollNode sends a data node any PING, INFO or hello message that is due.
func (m *Machine) pollNode(w *watch, n *node) {
	if !n.up {
		return // the caller redials and reports LinkUp or LinkDown
	}
	w.wakeAt(m.ping(&n.health, n.id, w.settings(), m.pingPeriod(w, n)))
	m.pollInfo(w, n)
	m.sendHello(w, n)
}

// ping sends PING if one is due, or reconnects if the last one has timed out. It returns when to call
// it again.
func (m *Machine) ping(h *health, id Node, s *Settings, interval time.Duration) time.Time {
	if h.inFlight {
		return m.reconnectIfStalled(h, id, s)
	}
	if due := h.lastPing.Add(interval); m.now.Before(due.Add(-m.pingSlack(s, interval))) {
		return due
	}
	m.emit(Ping{Node: id, Command: s.Command("PING"), Patience: s.DownAfter / (2 * unresponsiveDivisor)})
	h.inFlight, h.lastPing = true, m.now
	if h.awaitingSince.IsZero() {
		h.awaitingSince = m.now
	}
	return m.now.Add(reconnectTimeout(h, s))
}

// pingSlack returns how early a ping may be sent. This coalesces timers: less frequent pings share a
// wakeup with the master's.
func (m *Machine) pingSlack(s *Settings, interval time.Duration) time.Duration {
	if interval > m.fastPingInterval(s) {
		return interval * 2 / 5
	}
	return interval / 10
}

// reconnectIfStalled replaces an open but unresponsive connection, because TCP retransmissions may be
// minutes apart after a partition. It backs off exponentially to avoid flooding a frozen process with
// connections.
func (m *Machine) reconnectIfStalled(h *health, id Node, s *Settings) time.Time {
	timeout := reconnectTimeout(h, s)
	if due := h.lastPing.Add(timeout); m.now.Before(due) {
		return due
	}
	if ok, retryAt := m.mayTimeOut(m.now); !ok {
		return retryAt // the reply may be waiting in the socket, and would be lost
	}
	m.emit(Reconnect{Node: id})
	h.lastPing = m.now // restart the timeout: the new connection may be slow to open
	h.reconnectBackoff = min(2*timeout, max(m.timers.MinLinkReconnect, reconnectTimeout(&health{}, s)))
	return m.now.Add(reconnectTimeout(h, s))
}

func reconnectTimeout(h *health, s *Settings) time.Duration {
	return max(h.reconnectBackoff, s.DownAfter/2, time.Second)
}

// sendHello publishes a hello message on a data node. It skips a server whose writes may be paused by a
// failover, because PUBLISH would block the link.
func (m *Machine) sendHello(w *watch, n *node) {
	if n.probe && !n.fromConfig || w.supervision.standby || inFailover(&n.info) {
		return
	}
	if m.followsOutsider(w, n) && (n == w.master || m.joinedOtherDeployment(w, n) != "") || m.wrongAddress(w, n) != "" {
		return // another deployment's sentinels could take the message for a failover of theirs
	}
	if c := w.claimBeforeSwitch(); c != nil && c.Manual && n == w.master || n.checks.failing && w.claim() != nil {
		return
	}
	if m.now.Before(n.helloDue) {
		w.wakeAt(n.helloDue)
		return
	}
	n.helloDue = m.now.Add(m.timers.PublishPeriod)
	w.wakeAt(n.helloDue)
	if n.skippedHellos++; m.hellosReplicated(w, n) && n.skippedHellos < directHelloPeriods {
		return
	}
	n.skippedHellos = 0
	m.emit(m.helloFor(w, n.id, w.settings().Command("PUBLISH")))
}

// hellosReplicated reports whether replication delivers our hello messages to n, so that direct ones
// can be rare. This requires a healthy replica set, a bootstrapped cluster and no Redis Sentinels.
func (m *Machine) hellosReplicated(w *watch, n *node) bool {
	return w.healthy() && n.isReplica() && n.inSync && n.info.MasterLinkUp && m.state.Formed() &&
		!slices.ContainsFunc(w.peerViews, func(s *peerView) bool { return s.peer.foreign })
}

func (m *Machine) helloFor(w *watch, to Node, command string) SayHello {
	master := m.Certain(&w.agreed)
	return SayHello{
		Node: to, Command: command, CurrentEpoch: m.state.Epoch,
		Master: w.name, Addr: m.Shown(master.Addr), ConfigEpoch: master.ConfigEpoch,
	}
}

// pollPeer sends a sentinel any PING or hello messages that are due.
func (m *Machine) pollPeer(p *peer) {
	p.next = m.now.Add(idleDeadline)
	p.pingFrom = p.next
	if !p.up {
		return
	}
	s := m.strictestSettings()
	interval := m.slowPingInterval(&s)
	p.next = clock.Earlier(p.next, m.ping(&p.health, p.node(), &s, interval))
	if !p.inFlight {
		p.pingFrom = p.lastPing.Add(interval - m.pingSlack(&s, interval))
	}
	if m.now.Before(p.helloDue) {
		p.next = clock.Earlier(p.next, p.helloDue)
		return
	}
	p.helloDue = m.now.Add(m.timers.PublishPeriod)
	p.next = clock.Earlier(p.next, p.helloDue)
	for range min(len(m.watches), maxHellosPerPeer) {
		m.emit(m.helloFor(m.watches[p.hellosSent%len(m.watches)], p.node(), "PUBLISH"))
		p.hellosSent++
	}
}

func (p *peer) node() Node { return Node{Sentinel: p.id} }

// strictestSettings returns the shortest down-after timeouts of all masters, for the shared links to
// other sentinels.
func (m *Machine) strictestSettings() Settings {
	s := DefaultSettings(1)
	for _, w := range m.watches {
		s.DownAfter = min(s.DownAfter, w.settings().DownAfter)
		if crash := w.settings().CrashAfter(); s.CrashDownAfter == 0 || crash < s.CrashDownAfter {
			s.CrashDownAfter = crash
		}
	}
	return s
}

// linkUp marks a link as connected and polls the instance immediately.
func (m *Machine) linkUp(ev LinkUp) {
	if ev.Node.IsSentinel() {
		if p := m.peer(ev.Node.Sentinel); p != nil {
			p.connected(m.now)
			m.pollPeer(p)
			m.reconcileForPeer(p)
			m.repeatReports(p)
		}
		return
	}
	if w, n := m.dataNode(ev.Node); n != nil {
		n.connected(m.now)
		n.pendingInfos, n.lastInfoRequest = n.pendingInfos[:0], time.Time{} // INFO is due, after PING
		m.reconcile(w)
	}
}

func (h *health) connected(now time.Time) {
	h.nameResolved(now)
	h.up, h.everUp, h.closedByUs, h.changed = true, true, false, now
	h.inFlight, h.lastPing, h.helloDue = false, time.Time{}, now
}

func (m *Machine) linkDown(ev LinkDown) {
	if ev.Node.IsSentinel() {
		if p := m.peer(ev.Node.Sentinel); p != nil {
			p.disconnected(ev, m.now)
			m.reconcileForPeer(p)
		}
		return
	}
	if w, n := m.dataNode(ev.Node); n != nil {
		n.disconnected(ev, m.now)
		n.pendingInfos = n.pendingInfos[:0]
		m.cancelSends(w, n)
		m.reconcile(w)
	}
}

func (h *health) disconnected(ev LinkDown, now time.Time) {
	if h.up {
		h.up, h.changed = false, now
	}
	f := ev.Fault
	if f == FaultRefused {
		h.refusedAt = now
	} else {
		h.closedByUs = f == FaultClosed
	}
	if f != FaultName {
		h.nameResolved(now)
	}
	h.fault, h.inFlight, h.unresolved = f, false, ev.Unresolved || f == FaultName
	if h.awaitingSince.IsZero() {
		h.awaitingSince = now
	}
	if f != FaultClosed && f != FaultLost {
		h.denied = f == FaultAuth || f == FaultName || f == FaultCertificate
		h.certificate = ev.Certificate
	}
}

// nameResolved restarts the down-after timer when the host name first resolves, since nothing could be
// sent before.
func (h *health) nameResolved(now time.Time) {
	if h.fault == FaultName {
		h.fault, h.awaitingSince = FaultLost, now
	}
}

func (m *Machine) pubsub(id Node, up bool) {
	if _, n := m.dataNode(id); n != nil {
		n.pubsub = up
	}
}

func (m *Machine) pingReply(ev PingReply) {
	if ev.Node.IsSentinel() {
		if p := m.peer(ev.Node.Sentinel); p != nil {
			p.recordReply(m.now, ev.Reply)
			m.retryAuth(&p.health, ev)
			m.pollPeer(p)
			m.reconcileAfterPeerReply(p)
		}
		return
	}
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	n.recordReply(m.now, ev.Reply)
	m.retryAuth(&n.health, ev)
	if ev.Reply.valid() {
		n.forgetFailedChecks()
		n.scriptKillSent = false
		w.reached = true
		if n == w.master {
			w.lostAt = time.Time{}
		}
	}
	if ev.Reply == ReplyPong {
		n.rebooted = false
	}
	if ev.Reply == ReplyBusy && !n.scriptKillSent && !w.observeOnly() && !m.now.Before(n.awaitingSince.Add(w.settings().DownAfter)) {
		n.scriptKillSent = true
		m.send(n, PurposeScriptKill, false, []string{w.settings().Command("SCRIPT"), "KILL"})
		m.send(n, PurposeScriptKill, false, []string{w.settings().Command("FUNCTION"), "KILL"})
	}
	m.reconcile(w)
}

// retryAuth reconnects periodically while authentication fails. AUTH is sent only once per connection,
// and the server may accept the password by now.
func (m *Machine) retryAuth(h *health, ev PingReply) {
	if ev.Reply == ReplyNoAuth && m.now.Sub(h.changed) >= authRetryInterval {
		h.changed = m.now
		m.emit(Reconnect{Node: ev.Node})
	}
}

func (r Reply) valid() bool {
	return r == ReplyPong || r == ReplyLoading || r == ReplyMasterDown
}

func (h *health) recordReply(now time.Time, r Reply) {
	h.inFlight, h.lastReply, h.lastClass, h.certificate = false, now, r, ""
	h.denied, h.everReplied = r.isAuthError(), true
	if r.valid() {
		h.lastValid, h.awaitingSince, h.reconnectBackoff = now, time.Time{}, 0
	}
}

func (r Reply) isAuthError() bool { return r == ReplyNoAuth || r == ReplyNoPerm }

// updateSDown updates the SDOWN state of every node and peer of w.
func (m *Machine) updateSDown(w *watch) {
	for _, n := range w.nodes {
		if n.probe {
			continue
		}
		down := m.timedOut(w, &n.health) || n == w.master && m.masterUnusable(w, n) || w.unreachableForClients(n) ||
			m.identify(w, n) == identityForeign // an unrelated server has taken over the address
		if !m.setSDown(w, &n.sdown, down) {
			continue
		}
		m.nodeEvent(Warning, sdownEvent(n.sdown.down), w, n)
		if n == w.master && n.sdown.down {
			m.onMasterSDown(w)
		}
	}
	for _, s := range w.peerViews {
		if m.setSDown(w, &s.sdown, m.timedOut(w, &s.peer.health)) {
			m.sentinelEvent(Warning, sdownEvent(s.sdown.down), w, s.peer)
		}
	}
}

func sdownEvent(down bool) string {
	if down {
		return "+sdown"
	}
	return "-sdown"
}

// setSDown updates v and reports whether it changed. Entering SDOWN is deferred after a local stall,
// and until all received replies are processed.
func (m *Machine) setSDown(w *watch, v *sdownState, down bool) bool {
	if !down {
		v.deferredSince = time.Time{}
	}
	if down == v.down {
		return false
	}
	if down {
		if v.deferredSince.IsZero() {
			v.deferredSince = m.now
		}
		if ok, retryAt := m.mayTimeOut(v.deferredSince); !ok {
			w.wakeAt(retryAt)
			return false
		}
	}
	v.down, v.since = down, m.now
	return true
}

// timedOut reports whether a reply is overdue. If one is outstanding but not yet overdue, it schedules
// the next check.
func (m *Machine) timedOut(w *watch, h *health) bool {
	since, timeout := h.downTimer(w.settings())
	if since.IsZero() {
		return false
	}
	due := since.Add(timeout)
	if !m.now.Before(due) {
		return true
	}
	if halfway := since.Add(timeout / 2); m.now.Before(halfway) {
		w.wakeAt(halfway)
		return false
	}
	w.wakeAt(due)
	m.fastTicksUntil = clock.Later(m.fastTicksUntil, due)
	return false
}

// masterUnusable reports whether a responsive master must be treated as down, for example because it
// has stale data, reports the replica role, or is not ready after a restart.
func (m *Machine) masterUnusable(w *watch, n *node) bool {
	s := w.settings()
	if m.masterStale(w) || m.displaced(w) || m.loadsTooLong(w) || m.lacksAckedWrites(w, n) && !m.isOperatorRestore(w) || m.staleInCycle(w) || m.stuckAndReplaceable(w) {
		return true
	}
	if n.reported == RoleSlave && !w.observeOnly() && (w.claim() == nil || n.sdown.down) {
		due := n.reportedAt.Add(s.DownAfter + 2*m.timers.InfoPeriod)
		if !m.now.Before(due) {
			return true
		}
		w.wakeAt(due)
	}
	if n.rebooted && s.RebootDownAfter > 0 {
		due := n.rebootedAt.Add(s.RebootDownAfter)
		if !m.now.Before(due) {
			return true
		}
		w.wakeAt(due)
	}
	return false
}

// onMasterSDown schedules a report to the peers and refreshes the replicas' offsets, which are final
// only once the master is down. A crash timeout can be shorter than the PING interval, so it also pings
// the replicas, whose replies show that this sentinel is not the one that is partitioned.
func (m *Machine) onMasterSDown(w *watch) {
	w.reportDue = m.now
	for _, n := range w.nodes {
		if !n.isReplica() {
			continue
		}
		if m.requestInfo(w, n); n.up && !n.inFlight && n.lastValid.Before(w.master.awaitingSince) {
			w.wakeAt(m.ping(&n.health, n.id, w.settings(), 0))
		}
	}
}

// abstains reports whether this sentinel must not vote on the master's state: it has never reached the
// replica set, or a configuration error keeps it from the master or from all nodes.
func (m *Machine) abstains(w *watch) bool {
	if !w.reached || m.misconfigured(w, w.master) {
		return true
	}
	for _, n := range w.nodes {
		if !n.probe && !n.denied {
			return false
		}
	}
	return true
}

// misconfigured reports whether n appears down only because of a configuration error: a password, ACL,
// renamed command, unresolvable host name or TLS certificate. An error reply proves that the server is
// alive, but only for the down-after period.
func (m *Machine) misconfigured(w *watch, n *node) bool {
	if !n.up && n.fault == FaultName && !m.replicasLostMaster(w) || n.certificate != "" {
		return true
	}
	if !n.lastClass.isAuthError() && n.lastClass != ReplyUnknown {
		return false
	}
	_, timeout := n.downTimer(w.settings())
	until := n.lastReply.Add(timeout)
	if n.sdown.down && m.now.Before(until) {
		w.wakeAt(until)
	}
	return m.now.Before(until)
}

// reconcileAfterPeerReply reconciles the masters for which sentinel p was considered down or
// unreachable. Other masters keep their schedule.
func (m *Machine) reconcileAfterPeerReply(p *peer) {
	for _, w := range m.watches {
		if s := w.peerView(p.id); s != nil && (s.sdown.down || s.contact.lost) {
			m.reconcile(w)
		}
	}
}

// reconcileForPeer reconciles every master that p also monitors.
func (m *Machine) reconcileForPeer(p *peer) {
	for _, w := range m.watches {
		if w.peerView(p.id) != nil {
			m.reconcile(w)
		}
	}
}
