package debugging

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// For any seed, the LOLWUT art has the right dimensions and includes the sentry.
func TestSentryAtNight(t *testing.T) {
	for seed := range uint64(500) {
		art := sentryAtNight(rand.New(rand.NewPCG(seed, 0)))
		lines := strings.Split(strings.TrimSuffix(art, "\n"), "\n")
		if len(lines) != nightHeight || !strings.Contains(art, "(____)'") || !strings.Contains(art, "/|\\_|") {
			t.Fatalf("seed %d:\n%s", seed, art)
		}
		for _, l := range lines {
			if len(l) != nightWidth {
				t.Fatalf("seed %d: line has length %d", seed, len(l))
			}
		}
	}
}
