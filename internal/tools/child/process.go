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
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Host is where all processes listen.
const Host = "127.0.0.1"

// Process is a program that listens on a port. Its methods are for one goroutine at a time.
type Process struct {
	Program string
	Args    []string
	Env     []string // on top of ours
	Port    int
	Dir     string // in which it runs
	Output  Output // what it says; nil: the file log in Dir

	cmd  *exec.Cmd     // nil before the first start
	done chan struct{} // closed when the process has ended
}

// Output is what a process says, as a test looks at it.
type Output interface {
	io.Writer
	fmt.Stringer
}

// Launch starts cmd so that it ends with us, however we end. Ctrl-C only reaches us. done is
// closed when the process has ended; cmd.ProcessState then says how.
func Launch(cmd *exec.Cmd) (done chan struct{}, err error) {
	cmd.SysProcAttr = diesWithUs()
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

// Start starts the process, also again after it has ended. Its output is added to its log.
func (p *Process) Start() error {
	p.cmd = exec.Command(p.Program, p.Args...)
	p.cmd.Dir, p.cmd.Env = p.Dir, append(os.Environ(), p.Env...)
	if p.Output != nil {
		p.cmd.Stdout, p.cmd.Stderr = p.Output, p.Output
	} else {
		log, err := os.OpenFile(p.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer log.Close()
		p.cmd.Stdout, p.cmd.Stderr = log, log
	}
	var err error
	p.done, err = Launch(p.cmd)
	return err
}

// said is the end of what the process has said.
func (p *Process) said() string {
	var log string
	if p.Output != nil {
		log = p.Output.String()
	} else if b, err := os.ReadFile(p.logFile()); err == nil {
		log = string(b)
	}
	return log[max(0, len(log)-lastWords):]
}

func (p *Process) logFile() string { return filepath.Join(p.Dir, "log") }

// Addr is host:port.
func (p *Process) Addr() string { return net.JoinHostPort(Host, strconv.Itoa(p.Port)) }

// PID is the process's id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done is closed when the process has ended; State then says how.
func (p *Process) Done() <-chan struct{} { return p.done }

// State is how the process has ended.
func (p *Process) State() *os.ProcessState { return p.cmd.ProcessState }

// Signal stops or continues the process, for example.
func (p *Process) Signal(sig syscall.Signal) error { return p.cmd.Process.Signal(sig) }

// Kill ends the process as kill -9 does, also a stopped one, and waits for its end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended before
	<-p.done
}

const (
	untilPause = 5 * time.Millisecond
	// lastWords is how much of the log an error has.
	lastWords = 2000
)

// Until calls check again and again until it returns nil. It gives up after the limit, with ctx,
// and when the process ends.
func (p *Process) Until(ctx context.Context, limit time.Duration, check func() error) error {
	name := filepath.Base(p.Program)
	for began := time.Now(); ; {
		lacking := check()
		switch {
		case lacking == nil:
			return nil
		case time.Since(began) > limit:
			return fmt.Errorf("%s: not after %v: %w", name, limit, lacking)
		}
		select {
		case <-p.done:
			return fmt.Errorf("%s has ended: %v\n%s", name, p.cmd.ProcessState, p.said())
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(untilPause):
		}
	}
}

// Ready waits until the process answers PING, its data loaded.
func (p *Process) Ready(ctx context.Context, limit time.Duration) error {
	return p.Until(ctx, limit, p.answers)
}

// answerTime bounds one question to a process that may have been stopped.
const answerTime = 5 * time.Second

// answers is nil if the process serves clients, those that it tells to log in included.
func (p *Process) answers() error {
	c, err := net.DialTimeout("tcp", p.Addr(), answerTime)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(answerTime))
	if _, err := io.WriteString(c, "PING\r\n"); err != nil {
		return err
	}
	said, err := bufio.NewReader(c).ReadString('\n')
	if err == nil && strings.HasPrefix(said, "-LOADING") {
		err = errors.New("it loads its data")
	}
	return err
}
