package host

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Address says how ssh reaches a host. Only Destination is required; without it, the host is this machine.
type Address struct {
	Destination  string
	User, Config string
	Port         int
}

func (a Address) options() []string {
	options := []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}
	if a.User != "" && !strings.Contains(a.Destination, "@") {
		options = append(options, "-l", a.User)
	}
	if a.Port != 0 && !strings.HasPrefix(a.Destination, "ssh://") {
		options = append(options, "-p", strconv.Itoa(a.Port))
	}
	if a.Config != "" {
		options = append(options, "-F", a.Config)
	}
	return options
}

// ssh returns a run of the system's ssh. command may be empty.
func (a Address) ssh(ctx context.Context, options []string, command ...string) *exec.Cmd {
	args := append(append(options, a.options()...), "--", a.Destination)
	cmd := exec.CommandContext(ctx, "ssh", append(args, command...)...)
	cmd.WaitDelay = time.Second
	return cmd
}

// connection is the one ssh connection to a host, which all commands and forwarded ports share. Firewalls limit
// the rate of new ones.
type connection struct {
	Address
	master atomic.Pointer[master] // written under mu
	// reopenAt is the earliest time for the next attempt in the background, which ends with lifetime.
	reopenAt atomic.Pointer[time.Time]
	lifetime context.Context
	end      context.CancelFunc

	mu sync.Mutex // guards what follows; held while it connects, so that others wait for it
	// A login that has failed slowly is not repeated before retryAt.
	failure error
	retryAt time.Time
}

func newConnection(a Address) *connection {
	c := &connection{Address: a}
	c.lifetime, c.end = context.WithCancel(context.Background())
	return c
}

// An attempt that fails after slowFailure has timed out. Repeating it within retryDelay would only cost that time again.
const slowFailure, retryDelay = 2 * time.Second, 30 * time.Second

// master is an ssh process that multiplexes sessions.
type master struct {
	options []string // that select it
	input   io.Closer
	log     tail
	done    chan struct{} // closed once the process has ended
	kill    context.CancelFunc
}

func (m *master) isRunning() bool {
	if m == nil {
		return false
	}
	select {
	case <-m.done:
		return false
	default:
		return true
	}
}

// holdOpen keeps the master's own session open until its input ends. So it does not outlive this program, even
// if that is killed.
const holdOpen = "echo connected; exec cat >/dev/null"

// connect returns the running master, after starting one if necessary.
func (c *connection) connect(ctx context.Context) (*master, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.running(); m != nil {
		return m, nil
	}
	began := time.Now()
	if began.Before(c.retryAt) {
		return nil, c.failure
	}
	m := &master{done: make(chan struct{})}
	options, dir := []string{"-o", "LogLevel=INFO"}, "" // that level says why a port is not forwarded
	if !c.userMultiplexes(ctx) {
		var err error
		if dir, err = os.MkdirTemp("/tmp", "vedette-ssh"); err != nil { // TMPDIR can be too long for a socket
			return nil, err
		}
		socket := filepath.Join(dir, "socket")
		options = append(options, "-o", "ControlMaster=yes", "-o", "ControlPersist=no", "-S", socket)
		m.options = []string{"-o", "ControlMaster=no", "-S", socket}
	}
	if err := m.start(ctx, c.Address, options, func() { os.RemoveAll(dir) }); err != nil {
		if time.Since(began) >= slowFailure && ctx.Err() == nil {
			c.failure, c.retryAt = err, time.Now().Add(retryDelay)
		}
		return nil, err
	}
	c.master.Store(m)
	return m, nil
}

// reopenInterval stays below the six connections in 30 s that ufw limit allows.
const reopenInterval = 10 * time.Second

// reopen connects again in the background, if a connection has ended.
func (c *connection) reopen() {
	due, next := c.reopenAt.Load(), time.Now().Add(reopenInterval)
	hasEnded := c.master.Load() != nil && c.running() == nil
	if hasEnded && (due == nil || time.Now().After(*due)) && c.reopenAt.CompareAndSwap(due, &next) {
		go c.connect(c.lifetime) // a later command reports a failure
	}
}

// userMultiplexes reports whether the user's configuration has a master of its own. It may be the only way to log
// in without a prompt.
func (c *connection) userMultiplexes(ctx context.Context) bool {
	out, _ := c.ssh(ctx, []string{"-G"}).Output() // the login reports an invalid configuration
	return strings.Contains(string(out), "\ncontrolpath ") && !strings.Contains(string(out), "\ncontrolmaster false\n")
}

// start returns once the master has logged in. It calls cleanUp when the process has ended.
func (m *master) start(ctx context.Context, a Address, options []string, cleanUp func()) error {
	lifetime, kill := context.WithCancel(context.WithoutCancel(ctx))
	cmd := a.ssh(lifetime, options, holdOpen)
	reader, writer := io.Pipe()
	cmd.Stdout, cmd.Stderr = writer, &m.log
	m.kill = kill
	input, err := cmd.StdinPipe()
	m.input = input
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		kill()
		cleanUp()
		return err
	}
	go func() {
		err := cmd.Wait()
		kill()
		cleanUp()
		close(m.done)
		writer.CloseWithError(err)
	}()
	defer context.AfterFunc(ctx, kill)()
	defer reader.Close()
	lines := bufio.NewScanner(reader)
	for lines.Scan() { // other lines come from a login script
		if lines.Text() == "connected" {
			return nil
		}
	}
	kill()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	} else if lines.Err() == nil {
		return errors.New("ssh logs in, but does not run commands")
	}
	return a.explain(m.log.String(), lines.Err())
}

// running returns the master if it is connected now, or nil. It does not wait for one that is connecting.
func (c *connection) running() *master {
	if m := c.master.Load(); m.isRunning() {
		return m
	}
	return nil
}

// closeTimeout is how long a master gets to say goodbye.
const closeTimeout = 500 * time.Millisecond

func (c *connection) close() {
	c.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.master.Load(); m != nil {
		m.input.Close()
		defer time.AfterFunc(closeTimeout, m.kill).Stop()
		<-m.done
	}
}

// maxErrorBytes bounds how much of a program's error output is kept.
const maxErrorBytes = 4 << 10

// tail keeps the end of what is written to it. It is safe for concurrent use.
type tail struct {
	mu   sync.Mutex
	text []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-maxErrorBytes):]
	return len(p), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}

// explain returns the error of a program that has failed with err.
func (a Address) explain(stderr string, err error) error {
	text := strings.TrimSpace(strings.ReplaceAll(stderr, "\r", ""))
	exit, _ := errors.AsType[*exec.ExitError](err)
	switch {
	case text == "" && exit != nil && exit.ExitCode() == 255 && a.Destination != "":
		return errors.New("the ssh connection has ended")
	case text == "":
		return err
	case strings.Contains(text, "Host key verification failed"):
		return fmt.Errorf("ssh does not know or accept its host key; verify it with: ssh %s true", a.Destination)
	case strings.Contains(text, "Permission denied ("):
		text += " ssh must log in without a prompt; ssh: {user: NAME} in the file selects the user"
	case strings.Contains(text, "sudo: a password") || strings.Contains(text, "sudo: not found"):
		text += "; log in as root, or allow sudo without a password"
	}
	// That assurance of a remote command does not hold for the caller's earlier steps.
	return errors.New(strings.TrimSuffix(strings.TrimPrefix(text, "vedette: "), "\nNothing was changed"))
}
