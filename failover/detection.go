package failover

import (
	"slices"
	"time"
)

// keepInTouch sends a data node the PING, INFO and hello that are due.
func (m *Machine) keepInTouch(w *watch, n *node) {
	if !n.up {
		return // the caller dials; LinkUp or LinkDown will come
	}
	w.wake(m.ping(&n.health, n.id, w.settings(), m.pingPeriod(w, n)))
	m.keepInformed(w, n)
	m.greet(w, n)
}

// ping sends PING if one is due, or replaces the connection if the last PING has been unanswered
// for too long. It returns when to call it again.
func (m *Machine) ping(h *health, id Node, s *Settings, every time.Duration) time.Time {
	if h.inFlight {
		return m.reopen(h, id, s)
	}
	if due := h.lastPing.Add(every); m.now.Before(due.Add(-m.early(s, every))) {
		return due
	}
	m.do(Ping{Node: id, Command: s.Command("PING"), Patience: s.DownAfter / (2 * troubleSilentAt)})
	h.inFlight, h.lastPing = true, m.now
	if h.unanswered.IsZero() {
		h.unanswered = m.now
	}
	return m.now.Add(reopenAfter(h, s))
}

// early returns how long before it is due a ping may be sent. So pings are sent together, with one
// wake-up for all; the rarer ones go with those of a master.
func (m *Machine) early(s *Settings, every time.Duration) time.Duration {
	if every > m.fastPing(s) {
		return every * 2 / 5
	}
	return every / 10
}

// reopen closes a connection that is up and silent: after a network cut its packets
// may be retried minutes apart. A frozen process must not drown in connections, so
// the pauses grow.
func (m *Machine) reopen(h *health, id Node, s *Settings) time.Time {
	patience := reopenAfter(h, s)
	if due := h.lastPing.Add(patience); m.now.Before(due) {
		return due
	}
	if ok, again := m.mayJudge(m.now); !ok {
		return again // the reply may be waiting in the socket, and would be lost
	}
	m.do(Reconnect{Node: id})
	h.lastPing = m.now // counts for the new connection, which may take long to open
	h.reopenGap = min(2*patience, max(m.timers.MinLinkReconnect, reopenAfter(&health{}, s)))
	return m.now.Add(reopenAfter(h, s))
}

func reopenAfter(h *health, s *Settings) time.Duration {
	return max(h.reopenGap, s.DownAfter/2, time.Second)
}

// greet publishes hello through a data node. It skips a server while a manual failover may have
// paused its writes: PUBLISH would block our link to it.
func (m *Machine) greet(w *watch, n *node) {
	if n.probe && !n.filed || w.supervision.standby || inFailover(&n.info) {
		return
	}
	if c := w.undecided(); c != nil && c.Manual && n == w.master {
		return
	}
	if m.now.Before(n.helloDue) {
		w.wake(n.helloDue)
		return
	}
	n.helloDue = m.now.Add(m.timers.PublishPeriod)
	w.wake(n.helloDue)
	if n.relayed++; m.relays(w, n) && n.relayed < relayedHellos {
		return
	}
	n.relayed = 0
	m.do(m.helloFor(w, n.id, w.settings().Command("PUBLISH")))
}

// relays reports whether the subscribers of a replica get our hello by way of the master, so that
// the replica needs one of its own only now and then. It does while the set is well, our cluster is
// formed, and no foreign sentinel watches the master.
func (m *Machine) relays(w *watch, n *node) bool {
	return w.calm() && n.isReplica() && n.inSync && n.info.MasterLinkUp && m.state.Formed() &&
		!slices.ContainsFunc(w.sights, func(s *sight) bool { return s.peer.foreign })
}

func (m *Machine) helloFor(w *watch, to Node, command string) SayHello {
	master := m.Certain(&w.agreed)
	return SayHello{
		Node: to, Command: command, CurrentEpoch: m.state.Epoch,
		Master: w.name, Addr: m.Shown(master.Addr), ConfigEpoch: master.ConfigEpoch,
	}
}

// reviewPeer sends a sentinel the PING and hellos that are due.
func (m *Machine) reviewPeer(p *peer) {
	p.next = m.now.Add(idleDeadline)
	p.pingFrom = p.next
	if !p.up {
		return
	}
	s := m.strictest()
	every := m.slowPing(&s)
	p.next = earlier(p.next, m.ping(&p.health, p.node(), &s, every))
	if !p.inFlight {
		p.pingFrom = p.lastPing.Add(every - m.early(&s, every))
	}
	if m.now.Before(p.helloDue) {
		p.next = earlier(p.next, p.helloDue)
		return
	}
	p.helloDue = m.now.Add(m.timers.PublishPeriod)
	p.next = earlier(p.next, p.helloDue)
	for range min(len(m.watches), peerHellosMax) {
		m.do(m.helloFor(m.watches[p.greeted%len(m.watches)], p.node(), "PUBLISH"))
		p.greeted++
	}
}

