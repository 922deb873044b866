// Package redistest starts real redis-server processes, against which tests compare
// our behaviour. For tests only.
package redistest

import (
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

// FreePort returns a port of 127.0.0.1 that nobody listens on, and that no other test and no outgoing
// connection is given until the test ends.
func FreePort(t testing.TB) int {
	t.Helper()
	ports := child.NewPorts()
	t.Cleanup(ports.Close)
	port, err := ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// Program returns the path of redis-server. Without it the test is skipped.
func Program(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed")
	}
	return path
}

// Start runs redis-server on a free port of 127.0.0.1, without persistence, and
// returns its address. More arguments are directives, as on its command line. The
// process ends with the test. Without redis-server the test is skipped.
func Start(t testing.TB, directives ...string) (addr string) {
	t.Helper()
	return start(t, nil, append([]string{"--save", "", "--appendonly", "no"}, directives...))
}

// StartSentinel is Start for Redis Sentinel with a configuration file.
func StartSentinel(t testing.TB, file string) (addr string) {
	t.Helper()
	return start(t, []string{file, "--sentinel"}, nil)
}

func start(t testing.TB, first, last []string) (addr string) {
	t.Helper()
	p := &child.Process{Program: Program(t), Port: FreePort(t), Dir: t.TempDir()}
	p.Args = slices.Concat(first, []string{"--port", strconv.Itoa(p.Port), "--bind", child.Host, "--dir", p.Dir}, last)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	if err := p.Ready(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	return p.Addr()
}
