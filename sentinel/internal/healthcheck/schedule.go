package healthcheck

import (
	"hash/fnv"
	"time"

	"github.com/vedette-ha/vedette/internal/probe"
)

const (
	// Healthy servers share checksPerSecond, within these bounds on the interval per server.
	checksPerSecond          = 30
	MinInterval, maxInterval = 2 * time.Second, 20 * time.Second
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

// Interval returns the time between the regular checks of each of that many nodes.
func Interval(nodes int) time.Duration {
	return min(max(time.Duration(nodes)*time.Second/checksPerSecond, MinInterval), maxInterval)
}

// Start schedules a node's first check. Its phase depends on key, which spreads the checks
// of many nodes without making simulations random. due is called on a timer's goroutine whenever a check is due.
func (v *Node) Start(p *probe.Prober, key string, nodes int, due func()) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key))
	v.changedAt = time.Now()
	v.Timer = p.AfterFunc(probe.SuspectInterval+time.Duration(h.Sum64()%uint64(Interval(nodes))), due)
}
