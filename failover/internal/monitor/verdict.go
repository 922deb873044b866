package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file is the detection rule: it answers "has this server failed, and how?". The better the evidence,
// the shorter the wait:
//
//	exited        its connection broke, and a new one is refused       crash-down-after-milliseconds
//	silent        neither we nor its in-sync replicas hear the master  silent-down-after-milliseconds
//	isolated      we hear the master, but its replicas do not          1.5 times that
//	              or none receives its stream (degraded.go)            up to 3 times that
//	disk          the master waits for its disk; a replica's works     disk-down-after-milliseconds
//	disk-error    the master's writes fail; a replica's disk works     silent-down-after-milliseconds
//	busy          heartbeats or -BUSY, but no valid reply to PING      down-after-milliseconds
//	              or heartbeats name a long request (requests.go)      the same, or its exemption
//	unresponsive  no valid reply to PING                               down-after-milliseconds
//
// A pause that the master's last heartbeat has announced is added to the waits for silent and isolated.
//
// The rule decides only when to fail over. Package promotion decides whether that is safe. The evidence
// from heartbeats is in heartbeats.go.

// Suspicion is evidence of a failure. The server is SDOWN once the evidence has lasted for Wait. The zero
// value means that there is none.
type Suspicion struct {
	Verdict topology.Verdict
	Since   time.Time
	Wait    time.Duration
}

// Due returns when the wait ends.
func (s Suspicion) Due() time.Time { return s.Since.Add(s.Wait) }

// Suspect returns the evidence against n whose wait ends first.
func (rs *ReplicaSet) Suspect(n *Server) Suspicion {
	polled := rs.suspectLink(&n.Link, &n.SDown)
	if polled.Verdict == topology.VerdictExited {
		return polled // an operator may have allowed time for a restart
	}
	if polled.Verdict != topology.VerdictNone && !n.SDown.Down {
		polled.Since = clock.Later(polled.Since, n.beats.excusedUntil)
	}
	if polled.Verdict == topology.VerdictUnresponsive && rs.beating(n) && n.beats.last.Busy > 0 {
		polled.Verdict = topology.VerdictBusy
	}
	if r := rs.RunningRequest(n); r != nil {
		polled = rs.suspectRequest(n, r, polled)
	}
	return firstDue(rs.suspectHeartbeats(n), polled)
}

// firstDue returns the evidence whose wait ends first, or a on a tie.
func firstDue(a, b Suspicion) Suspicion {
	if a.Verdict != topology.VerdictNone && (b.Verdict == topology.VerdictNone || !b.Due().Before(a.Due())) {
		return a
	}
	return b
}

// suspectLink is the part of the rule that needs only PING. It applies to every server and sentinel.
func (rs *ReplicaSet) suspectLink(h *Link, current *SDown) Suspicion {
	s, since := rs.Settings(), h.AwaitingSince
	if !current.Down { // a stall restarts a wait, but refutes no verdict
		since = clock.Later(since, rs.evidenceValidSince())
	}
	switch {
	case h.AwaitingSince.IsZero():
		return Suspicion{}
	case h.exited():
		return Suspicion{topology.VerdictExited, since, s.CrashAfter()}
	case h.LastClass == ReplyBusy: // up to twice the timeout, to give SCRIPT KILL a chance
		return Suspicion{topology.VerdictBusy, since, s.DownAfter + min(s.DownAfter, max(h.LastReply.Sub(since), 0))}
	}
	return Suspicion{topology.VerdictUnresponsive, since, s.DownAfter}
}