func (p *peer) node() Node { return Node{Sentinel: p.id} }

// strictest returns settings with the shortest down-after of all masters: a link to a
// sentinel serves them all.
func (m *Machine) strictest() Settings {
	s := DefaultSettings(1)
	for _, w := range m.watches {
		s.DownAfter = min(s.DownAfter, w.settings().DownAfter)
		if crash := w.settings().CrashAfter(); s.CrashDownAfter == 0 || crash < s.CrashDownAfter {
			s.CrashDownAfter = crash
		}
	}
	return s
}

// linkUp notes that a link is usable, and uses it at once.
func (m *Machine) linkUp(ev LinkUp) {
	if ev.Node.IsSentinel() {
		if p := m.peer(ev.Node.Sentinel); p != nil {
			p.connected(m.now)
			m.reviewPeer(p)
			m.reviewSights(p)
			m.repeatReports(p)
		}
		return
	}
	if w, n := m.dataNode(ev.Node); n != nil {
		n.connected(m.now)
		n.asks, n.lastAsk = n.asks[:0], time.Time{} // INFO is due, after PING
		m.review(w)
	}
}

func (h *health) connected(now time.Time) {
	h.foundOut(now)
	h.up, h.everUp, h.changed = true, true, now
	h.inFlight, h.lastPing, h.helloDue = false, time.Time{}, now
}

func (m *Machine) linkDown(ev LinkDown) {
	if ev.Node.IsSentinel() {
		if p := m.peer(ev.Node.Sentinel); p != nil {
			p.disconnected(ev, m.now)
			m.reviewSights(p)
		}
		return
	}
	if w, n := m.dataNode(ev.Node); n != nil {
		n.disconnected(ev, m.now)
		n.asks = n.asks[:0]
		m.forgetSends(w, n)
		m.review(w)
	}
}

func (h *health) disconnected(ev LinkDown, now time.Time) {
	if h.up {
		h.up, h.changed = false, now
	}
	f := ev.Fault
	if f == FaultRefused {
		h.refusedAt = now
	}
	if f != FaultName {
		h.foundOut(now)
	}
	h.fault, h.inFlight, h.unnamed = f, false, ev.Unresolved || f == FaultName
	if h.unanswered.IsZero() {
		h.unanswered = now
	}
	if f != FaultClosed && f != FaultLost {
		h.denied = f == FaultAuth || f == FaultName || f == FaultCertificate
		h.certificate = ev.Certificate
	}
}

// foundOut begins to count silence if the host name has not resolved until now: nothing was sent to
// the instance before.
func (h *health) foundOut(now time.Time) {
	if h.fault == FaultName {
		h.fault, h.unanswered = FaultLost, now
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
			p.answered(m.now, ev.Reply)
			m.retryLogin(&p.health, ev)
			m.reviewPeer(p)
			m.reviewLost(p)
		}
		return
	}
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	n.answered(m.now, ev.Reply)
	m.retryLogin(&n.health, ev)
	if ev.Reply.valid() {
		n.killed = false
		w.reached = true
		if n == w.master {
			w.lostAt = time.Time{}
		}
	}
	if ev.Reply == ReplyPong {
		n.rebooted = false
	}
	if ev.Reply == ReplyBusy && !n.killed && !w.passive() && !m.now.Before(n.unanswered.Add(w.settings().DownAfter)) {
		n.killed = true
		m.send(n, PurposeScriptKill, false, []string{w.settings().Command("SCRIPT"), "KILL"})
		m.send(n, PurposeScriptKill, false, []string{w.settings().Command("FUNCTION"), "KILL"})
	}
	m.review(w)
}

// retryLogin opens a new connection now and then while the password is refused: AUTH is sent once
// for each connection, and the password may be right by now.
func (m *Machine) retryLogin(h *health, ev PingReply) {
	if ev.Reply == ReplyNoAuth && m.now.Sub(h.changed) >= loginRetry {
		h.changed = m.now
		m.do(Reconnect{Node: ev.Node})
	}
}

func (r Reply) valid() bool {
	return r == ReplyPong || r == ReplyLoading || r == ReplyMasterDown
}

func (h *health) answered(now time.Time, r Reply) {
	h.inFlight, h.lastReply, h.lastClass, h.certificate = false, now, r, ""
	h.denied = r.denies()
	if r.valid() {
		h.lastValid, h.unanswered, h.reopenGap = now, time.Time{}, 0
	}
}

func (r Reply) denies() bool { return r == ReplyNoAuth || r == ReplyNoPerm }

