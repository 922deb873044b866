//go:build failpoints

package failpoint

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Output is what tests of the running test program say when it makes m.
func (m Mistake) Output(tests string, args ...string) string {
	c := exec.Command(os.Args[0], append([]string{"-test.run=" + tests, "-test.failfast"}, args...)...)
	c.Env = append(os.Environ(), "VEDETTE_MISTAKE="+string(m))
	out, _ := c.CombinedOutput() // that they fail is what is hoped for
	return string(out)
}

// MustBeFound sees that one of the tests fails when the program makes m.
func (m Mistake) MustBeFound(t *testing.T, tests string, args ...string) {
	t.Run(string(m), func(t *testing.T) {
		if out := m.Output(tests, args...); !strings.Contains(out, "--- FAIL") || !strings.Contains(out, "_test.go:") {
			t.Errorf("not found: %s", out)
		}
	})
}
