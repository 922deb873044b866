package peers

import (
	"slices"
	"strings"
	"time"
)

// Sentinels exchange their wall-clock time in handshakes. Timestamps in the Raft log use the median
// clock ("cluster time"), so one wrong clock neither extends nor shortens a delay. Skewed clocks are
// reported in Status.

// clockSkewTolerance is the clock difference that is ignored, to allow for handshake latency.
const clockSkewTolerance = time.Second

// wallNow returns the local wall-clock time in Unix milliseconds.
func (t *Table) wallNow() int64 { return t.cfg.Wall(time.Now()).UnixMilli() }

// clockAheadLocked returns how far the local clock is ahead of cluster time, or 0 if it is within
// clockSkewTolerance. The caller holds mu.
func (t *Table) clockAheadLocked() time.Duration {
	offsets := []time.Duration{0} // relative to the local clock
	for _, p := range t.peers {
		if t.repliedRecently(p) && p.handshake.Clock != 0 {
			offsets = append(offsets, p.clockOffset)
		}
	}
	slices.Sort(offsets)
	low, high := offsets[(len(offsets)-1)/2], offsets[len(offsets)/2]
	ahead := -min(max(0, low), high) // with an even count, choose the median closest to the local clock
	if ahead.Abs() <= clockSkewTolerance {
		return 0
	}
	return ahead
}

// ClusterTime converts a local time to the median clock of the sentinels.
func (t *Table) ClusterTime(at time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cfg.Wall(at).Add(-t.clockAheadLocked())
}

// Clock describes a peer whose clock differs from the local one.
type Clock struct {
	ID    string        // myid
	Ahead time.Duration // offset from the local clock, rounded to seconds; negative if behind
}

// skewedClocksLocked returns the peers with significant clock skew, sorted by ID. The caller holds mu.
func (t *Table) skewedClocksLocked() (skewed []Clock) {
	for _, p := range t.peers {
		if t.repliedRecently(p) && p.clockOffset.Abs() > 2*clockSkewTolerance {
			skewed = append(skewed, Clock{p.id, p.clockOffset.Round(time.Second)})
		}
	}
	slices.SortFunc(skewed, func(a, b Clock) int { return strings.Compare(a.ID, b.ID) })
	return skewed
}
