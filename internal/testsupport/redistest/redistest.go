// Package redistest starts real redis-server processes for differential tests. For tests only.
package redistest

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// FreePort returns an unused port on 127.0.0.1. Until the test ends, it is not assigned to another test
// or to an outgoing connection.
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

// Program returns the path of redis-server, or skips the test if it is not installed.
func Program(t testing.TB) string {
	t.Helper()
	return skip.WithoutProgram(t, "redis-server")
}

// Start runs redis-server on a free port of 127.0.0.1, without persistence, and returns its address.
// directives are extra command-line arguments. The process is killed when the test ends. Start skips
// the test if redis-server is not installed.
func Start(t testing.TB, directives ...string) (addr string) {
	t.Helper()
	return start(t, nil, append([]string{"--save", "", "--appendonly", "no"}, directives...))
}

// StartSentinel is like [Start] but runs Redis Sentinel with the given configuration file.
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
