package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
)

const (
	pollInterval = 100 * time.Millisecond
	beatInterval = time.Second
	// briefTimeout limits what must not delay the end of a pause or of the process.
	briefTimeout = 2 * time.Second
	// namePrefix begins the client name of a driver's connections.
	namePrefix = "vedette-migrate-"
)

// Driver executes the steps of a migration.
type Driver struct {
	Store
	Source, SourceSentinel client.Options
	Listen                 string // where the source reaches the relay; see relay.go
	StateDir               string // for the local record; see force.go
	Rate                   int    // keys per second for checks and verification
	// AcceptShrink allows a new copy of a source that has lost most of its keys.
	AcceptShrink bool
	// Log reports progress, and Alert what must be printed even without that.
	Log, Alert func(format string, args ...any)
	// Import applies a change of a user or setting to all servers of the target.
	Import func(desired.Change) error

	id            string
	target        client.Options
	copied, lag   atomic.Int64
	problem       atomic.Pointer[string]
	state         atomic.Pointer[State] // as last read or written
	failedBatch   int                   // consecutive copies whose stream the target could not apply
	strayKeys     int                   // copies with lastLayout that a key outside its shard invalidated
	committing    chan struct{}         // a lock, so that commits do not conflict in the Raft log
	pause         pauseClock
	abandoned     atomic.Pointer[abandonment]
	warnings      warnings
	copies        copyBackoff
	printedRecord atomic.Bool
	lastLayout    string
}

var (
	errReplaced    = errors.New("another process has taken over the migration")
	errInterrupted = fmt.Errorf("interrupted: %w", context.Canceled)
)

// Run drives the migration whenever no other process does, until done returns true for its state, which is nil
// if there is none. If persistent is set, it does not wait for the current driver to fall silent, and outlasts any
// outage. When ctx is done, it first ends a pause of its own.
func (d *Driver) Run(ctx context.Context, persistent bool, done func(*State) bool) (*State, error) {
	last := new(State)
	for takeOver, heard, reached := persistent, time.Now(), time.Now(); ; takeOver = false {
		s, err := d.loadOrAbsent(ctx)
		beat := last.Beat
		last = cmp.Or(s, last)
		switch d.Remember(s); {
		case err != nil:
		case done(s) && !takeOver || s == nil:
			if s == nil || s.Fence == nil && s.Goal == "" || s.Reached(Rollback) {
				d.forget(last.ID)
			}
			return s, nil
		case !s.Beat.Equal(beat) && s.Driver != "" && !takeOver:
			heard, reached = time.Now(), time.Now()
		case takeOver || s.Driver == "" || time.Since(heard) > cutover.DriverTimeout:
			if err = d.CheckAccess(ctx, s, s.Goal); err != nil {
				break
			}
			if takeOver && s.HasDriver() {
				d.Log("Another vedette migrate process is running, or was just killed. This one takes over.")
			}
			if err = d.takeOver(ctx); err != nil {
				break
			}
			if err, heard, reached = d.drive(ctx, persistent, done), time.Now(), time.Now(); errors.Is(err, errReplaced) {
				d.Log("Another vedette migrate process has taken over. This one continues if that one exits.")
			} else if now := d.state.Load(); ctx.Err() != nil && s.Goal != "" && now.Reached(s.Goal) && done(now) {
				return now, nil
			}
		}
		if isFatal(err) || err != nil && !persistent && time.Since(reached) > cmp.Or(last.deadline(), cutover.PauseDeadline) {
			return s, err
		}
		if !sleep(ctx, pollInterval) {
			return s, ctx.Err()
		}
	}
}

// takeOver makes this process the driver.
func (d *Driver) takeOver(ctx context.Context) error {
	d.id, d.target, d.committing = rand.Text(), d.Target.Access().Node, make(chan struct{}, 1)
	d.Source.Name, d.SourceSentinel.Name, d.target.Name = namePrefix+d.id, namePrefix+d.id, namePrefix+d.id
	d.lag.Store(-1)
	d.problem.Store(new(string))
	d.pause.set(time.Time{})
	s, err := d.Update(ctx, func(s *State) error { s.Driver, s.Beat, s.Problem = d.id, time.Now(), ""; return nil })
	if err == nil {
		d.state.Store(s)
	}
	return err
}

