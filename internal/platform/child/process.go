package child

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Host is where all processes listen.
const Host = "127.0.0.1"

// Process is a child process that listens on a port. It is not safe for concurrent use.
type Process struct {
	Program string
	Args    []string
	Env     []string // added to the parent's environment
	Unset   []string // prefixes of the parent's variables to leave out
	Port    int
	Dir     string     // working directory
	Output  Output     // stdout and stderr; if nil, they go to Dir/log
	Files   []*os.File // inherited as descriptors 3 and up

	cmd  *exec.Cmd     // nil before the first start
	done chan struct{} // closed when the process has ended
}

// Output captures a process's output for inspection.
type Output interface {
	io.Writer
	fmt.Stringer
}

// Launch starts cmd in its own process group, so that Ctrl-C reaches only the parent. On Linux it is
// killed when the parent exits. done is closed once it has exited and cmd.ProcessState is set.
func Launch(cmd *exec.Cmd) (done chan struct{}, err error) {
	cmd.SysProcAttr = sysProcAttr()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done = make(chan struct{})
	go func() {
		_ = cmd.Wait() // its outcome is in cmd.ProcessState
		close(done)
	}()
	return done, nil
}

// Start starts or restarts the process, appending its output to the log.
func (p *Process) Start() error {
	cmd := exec.Command(p.Program, p.Args...)
	cmd.Dir, cmd.Env = p.Dir, append(slices.DeleteFunc(os.Environ(), p.isUnset), p.Env...)
	if cmd.ExtraFiles = p.Files; p.Output != nil {
		cmd.Stdout, cmd.Stderr = p.Output, p.Output
	} else {
		log, err := os.OpenFile(p.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer log.Close()
		cmd.Stdout, cmd.Stderr = log, log
	}
	done, err := Launch(cmd)
	if err == nil {
		p.cmd, p.done = cmd, done
	}
	return err
}

func (p *Process) isUnset(variable string) bool {
	return slices.ContainsFunc(p.Unset, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
}

// logTail returns the end of the process's output.
func (p *Process) logTail() string {
	var log string
	if p.Output != nil {
		log = p.Output.String()
	} else if b, err := os.ReadFile(p.logFile()); err == nil {
		log = string(b)
	}
	return log[max(0, len(log)-logTailBytes):]
}

func (p *Process) logFile() string { return filepath.Join(p.Dir, "log") }

// Addr is host:port.
func (p *Process) Addr() string { return net.JoinHostPort(Host, strconv.Itoa(p.Port)) }

// PID is the process's id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process exits.
func (p *Process) Done() <-chan struct{} { return p.done }

// State returns the exit status. It is valid once Done is closed.
func (p *Process) State() *os.ProcessState { return p.cmd.ProcessState }

// Signal sends sig to the process.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// Freeze sends SIGSTOP. On Linux, it returns once the process has stopped.
func (p *Process) Freeze() error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return awaitStop(p.PID())
}

// Exited returns nil unless the process has exited. The error ends with its last output.
func (p *Process) Exited() error {
	select {
	case <-p.done:
		return fmt.Errorf("%s on port %d exited: %v\n%s", filepath.Base(p.Program), p.Port, p.cmd.ProcessState, p.logTail())
	default:
		return nil
	}
}

// Kill sends SIGKILL and waits for the process to exit. It does nothing before the first start.
func (p *Process) Kill() {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Kill() // it may have exited already
	<-p.done
}

const (
	pollInterval = 5 * time.Millisecond
	// logTailBytes is how much process output is included in an error.
	logTailBytes = 2000
)

// Until polls check until it returns nil. It fails if the timeout expires, ctx is done or the process
// exits.
func (p *Process) Until(ctx context.Context, timeout time.Duration, check func() error) error {
	name := filepath.Base(p.Program)
	for began := time.Now(); ; {
		checkErr := check()
		switch {
		case checkErr == nil:
			return nil
		case time.Since(began) > timeout:
			return fmt.Errorf("%s: timed out after %v: %w", name, timeout, checkErr)
		}
		select {
		case <-p.done:
			return p.Exited()
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// Ready waits until the process has loaded its data and replies to PING.
func (p *Process) Ready(ctx context.Context, timeout time.Duration) error {
	return p.Until(ctx, timeout, p.ping)
}

// pingTimeout bounds a PING, since the process may be suspended.
const pingTimeout = 5 * time.Second

// ping returns nil if the process sends any reply other than LOADING. NOAUTH counts as ready.
func (p *Process) ping() error {
	c, err := net.DialTimeout("tcp", p.Addr(), pingTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(pingTimeout))
	if _, err := io.WriteString(c, "PING\r\n"); err != nil {
		return err
	}
	reply, err := bufio.NewReader(c).ReadString('\n')
	if err == nil && strings.HasPrefix(reply, "-LOADING") {
		err = errors.New("still loading the dataset")
	}
	return err
}
