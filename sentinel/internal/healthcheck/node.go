package healthcheck

import (
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Node is the measurement state of one node. The zero value is ready. It is not safe for concurrent use.
type Node struct {
	tracker diagnosis.ServiceTracker

	pingSent    time.Time // when the oldest PING without a reply was sent, on any connection; or zero
	lateReplyAt time.Time // when a reply last took longer than promptReply
	retransmits uint32    // the link's count at the last slow reply
	linkedAt    time.Time // when the link last came up
	changedAt   time.Time // when the node was added, or last began or ceased to be responsive

	commands *commandSample // nil unless a Redis server has been slow

	Timer     *probe.Timer // of the next check; nil for a sentinel
	checks    int
	checking  bool
	checkedAt time.Time // when the last check began
	notBefore time.Time // backoff after a failed AUTH
	lockedOut string    // the authentication error of the last check, or ""
}

// steadyAfter is how long a node must have been responsive, or not, for sentinels to compare their views of
// it. It outlasts the reports from before a change.
const steadyAfter = ReportTTL + MinInterval

// Steady reports whether the node has been responsive, or not, for steadyAfter.
func (v *Node) Steady(now time.Time) bool { return now.Sub(v.changedAt) >= steadyAfter }

// LinkUp notes a new link, which has authenticated afresh.
func (v *Node) LinkUp(now time.Time) {
	v.linkedAt, v.lockedOut, v.notBefore = now, "", time.Time{}
}

// LinkDown notes the end of the established link. A PING stays outstanding only if the sentinel itself
// gave up waiting for it.
func (v *Node) LinkDown(fault failover.Fault) {
	v.tracker.Disconnected()
	if v.retransmits = 0; fault != failover.FaultClosed && fault != failover.FaultTimeout {
		v.pingSent = time.Time{}
	}
}

// ResponsivenessChanged notes that the node has begun or ceased to be responsive.
func (v *Node) ResponsivenessChanged(now time.Time) { v.changedAt = now }

// Restarted gives a new process a clean record.
func (v *Node) Restarted() { v.tracker = diagnosis.ServiceTracker{} }

// Service returns the measurements.
func (v *Node) Service(now time.Time) topology.Service { return v.tracker.Service(now) }

// LinkedAt returns when the link last came up.
func (v *Node) LinkedAt() time.Time { return v.linkedAt }

// LockedOut returns the authentication error of the last check, or "".
func (v *Node) LockedOut() string { return v.lockedOut }

// Begin returns a check to run and pass to Finish, or nil while one is running or after a recent failed AUTH.
func (v *Node) Begin(now time.Time) *Check {
	if v.checking || now.Before(v.notBefore) {
		return nil
	}
	v.checking, v.checks = true, v.checks+1
	return &Check{number: v.checks}
}

// LinkState describes the established link at the end of a check.
type LinkState struct {
	Responsive  bool
	RunID       string
	InfoAt      time.Time // when RunID was read
	Stalled     bool      // this sentinel was stalled during the check
	Retransmits func() uint32
}

// Verdict is the judgment of a check.
type Verdict struct {
	Result     failover.CheckResult
	Conclusive bool // the check has been recorded
	Suspect    bool // the next check should follow soon
}

// Finish judges and records a check that has run.
func (v *Node) Finish(c *Check, now time.Time, l LinkState) (verdict Verdict) {
	sinceLast := min(c.Began.Sub(v.checkedAt), MinInterval)
	v.checking, v.checkedAt = false, c.Began
	if !l.Responsive || v.linkedAt.After(c.Began) || l.InfoAt.Before(v.linkedAt) {
		return Verdict{} // the process may have been replaced meanwhile
	}
	if c.Err == nil {
		v.lockedOut = c.lockedOut
	}
	if c.authFailed {
		v.notBefore = now.Add(authRetryInterval - MinInterval)
	}
	r := c.result(l.RunID)
	if r.Failure == nil && r.Reached == nil {
		verdict.Result = failover.CheckServed
		r.Overtook = !v.pingSent.IsZero() && c.Began.Sub(v.pingSent) > promptReply && l.Retransmits() == 0
	} else if c.unanswered() {
		verdict.Result = failover.CheckUnanswered
	}
	if r.Excused = l.Stalled || v.wasLateSince(c.Began, now); r.Excused && r.Failure != nil {
		return Verdict{Suspect: true}
	}
	verdict.Conclusive, verdict.Suspect = true, v.tracker.AddCheck(now, r, sinceLast)
	return verdict
}

// wasLateSince reports whether the established link has been slow at any time since t.
func (v *Node) wasLateSince(t, now time.Time) bool {
	return v.lateReplyAt.After(t) || !v.pingSent.IsZero() && now.Sub(v.pingSent) > promptReply
}

// SentPing notes that a PING was sent.
func (v *Node) SentPing(now time.Time) {
	if v.pingSent.IsZero() {
		v.pingSent = now
	}
}

// TakePing returns when the oldest PING without a reply was sent, or zero, and marks it as replied to.
func (v *Node) TakePing() (sent time.Time) {
	sent, v.pingSent = v.pingSent, time.Time{}
	return sent
}

// RecordPing records the latency of a PING, and calls onSlow for the cause of a slow one. It records nothing and
// returns false if a stall of this sentinel may explain the delay.
func (v *Node) RecordPing(sent, now time.Time, stalledSince func(time.Time) bool, onSlow func() (cause string)) bool {
	took, cause := now.Sub(sent), ""
	if took > promptReply {
		v.lateReplyAt = now
	}
	if v.tracker.SlowReply(took) {
		if stalledSince(sent) || took < noisyReply && stalledSince(sent.Add(-noisyPeriod)) {
			return false
		}
		cause = onSlow()
	}
	v.tracker.AddReply(now, took, cause)
	return true
}

// NetworkCause reports whether the network explains a slow reply. A host acknowledges segments
// even while the process on it is stalled.
func (v *Node) NetworkCause(rtt time.Duration, retransmits uint32, took time.Duration) string {
	before := v.retransmits
	switch v.retransmits = retransmits; {
	case rtt >= took/2:
		return topology.CauseDelay
	case retransmits > before:
		return topology.CauseLoss
	}
	return ""
}

// commandSample is the last INFO commandstats of a Redis server, and the cause of delays that it showed.
type commandSample struct {
	askedAt, at time.Time
	stats       info.CommandStats
	cause       string
}

// CommandCause returns the command that has recently blocked a Redis server, or "". If refresh is true, the caller
// sends INFO commandstats.
func (v *Node) CommandCause(now time.Time) (cause string, refresh bool) {
	if v.commands == nil || now.Sub(v.commands.askedAt) > info.DelayWindow {
		v.commands = &commandSample{}
	}
	if refresh = now.Sub(v.commands.askedAt) >= probe.SuspectInterval; refresh {
		v.commands.askedAt = now
	}
	return v.commands.cause, refresh
}

// RecordCommandStats takes the reply that CommandCause asked for.
func (v *Node) RecordCommandStats(now time.Time, text string) {
	c := v.commands
	stats := info.ParseCommandStats(text)
	if c.stats != nil {
		c.cause = stats.Blame(c.stats, now.Sub(c.at))
	}
	c.at, c.stats = now, stats
}
