package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// PING on an established link does not show whether clients can connect. The caller therefore checks
// each server on a new connection every few seconds. A server that fails these checks for down-after is
// subjectively down, provided that the evidence rules out this sentinel as the cause.

// CheckResult classifies a check on a new connection.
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

// ConnectionChecked records the result of a check. It reports whether that may change any SDOWN state.
func (w *Watch) ConnectionChecked(n *Server, result CheckResult) bool {
	switch {
	case result == CheckServed:
		n.checks = connectionChecks{servedAt: w.Now()}
	case result == CheckInconclusive:
		n.checks = connectionChecks{}
	case n.Up:
		w.recordFailedCheck(n)
	}
	return slices.ContainsFunc(w.Servers, func(n *Server) bool { return n.checks.failing || n.SDown.Down })
}

func (w *Watch) recordFailedCheck(n *Server) {
	c := &n.checks
	if c.failures++; c.failures == 1 {
		c.servedAt, c.firstFailed = time.Time{}, w.Now()
	}
	// INFO from after the first failure proves that the process is alive, and shows the states in which
	// it makes new clients wait on purpose.
	c.failing = c.failures >= minFailedChecks && w.Now().Sub(c.firstFailed) >= w.Settings().DownAfter && !n.InfoSentAt.Before(c.firstFailed)
	if n.Info.PausedAll || n.Info.Loading {
		*c = connectionChecks{}
	}
	w.RequestInfo(n)
}

// forgetFailedChecks runs on a valid PING reply. A reply on a link opened after the first failure proves
// that n accepts connections again.
func (n *Server) forgetFailedChecks() {
	if n.checks.failures > 0 && n.ChangedAt.After(n.checks.firstFailed) {
		n.checks = connectionChecks{}
	}
}

// unreachableForClients reports whether n counts as down because it accepts no new connections. Another
// server must have accepted one meanwhile. That clears this sentinel's own host, and for a master it
// shows that a failover would help.
func (w *Watch) unreachableForClients(n *Server) bool {
	return n.checks.failing && slices.ContainsFunc(w.Servers, func(o *Server) bool {
		served := !o.Probe && o.Up && o.checks.servedAt.After(n.checks.firstFailed) && !w.IsAlias(o)
		return served && (n != w.Master || w.assessor.AllowedByConfig(o))
	})
}

// ServesOldClients reports whether n accepts no new connections but still responds on existing ones. As
// a master it still acknowledges writes, so a failover must pause them first.
func (n *Server) ServesOldClients() bool {
	return n.checks.failing && n.Up && n.LastTrouble == topology.TroubleNoConnections
}
