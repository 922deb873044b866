//go:build failpoints

package failpoint

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Output reruns the current test binary with m enabled and returns its output. tests is a -test.run
// pattern.
func (m Bug) Output(tests string, args ...string) string {
	c := exec.Command(os.Args[0], append([]string{"-test.run=" + tests, "-test.failfast"}, args...)...)
	c.Env = append(os.Environ(), "VEDETTE_MISTAKE="+string(m))
	out, _ := c.CombinedOutput() // the tests are expected to fail
	return string(out)
}

// MustBeFound asserts that at least one of the matching tests fails when m is enabled.
func (m Bug) MustBeFound(t *testing.T, tests string, args ...string) {
	t.Run(string(m), func(t *testing.T) {
		if out := m.Output(tests, args...); !strings.Contains(out, "--- FAIL") || !strings.Contains(out, "_test.go:") {
			t.Errorf("seeded bug was not detected: %s", out)
		}
	})
}
