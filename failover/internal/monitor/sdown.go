package monitor

import (
	"cmp"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// UpdateSDown updates the SDOWN state of every node and peer of the set.
func (w *Watch) UpdateSDown() {
	w.linkBackoff.observe(w.Claim(), w.Now())
	for _, n := range w.Servers {
		if n.Probe {
			continue
		}
		verdict := w.verdict(w.Suspect(n))
		changed := w.setSDown(&n.SDown, verdict != topology.VerdictNone || w.unfit(n))
		if n.SDown.Verdict = topology.VerdictNone; n.SDown.Down {
			n.SDown.Verdict = verdict
		}
		if !changed {
			continue
		}
		w.ServerEvent(Warning, sdownEvent(n.SDown.Down), n)
		if n == w.Master && n.SDown.Down {
			w.onMasterSDown()
		}
	}
	for _, s := range w.PeerViews {
		if w.setSDown(&s.SDown, w.verdict(w.suspectLink(&s.Peer.Link, &s.SDown)) != topology.VerdictNone) {
			w.sentinelEvent(Warning, sdownEvent(s.SDown.Down), s.Peer)
		}
	}
}

// unfit reports whether a data server counts as down even if it responds.
func (w *Watch) unfit(n *Server) bool {
	return n == w.Master && w.masterUnusable() || w.unreachableForClients(n) || w.Identify(n) == Foreign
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
		if !w.mayTimeOut(v.deferredSince) {
			return false
		}
	}
	v.Down, v.Since = down, w.Now()
	return true
}

// verdict returns the verdict of s if its wait has ended. Otherwise it schedules the next check.
func (w *Watch) verdict(s Suspicion) topology.Verdict {
	switch halfway := s.Since.Add(s.Wait / 2); {
	case s.Verdict == topology.VerdictNone:
	case !w.Now().Before(s.Due()):
		return s.Verdict
	case w.Now().Before(halfway):
		w.WakeAt(halfway)
	default:
		w.WakeAt(s.Due())
		w.mon.clock.TickFastUntil(s.Due())
	}
	return topology.VerdictNone
}

// onMasterSDown schedules a report to the peers and refreshes the replicas' offsets, which are final
// only once the master is down. The wait can be shorter than the PING interval, so it also pings
// the replicas, whose replies show that this sentinel is not the one that is partitioned.
func (w *Watch) onMasterSDown() {
	w.reportDue = w.Now()
	if n := w.Master; n.SDown.Verdict == topology.VerdictSilent {
		// Leave the link as down-after would have: awaiting a reply, and without INFO that counts as live.
		n.beats.foundSilent = !w.partitionedSince(n.lastHeard())
		if n.AwaitingSince.IsZero() {
			n.AwaitingSince = n.lastHeard()
		}
		w.mon.host.Reconnect(n.ID)
	}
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
	until := n.LastReply.Add(cmp.Or(w.suspectLink(&n.Link, &n.SDown).Wait, w.Settings().DownAfter))
	if n.SDown.Down && w.Now().Before(until) {
		w.WakeAt(until)
	}
	return w.Now().Before(until)
}
