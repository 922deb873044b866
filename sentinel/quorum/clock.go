package quorum

import (
	"slices"
	"strings"
	"time"
)

// Sentinels tell each other what time it is. Times in the log are of the clock that most of them
// agree on: the middle one. A clock that is wrong neither lengthens nor ends a pause, and is named.

// clockSlack is by how much a clock may differ: greetings take their time.
const clockSlack = time.Second

// wallNow is what our clock shows, in milliseconds.
func (q *Quorum) wallNow() int64 { return q.cfg.Wall(time.Now()).UnixMilli() }

// clockAheadLocked is by how much our clock is ahead of the common one; 0 if it is not by more
// than the slack. The caller holds mu.
func (q *Quorum) clockAheadLocked() time.Duration {
	offs := []time.Duration{0} // of others, against ours
	for _, p := range q.peers {
		if q.fresh(p) && p.greeting.Clock != 0 {
			offs = append(offs, p.clockOff)
		}
	}
	slices.Sort(offs)
	low, high := offs[(len(offs)-1)/2], offs[len(offs)/2]
	ahead := -min(max(0, low), high) // of two that differ nobody knows which is wrong
	if ahead.Abs() <= clockSlack {
		return 0
	}
	return ahead
}

// common is a time of ours as the common clock shows it.
func (q *Quorum) common(t time.Time) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.cfg.Wall(t).Add(-q.clockAheadLocked())
}

// Clock is a sentinel whose clock differs from ours.
type Clock struct {
	ID    string        // myid
	Ahead time.Duration // of ours, in full seconds; below 0: behind it
}

// clocksLocked names them. The caller holds mu.
func (q *Quorum) clocksLocked() (differ []Clock) {
	for _, p := range q.peers {
		if q.fresh(p) && p.clockOff.Abs() > 2*clockSlack {
			differ = append(differ, Clock{p.id, p.clockOff.Round(time.Second)})
		}
	}
	slices.SortFunc(differ, func(a, b Clock) int { return strings.Compare(a.ID, b.ID) })
	return differ
}
