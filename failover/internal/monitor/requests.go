package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file holds the evidence about a client's request that blocks a server.

// killTime is how long SCRIPT KILL gets to end a request, which costs less than a failover or a restart.
const killTime = 500 * time.Millisecond

// Quarantine returns the quarantine of the replica set, which may be nil.
func (rs *ReplicaSet) Quarantine() *quarantine.State { return rs.Replicated().QuarantineOf(&rs.Agreed) }

// RunningRequest returns the request that the current heartbeat of n names, or nil.
func (rs *ReplicaSet) RunningRequest(n *Server) *info.RunningRequest {
	if b := rs.LastBeat(n); b != nil && b.Request.ID != "" {
		return &b.Request
	}
	return nil
}

// Allowance returns how long r may block a server before it is quarantined and, if possible, killed.
func (rs *ReplicaSet) Allowance(r *info.RunningRequest) time.Duration {
	return rs.Quarantine().Allowance(r, rs.Settings().DownAfter)
}

// IsExempt reports whether an operator has allowed r more time than down-after.
func (rs *ReplicaSet) IsExempt(r *info.RunningRequest) bool {
	return rs.Allowance(r) > rs.Settings().DownAfter
}

// StuckAfterRequest returns how long r may block a server before that counts as stuck.
func (rs *ReplicaSet) StuckAfterRequest(r *info.RunningRequest) time.Duration {
	if r.Killable {
		return rs.Allowance(r) + killTime
	}
	return rs.Allowance(r)
}

// suspectRequest returns the evidence against n while it names r. It counts from the start of the request,
// whereas polled counts from the next PING.
func (rs *ReplicaSet) suspectRequest(n *Server, r *info.RunningRequest, polled Suspicion) Suspicion {
	named := Suspicion{topology.VerdictBusy, n.beats.at.Add(-r.Elapsed), rs.StuckAfterRequest(r)}
	if rs.IsExempt(r) {
		return named
	}
	if r.Killable && polled.Verdict != topology.VerdictNone {
		polled.Wait += killTime
	}
	return firstDue(named, polled)
}

// excusedUntil returns [heartbeats.excusedUntil] as of the next heartbeat of n. PING is overdue during an exempt job
// or a script that is being killed. Without this, a late heartbeat or the end of that request would cause a failover.
func (rs *ReplicaSet) excusedUntil(n *Server, next *info.Beat) time.Time {
	r := &n.beats.last.Request
	named := r.ID != "" && next.RunID == n.beats.last.RunID
	if named && (rs.IsExempt(r) || (r.Killable && r.Nears(rs.Allowance(r)))) {
		return rs.Now()
	}
	return n.beats.excusedUntil
}

// Exited reports whether the process of n has ended, and no other has replaced it yet.
func (n *Server) Exited() bool { return n.exited() }
