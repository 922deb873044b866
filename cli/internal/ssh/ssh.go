// Package ssh runs shell scripts as root on other hosts, with the system's ssh and the user's configuration.
// Values reach a script only as its arguments, and secrets only on its standard input.
package ssh

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// Host is a destination of ssh. The other fields may be zero.
type Host struct {
	Destination  string
	User, Config string
	Port         int
}

// asRoot runs its arguments as root. A user's PATH may lack the administrator's programs.
const asRoot = `PATH=$PATH:/usr/sbin:/sbin; [ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`

func (h Host) command(ctx context.Context, script string, args []string) *exec.Cmd {
	options := []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}
	if h.User != "" && !strings.Contains(h.Destination, "@") {
		options = append(options, "-l", h.User)
	}
	if h.Port != 0 && !strings.HasPrefix(h.Destination, "ssh://") {
		options = append(options, "-p", strconv.Itoa(h.Port))
	}
	if h.Config != "" {
		options = append(options, "-F", h.Config)
	}
	words := append([]string{"sh", "-c", asRoot, "sh", "sh", "-ec", "export LC_ALL=C; umask 022; " + script, "vedette-apply"}, args...)
	for i := range words {
		words[i] = shellquote.Quote(words[i])
	}
	cmd := exec.CommandContext(ctx, "ssh", append(options, "--", h.Destination, strings.Join(words, " "))...)
	cmd.WaitDelay = time.Second
	return cmd
}

// Run runs a script, which stops at its first failure. It passes each line of output to line. in and line may be nil.
func (h Host) Run(ctx context.Context, in io.Reader, line func(string), script string, args ...string) error {
	cmd := h.command(ctx, script, args)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = in, &stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { out.Close() })() // a control master may keep the pipe open
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line != nil {
			line(lines.Text())
		}
	}
	_, _ = io.Copy(io.Discard, out) // after an overlong line
	if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return cmp.Or(context.Cause(ctx), h.explain(stderr.String(), err))
	}
	return nil
}

// maxErrorBytes bounds how much of a script's error output is shown.
const maxErrorBytes = 4 << 10

func (h Host) explain(stderr string, err error) error {
	text := strings.TrimSpace(strings.ReplaceAll(stderr[max(0, len(stderr)-maxErrorBytes):], "\r", ""))
	switch {
	case text == "":
		return err
	case strings.Contains(text, "Host key verification failed"):
		return fmt.Errorf("ssh does not know or accept its host key; verify it with: ssh %s true", h.Destination)
	case strings.Contains(text, "Permission denied ("):
		text += " ssh must log in without a prompt; ssh: {user: NAME} in the file selects the user"
	case strings.Contains(text, "sudo: a password") || strings.Contains(text, "sudo: not found"):
		text += "; log in as root, or allow sudo without a password"
	}
	// That assurance of a remote command does not hold for the caller's earlier steps.
	return errors.New(strings.TrimSuffix(strings.TrimPrefix(text, "vedette: "), "\nNothing was changed"))
}

// LockedError names the holder of a lock.
type LockedError struct{ Holder string }

func (e LockedError) Error() string { return "locked by " + e.Holder }

// lockScript holds a lock until its input ends, or has been silent for a minute, as after a lost connection.
// One machine may have two names, so the holder does not exclude itself.
const lockScript = `umask 077; exec 9>>"$1"
if flock -w 2 9; then printf '%s\n' "$2" >"$1"; elif [ "$(cat "$1")" != "$2" ]; then echo "holder $(cat "$1")"; exit; fi
echo locked
while timeout 60 sh -c 'read -r line'; do :; done`

const keepAliveInterval = 10 * time.Second

// Hold locks a file on the host, calls locked, and returns when ctx is done or the lock is lost. The error is
// a [LockedError] if another holder has it.
func (h Host) Hold(ctx context.Context, path, holder string, locked func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return cmp.Or(h.Run(ctx, keepAlive(ctx.Done()), func(line string) {
		if other, taken := strings.CutPrefix(line, "holder "); taken {
			cancel(LockedError{other})
		} else if line == "locked" {
			locked()
		}
	}, lockScript, path, holder), context.Cause(ctx))
}

// keepAlive yields a line at intervals, until the channel is closed.
type keepAlive <-chan struct{}

func (done keepAlive) Read(p []byte) (int, error) {
	select {
	case <-done:
		return 0, io.EOF
	case <-time.After(keepAliveInterval):
		return copy(p, "\n"), nil
	}
}
