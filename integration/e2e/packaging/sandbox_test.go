package packaging

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// sandbox runs the commands of docs/how-to/containers.md with an image, a network and ports of its own.
type sandbox struct {
	t *testing.T
	// name is that of the image, the network, the volume and the container that the page calls redis.
	name            string
	dir             string
	port, dashboard int // published instead of 6379 and 8379
}

// newSandbox builds the Dockerfile's image around the binary under test. Everything is removed when the test ends.
func newSandbox(t *testing.T) *sandbox {
	t.Helper()
	s := &sandbox{t: t, name: newDockerName(), dir: t.TempDir(), port: harness.FreePort(t), dashboard: harness.FreePort(t)}
	useDocker(t, s.name)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := s.try("docker logs $NAME; docker inspect -f '{{json .State}}' $NAME")
			t.Log(logs)
		}
	})
	s.sh(`"$DEPLOY/image-context.sh" "$BINARY" context; docker build -q -t $NAME context; rm -r context; docker network create $NAME`)
	return s
}

// newDevSandbox is newSandbox for a test of vedette dev, which runs alone. The scheduler may give a whole container
// the share of one thread, so other tests can starve its processes until the sentinels lose their leader.
func newDevSandbox(t *testing.T) *sandbox {
	t.Helper()
	harness.Alone(t)
	return newSandbox(t)
}

// try runs a shell script, and returns its output without the last newline.
func (s *sandbox) try(script string) (string, error) {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "NAME="+s.name, "DEPLOY="+harness.RepoPath("deploy"), "BINARY="+harness.Vedette,
		"PATH="+filepath.Dir(harness.Vedette)+":/usr/bin:"+os.Getenv("PATH")) // Debian's python3 has the Redis library
	cmd.WaitDelay = harness.WaitTimeout
	out, err := harness.Output(s.t, cmd, 2*harness.WaitTimeout)
	return strings.TrimSuffix(out, "\n"), err
}

// sh is like try, but the script must succeed and print each of want.
func (s *sandbox) sh(script string, want ...string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
		s.t.Fatalf("%s\nerror: %v, want %q in:\n%s", script, err, want, out)
	}
	return out
}

// fails runs a script that must fail and print want.
func (s *sandbox) fails(script, want string) {
	s.t.Helper()
	if out, err := s.try(script); err == nil || !strings.Contains(out, want) {
		s.t.Errorf("%s\nerror: %v, want a failure with %q in:\n%s", script, err, want, out)
	}
}

// localize replaces the page's names and ports with the sandbox's, after the pairs in oldnew.
func (s *sandbox) localize(text string, oldnew ...string) string {
	return strings.NewReplacer(append(oldnew,
		"docker run ", "docker run --network "+s.name+" ",
		"--name redis", "--name "+s.name,
		"redis /vedette", s.name+" /vedette",
		"redis-data", s.name,
		"vedette:latest", s.name,
		"registry.example.com/vedette:0.4.0", s.name,
		"127.0.0.1:6379:", fmt.Sprintf("127.0.0.1:%d:", s.port),
		"127.0.0.1:8379:", fmt.Sprintf("127.0.0.1:%d:", s.dashboard),
		"cli -p 6379", fmt.Sprint("cli -p ", s.port),
	)...).Replace(text)
}

func (s *sandbox) write(name, text string) {
	s.t.Helper()
	harness.Must(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

// awaitHealthy waits until the container passes the image's health check.
func (s *sandbox) awaitHealthy() {
	s.t.Helper()
	harness.Eventually(s.t, func() error {
		state := s.sh("docker inspect -f '{{.State.Status}} {{.State.Health.Status}}' $NAME")
		if strings.HasPrefix(state, "exited") {
			s.t.Fatal("the container has exited")
		}
		if state != "running healthy" {
			return fmt.Errorf("the container is %s", state)
		}
		return nil
	})
}
