package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/cutover"
)

// This file enforces the deadlines of the transition table. A pause is a run of phases in which neither side takes
// writes.

// maxFailedPauses limits how often one request may pause the writes in vain.
const maxFailedPauses = 5

var errOverdue = errors.New("the deadline has passed")

// pauseClock times the current pause. It is safe for concurrent use.
type pauseClock struct {
	due       atomic.Pointer[time.Time] // nil outside a pause
	suspended atomic.Bool
}

// dueIn returns when the pause of s must end, or the zero time.
func (p *pauseClock) dueIn(s *State) time.Time {
	if !s.Phase.Pauses() {
		return time.Time{}
	} else if due := p.due.Load(); due != nil && !p.suspended.Load() {
		return *due
	}
	return time.Now().Add(s.deadline())
}

func (p *pauseClock) set(due time.Time) {
	if due.IsZero() {
		p.due.Store(nil)
	} else {
		p.due.Store(&due)
	}
}

func (p *pauseClock) overdue() bool {
	due := p.due.Load()
	return due != nil && time.Now().After(*due)
}

// abandonment is a request that the driver has given up. The next commit that succeeds records it.
type abandonment struct {
	request int // see [State.Requests]
	reason  string
}

// failures counts the failed attempts at one request.
type failures struct {
	request, pauses int
	since           time.Time
}

// exhausted counts a failed attempt that led from before to s, and reports whether to give up the request.
func (f *failures) exhausted(before, s *State, now time.Time) bool {
	if f.request != s.Requests || f.since.IsZero() {
		*f = failures{request: s.Requests, since: now}
	}
	if !s.Phase.Pauses() {
		return now.Sub(f.since) > s.deadline()
	} else if !before.Phase.Pauses() {
		f.pauses++
	}
	return f.pauses >= maxFailedPauses
}

// work executes steps until ctx is done or a step is refused. Unless persistent is set, it also returns when it
// gives up a request.
func (d *Driver) work(ctx context.Context, persistent bool) error {
	var failed failures
	for {
		before := d.state.Load()
		err := d.attempt(ctx, d.step)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err == nil {
			continue
		} else if replaced := d.confirm(ctx); errors.Is(replaced, errReplaced) { // which explains err
			return replaced
		}
		s, text := d.state.Load(), err.Error()
		if d.lag.Store(-1); *d.problem.Swap(&text) != text && !isFatal(err) {
			d.Log("Retrying: %s", text)
		}
		if isFatal(err) || s.Goal != "" && (failed.exhausted(before, s, time.Now()) || errors.Is(err, errOverdue) || d.pause.overdue()) {
			d.settle(ctx)
			if now := d.state.Load(); s.Phase.Pauses() && (now.Reached(s.Goal) || now.Phase == cutover.RolledBack) { // it was completed
				continue
			}
			d.abandoned.Store(&abandonment{s.Requests, text})
			if d.problem.Store(&text); isFatal(err) || !persistent {
				return refusal{err}
			}
		}
		sleep(ctx, 2*pollInterval)
	}
}

// confirm reads the committed state, without waiting for an election.
func (d *Driver) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, briefTimeout)
	defer cancel()
	_, err := d.commit(ctx, unchanged)
	return err
}

// settle ends the current pause, if there is one, even if ctx is done. It tries for the length of one deadline.
func (d *Driver) settle(ctx context.Context) {
	interrupted := errors.Is(context.Cause(ctx), errInterrupted)
	ctx = context.WithoutCancel(ctx)
	err := d.confirm(ctx)
	s := d.state.Load()
	if d.pause.due.Load() == nil || errors.Is(err, errReplaced) || errors.Is(err, ErrNoMigration) {
		return
	}
	if interrupted {
		d.Alert("Neither side takes writes, so the phase %s is completed or undone first. If this process is killed, run: vedette %s", s.Phase, s.Status().WayOut())
	}
	for end := time.Now().Add(s.deadline()); d.pause.due.Load() != nil; {
		switch err := d.attempt(ctx, d.endPause); {
		case errors.Is(err, errReplaced), err != nil && (time.Now().After(end) || isFatal(err)):
			return
		case err != nil:
			sleep(ctx, 2*pollInterval)
		}
	}
}

