package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// UpdateSDown updates the SDOWN state of every node and peer of the set.
func (w *Watch) UpdateSDown() {
	for _, n := range w.Servers {
		if n.Probe {
			continue
		}
		if !w.setSDown(&n.SDown, w.countsAsDown(n)) {
			continue
		}
		w.ServerEvent(Warning, sdownEvent(n.SDown.Down), n)
		if n == w.Master && n.SDown.Down {
			w.onMasterSDown()
		}
	}
	for _, s := range w.PeerViews {
		if w.setSDown(&s.SDown, w.timedOut(&s.Peer.Link)) {
			w.sentinelEvent(Warning, sdownEvent(s.SDown.Down), s.Peer)
		}
	}
}

// countsAsDown is the SDOWN condition for a data server.
func (w *Watch) countsAsDown(n *Server) bool {
	switch {
	case w.timedOut(&n.Link):
	case n == w.Master && w.masterUnusable():
	case w.unreachableForClients(n):
	case w.Identify(n) == Foreign: // an unrelated server has taken over the address
	default:
		return false
	}
	return true
}

// masterUnusable reports whether the master counts as down even if it responds: its data is unfit, it is
// stuck in FAILOVER, it reports the replica role, or it is not ready after a restart.
func (w *Watch) masterUnusable() bool {
	if w.assessor.MustReplaceMaster() || w.stuckAndReplaceable() {
		return true
	}
	n, s := w.Master, w.Settings()
	demotedByFailover := w.Claim() != nil && !n.SDown.Down
	wrongRole := n.ReportedRole == info.RoleSlave && !w.ObserveOnly() && !demotedByFailover
	if wrongRole && w.expired(n.ReportedAt.Add(s.DownAfter+2*w.Timers().InfoPeriod)) {
		return true
	}
	return n.Rebooted && s.RebootDownAfter > 0 && w.expired(n.rebootedAt.Add(s.RebootDownAfter))
}

// expired reports whether the deadline has passed. If not, the replica set becomes due then.
func (w *Watch) expired(deadline time.Time) bool {
	if w.Now().Before(deadline) {
		w.WakeAt(deadline)
		return false
	}
	return true
}

func sdownEvent(down bool) string {
	if down {
		return "+sdown"
	}
	return "-sdown"
}

// setSDown updates v and reports whether it changed. Entering SDOWN is deferred after a local stall,
// and until all received replies are processed.
func (w *Watch) setSDown(v *SDown, down bool) bool {
	if !down {
		v.deferredSince = time.Time{}
	}
	if down == v.Down {
		return false
	}
	if down {
		if v.deferredSince.IsZero() {
			v.deferredSince = w.Now()
		}
		if ok, retryAt := w.mon.clock.MayTimeOut(v.deferredSince); !ok {
			w.WakeAt(retryAt)
			return false
		}
	}
	v.Down, v.Since = down, w.Now()
	return true
}

// timedOut reports whether a reply is overdue. If one is outstanding but not yet overdue, it schedules
// the next check.
func (w *Watch) timedOut(h *Link) bool {
	since, timeout := h.DownTimer(w.Settings())
	if since.IsZero() {
		return false
	}
	due := since.Add(timeout)
	if !w.Now().Before(due) {
		return true
	}
	if halfway := since.Add(timeout / 2); w.Now().Before(halfway) {
		w.WakeAt(halfway)
		return false
	}
	w.WakeAt(due)
	w.mon.clock.TickFastUntil(due)
	return false
}

// onMasterSDown schedules a report to the peers and refreshes the replicas' offsets, which are final
// only once the master is down. A crash timeout can be shorter than the PING interval, so it also pings
// the replicas, whose replies show that this sentinel is not the one that is partitioned.
func (w *Watch) onMasterSDown() {
	w.reportDue = w.Now()
	for _, n := range w.Servers {
		if !n.IsReplica() {
			continue
		}
		if w.RequestInfo(n); n.Up && !n.InFlight && n.LastValid.Before(w.Master.AwaitingSince) {
			w.WakeAt(w.mon.ping(&n.Link, n.ID, w.Settings(), 0))
		}
	}
}

// Abstains reports whether this sentinel must not vote on the master's state: it has never reached the
// replica set, or a configuration error keeps it from the master or from all nodes.
func (w *Watch) Abstains() bool {
	if !w.Reached || w.misconfigured(w.Master) {
		return true
	}
	for _, n := range w.Servers {
		if !n.Probe && !n.denied {
			return false
		}
	}
	return true
}

// misconfigured reports whether n appears down only because of a configuration error: a password, ACL,
// renamed command, unresolvable host name or TLS certificate. An error reply proves that the server is
// alive, but only for the down-after period.
func (w *Watch) misconfigured(n *Server) bool {
	ourResolverFails := !n.Up && n.Fault == FaultName && !w.replicasLostMaster()
	if ourResolverFails || n.Certificate != "" {
		return true
	}
	if !n.LastClass.IsAuthError() && n.LastClass != ReplyUnknown {
		return false
	}
	_, timeout := n.DownTimer(w.Settings())
	until := n.LastReply.Add(timeout)
	if n.SDown.Down && w.Now().Before(until) {
		w.WakeAt(until)
	}
	return w.Now().Before(until)
}
