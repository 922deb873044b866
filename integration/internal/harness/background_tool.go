package harness

import (
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/reference"
)

// RunningTool is a subcommand that runs in the background, until it exits or its test ends.
type RunningTool struct {
	Out    LockedBuffer
	cmd    *exec.Cmd
	exited chan struct{}
}

// StartTool is like [Set.RunTool], but does not wait.
func (s *Set) StartTool(command ...string) *RunningTool {
	s.T.Helper()
	r := &RunningTool{cmd: exec.Command(Vedette, command...), exited: make(chan struct{})}
	r.cmd.Stdout, r.cmd.Stderr = &r.Out, &r.Out
	r.cmd.Env = slices.Concat(os.Environ(), s.profileEnv(adminUser, reference.SentinelAdmin, reference.ServerAdmin),
		[]string{"VEDETTE_SENTINELS=" + s.Sentinels[0].Addr(), "VEDETTE_TIMEOUT=5s"}, s.Env)
	Must(s.T, startOn(s.spec.hub, r.cmd.Start))
	go func() {
		_ = r.cmd.Wait() // its outcome is in cmd.ProcessState
		close(r.exited)
	}()
	s.T.Cleanup(func() {
		r.Kill()
		if s.T.Failed() {
			s.T.Logf("vedette %v:\n%s", command, r.Out.String())
		}
		CheckNoCrash(s.T, "vedette "+strings.Join(command, " "), r.Out.String())
	})
	return r
}

// Kill kills the process, and waits for it.
func (r *RunningTool) Kill() {
	_ = r.cmd.Process.Kill() // it may have exited
	<-r.exited
}

// Signal sends a signal, unless the process has exited.
func (r *RunningTool) Signal(sig os.Signal) { _ = r.cmd.Process.Signal(sig) }

// Status returns the exit status, and whether the process has exited.
func (r *RunningTool) Status() (status int, exited bool) {
	select {
	case <-r.exited:
		return r.cmd.ProcessState.ExitCode(), true
	default:
		return 0, false
	}
}

// ProxyProfile returns the path of a local proxy's connection profile. The set must have users or TLS.
func (s *Set) ProxyProfile() string {
	_, path, _ := strings.Cut(s.profileEnv(reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy)[0], "=")
	return path
}
