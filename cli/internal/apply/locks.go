package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

const lockFile = "/run/vedette-apply.lock"

// locks are held on the members, where every operator's run meets them.
type locks struct {
	holder  string
	lost    map[string]chan error // by host; receives why the lock has ended
	cancels []context.CancelFunc
	running sync.WaitGroup
}

func (l *locks) release() {
	for _, cancel := range l.cancels {
		cancel()
	}
	l.running.Wait()
}

// lock locks every member that ssh reaches, and reports whether one was not locked before. All runs use the same
// order, so one of two succeeds.
func (e *executor) lock(ctx context.Context) (acquired bool, err error) {
	l, placed := &e.locks, e.state.Known(e.File).Placed
	if l.lost == nil {
		l.lost = map[string]chan error{}
		l.holder = fmt.Sprintf("%s at %s, from %s (PID %d)", manage.Operator(), time.Now().UTC().Format(time.RFC3339), fscheck.Abs(e.dir.Path), os.Getpid())
	}
	slices.SortFunc(placed, func(a, b plan.Placement) int { return cmp.Compare(a.Name, b.Name) })
	for _, on := range placed {
		if lost, held := l.lost[on.Name]; on.Role != plan.Member || e.state.Hosts[on.Name].Machine == "" || held && len(lost) == 0 {
			continue
		}
		holdCtx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // an interrupted run still stores its copy
		locked, lost := make(chan struct{}), make(chan error, 1)
		l.cancels, l.lost[on.Name], acquired = append(l.cancels, cancel), lost, true
		member := e.host(on.Host)
		l.running.Go(func() { lost <- member.Hold(holdCtx, lockFile, l.holder, sync.OnceFunc(func() { close(locked) })) })
		select {
		case <-locked:
			e.touch(on.Name)
			continue
		case err = <-lost:
		case <-ctx.Done():
			return false, errInterrupted
		case <-time.After(scriptTimeout):
		}
		if other, ok := errors.AsType[host.LockedError](err); ok {
			return false, fmt.Errorf("another vedette apply is changing %s: that of %s. Its lock ends with it, or a minute after its connection", on.Name, other.Holder)
		}
		return false, fmt.Errorf("lock %s: %w", on.Name, cmp.Or(err, errors.New("no reply")))
	}
	return acquired, nil
}
