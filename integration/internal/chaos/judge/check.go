package judge

import (
	"fmt"
	"slices"
	"time"
)

// The names of violations.
const (
	LostWrite      = "lost-write"
	AvoidableLoss  = "avoidable-loss"
	UnreportedLoss = "unreported-loss"
	FalseHealthy   = "false-healthy"
	NoRecovery     = "no-recovery"
)

const (
	// RecoveryLimit is the time allowed from healing to complete recovery. See also [Round.RecoveryLimit].
	RecoveryLimit = 30 * time.Second
	// tiltPeriod is how long a sentinel that has stalled does not fail over asynchronous replication.
	tiltPeriod = 30 * time.Second
	// TimeFormat is the layout of times in reports.
	TimeFormat = "15:04:05.000"

	// How soon after vedette status says HEALTHY a write must succeed, and the servers must converge.
	// The limits allow for a failover that is about to begin, and for a replication link in TCP's
	// retransmission backoff.
	healthyWriteLimit    = 5 * time.Second
	healthyConvergeLimit = 15 * time.Second
)

// A Violation is a broken invariant.
type Violation struct{ Name, Detail string }

// Check returns the violations of the round, at most one for each invariant.
func (r *Round) Check() []Violation {
	return slices.DeleteFunc([]Violation{
		{LostWrite, r.lostWrite()},
		{AvoidableLoss, r.avoidableLoss()},
		{UnreportedLoss, r.unreportedLoss()},
		{KeyReturned, r.keyReturned()},
		{FalseHealthy, r.falseHealthy()},
		{NoRecovery, r.noRecovery()},
	}, func(v Violation) bool { return v.Detail == "" })
}

// Lost returns the acknowledged writes that are missing after recovery.
func (r *Round) Lost() (lost []Write) {
	for _, w := range r.Writes {
		if r.Final != nil && !r.Final.Has(w.Key) {
			lost = append(lost, w)
		}
	}
	return lost
}

// LossReported reports whether a history record created or updated in this round reports data loss.
func (r *Round) LossReported() bool {
	return slices.ContainsFunc(r.HistoryAfter, func(rec Record) bool {
		return rec.Switched != 0 && (rec.LostBytes > 0 || rec.LostBytes == -1) && !slices.Contains(r.HistoryBefore, rec)
	})
}

func describe(lost []Write) string {
	w := lost[0]
	return fmt.Sprintf("%d acknowledged writes lost, first key %d (sent to %s at %s)", len(lost), w.Key, w.Server, w.Sent.Format(TimeFormat))
}

func (r *Round) lostWrite() string {
	lost := slices.DeleteFunc(r.Lost(), r.Forfeit.covers)
	if r.NoLoss && !r.LossAccepted && len(lost) > 0 {
		return describe(lost)
	}
	return ""
}

func (r *Round) avoidableLoss() string {
	lost := slices.DeleteFunc(r.Lost(), func(w Write) bool { return r.NoLoss || r.survivalReason(w) == "" })
	if len(lost) == 0 {
		return ""
	}
	return describe(lost) + ": " + r.survivalReason(lost[0])
}

func (r *Round) unreportedLoss() string {
	if lost := r.Lost(); len(lost) > 0 && !r.LossReported() {
		return describe(lost) + ": no new or updated record in SENTINEL HISTORY reports a loss"
	}
	return ""
}

func (r *Round) falseHealthy() string {
	for i, p := range r.Probes {
		switch at := p.At.Format(TimeFormat); {
		case !p.Healthy:
		case failsUntil(r.Probes[i:], p.At.Add(healthyWriteLimit), func(q Probe) bool { return q.Writable }):
			return fmt.Sprintf("HEALTHY at %s, but no new client could write for %v", at, healthyWriteLimit)
		case failsUntil(r.Probes[i:], p.At.Add(healthyConvergeLimit), func(q Probe) bool { return q.Converged }):
			return fmt.Sprintf("HEALTHY at %s, but the digests differed for %v", at, healthyConvergeLimit)
		}
	}
	return ""
}

// failsUntil reports whether all probes failed, up to and including one after the deadline.
func failsUntil(probes []Probe, deadline time.Time, ok func(Probe) bool) bool {
	i := slices.IndexFunc(probes, func(p Probe) bool { return ok(p) || p.At.After(deadline) })
	return i >= 0 && !ok(probes[i])
}

// RecoveryLimit returns the time allowed from healing to complete recovery. With asynchronous replication,
// the sentinels wait out TILT, and may wait for a server or retry a failover as failover-timeout allows.
func (r *Round) RecoveryLimit() time.Duration {
	if r.NoLoss {
		return RecoveryLimit
	}
	limit := max(RecoveryLimit, 2*r.FailoverTimeout)
	if slices.ContainsFunc(r.Probes, func(p Probe) bool { return p.Tilt }) {
		limit += tiltPeriod
	}
	return limit
}

func (r *Round) noRecovery() string {
	limit := r.RecoveryLimit()
	for _, p := range r.Probes {
		if p.Pending != "" && p.At.Sub(r.Healed) > limit {
			return fmt.Sprintf("%v after healing: %s", limit, p.Pending)
		}
	}
	return ""
}
