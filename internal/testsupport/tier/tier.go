// Package tier divides the tests by how long they take. Each tier includes those below it.
//
// The environment variable VEDETTE_TEST_TIER selects one, so that it reaches every package and child process.
package tier

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Variable is the environment variable that selects the tier.
const Variable = "VEDETTE_TEST_TIER"

// Tier is a set of tests.
type Tier int

const (
	// Quick is the default: what make test runs.
	Quick Tier = iota
	// CI adds every feature's main path: make test-long.
	CI
	// Full is every test: make test-all.
	Full
)

func names() []string { return []string{"quick", "ci", "full"} }

func (tier Tier) String() string { return names()[tier] }

// Parse is the inverse of [Tier.String].
func Parse(name string) (Tier, error) {
	i := slices.Index(names(), name)
	if i < 0 {
		return Quick, fmt.Errorf("unknown tier %q: choose from %v", name, names())
	}
	return Tier(i), nil
}

var long = flag.Bool("long", false, "run at least the tier ci, like "+Variable+"=ci")

func selected(t testing.TB) Tier {
	t.Helper()
	tier := Quick
	if name := os.Getenv(Variable); name != "" {
		var err error
		if tier, err = Parse(name); err != nil {
			t.Fatal(Variable, ": ", err)
		}
	}
	if *long {
		return max(tier, CI)
	}
	return tier
}

// Need skips the test unless the run includes the tier.
func Need(t testing.TB, tier Tier) {
	t.Helper()
	if selected(t) < tier {
		skip.Because(t, tier.reason())
	}
}

// Includes reports whether the run includes the tier, for a test that does more there. If it does not, the
// test is recorded as incomplete, so that the higher tier runs it again.
func Includes(t testing.TB, tier Tier) bool {
	t.Helper()
	if selected(t) < tier {
		skip.Part(t, tier.reason())
		return false
	}
	return true
}

func (tier Tier) reason() skip.Reason { return skip.Reason{Kind: skip.KindTier, Detail: tier.String()} }
