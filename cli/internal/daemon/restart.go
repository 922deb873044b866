package daemon

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// restartedEnv marks a process that has restarted itself. Its value is the PID.
const restartedEnv = "VEDETTE_RESTARTED"

// restartedFromEnv reports whether this process has restarted itself.
func restartedFromEnv() bool {
	pid := os.Getenv(restartedEnv)
	_ = os.Unsetenv(restartedEnv) // must not be inherited by subprocesses
	return pid == strconv.Itoa(os.Getpid())
}

// origin is what a process needs to start again exactly as it was started.
type origin struct {
	binary  string // the absolute path under which it was started, if known
	dir     string
	environ []string
	inv     Invocation
}

// findOrigin must be called before the process changes its directory. It returns nil if the process cannot start
// again, because it is not vedette, or has read its configuration from a pipe.
func (p *process) findOrigin() *origin {
	if p.env.Title == nil || p.inv.Stdin || fscheck.IsPipe(p.inv.File) {
		return nil
	}
	o := &origin{dir: fscheck.Abs("."), environ: append(os.Environ(), restartedEnv+"="+strconv.Itoa(os.Getpid())), inv: p.nextInvocation()}
	if path, err := exec.LookPath(p.env.Args[0]); err == nil {
		o.binary = fscheck.Abs(path)
	}
	return o
}

// executable returns a path of the running binary. A restart must not begin an upgrade, so it uses the original path,
// which gives the process its name, only if that is still the same file.
func (o *origin) executable() string {
	const running = "/proc/self/exe"
	self, err := os.Stat(running)
	if err != nil {
		return o.binary // the system has no /proc
	}
	if installed, err := os.Stat(o.binary); err == nil && os.SameFile(self, installed) {
		return o.binary
	}
	return running
}

// restart replaces the process with a new one that has the same PID, and so needs no service manager. To everything
// else, that looks like a crash. It returns only if it fails.
func (p *process) restart(o *origin) error {
	if err := p.checkRestart(o.inv); err != nil {
		return fmt.Errorf("it would not start: %s", startcheck.Reason(err))
	}
	dir := fscheck.Abs(".")
	_ = os.Chdir(o.dir) // without it, only relative paths are wrong, and the start reports that
	closeFilesOnExec()
	p.exit.Stop()
	err := syscall.Exec(o.executable(), p.env.Args, o.environ)
	_ = os.Chdir(dir)
	return fmt.Errorf("execute %s: %w", o.executable(), err)
}

// checkRestart returns an error if inv would not start. A request may yet end, whereas a failed start needs an operator.
func (p *process) checkRestart(inv Invocation) error {
	next, err := loadPlan(inv, nil)
	if err == nil {
		err = checkPlan(next)
	}
	if err == nil || p.binary == nil {
		return err
	}
	return p.binary.CheckStart(context.Background(), inv.Role.String(), inv.File, inv.Options, err) // see startChecker
}

// closeFilesOnExec keeps the new process from inheriting a socket or a lock.
func closeFilesOnExec() {
	open, _ := os.ReadDir("/dev/fd") // Go and our own packages set the flag anyway
	for _, entry := range open {
		if fd, err := strconv.Atoi(entry.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
}

// exitNow ends the process without a graceful shutdown.
func (p *process) exitNow(reason string) {
	p.log.Error().Msg("Exiting: " + reason)
	p.exit.Fail(reason)
	os.Exit(1)
}
