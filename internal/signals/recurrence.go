package signals

import (
	"slices"
	"time"
)

const (
	// Occurrences belong to one burst while they are at most maxBurstGap apart.
	maxBurstGap = 6 * time.Second
	// sustainedAfter is longer than the errors of a failover or a restart last.
	sustainedAfter = 8 * time.Second
	// minOccurrences keeps two or three isolated events from forming a sustained burst.
	minOccurrences = 4
	// maxPeriod is the longest interval between bursts that counts as a retry loop.
	maxPeriod = 70 * time.Second
)

// recurrence decides whether a signal is persistent: it has either occurred without a pause for a while, or in
// four bursts at regular intervals, as from a client that retries with a delay. It stops being persistent as
// soon as the next occurrence is overdue. The number of occurrences proves nothing, because a single failover
// can fail thousands of commands.
type recurrence struct {
	began, last time.Time        // of the latest burst
	occurrences int              // in that burst, up to minOccurrences
	pauses      [3]time.Duration // before the latest bursts, newest first; 0 if unknown
	lasts       time.Duration    // how long the latest occurrence is persistent by itself
}

func (r *recurrence) add(now time.Time) {
	if pause := now.Sub(r.last); r.last.IsZero() || pause > maxPeriod {
		*r = recurrence{began: now}
	} else if pause > maxBurstGap {
		*r = recurrence{began: now, pauses: [...]time.Duration{pause, r.pauses[0], r.pauses[1]}}
	}
	r.last, r.occurrences = now, min(r.occurrences+1, minOccurrences)
}

func (r *recurrence) persistent(now time.Time) bool {
	quiet := now.Sub(r.last)
	if r.lasts > 0 {
		return quiet < r.lasts
	}
	if r.last.Sub(r.began) >= sustainedAfter && r.occurrences == minOccurrences {
		return quiet <= maxBurstGap
	}
	shortest, longest := slices.Min(r.pauses[:]), slices.Max(r.pauses[:])
	return shortest > 0 && longest <= 2*shortest && quiet <= longest+longest/4
}
