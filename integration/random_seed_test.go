package integration

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var (
	randomSeed     = flag.Uint64("random.seed", 1, "seed of the random commands; 0 draws one")
	randomCommands = flag.Int("random.commands", 20_000, "how many random commands to compare; 0 goes on until something differs or -timeout ends it")
)

// drawSeed is the seed of a test's random commands.
func drawSeed(t *testing.T) uint64 {
	t.Helper()
	seed := *randomSeed
	if seed == 0 {
		seed = rand.Uint64()%1_000_000 + 1
	}
	t.Logf("-random.seed %d", seed)
	return seed
}
