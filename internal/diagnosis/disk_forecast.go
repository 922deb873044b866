package diagnosis

import "time"

// DiskForecast extrapolates free-space samples to estimate when a disk will be full. The zero value is
// ready to use.
type DiskForecast struct{ long, short window[int64] }

// Add records a sample of the free space, in bytes.
func (r *DiskForecast) Add(at time.Time, free int64) {
	r.long.add(at, free, longWindow)
	r.short.add(at, free, shortWindow)
}

// FullIn returns the estimated time until the disk is full, or 0 if that is not imminent. It uses the
// fill rates of the long and the short window, and returns the earlier estimate.
func (r *DiskForecast) FullIn(at time.Time, free int64) (soonest time.Duration) {
	for _, base := range [...]sample[int64]{r.long.older, r.short.older} {
		if base.at.IsZero() {
			continue
		}
		if in := fullIn(base.value, free, at.Sub(base.at)); in > 0 && (soonest == 0 || in < soonest) {
			soonest = in
		}
	}
	return soonest
}

const (
	// A forecast extends at most maxForecast ahead, and at most maxExtrapolation times the observed
	// period: a few minutes of writes do not predict tomorrow.
	maxForecast      = 24 * time.Hour
	maxExtrapolation = 12
	// lowDiskSpace is the free space, in bytes, below which short-term changes are extrapolated. Above
	// it, they are treated as noise.
	lowDiskSpace = 1 << 30
	// minSamplePeriod is the shortest period over which a rate is calculated.
	minSamplePeriod = 20 * time.Second
)

// fullIn returns the time until a disk is full, given its free bytes before (from) and after (to) the
// elapsed period. It returns 0 if that is not imminent.
func fullIn(from, to int64, elapsed time.Duration) time.Duration {
	if to <= 0 || from <= to || elapsed < minSamplePeriod || to > lowDiskSpace && (elapsed < longWindow || from-to < to/100) {
		return 0
	}
	left := time.Duration(float64(elapsed) * float64(to) / float64(from-to))
	if left <= 0 || left > min(maxForecast, maxExtrapolation*elapsed) {
		return 0
	}
	return max(left, time.Second)
}
