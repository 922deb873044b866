package startcheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// CannotStart precedes the reason in the output of `vedette check-start`. Running processes of other versions
// look for it.
const CannotStart = "It would not start: "

// binaryTimeout bounds a run of the installed binary. A slower one proves nothing.
const binaryTimeout = 30 * time.Second

// Binary is the file that a restart would execute.
type Binary struct {
	path    string      // as on the command line, so that a symbolic link is followed again
	dir     string      // the working directory at startup
	running fs.FileInfo // of the running binary
}

// FindBinary must be called before the process changes its directory. It returns nil if the running
// binary cannot be found.
func FindBinary(arg0 string) *Binary {
	self, err := os.Executable()
	if err != nil {
		return nil
	}
	b := &Binary{path: self, dir: fscheck.Abs(".")}
	if b.running, err = os.Stat(self); err != nil {
		return nil
	}
	if named, err := exec.LookPath(arg0); err == nil {
		if st, err := os.Stat(named); err == nil && os.SameFile(st, b.running) {
			b.path = fscheck.Abs(named)
		}
	}
	return b
}

// Check returns an error if the binary is missing, or has been replaced by one that does not run.
func (b *Binary) Check(ctx context.Context) (replaced bool, err error) {
	st, err := os.Stat(b.path)
	if err == nil && os.SameFile(st, b.running) && st.Mode() == b.running.Mode() && unix.Access(b.path, unix.X_OK) == nil {
		return false, nil
	}
	out, err := b.run(ctx, "", "version")
	switch {
	case Inconclusive(err):
	case errors.Is(err, fs.ErrPermission):
		return true, fmt.Errorf("the installed binary %s does not run: %w (check its mode, and whether it is mounted noexec)", b.path, err)
	case err != nil:
		return true, fmt.Errorf("the installed binary %s does not run: %w", b.path, err)
	case !strings.Contains(strings.ToLower(out), "vedette"):
		return true, fmt.Errorf("the installed binary %s is not Vedette", b.path)
	}
	return true, nil
}

// Rejects reports whether the binary has been replaced by one that fails with the given arguments.
func (b *Binary) Rejects(ctx context.Context, args ...string) bool {
	if st, err := os.Stat(b.path); err == nil && os.SameFile(st, b.running) {
		return false
	}
	// systemd sends SIGTERM to the whole service, which can reach a child that was started in response to it.
	for range 3 {
		if _, err := b.run(ctx, "", args...); err == nil || Inconclusive(err) {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
	return true
}

func (b *Binary) run(ctx context.Context, stdin string, args ...string) (string, error) {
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

// Inconclusive reports whether a check failed for lack of resources that a new process would have.
func Inconclusive(err error) bool {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, context.DeadlineExceeded} {
		if errors.Is(err, lack) {
			return true
		}
	}
	return false
}

// CheckStart runs `vedette check-start` with a file and further configuration lines.
// own is the result of the same check in this process.
func (b *Binary) CheckStart(ctx context.Context, role, file, options string, own error) error {
	args := []string{"check-start", role}
	if file != "" {
		args = append(args, file)
	}
	out, err := b.run(ctx, options, append(args, "-")...) // options may have passwords
	switch reason, failed := strings.CutPrefix(out, CannotStart); {
	case failed && own == nil:
		return fmt.Errorf("with the new binary %s: %s", b.path, strings.TrimSpace(reason))
	case failed:
		return errors.New(strings.TrimSpace(reason))
	case err == nil || Inconclusive(err) || own == nil:
		return nil
	}
	return errors.New(Reason(own)) // an older binary lacks check-start
}
