package integration

import (
	"bytes"
	"crypto/tls"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

// vedette is the path of the binary under test: that of -binary, or TestMain builds one.
var vedette string

var program = flag.String("binary", "", "the path of the program to test; without it, one is built")

// together is how many tests run side by side where -parallel does not say it. Most of what a test
// does here is to wait until a set of processes notices something.
const together = "6"

func TestMain(m *testing.M) {
	given := slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.parallel") })
	flag.Parse()
	if !given {
		_ = flag.Set("test.parallel", together)
	}
	if *program != "" {
		vedette = *program
		os.Exit(m.Run())
	}
	dir, err := os.MkdirTemp("", "vedette-integration")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	vedette = filepath.Join(dir, "vedette")
	build := exec.Command("go", "build", "-pgo=off", "-o", vedette, "..")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build vedette: %v\n%s", err, out)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// need skips the test unless the program is installed.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skipf("%s is not installed", program)
	}
	return path
}

// ports are for all tests.
var ports = child.NewPorts()

// freePort returns a port nobody listens on, and another one each time.
func freePort(t *testing.T) int {
	t.Helper()
	port, err := ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// process is a program a test started. It is ended with the test.
type process struct {
	child.Process
	t    *testing.T
	name string
	tls  *tls.Config // how to speak at Port; nil: plainly
	out  *lockedBuffer
}

// lockedBuffer collects a process's output while tests look at it.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// startVedette starts our data server in Redis's command line form.
func startVedette(t *testing.T, args ...string) *process {
	t.Helper()
	return startServer(t, vedette, args...)
}

// startInOrder is startVedette with at most one thread for sockets, for tests that count on the order in
// which several connections have sent something. Two threads may bring it in either order.
func startInOrder(t *testing.T, args ...string) *process {
	t.Helper()
	if ioThreads() != nil {
		args = append(args, "--io-threads", "2")
	}
	return startVedette(t, args...)
}

// startRedis starts Debian's redis-server.
func startRedis(t *testing.T, args ...string) *process {
	t.Helper()
	return startServer(t, need(t, "redis-server"), args...)
}

// startServer starts a data server on a free port, in a folder of its own, without
// persistence unless args say otherwise, and waits until it answers.
func startServer(t *testing.T, bin string, args ...string) *process {
	t.Helper()
	dir := t.TempDir()
	port := freePort(t)
	p := &process{t: t, name: filepath.Base(bin), Process: child.Process{Program: bin, Port: port, Dir: dir,
		Args: append([]string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--enable-debug-command", "yes"}, args...)}}
	if bin == vedette && !slices.Contains(args, "--io-threads") {
		p.Args = append(p.Args, ioThreads()...)
	}
	p.start()
	t.Cleanup(p.Kill)
	p.waitReady()
	return p
}

// ioThreads are options from VEDETTE_TEST_IO_THREADS: a value for io-threads, or "random".
func ioThreads() []string {
	n := os.Getenv("VEDETTE_TEST_IO_THREADS")
	switch n {
	case "":
		return nil
	case "random":
		n = strconv.Itoa(1 + rand.IntN(4))
	}
	return []string{"--io-threads", n}
}

// start starts the process, also again after it has ended.
func (p *process) start() {
	p.t.Helper()
	p.out = &lockedBuffer{}
	p.Output = p.out
	if err := p.Start(); err != nil {
		p.t.Fatal(err)
	}
}

// waitReady waits until the process answers PING.
func (p *process) waitReady() {
	p.t.Helper()
	if err := p.Ready(p.t.Context(), patience); err != nil {
		p.t.Fatal(err)
	}
}

// signal sends a signal to the process.
func (p *process) signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.Signal(sig); err != nil {
		p.t.Fatal(err)
	}
}

// stop ends the process with SIGTERM and returns its exit status.
func (p *process) stop() int {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	select {
	case <-p.Done():
	case <-time.After(time.Minute):
		p.t.Fatalf("%s does not end on SIGTERM:\n%s", p.name, p.out)
	}
	return p.State().ExitCode()
}

// eventually calls check until it returns nil. It fails the test only after patience: on a busy machine
// what takes a moment may take long.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	within(t, patience, check)
}

// within is eventually for what takes longer.
func within(t *testing.T, limit time.Duration, check func() error) {
	t.Helper()
	deadline := time.Now().Add(limit)
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("not after %v: %v", limit, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