// drive executes steps until done, a refusal, or another process takes over.
func (d *Driver) drive(parent context.Context, persistent bool, done func(*State) bool) error {
	watching, unwatch := context.WithCancel(context.WithoutCancel(parent))
	ctx, stop := context.WithCancelCause(watching)
	defer context.AfterFunc(parent, func() { stop(errInterrupted) })()
	var watcher sync.WaitGroup
	watcher.Go(func() { stop(d.watch(watching, done)) })
	err := d.work(ctx, persistent)
	if !isRefusal(err) { // which follows an attempt to settle
		d.settle(ctx)
	}
	if s := d.state.Load(); errors.Is(err, errInterrupted) && s.Phase == cutover.RolledBack && s.Goal == Rollback {
		completing, cancel := context.WithTimeout(watching, cutover.PauseDeadline)
		defer cancel()
		_ = d.attempt(completing, d.step) // otherwise [Driver.Situation] says what is left
	}
	unwatch()
	watcher.Wait()
	leaving, cancel := context.WithTimeout(context.WithoutCancel(parent), briefTimeout)
	defer cancel()
	_, _ = d.commit(leaving, func(s *State) error { s.Driver, s.Problem = "", *d.problem.Load(); return nil }) // otherwise it times out
	return err
}

// watch reads the state and reports progress, until the driver must stop.
func (d *Driver) watch(ctx context.Context, done func(*State) bool) error {
	for beat := time.Now(); sleep(ctx, pollInterval); {
		s, err := d.loadOrAbsent(ctx)
		if err == nil && s != nil && time.Since(beat) >= beatInterval {
			beat = time.Now()
			s, err = d.commit(ctx, func(s *State) error {
				s.Beat, s.Problem, s.Progress = beat, *d.problem.Load(), Progress{d.copied.Load(), d.lag.Load()}
				return nil
			})
		}
		switch {
		case errors.Is(err, errReplaced), errors.Is(err, ErrNoMigration):
			return err
		case err != nil:
		case s == nil || done(s):
			return nil
		default:
			d.state.Store(s)
		}
	}
	return nil
}

