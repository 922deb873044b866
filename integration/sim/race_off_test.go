//go:build !race

package sim

import "time"

// starvedFor is how long processes starve without -long: an hour takes about half a minute.
const starvedFor = 10 * time.Minute

// seedsByDefault is how many seeds run with all other tests: each takes about 0.2 s of a core.
// `make test-long` goes on where they end.
const seedsByDefault = 30
