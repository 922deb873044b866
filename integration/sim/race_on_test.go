//go:build race

package sim

import "time"

// starvedFor is the virtual duration of TestNoFalseAlarm without -long.
const starvedFor = 5 * time.Minute

// seedsByDefault is the number of seeds that fit in 30 s. Each takes about 1.7 s under the race
// detector.
const seedsByDefault = 12
