package harness

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// WaitTimeout bounds operations that take a second or two on an idle host. On a busy host they can take
// nearly a minute.
const WaitTimeout = 2 * hang.Timeout

// Eventually polls check until it returns nil, and fails the test after WaitTimeout.
func Eventually(t *testing.T, check func() error) {
	t.Helper()
	Within(t, WaitTimeout, check)
}

// Within is like [Eventually] but takes a timeout.
func Within(t *testing.T, limit time.Duration, check func() error) {
	t.Helper()
	// Not a limit: callers pass a multiple of the hang guard.
	deadline := time.Now().Add(limit)
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v: %v", limit, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Must ends the test if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Equal fails the test unless got equals want.
func Equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Difference returns the elements of a that are not in b.
func Difference(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

// missingText returns the first of want that out lacks, ignoring line wrapping.
func missingText(out string, want ...string) string {
	out = strings.Join(strings.Fields(out), " ")
	if i := slices.IndexFunc(want, func(w string) bool { return !strings.Contains(out, w) }); i >= 0 {
		return want[i]
	}
	return ""
}
