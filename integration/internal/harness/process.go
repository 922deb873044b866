package harness

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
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

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// Ports is the port allocator of this process. It never overlaps with that of another package.
var Ports = child.NewPorts()

// FreePort returns an unused port, a different one on each call.
func FreePort(t *testing.T) int {
	t.Helper()
	port, err := Ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// Process is a child process that is killed when its test ends.
type Process struct {
	child.Process
	T    *testing.T
	Name string
	IP   string        // the default is 127.0.0.1
	TLS  *tls.Config   // client configuration for Port; nil means plaintext
	Out  *LockedBuffer // since the last start

	MayCrash bool // otherwise a crash of the binary under test fails the test

	// A member of a [Set] also has these. A closed port is 0.
	ConfFile                 string
	ProxyPort, DashboardPort int // of a sentinel
	TLSPort                  int // see [PlaintextPorts]

	login     []string // the command that a new connection sends first
	host, hub Host     // where it runs, and where the test connects from; nil means the test's own host
}

// Host is a network namespace.
type Host interface {
	// Do calls f so that a process that f starts runs on the host.
	Do(f func() error) error
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
}

// startOn calls start on a host, which may be nil.
func startOn(host Host, start func() error) error {
	if host == nil {
		return start()
	}
	return host.Do(start)
}

// Addr returns the address of Port.
func (p *Process) Addr() string { return net.JoinHostPort(p.ip(), strconv.Itoa(p.Port)) }

func (p *Process) ip() string { return cmp.Or(p.IP, child.Host) }

// announcedPort returns the port by which the other processes know p.
func (p *Process) announcedPort() int { return cmp.Or(p.TLSPort, p.Port) }

// Addrs returns the addresses of the processes.
func Addrs(processes []*Process) (addrs []string) {
	for _, p := range processes {
		addrs = append(addrs, p.Addr())
	}
	return addrs
}

// Wrap makes p start through a command, which gets p's command line as further arguments and must exec it.
func (p *Process) Wrap(argv ...string) {
	p.Program, p.Args = argv[0], slices.Concat(argv[1:], []string{p.Program}, p.Args)
}

// AppendConf appends a line to p's configuration file, for its next start.
func (p *Process) AppendConf(line string) {
	p.T.Helper()
	text, err := os.ReadFile(p.ConfFile)
	Must(p.T, err)
	Must(p.T, os.WriteFile(p.ConfFile, append(text, line+"\n"...), 0o600))
}

// LockedBuffer collects a process's output. It is safe for concurrent use.
type LockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// Launch starts a binary that listens on port, and kills it when the test ends.
func Launch(t *testing.T, bin string, port int, dir string, args ...string) *Process {
	t.Helper()
	p := &Process{T: t, Name: fmt.Sprintf("%s %d", filepath.Base(bin), port),
		Process: child.Process{Program: bin, Port: port, Dir: dir, Args: args}}
	p.Launch()
	return p
}

// Launch starts the process and kills it when the test ends.
func (p *Process) Launch() {
	p.T.Helper()
	p.Start()
	p.T.Cleanup(func() {
		p.Kill()
		if p.T.Failed() {
			p.T.Logf("output of %s:\n%s", p.Name, p.Out)
		}
	})
}

// Start starts or restarts the process.
func (p *Process) Start() {
	p.T.Helper()
	p.Out = &LockedBuffer{}
	p.Output = p.Out
	if err := startOn(p.host, p.Process.Start); err != nil {
		p.T.Fatal(err)
	}
	if p.runsVedette() {
		t, out := p.T, p.Out
		t.Cleanup(func() {
			if !p.MayCrash {
				CheckNoCrash(t, p.Name, out.String())
			}
		})
	}
}

// WaitReady waits until the process has loaded its data and replies to PING, if only with an error.
func (p *Process) WaitReady() {
	p.T.Helper()
	Must(p.T, p.Until(p.T.Context(), WaitTimeout, func() error {
		r, err := Query(p, "PING")
		if r.Kind == '-' && !strings.HasPrefix(r.Text, "LOADING") {
			return nil
		}
		return err
	}))
}

// Signal sends a signal to the process.
func (p *Process) Signal(sig syscall.Signal) {
	p.T.Helper()
	if err := p.Process.Signal(sig); err != nil {
		p.T.Fatal(err)
	}
}

// Stop sends SIGTERM, waits for the process to exit, and returns its exit status.
func (p *Process) Stop() int {
	p.T.Helper()
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.Done():
	case <-time.After(hang.Timeout):
		p.T.Fatalf("%s did not exit on SIGTERM:\n%s", p.Name, p.Out)
	}
	return p.State().ExitCode()
}

// Restart starts an exited process again and waits until it is ready.
func (p *Process) Restart() {
	p.T.Helper()
	p.Start()
	p.WaitReady()
}

// HasExited reports whether the process has exited since its last start.
func (p *Process) HasExited() bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// Freeze sends SIGSTOP and waits until every thread has stopped, which can take a moment on a busy
// host.
func (p *Process) Freeze() {
	p.T.Helper()
	p.Signal(syscall.SIGSTOP)
	Eventually(p.T, func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.PID()))
		for _, file := range threads {
			stat, _ := os.ReadFile(file)
			if !bytes.Contains(stat, []byte(") T ")) {
				return fmt.Errorf("not stopped yet: %s", stat)
			}
		}
		return err
	})
}

// Replace stops p with SIGTERM and restarts it with bin, keeping its files.
func (p *Process) Replace(bin string) {
	p.T.Helper()
	if !p.HasExited() {
		p.Stop()
	}
	p.Program = bin
	p.Restart()
}

// Output runs cmd with a timeout and returns its combined output.
func Output(t *testing.T, cmd *exec.Cmd, limit time.Duration) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.WaitDelay = limit // a child that outlives cmd keeps the output open
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(limit, func() { _ = cmd.Process.Kill() })
	defer timer.Stop()
	err := cmd.Wait()
	return out.String(), err
}

// BreakDir makes all writes to p's directory fail. Merely deleting it would not, because p recreates it.
func BreakDir(p *Process) {
	p.T.Helper()
	Must(p.T, errors.Join(DeleteLive(p.T, p.Dir), os.WriteFile(p.Dir, nil, 0o600)))
}

// DeleteLive deletes a directory atomically, since a running process may add files to it meanwhile.
func DeleteLive(t *testing.T, dir string) error {
	moved := filepath.Join(t.TempDir(), "deleted")
	err := os.Rename(dir, moved)
	_ = os.RemoveAll(moved) // the cleanup removes what is left
	return err
}
