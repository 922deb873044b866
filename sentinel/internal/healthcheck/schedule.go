package healthcheck

import (
	"hash/fnv"
	"time"
)

const (
	// Healthy servers share checksPerSecond, within these bounds on the interval per server.
	checksPerSecond          = 30
	MinInterval, maxInterval = 2 * time.Second, 20 * time.Second
	// Regular checks start in batches, because waking the process costs more than a check.
	checkBatchInterval = 500 * time.Millisecond
	// SuspectInterval applies after an abnormal check or PING. expeditedPerSecond bounds the extra
	// load when a fault such as a DNS outage affects thousands of servers.
	SuspectInterval    = time.Second
	expeditedPerSecond = 100
	// authRetryInterval applies after a failed AUTH. Servers count those, and the checks must not look
	// like a brute-force attack.
	authRetryInterval = 20 * time.Second
	// promptReply is the PING latency up to which a server is fast enough to complete a check. Above
	// it, a failed check only shows that the server or the network is slow.
	promptReply = Timeout / 10
	// A sentinel that was stalled within noisyPeriod is on a busy host, and cannot attribute a delay below
	// noisyReply to another process.
	noisyPeriod, noisyReply = 10 * time.Second, 400 * time.Millisecond
	// ReportTTL is how long a report to the peers is valid. It outlasts a few lost ones, which are repeated every
	// MinInterval.
	ReportTTL = 4 * MinInterval
)

// Schedule spreads the checks of all nodes over time. It is not safe for concurrent use.
type Schedule struct {
	Origin    time.Time // start of the first batch
	expedited checkBudget
}

func interval(nodes int) time.Duration {
	return min(max(time.Duration(nodes)*time.Second/checksPerSecond, MinInterval), maxInterval)
}

// Start schedules a node's first check. Its phase depends on key, which spreads the checks
// of many nodes without making simulations random. due is called on a timer's goroutine whenever a check is due.
func (s *Schedule) Start(v *Node, key string, nodes int, due func()) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key))
	delay := SuspectInterval + time.Duration(h.Sum64()%uint64(interval(nodes)))
	v.changedAt = time.Now()
	v.due = s.batchNear(time.Now().Add(delay))
	v.timer = time.AfterFunc(time.Until(v.due), due)
}

// Next schedules the regular check after the one that is due now.
func (s *Schedule) Next(v *Node, now time.Time, nodes int) {
	v.due = s.batchNear(now.Add(interval(nodes)))
	v.timer.Reset(time.Until(v.due))
}

// Stop ends the checks of a node.
func (s *Schedule) Stop(v *Node) {
	if v.timer != nil {
		v.timer.Stop()
	}
}

// batchNear returns the start of the batch of checks that is closest to t.
func (s *Schedule) batchNear(t time.Time) time.Time {
	return s.Origin.Add(t.Sub(s.Origin).Round(checkBatchInterval))
}

// Expedite moves the next check forward, so that it starts within d, if the budget allows.
func (s *Schedule) Expedite(v *Node, now time.Time, d time.Duration) {
	if due := now.Add(d); v.timer != nil && due.Before(v.due) && s.expedited.take(now) {
		v.due = due
		v.timer.Reset(d)
	}
}

// checkBudget counts the checks that were moved forward in the current second.
type checkBudget struct {
	since time.Time
	used  int
}

func (b *checkBudget) take(now time.Time) bool {
	if now.Sub(b.since) >= time.Second {
		*b = checkBudget{since: now}
	}
	b.used++
	return b.used <= expeditedPerSecond
}