// commit is [Store.Update] for the current driver.
func (d *Driver) commit(ctx context.Context, change func(*State) error) (*State, error) {
	select {
	case d.committing <- struct{}{}:
		defer func() { <-d.committing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	a := d.abandoned.Load()
	s, err := d.Update(ctx, func(s *State) error {
		if s.Driver != d.id {
			return errReplaced
		}
		if a != nil && a.request == s.Requests && s.Goal != "" {
			s.Refusal = a.reason
		}
		err := change(s)
		s.withdrawRefused()
		d.warnings.addTo(s)
		s.Due = d.pause.dueIn(s)
		return err
	})
	if err == nil {
		d.state.Store(s)
		d.pause.set(s.Due)
		d.abandoned.CompareAndSwap(a, nil) // older versions reset [State.Requests], so its number can recur
	} else if errors.Is(err, ErrNoMigration) {
		d.pause.set(time.Time{})
	}
	return s, err
}

func unchanged(*State) error { return nil }

// advance commits the next phase, if the table allows it and the goal is still that of s. It updates s.
func (d *Driver) advance(ctx context.Context, s *State, next cutover.Phase, change func(*State)) error {
	now, err := d.commit(ctx, func(now *State) error {
		if now.Goal != s.Goal {
			return errGoalChanged
		} else if !now.Phase.Allows(next) {
			return fmt.Errorf("the phase %s cannot follow %s", next, now.Phase)
		}
		if now.Phase, now.Problem = next, ""; change != nil {
			change(now)
		}
		return nil
	})
	if err == nil {
		*s = *now
		d.problem.Store(new(string))
	}
	return err
}

var errGoalChanged = errors.New("the goal has changed")

// claim makes c the only driver's connection to its server. It confirms in the Raft log that this process is
// still the driver, and then closes the connections of earlier ones. A replaced driver therefore either loses
// its connection, or has connected too late to pass the confirmation.
func (d *Driver) claim(ctx context.Context, c *conn) error {
	if _, err := d.commit(ctx, unchanged); err != nil {
		return err
	}
	return c.evictDrivers(c.name)
}

// claimIfAllowed is [Driver.claim] for opening a side, which a refused CLIENT command must not prevent. At worst, a
// replaced driver closes that side again.
func (d *Driver) claimIfAllowed(ctx context.Context, c *conn) error {
	if _, err := d.commit(ctx, unchanged); err != nil {
		return err
	} else if err := c.evictDrivers(c.name); !isReply(err) {
		return err
	}
	return nil
}

// evictDrivers closes the connections of drivers, except those with the given name.
func (c *conn) evictDrivers(except string) error {
	list, err := c.do("CLIENT", "LIST")
	for line := range strings.Lines(list.Text()) {
		if p := info.Pairs(strings.ReplaceAll(line, " ", ",")); strings.HasPrefix(p["name"], namePrefix) && p["name"] != except && err == nil {
			_, err = c.do("CLIENT", "KILL", "ID", p["id"])
		}
	}
	return err
}

// attempt executes a step once. It interrupts a step that begins a pause and exceeds its deadline.
func (d *Driver) attempt(ctx context.Context, step func(context.Context, *State) error) error {
	ctx, cancel := context.WithCancelCause(ctx) // closes the attempt's connections
	defer cancel(nil)
	s, err := d.commit(ctx, unchanged)
	if err == nil && d.wasForced(ctx, s) {
		s, err = d.commit(ctx, markForced)
	}
	if err == nil {
		if d.Remember(s); !s.Phase.Pauses() {
			go func() {
				_ = await(ctx, pollInterval, func() (bool, error) { return d.pause.overdue(), nil })
				cancel(d.overdue())
			}()
		}
		if err = step(ctx, s); err != nil {
			err = cmp.Or(context.Cause(ctx), err)
		}
	}
	if errors.Is(err, errGoalChanged) || errors.Is(err, ErrNoMigration) {
		return nil
	}
	return err
}

// step executes the step of the current phase.
func (d *Driver) step(ctx context.Context, s *State) error {
	switch {
	case s.Phase.Pauses():
		return d.endPause(ctx, s)
	case s.Goal == Abort || s.Goal == Finish:
		return d.end(ctx, s)
	case s.Phase == cutover.Starting:
		return d.start(ctx, s)
	case s.Phase == cutover.Copying || s.Phase == cutover.Following:
		return d.follow(ctx, s)
	case s.Phase == cutover.Open && s.Goal == Cutover:
		return d.reopenTarget(ctx, s, "vedette migrate cutover has canceled it")
	case s.Phase == cutover.Open:
		return d.followBack(ctx, s)
	case s.Goal == Rollback:
		return d.completeRollback(ctx, s)
	}
	sleep(ctx, beatInterval)
	return nil
}

// TargetClosed reports whether the target has an import marker. That can outlast the record, if the sentinels lose
// their state.
func (d *Driver) TargetClosed(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.target = d.Target.Access().Node
	all, err := d.dialTargets(ctx)
	return err == nil && slices.ContainsFunc(all, func(t *target) bool { return !t.isOpen() }), err
}

// setMarker replaces the target's markers, and returns the connections once the in-sync replicas have the change.
func (d *Driver) setMarker(ctx context.Context, next string) (targets, error) {
	all, err := d.dialTargets(ctx)
	claim := d.claim
	if next == "" {
		claim = d.claimIfAllowed
	}
	if err == nil {
		err = all.each(func(_ int, t *target) error { return claim(ctx, t.conn) })
	}
	if err == nil {
		err = all.each(func(_ int, t *target) error { return t.setMarker(next) })
	}
	return all, err
}

// start closes the target, and then checks that no write has arrived since the plan was made.
func (d *Driver) start(ctx context.Context, s *State) error {
	all, err := d.setMarker(ctx, s.ID+" empty")
	if err != nil {
		return err
	}
	contents, err := all.contents()
	if err != nil {
		return err
	}
	if contents != "" && !s.Replace {
		if err := d.end(ctx, s); err != nil {
			return err
		}
		return errHasData(contents)
	}
	return d.advance(ctx, s, cutover.Copying, nil)
}

// end executes abort or finish, and deletes the record. It deletes no data on either side.
func (d *Driver) end(ctx context.Context, s *State) error {
	switch {
	case s.Fence == nil || s.Phase == cutover.RolledBack || s.Goal == Finish && (s.keepsFailingOver() || s.Fence.Volatile):
	case s.Goal == Abort:
		if left, err := d.unfence(ctx, s, ""); left != nil || err != nil {
			return cmp.Or(err, left)
		}
	default:
		if err := d.detachSource(ctx, s); err != nil {
			return err
		}
	}
	if _, err := d.setMarker(ctx, ""); err != nil {
		return err
	}
	now, err := d.commit(ctx, unchanged)
	if err == nil {
		_, err = d.do(ctx, "DELETE", now.version)
	}
	return err
}

// await polls until check returns true.
func await(ctx context.Context, every time.Duration, check func() (bool, error)) error {
	for {
		if ok, err := check(); ok || err != nil {
			return err
		}
		if !sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
}
