package daemon

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// daemonEnv marks the daemonized child process. Its value is the file descriptor on which the parent
// waits for readiness.
const daemonEnv = "VEDETTE_DAEMON_FD"

const readyMessage = "ready"

// detach daemonizes by re-executing the command line in a new session, because a multithreaded process
// cannot fork safely. It returns 0 once the child accepts clients, or 1 if the child exits first.
func (p *process) detach(ctx context.Context) int {
	exe, err := os.Executable()
	if err != nil {
		return p.fail(fmt.Errorf("daemonize: %w", err))
	}
	r, w, err := os.Pipe()
	if err != nil {
		return p.fail(fmt.Errorf("daemonize: %w", err))
	}
	defer r.Close()
	cmd := exec.Command(exe, p.env.Args[1:]...)
	cmd.Args[0] = p.env.Args[0]
	cmd.Env = append(os.Environ(), daemonEnv+"=3")
	cmd.ExtraFiles = []*os.File{w}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if p.inv.Stdin {
		cmd.Stdin = strings.NewReader(p.stdin)
	}
	if f, ok := p.env.Err.(*os.File); ok {
		cmd.Stderr = f // so that startup errors reach the user
	}
	err = cmd.Start()
	w.Close()
	if err != nil {
		return p.fail(fmt.Errorf("daemonize: %w", err))
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	msg, _ := io.ReadAll(io.LimitReader(r, int64(len(readyMessage))))
	if string(msg) == readyMessage {
		return 0
	}
	_ = cmd.Wait() // the child has already printed its error
	return 1
}

// daemon is the child's side of detach.
type daemon struct{ parent *os.File }

// daemonFromEnv returns nil in a process that was not started by detach.
func daemonFromEnv() *daemon {
	fd, err := strconv.Atoi(os.Getenv(daemonEnv))
	if err != nil || fd < 3 {
		return nil
	}
	_ = os.Unsetenv(daemonEnv) // must not be inherited by subprocesses
	unix.CloseOnExec(fd)
	return &daemon{os.NewFile(uintptr(fd), "parent")}
}

// ready signals the parent to exit and detaches from the terminal. Standard error, which receives crash
// output, is redirected to logFile if there is one.
func (d *daemon) ready(logFile string) {
	if d == nil {
		return
	}
	redirect(os.DevNull, 1)
	if logFile == "" {
		logFile = os.DevNull
	}
	redirect(logFile, 2)
	_, _ = d.parent.WriteString(readyMessage) // fails only if the parent has already exited
	_ = d.parent.Close()
	d.parent = nil
}

// parentWaiting reports whether the parent is still waiting for the readiness signal.
func (d *daemon) parentWaiting() bool { return d != nil && d.parent != nil }

func redirect(path string, fd int) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return
	}
	defer f.Close()
	_ = unix.Dup2(int(f.Fd()), fd)
}