// judge decides who is subjectively down for the set of w.
func (m *Machine) judge(w *watch) {
	for _, n := range w.nodes {
		if n.probe {
			continue
		}
		down := m.silent(w, &n.health) || n == w.master && m.unfit(w, n) ||
			m.identify(w, n) == identityStranger // the server that was there is gone
		if !m.pronounce(w, &n.sdown, down) {
			continue
		}
		m.onNode(Warning, sdownEvent(n.sdown.down), w, n)
		if n == w.master && n.sdown.down {
			m.masterDown(w)
		}
	}
	for _, s := range w.sights {
		if m.pronounce(w, &s.sdown, m.silent(w, &s.peer.health)) {
			m.onSentinel(Warning, sdownEvent(s.sdown.down), w, s.peer)
		}
	}
}

func sdownEvent(down bool) string {
	if down {
		return "+sdown"
	}
	return "-sdown"
}

// pronounce records a verdict and reports whether it has changed. Nobody is pronounced down while
// this sentinel distrusts itself, or has not read all replies that have arrived.
func (m *Machine) pronounce(w *watch, v *verdict, down bool) bool {
	if !down {
		v.withheld = time.Time{}
	}
	if down == v.down {
		return false
	}
	if down {
		if v.withheld.IsZero() {
			v.withheld = m.now
		}
		if ok, again := m.mayJudge(v.withheld); !ok {
			w.wake(again)
			return false
		}
	}
	v.down, v.since = down, m.now
	return true
}

// silent reports whether an answer of h has been missing for too long. If one is missing, but not
// for so long, it makes sure that w is reviewed in time.
func (m *Machine) silent(w *watch, h *health) bool {
	since, tolerated := h.silence(w.settings())
	if since.IsZero() {
		return false
	}
	due := since.Add(tolerated)
	if !m.now.Before(due) {
		return true
	}
	if doubt := since.Add(tolerated / 2); m.now.Before(doubt) {
		w.wake(doubt)
		return false
	}
	w.wake(due)
	m.alertUntil = later(m.alertUntil, due)
	return false
}

// unfit reports whether a master that answers has to count as down: it says it is a
// replica, or restarted and does not get ready.
func (m *Machine) unfit(w *watch, n *node) bool {
	s := w.settings()
	if m.stale(w) || m.displaced(w) || m.loadsTooLong(w) || m.lacks(w, n) && !m.restores(w) || m.passedOver(w) || m.stuckAndReplaceable(w) {
		return true
	}
	if n.reported == RoleSlave && !w.passive() && (w.claim() == nil || n.sdown.down) {
		due := n.reportedAt.Add(s.DownAfter + 2*m.timers.InfoPeriod)
		if !m.now.Before(due) {
			return true
		}
		w.wake(due)
	}
	if n.rebooted && s.RebootDownAfter > 0 {
		due := n.rebootedAt.Add(s.RebootDownAfter)
		if !m.now.Before(due) {
			return true
		}
		w.wake(due)
	}
	return false
}

// masterDown prepares for what may follow: the offsets of the replicas are final
// only once the master is silent.
func (m *Machine) masterDown(w *watch) {
	w.reportDue = m.now
	for _, n := range w.nodes {
		if n.isReplica() {
			m.askInfo(w, n)
		}
	}
}

// abstains reports whether this sentinel cannot judge the master: it has never reached a node of
// the set, or all nodes refuse its password or permissions or have no address for it, or the master
// turns it away.
func (m *Machine) abstains(w *watch) bool {
	if !w.reached || m.turnedAway(w, w.master) {
		return true
	}
	for _, n := range w.nodes {
		if !n.probe && !n.denied {
			return false
		}
	}
	return true
}

// turnedAway reports whether n is down for a reason that lies in this sentinel's configuration: a
// password, a permission, the name of a command, a host name that never resolved, a TLS
// certificate. A server that answers with such an error is alive. Once it has not answered at all
// for down-after, it counts as silent.
func (m *Machine) turnedAway(w *watch, n *node) bool {
	if !n.up && n.fault == FaultName || n.certificate != "" {
		return true
	}
	if !n.lastClass.denies() && n.lastClass != ReplyUnknown {
		return false
	}
	_, tolerated := n.silence(w.settings())
	until := n.lastReply.Add(tolerated)
	if n.sdown.down && m.now.Before(until) {
		w.wake(until)
	}
	return m.now.Before(until)
}

// reviewLost reviews the masters for which p is down, since it has answered. The other masters are
// reviewed when they are due.
func (m *Machine) reviewLost(p *peer) {
	for _, w := range m.watches {
		if s := w.sight(p.id); s != nil && (s.sdown.down || s.contact.lost) {
			m.review(w)
		}
	}
}

// reviewSights reviews all masters that p watches as well.
func (m *Machine) reviewSights(p *peer) {
	for _, w := range m.watches {
		if w.sight(p.id) != nil {
			m.review(w)
		}
	}
}
