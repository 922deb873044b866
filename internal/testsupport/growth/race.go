//go:build race

package growth

// raceEnabled reports whether the race detector, which distorts timings, is on.
const raceEnabled = true
