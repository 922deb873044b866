package packaging

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// newDockerName returns a unique name for Docker objects. The test may append to it.
func newDockerName() string { return fmt.Sprintf("vedettetest%016x", rand.Uint64()) }

// useDocker skips the test without a Docker engine. Otherwise all objects whose names begin with name are
// removed when the test ends, even if its process is killed.
func useDocker(t *testing.T, name string) {
	t.Helper()
	harness.Need(t, "docker")
	if exec.Command("docker", "version", "-f", "{{.Server.Version}}").Run() != nil {
		skip.Missing(t, "a running Docker engine")
	}
	var errs strings.Builder
	cmd := exec.Command(harness.RepoPath("integration/e2e/packaging/testdata/remove-docker-objects.sh"), name)
	cmd.Stderr = &errs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must survive Ctrl-C
	input, err := cmd.StdinPipe()
	harness.Must(t, err)
	harness.Must(t, cmd.Start())
	t.Cleanup(func() {
		input.Close()
		limit := time.AfterFunc(2*harness.WaitTimeout, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		defer limit.Stop()
		err := cmd.Wait()
		if err != nil {
			t.Errorf("remove the Docker objects %s*: %v\n%s", name, err, &errs)
		}
	})
}
