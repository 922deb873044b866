package harness

import (
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/hostsize"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

// StartVedette starts a Vedette data server with redis-server style arguments.
func StartVedette(t *testing.T, args ...string) *Process {
	t.Helper()
	return StartServer(t, Vedette, args...)
}

// StartInOrder is like StartVedette but uses at most one I/O thread. It is for tests that depend on
// request order across connections, which multiple I/O threads do not preserve.
func StartInOrder(t *testing.T, args ...string) *Process {
	t.Helper()
	if HostSize(t) == hostsize.Large {
		args = append(args, "--io-threads", "2")
	}
	return StartVedette(t, args...)
}

// StartRedis starts Debian's redis-server.
func StartRedis(t *testing.T, args ...string) *Process {
	t.Helper()
	return StartServer(t, Need(t, "redis-server"), args...)
}

// StartServer starts a data server on a free port in a temporary directory and waits until it is ready.
// Persistence is off unless args enable it.
func StartServer(t *testing.T, bin string, args ...string) *Process {
	t.Helper()
	dir := t.TempDir()
	port := FreePort(t)
	p := &Process{T: t, Name: filepath.Base(bin), Process: child.Process{Program: bin, Port: port, Dir: dir,
		Args: append([]string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--enable-debug-command", "yes"}, args...)}}
	if bin == Vedette && !slices.Contains(args, "--io-threads") {
		p.Args = append(p.Args, HostSize(t).ServerArgs()...)
	}
	p.Start()
	t.Cleanup(p.Kill)
	p.WaitReady()
	return p
}
