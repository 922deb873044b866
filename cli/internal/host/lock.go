package host

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"
)

// LockedError names the holder of a lock.
type LockedError struct{ Holder string }

func (e LockedError) Error() string { return "locked by " + e.Holder }

// keepAliveInterval is well below the minute after which scripts/lock.sh takes its holder for lost.
const keepAliveInterval = 10 * time.Second

// Hold locks a file on the host, calls locked, and returns when ctx is done or the lock is lost. The error is
// a [LockedError] if another holder has it.
func (h *Host) Hold(ctx context.Context, path, holder string, locked func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silent := &Host{conn: h.conn}
	return cmp.Or(silent.exec(ctx, keepAlive(ctx.Done()), func(line string) {
		if other, taken := strings.CutPrefix(line, "holder "); taken {
			cancel(LockedError{other})
		} else if line == "locked" {
			locked()
		}
	}, script("lock", path, holder)...), context.Cause(ctx))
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
