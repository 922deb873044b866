package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/platform/pressure"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file has a running process check that it would start again, and record why it ends.

// binaryTimeout bounds a run of the installed binary. A slower one proves nothing.
const binaryTimeout = 30 * time.Second

// installedBinary is the file that a restart would execute.
type installedBinary struct {
	path    string      // as on the command line, so that a symbolic link is followed again
	dir     string      // the working directory at startup
	running fs.FileInfo // of the running binary
}

// findInstalledBinary must be called before the process changes its directory. It returns nil if this is not
// the vedette program, as in a test.
func findInstalledBinary(arg0 string, std Streams) *installedBinary {
	self, err := os.Executable()
	if err != nil || std.Title == nil {
		return nil
	}
	b := &installedBinary{path: self, dir: absolute(".")}
	if b.running, err = os.Stat(self); err != nil {
		return nil
	}
	if named, err := exec.LookPath(arg0); err == nil {
		if st, err := os.Stat(named); err == nil && os.SameFile(st, b.running) {
			b.path = absolute(named)
		}
	}
	return b
}

// check returns an error if the binary is missing, or has been replaced by one that does not run.
func (b *installedBinary) check(ctx context.Context) (replaced bool, err error) {
	st, err := os.Stat(b.path)
	if err == nil && os.SameFile(st, b.running) && st.Mode() == b.running.Mode() && unix.Access(b.path, unix.X_OK) == nil {
		return false, nil
	}
	out, err := b.run(ctx, "", "version")
	switch {
	case inconclusive(err):
	case errors.Is(err, fs.ErrPermission):
		return true, fmt.Errorf("the installed binary %s does not run: %w (check its mode, and whether it is mounted noexec)", b.path, err)
	case err != nil:
		return true, fmt.Errorf("the installed binary %s does not run: %w", b.path, err)
	case !strings.Contains(strings.ToLower(out), "vedette"):
		return true, fmt.Errorf("the installed binary %s is not Vedette", b.path)
	}
	return true, nil
}

func (b *installedBinary) run(ctx context.Context, stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, binaryTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, b.path, args...)
	cmd.Args[0] = "vedette" // the file may be named redis-server
	cmd.Dir, cmd.Stdin, cmd.WaitDelay = b.dir, strings.NewReader(stdin), time.Second
	if _, err := os.Stat(b.dir); err != nil {
		cmd.Dir = "/"
	}
	out, err := cmd.Output()
	if path := (*fs.PathError)(nil); ctx.Err() != nil {
		err = ctx.Err()
	} else if errors.As(err, &path) {
		err = path.Err
	}
	return string(out), err
}

// inconclusive reports whether a check failed for lack of resources that a new process would have.
func inconclusive(err error) bool {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, context.DeadlineExceeded} {
		if errors.Is(err, lack) {
			return true
		}
	}
	return false
}

// startChecker returns the periodic check of a server or sentinel. It runs in the process while that succeeds.
// The installed binary has the last word, because it may be another version, and because it starts in the
// directory to which relative paths refer.
func (p *process) startChecker(b *installedBinary) func(context.Context) error {
	inv := p.inv
	if inv.file != "" {
		inv.file = absolute(inv.file)
	}
	inv.workDir, inv.stdin, inv.options = b.dir, false, p.stdin+"\n"+inv.options
	if fscheck.IsPipe(inv.file) {
		return func(ctx context.Context) error { _, err := b.check(ctx); return err }
	}
	configDir := filepath.Dir(inv.file)
	device := deviceOf(configDir)
	intact, _ := fscheck.ReadStart(inv.file, conf.MaxFileBytes)
	return func(ctx context.Context) error {
		replaced, err := b.check(ctx)
		if err != nil {
			return err
		}
		if text, err := fscheck.ReadStart(inv.file, conf.MaxFileBytes); err == nil && isTruncated(text, intact) {
			return fmt.Errorf("%s is empty or truncated, so it would start without all of its settings and users", inv.file)
		} else if err == nil {
			intact = text
		}
		var conflict error // with the running state, which the installed binary cannot judge
		next, err := loadPlan(inv, nil)
		if err == nil {
			conflict, err = next.compare(ctx, p), checkPlan(next)
		}
		if err != nil || replaced {
			err = b.checkStart(ctx, inv, err)
		}
		if _, missing := os.Stat(inv.file); inv.file != "" && errors.Is(missing, fs.ErrNotExist) && deviceOf(configDir) != device {
			return fmt.Errorf("the directory %s %s", configDir, info.DirectoryGone)
		}
		return cmp.Or(err, conflict)
	}
}