// suspectHeartbeats is the part of the rule that fast-detection adds.
func (rs *ReplicaSet) suspectHeartbeats(n *Server) Suspicion {
	s := rs.Settings()
	wait := min(rs.SilentWait()+min(n.beats.last.MayPause, s.DownAfter), s.DownAfter)
	var unheard Suspicion
	switch {
	case n.stillSilent():
		// The failover takes the witnesses away, so only the server itself can refute this verdict.
		return Suspicion{topology.VerdictSilent, n.SDown.Since.Add(-wait), wait}
	case n != rs.Master, !rs.fastVerdictsAllowed(), !n.beats.subscribed():
		return Suspicion{}
	case !rs.beating(n):
		if rs.replicasHearNothing(wait - 2*beatInterval) {
			unheard = Suspicion{topology.VerdictSilent, rs.silentSince(n), wait}
		}
	case n.beats.last.DiskWait >= s.DiskAfter() && rs.replicaDiskWorks():
		return Suspicion{topology.VerdictDisk, n.beats.at.Add(-n.beats.last.DiskWait), s.DiskAfter()}
	case !n.beats.failingSince.IsZero() && rs.replicaDiskWorks():
		return Suspicion{topology.VerdictDiskError, n.beats.failingSince, s.SilentAfter()}
	default:
		if since, isolated := rs.isolatedSince(); isolated {
			// The longer wait lets the replicas try a new connection first.
			unheard = Suspicion{topology.VerdictIsolated, since, min(wait*3/2, s.DownAfter)}
		}
	}
	return firstDue(unheard, degradedLink{rs}.suspect(wait))
}

// exited reports whether the instance's process has ended: it was seen running, its connection broke, and
// a new one is refused. A refusal alone may come from a host that is still starting, or from a firewall.
func (h *Link) exited() bool {
	return !h.Up && h.Fault == FaultRefused && h.EverReplied && !h.closedByUs
}

// stillSilent reports whether n was found silent, and has not been heard since.
func (n *Server) stillSilent() bool {
	return n.SDown.Verdict == topology.VerdictSilent && n.lastHeard().Before(n.SDown.Since)
}

// fastVerdictsAllowed reports whether the settings and the other sentinels permit verdicts from heartbeats.
func (rs *ReplicaSet) fastVerdictsAllowed() bool { return rs.whyNoFastVerdicts() == "" }

// replicasHearNothing reports whether a witness can be reached, and none of those has heard the master
// within the given time. One that cannot tell counts as hearing it.
func (rs *ReplicaSet) replicasHearNothing(within time.Duration) (confirmed bool) {
	for _, n := range rs.Servers {
		switch {
		case !rs.isWitness(n), !rs.beating(n) && !n.respondsWithoutBeats():
		case rs.masterSilence(n) < max(within, beatInterval):
			return false
		default:
			confirmed = true
		}
	}
	return confirmed
}

// replicaDiskWorks reports whether a witness could store the writes that the master cannot.
func (rs *ReplicaSet) replicaDiskWorks() bool {
	for _, n := range rs.Servers {
		b := &n.beats.last
		if rs.isWitness(n) && rs.beating(n) && b.WriteFault == info.WriteOK && b.DiskWait < rs.Settings().DiskAfter()/2 {
			return true
		}
	}
	return false
}

// isolatedSince reports whether the master has lost so many replicas that it can acknowledge no write,
// while those replicas are enough to do so without it. Outside no-loss mode, or if availability is
// preferred, such a master keeps serving.
func (rs *ReplicaSet) isolatedSince() (since time.Time, isolated bool) {
	since = rs.evidenceValidSince()
	lost, remaining, candidate := 0, 0, false
	for _, n := range rs.Servers {
		switch {
		case !n.IsReplica() || n.SDown.Down || rs.IsAlias(n) || n.IsAsyncStandby(rs.Settings()):
		case rs.masterSilence(n) >= maxBeatAge:
			lost++
			since = clock.Later(since, rs.lostMasterSince(n))
			candidate = candidate || rs.isWitness(n)
		case rs.cannotReachMaster(n):
			lost++ // the cause may be its own, such as a wrong password, so it does not count as a candidate
		default:
			remaining++
		}
	}
	needed := rs.Settings().Copies()
	return since, rs.Agreed.FailoverIsLossless() && 1+remaining < needed && lost >= needed && candidate
}

// isWitness reports whether n is a replica that a failover could promote for its data: an in-sync member
// in no-loss mode, and otherwise any replica of the master.
func (rs *ReplicaSet) isWitness(n *Server) bool {
	if !n.IsReplica() || rs.IsAlias(n) {
		return false
	}
	if rs.Agreed.NoLossEnforced() {
		return rs.Agreed.Safety.Has(n.Info.NoLoss.Copy)
	}
	return rs.FollowsMaster(n)
}
