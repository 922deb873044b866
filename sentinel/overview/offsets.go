package overview

import (
	"slices"
	"time"
)

// Offsets is a time series of a master's replication offset, used to convert a lag in bytes to seconds.
// The zero value is empty.
type Offsets struct {
	samples []sample  // oldest first, with strictly increasing offsets
	last    time.Time // of the latest call of Add
}

type sample struct {
	at     time.Time
	offset int64
}

// maxSamples bounds the series. Older samples are spaced farther apart.
const maxSamples = 32

// Add records a sample. A decreasing offset indicates a new replication history and resets the series.
func (o *Offsets) Add(at time.Time, offset int64) {
	o.last = at
	if n := len(o.samples); n > 0 && offset <= o.samples[n-1].offset {
		if offset == o.samples[n-1].offset {
			return
		}
		o.samples = o.samples[:0]
	}
	if len(o.samples) == maxSamples {
		o.downsample(at)
	}
	o.samples = append(o.samples, sample{at, offset})
}

// downsample drops the sample that is closest to its neighbors relative to its age.
func (o *Offsets) downsample(now time.Time) {
	victim, maxDensity := 1, 0.0
	for i := 1; i < len(o.samples)-1; i++ {
		gap := o.samples[i+1].at.Sub(o.samples[i-1].at)
		if d := float64(now.Sub(o.samples[i].at)) / float64(max(gap, 1)); d > maxDensity {
			victim, maxDensity = i, d
		}
	}
	o.samples = slices.Delete(o.samples, victim, victim+1)
}

// Beyond returns the time of the first sample above offset. A replica at that offset has lagged at
// least since then.
func (o *Offsets) Beyond(offset int64) (at time.Time, ok bool) {
	for _, m := range o.samples {
		if m.offset > offset {
			return m.at, true
		}
	}
	return time.Time{}, false
}

// Lag returns the lag of a replica that has stayed at offset, as of the latest sample.
func (o *Offsets) Lag(offset int64) time.Duration {
	if at, ok := o.Beyond(offset); ok {
		return max(0, o.last.Sub(at))
	}
	return 0
}