// checkStart runs `vedette check-start`. own is the result of the same check in this process.
func (b *installedBinary) checkStart(ctx context.Context, inv invocation, own error) error {
	args := []string{"check-start", map[role]string{dataServer: "server", sentinelNode: "sentinel"}[inv.role]}
	if inv.file != "" {
		args = append(args, inv.file)
	}
	out, err := b.run(ctx, inv.options, append(args, "-")...) // options may have passwords
	switch reason, failed := strings.CutPrefix(out, cannotStart); {
	case failed && own == nil:
		return fmt.Errorf("with the new binary %s: %s", b.path, strings.TrimSpace(reason))
	case failed:
		return errors.New(strings.TrimSpace(reason))
	case err == nil || inconclusive(err) || own == nil:
		return nil
	}
	return errors.New(startReason(own)) // an older binary lacks check-start
}

// deviceOf identifies the file system of path. It returns 0 if path cannot be found.
func deviceOf(path string) uint64 {
	var st unix.Stat_t
	_ = unix.Stat(path, &st)
	return uint64(st.Dev)
}

// isTruncated reports whether text has lost all of intact, or everything from within a line other than the last.
// An edit that removes the last lines, or shortens the last one, looks different.
func isTruncated(text, intact []byte) bool {
	lost, isPrefix := bytes.CutPrefix(intact, text)
	restOfLine, following, _ := bytes.Cut(lost, []byte("\n"))
	return isPrefix && len(lost) > 0 && (len(text) == 0 || text[len(text)-1] != '\n' && len(bytes.TrimSpace(restOfLine)) > 0 && len(following) > 0)
}

// beginExitRecord takes over the exit record of the previous run. It must be called before the process changes
// its directory.
func (p *process) beginExitRecord() {
	if p.exit != nil || p.std.Title == nil {
		return
	}
	key, config := absolute(".")+"\n"+p.inv.options, ""
	if p.inv.file != "" {
		config = absolute(p.inv.file)
		key = config
	}
	p.exit = exits.Begin(exits.Dir(), key, config)
	p.exit.CatchCrashes()
}

// watchLifecycle starts the checks and the refreshes of the exit record, which end with ctx.
func (p *process) watchLifecycle(ctx context.Context, check func(context.Context) error) {
	recorder := signals.Of(&p.log.Logger)
	if e := p.exit.TakePreviousExit(); e != nil {
		class := info.SignalError
		if e.Cause == topology.ExitKilled || e.Starting { // the operator did it, or has fixed it
			class = info.SignalExempt
		}
		recorder.Record(info.SignalLastExit, class, info.Example{Text: "Its previous run ended: " + e.Reason})
	}
	if check != nil {
		unit, root := findServiceUnit(unitDirs(), os.Args), os.DirFS("/")
		go recorder.CheckStart(ctx, func(ctx context.Context) error {
			return cmp.Or(check(ctx), unit.check(ctx, p.binary), pressure.CheckTaskLimit(root))
		})
		go recorder.WatchHost(ctx, root)
	}
	go func() {
		for tick := time.Tick(exits.RefreshInterval); ; {
			select {
			case <-tick:
				p.exit.Refresh()
				p.checkUnixSocket(recorder)
			case <-ctx.Done():
				return
			}
		}
	}()
}

// checkUnixSocket holds a signal while the file of a server's or sentinel's Unix socket is gone.
func (p *process) checkUnixSocket(recorder *signals.Recorder) {
	if !p.heartbeat.ready.Load() {
		return
	}
	if frontend.IsSocketGone(p.unixSocket) {
		// A restart is the remedy, so this must not be the signal next-start.
		recorder.Hold(info.SignalUnixSocket, info.SignalWarning, info.Example{File: absolute(p.unixSocket), Text: "its Unix socket was deleted or replaced"})
	} else {
		recorder.Release(info.SignalUnixSocket)
	}
}
