package failover

import (
	"slices"
	"time"
)

// PING on an established link does not show whether clients can connect. The caller therefore checks
// each server on a new connection every few seconds. A server that fails these checks for down-after is
// subjectively down, provided that the evidence rules out this sentinel as the cause.

// ConnectionChecked is the result of checking a data node on a new connection. The caller omits it if a
// failure could be due to a stall of the node or of the sentinel.
type ConnectionChecked struct {
	At     time.Time
	Node   Node
	Result CheckResult
}

func (e ConnectionChecked) when() time.Time { return e.At }

// CheckResult classifies a [ConnectionChecked].
type CheckResult int

// CheckResult values.
const (
	// CheckInconclusive covers failures that a failover would not fix, such as a wrong password,
	// maxclients, a certificate, DNS, or the sentinel's own resources.
	CheckInconclusive CheckResult = iota
	CheckServed                   // the expected process replied
	CheckUnanswered               // the connection was refused or timed out before any reply
)

// minFailedChecks keeps a short down-after from acting on one lost SYN.
const minFailedChecks = 3

// connectionChecks is the state of a node's recent checks.
type connectionChecks struct {
	servedAt    time.Time // last successful check; zero if one has failed since
	failures    int       // consecutive unanswered checks
	firstFailed time.Time
	failing     bool // the failures have lasted for down-after
}

func (m *Machine) connectionChecked(ev ConnectionChecked) {
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	switch c := &n.checks; {
	case ev.Result == CheckServed:
		*c = connectionChecks{servedAt: m.now}
	case ev.Result == CheckInconclusive:
		*c = connectionChecks{}
	case n.up:
		m.recordFailedCheck(w, n)
	}
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return n.checks.failing || n.sdown.down }) {
		m.reconcile(w)
	}
}

func (m *Machine) recordFailedCheck(w *watch, n *node) {
	c := &n.checks
	if c.failures++; c.failures == 1 {
		c.servedAt, c.firstFailed = time.Time{}, m.now
	}
	// INFO from after the first failure proves that the process is alive, and shows the states in which
	// it makes new clients wait on purpose.
	c.failing = c.failures >= minFailedChecks && m.now.Sub(c.firstFailed) >= w.settings().DownAfter && !n.infoSentAt.Before(c.firstFailed)
	if n.info.PausedAll || n.info.Loading {
		*c = connectionChecks{}
	}
	m.requestInfo(w, n)
}

// forgetFailedChecks runs on a valid PING reply. A reply on a link opened after the first failure proves
// that n accepts connections again.
func (n *node) forgetFailedChecks() {
	if n.checks.failures > 0 && n.changed.After(n.checks.firstFailed) {
		n.checks = connectionChecks{}
	}
}

// unreachableForClients reports whether n counts as down because it accepts no new connections. Another
// server must have accepted one meanwhile. That clears this sentinel's own host, and for a master it
// shows that a failover would help.
func (w *watch) unreachableForClients(n *node) bool {
	return n.checks.failing && slices.ContainsFunc(w.nodes, func(o *node) bool {
		return !o.probe && o.up && o.checks.servedAt.After(n.checks.firstFailed) && !w.isAlias(o) && (n != w.master || w.mayPromote(o))
	})
}

// servesOldClients reports whether n accepts no new connections but still responds on existing ones. As
// a master it still acknowledges writes, so a failover must pause them first.
func (n *node) servesOldClients() bool {
	return n.checks.failing && n.up && n.lastTrouble == TroubleNoConnections
}

// StalledSince reports whether this process was stalled at or after t, so that the time that has passed
// since then says nothing about other processes.
func (m *Machine) StalledSince(t time.Time) bool { return m.stallGraceUntil.After(t) }
