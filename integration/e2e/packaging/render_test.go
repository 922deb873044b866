package packaging

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// render runs the program in integration/kubernetes/render. An error includes its output.
func render(t *testing.T, args ...string) (string, error) {
	t.Helper()
	tier.Need(t, tier.CI)
	program, err := exec.LookPath(harness.RepoPath("bin/render"))
	if err != nil {
		skip.Missing(t, "bin/render")
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, &stderr)
	}
	return string(out), nil
}

// helm runs the command template or lint on the chart.
func helm(t *testing.T, command string, options ...string) (string, error) {
	t.Helper()
	return render(t, slices.Concat([]string{command}, options, []string{harness.RepoPath("deploy/helm/vedette")})...)
}

// kustomize returns the objects of a directory in deploy/kubernetes.
func kustomize(t *testing.T, dir string) string {
	t.Helper()
	objects, err := render(t, "kustomize", harness.RepoPath("deploy/kubernetes/"+dir))
	if err != nil {
		t.Fatalf("%s: %v", dir, err)
	}
	return objects
}
