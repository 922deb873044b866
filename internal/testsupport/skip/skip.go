// Package skip is how a test omits work. Each function logs a [Reason], which the test runner in
// integration/internal/runner collects and reports. The runner fails a test that skips in any other way.
package skip

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Kind says why work was omitted.
type Kind string

const (
	// KindTier means that the work belongs to a higher tier. See package tier.
	KindTier Kind = "higher tier"
	// KindMissing means that a dependency is not installed.
	KindMissing Kind = "missing dependency"
	// KindUnsupported means that this machine or build cannot do the work, whatever is installed.
	KindUnsupported Kind = "unsupported"
	// KindManual means that the function is a tool that needs a person's input, and not a test.
	KindManual Kind = "run by hand"
)

// Reason explains omitted work.
type Reason struct {
	Kind   Kind
	Detail string // the tier, the dependency, the limit or the command
}

// String returns the line that a test logs.
func (r Reason) String() string {
	return fmt.Sprintf("omitted (%s): %s", r.Kind, strings.Join(strings.Fields(r.Detail), " "))
}

var loggedReason = regexp.MustCompile(`omitted \((higher tier|missing dependency|unsupported|run by hand)\): (.*)`)

// Parse finds a reason in a line of a test's output.
func Parse(line string) (r Reason, found bool) {
	m := loggedReason.FindStringSubmatch(line)
	if m == nil {
		return Reason{}, false
	}
	return Reason{Kind(m[1]), m[2]}, true
}

// Because skips the test.
func Because(t testing.TB, r Reason) {
	t.Helper()
	t.Skip(r)
}

// Part records that the test continues without one of its checks.
func Part(t testing.TB, r Reason) {
	t.Helper()
	t.Log(r)
}

// Missing skips the test for lack of a dependency, named as a user would install it.
func Missing(t testing.TB, dependency string) {
	t.Helper()
	Because(t, Reason{KindMissing, dependency})
}

// Unsupported skips the test because of a limit of the kernel, the user's privileges or the build.
func Unsupported(t testing.TB, limit ...any) {
	t.Helper()
	Because(t, Reason{KindUnsupported, fmt.Sprint(limit...)})
}

// Manual skips a function that only the given command has a use for.
func Manual(t testing.TB, command string) {
	t.Helper()
	Because(t, Reason{KindManual, command})
}

// WithoutProgram returns the path of a program, or skips the test if it is not installed.
func WithoutProgram(t testing.TB, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		Missing(t, program)
	}
	return path
}

// OptionalProgram returns the path of a program that only one of the test's checks needs. If it is not
// installed, that check is recorded as omitted.
func OptionalProgram(t testing.TB, program string) (path string, installed bool) {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		Part(t, Reason{KindMissing, program})
	}
	return path, err == nil
}
