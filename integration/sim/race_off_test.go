//go:build !race

package sim

import "time"

// starvedFor is the virtual duration of TestNoFalseAlarm without -long. A virtual hour takes about 30
// s.
const starvedFor = 10 * time.Minute

// seedsByDefault is the number of seeds in a regular test run. Each takes about 0.2 s of CPU time.
// `make test-long` continues with the following seeds.
const seedsByDefault = 30
