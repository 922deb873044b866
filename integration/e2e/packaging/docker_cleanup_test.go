package packaging

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// holdVariable makes TestLongDockerObjectsAreRemoved act as the test that is ended.
const holdVariable = "VEDETTE_TEST_HOLD_DOCKER_OBJECTS"

// However a test ends, its Docker objects are removed, and those of other tests remain.
func TestLongDockerObjectsAreRemoved(t *testing.T) {
	tier.Need(t, tier.CI)
	if os.Getenv(holdVariable) != "" {
		fmt.Println(createDockerObjects(t).name)
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	harness.Parallel(t)
	other := createDockerObjects(t)
	before := dockerObjects(other, other.name)
	harness.Equal(t, len(strings.Fields(before)), 8)

	for how, end := range map[string]func(pid int, input io.Closer) error{
		"returns":        func(_ int, input io.Closer) error { return input.Close() },
		"is interrupted": func(pid int, _ io.Closer) error { return syscall.Kill(-pid, syscall.SIGINT) },
		"is killed":      func(pid int, _ io.Closer) error { return syscall.Kill(-pid, syscall.SIGKILL) },
	} {
		t.Run(how, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*harness.WaitTimeout)
			defer cancel()
			// If a shell has started this test in the background, its children would ignore SIGINT.
			cmd := exec.CommandContext(ctx, "env", "--default-signal=INT",
				os.Args[0], "-test.run=^TestLongDockerObjectsAreRemoved$", "-binary="+harness.Vedette)
			cmd.Env = append(os.Environ(), holdVariable+"=1", tier.Variable+"="+tier.CI.String(), "TMPDIR="+t.TempDir())
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			input, err := cmd.StdinPipe()
			harness.Must(t, err)
			output, err := cmd.StdoutPipe()
			harness.Must(t, err)
			harness.Must(t, cmd.Start())
			lines := bufio.NewReader(output)
			name, _ := lines.ReadString('\n')
			if !strings.HasPrefix(name, "vedettetest") {
				input.Close()
				rest, _ := io.ReadAll(lines)
				t.Fatalf("no objects were created: %s%s", name, rest)
			}

			harness.Must(t, end(cmd.Process.Pid, input))
			_ = cmd.Wait()
			harness.Must(t, ctx.Err())
			harness.Eventually(t, func() error {
				left := dockerObjects(other, strings.TrimSpace(name))
				if left != "" {
					return fmt.Errorf("these objects remain:\n%s", left)
				}
				return nil
			})
		})
	}
	harness.Equal(t, dockerObjects(other, other.name), before)
}

// createDockerObjects creates two objects of each kind. One container is the test's only by its network.
func createDockerObjects(t *testing.T) *sandbox {
	t.Helper()
	s := newSandbox(t)
	s.sh(`docker tag $NAME $NAME-redis:7; docker network create ${NAME}_default
		docker run -d --name ${NAME}_data_1 --network none -v ${NAME}_data:/data $NAME-redis:7 server
		docker run -d --name unnamed-$NAME --network ${NAME}_default -v $NAME:/data $NAME server`)
	return s
}

// dockerObjects lists the containers, volumes, networks and images whose names contain a text.
func dockerObjects(s *sandbox, text string) string {
	s.t.Helper()
	return s.sh(`all=$(docker ps -a --format '{{.Names}}' && docker volume ls -q &&
		docker network ls --format '{{.Name}}' && docker images --format '{{.Repository}}:{{.Tag}}')
		echo "$all" | sort | grep -F ` + text + " || true")
}
