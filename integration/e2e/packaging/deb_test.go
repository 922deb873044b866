package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// The Debian package is installed, upgraded while its server runs, removed and purged. The test uses an
// in-memory overlay of the host's file system, with separate PID and network namespaces.
func TestDebianPackage(t *testing.T) {
	harness.Parallel(t)
	harness.Need(t, "dpkg-deb")
	harness.Need(t, "unshare")
	harness.Need(t, "ip")
	dir := t.TempDir()
	var packages []string
	for _, version := range []string{"0.0.1", "0.0.2"} {
		build := exec.Command(harness.RepoPath("deploy/deb.sh"), harness.Vedette, dir, version)
		build.Env = append(os.Environ(), "DPKG_DEB_COMPRESSOR_TYPE=none")
		out, err := build.Output()
		if err != nil {
			t.Fatalf("%v\n%s", err, err.(*exec.ExitError).Stderr)
		}
		packages = append(packages, strings.TrimSpace(string(out)))
	}
	if os.Geteuid() != 0 {
		skip.Unsupported(t, "the package builds; installing it in a sandbox needs root")
	}
	round, err := filepath.Abs("testdata/package.sh")
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{"--mount", "--pid", "--fork", "--kill-child", "--net", "--ipc", "--uts", "sh", round, dir}, packages...)
	out, err := harness.Output(t, exec.Command("unshare", args...), 5*time.Minute)
	if strings.Contains(out, "SKIPPED") {
		skip.Unsupported(t, out)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
