package integration

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var (
	randomSeed     = flag.Uint64("random.seed", 1, "seed for random commands; 0 picks a random seed")
	randomCommands = flag.Int("random.commands", 20_000, "number of random commands to compare; 0 runs until a mismatch or -timeout")
)

// testSeed returns and logs the seed for a test's random commands.
func testSeed(t *testing.T) uint64 {
	t.Helper()
	seed := *randomSeed
	if seed == 0 {
		seed = rand.Uint64()%1_000_000 + 1
	}
	t.Logf("-random.seed %d", seed)
	return seed
}