// endPause completes or undoes a step that was interrupted while neither side took writes. It keeps the goal.
func (d *Driver) endPause(ctx context.Context, s *State) error {
	ctx, cancel := context.WithTimeout(ctx, max(s.deadline(), cutover.PauseDeadline))
	defer cancel()
	switch s.Phase {
	case cutover.Fencing:
		_, err := d.unfence(ctx, s, "")
		return err
	case cutover.Opening:
		return d.resumeOpening(ctx, s)
	case cutover.Closing:
		return d.reopenTarget(ctx, s, "")
	case cutover.Reopening:
		return d.resumeReopening(ctx, s)
	}
	return nil
}

// patience bounds a wait by the time without progress, while there is a goal.
type patience struct {
	progress int64
	since    time.Time
}

// check returns an error if progress has not changed within the deadline of the current phase.
func (p *patience) check(d *Driver, progress int64) error {
	if s := d.state.Load(); s.Goal == "" || p.since.IsZero() || progress != p.progress {
		*p = patience{progress, time.Now()}
	} else if time.Since(p.since) > s.deadline() {
		return d.overdue()
	}
	return nil
}

func (d *Driver) overdue() error {
	return fmt.Errorf("%w in the phase %s: %s", errOverdue, d.state.Load().Phase, cmp.Or(*d.problem.Load(), "a side does not respond or catch up"))
}

// Situation says which side takes writes after a command has failed, or names the command that makes one writable.
// It is empty if there is no migration.
func (d *Driver) Situation(ctx context.Context) string {
	ctx = context.WithoutCancel(ctx)
	s, available := d.inspectTarget(ctx)
	if d.NoteForced(s); s == nil {
		return ""
	}
	command := func(words string) string {
		return strings.TrimSpace("vedette migrate " + words + " " + s.SourceOptions)
	}
	const outage = "Applications may be unable to write to either side."
	switch side, status := s.Phase.Rule().Writable, s.Status(); {
	case s.Forced && !s.SourceClosed && !s.Reached(Rollback):
		return "A rollback has been forced, and both sides may be writable. To complete it once the target responds, run: " + command("rollback --force")
	case side == cutover.Source && !s.SourceClosed && s.Goal == Rollback:
		return "The source takes writes again, but its failovers may still be disabled. To complete the rollback, run: " + command("rollback")
	case side == cutover.Source && !s.SourceClosed:
		if master, err := d.sourceMaster(ctx, &s.Plan); err != nil || !responds(ctx, master, d.Source) {
			return "Applications belong on the source, but it does not respond to this process."
		} else if s.Fence != nil && s.Phase != cutover.RolledBack {
			return "The source still takes writes, but some of its processes may stay fenced until vedette migrate run or abort reaches them."
		}
		return "The source still takes writes."
	case !available && s.Fence != nil:
		return outage + " The target is unavailable. To reopen the source without it, which may lose writes, run: " + command("rollback --force")
	case !available:
		return "The target is unavailable. The source is not fenced."
	case side == cutover.Target:
		return "The target still takes writes."
	case s.Phase == cutover.Reopening && !responds(ctx, s.Fence.Master, d.Source):
		return outage + " Restart " + s.Fence.Master + " and repeat the rollback. If it is permanently gone, shut down the rest of the source, and run: " +
			command("finish --ignore "+s.Fence.Master)
	case status.Outage(time.Now()) == "" && s.Driver != d.id:
		return "Writes are paused while another process switches sides. If it has died, run: vedette " + status.WayOut()
	default:
		return outage + " Once the cause is fixed, run: vedette " + status.WayOut()
	}
}

// inspectTarget returns the latest state that can be found, and whether the target can execute a step.
func (d *Driver) inspectTarget(ctx context.Context) (s *State, available bool) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	s, err := d.Update(ctx, unchanged)                                 // which proves a majority
	if isFatal(err) || rejectsLogin(err) || s == nil && isReply(err) { // the options are at fault, not the target
		return nil, false
	} else if s == nil && !errors.Is(err, ErrNoMigration) {
		s = cmp.Or(d.Saved(), d.state.Load())
	}
	if err == nil {
		_, err = d.TargetClosed(ctx)
	}
	return s, err == nil && d.checkTarget(ctx, d.Name) == nil
}
