package diagnosis

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Check is the result of resolving a server's name, connecting, authenticating and reading INFO.
type Check struct {
	Took    time.Duration
	Slowest string                 // the stage that took longest
	Failure *topology.CheckFailure // nil on success
	Reached *topology.Responder    // set if an unexpected process replied
	// Overtook is set if the check succeeded while an earlier PING on the link was still unanswered.
	Overtook bool
	// Excused is set if a slow PING or a stall of the sentinel accounts for Took.
	Excused bool
}

const (
	// slowReply is how much longer than usual a PING must take to be slow.
	slowReply = 100 * time.Millisecond
	// maxUsualLatency bounds what is usual, so that it covers sentinels in another region but not a path
	// that was impaired from the start.
	maxUsualLatency = 150 * time.Millisecond
	// slowConnect is the threshold for a check, on top of connectRoundTrips for TCP, TLS and commands.
	slowConnect       = 500 * time.Millisecond
	connectRoundTrips = 4
	// checksToReport is how many checks must agree on a failure or on a wrong responder.
	checksToReport = 2
	// checksToForget is how many checks without a symptom end it. Some are intermittent: checks rotate
	// through a name's addresses, of which only one may be wrong.
	checksToForget = 4
)

// symptom counts the recent checks that showed something.
type symptom struct{ count, checksSince int }

func (s *symptom) add(seen bool) {
	if s.checksSince++; seen {
		s.count, s.checksSince = s.count+1, 0
	} else if s.checksSince >= checksToForget {
		s.count = 0
	}
}

// ServiceTracker keeps the bounded history behind a [topology.Service]. The zero value is ready to use.
type ServiceTracker struct {
	latency, connectTime time.Duration
	fastest              time.Duration // lowest PING latency
	lastReply            time.Time     // zero before the first one
	replies, connects    info.DelayLog

	failures int // consecutive failed checks
	failure  *topology.CheckFailure

	wrong, overtaking symptom
	reached           *topology.Responder // the last wrong responder
}

// SlowReply reports whether a PING that took this long is slow.
func (t *ServiceTracker) SlowReply(took time.Duration) bool { return took >= slowReply+t.usual() }

func (t *ServiceTracker) usual() time.Duration {
	if t.lastReply.IsZero() {
		return maxUsualLatency
	}
	return min(t.fastest, maxUsualLatency)
}

// AddReply records the reply to a PING. cause is CauseLoss, CauseDelay, a command as in [info.Delays], or empty.
func (t *ServiceTracker) AddReply(at time.Time, took time.Duration, cause string) {
	if t.lastReply.IsZero() {
		t.fastest, t.lastReply = took, at
	}
	if t.SlowReply(took) {
		t.replies.Add(info.Delay{End: at, Took: took, Covers: at.Sub(t.lastReply), Cause: cause})
	}
	t.latency, t.fastest, t.lastReply = took, min(t.fastest, took), at
}

// AddCheck records a connection check that stands for the given interval. It reports whether a recent
// check was abnormal.
func (t *ServiceTracker) AddCheck(at time.Time, c Check, interval time.Duration) (abnormal bool) {
	slow := c.Failure != nil || !c.Excused && c.Took >= slowConnect+connectRoundTrips*t.usual()
	if slow {
		t.connects.Add(info.Delay{End: at, Took: c.Took, Covers: interval, Cause: c.Slowest})
	}
	if t.failure = c.Failure; c.Failure != nil {
		t.failures++
		return true
	}
	if t.failures >= 2*checksToReport && !slow {
		t.connects = info.DelayLog{} // the failures were an outage, and it is over
	}
	t.failures, t.connectTime = 0, c.Took
	t.overtaking.add(c.Overtook)
	if t.wrong.add(c.Reached != nil); c.Reached != nil {
		t.reached = c.Reached
	}
	return t.connects.Summary(at).Count > 0 || t.wrong.count > 0 || t.overtaking.count > 0
}

// Disconnected discards the failed checks, which only count while the established link works.
func (t *ServiceTracker) Disconnected() { t.failures, t.wrong = 0, symptom{} }

// Service summarizes the history.
func (t *ServiceTracker) Service(now time.Time) topology.Service {
	s := topology.Service{Latency: t.latency, ConnectTime: t.connectTime, SlowReplies: t.replies.Summary(now), SlowConnects: t.connects.Summary(now)}
	if t.failures >= checksToReport {
		s.Failure = t.failure
	}
	s.LinkBlocked = t.overtaking.count >= checksToReport
	if t.wrong.count >= checksToReport {
		s.Reached = t.reached
	}
	return s
}
