package importer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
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
	// DriverTimeout is how long a driver may be silent before another process takes over.
	DriverTimeout = 6 * time.Second
	// namePrefix begins the client name of a driver's connections.
	namePrefix = "vedette-migrate-"
)

// Driver executes the steps of a migration.
type Driver struct {
	Store
	Source, SourceSentinel client.Options
	Listen                 string // where the source reaches the relay; see relay.go
	Rate                   int    // keys per second for checks and verification
	// AcceptShrink allows a new copy of a source that has lost most of its keys.
	AcceptShrink bool
	Log          func(format string, args ...any)
	// Import applies a change of a user or setting to all servers of the target.
	Import func(desired.Change) error

	id          string
	target      client.Options
	copied, lag atomic.Int64
	problem     atomic.Pointer[string]
	state       atomic.Pointer[State] // as last read or written
	failedBatch int                   // consecutive copies whose stream the target could not apply
	strayKeys   int                   // copies with lastLayout that a key outside its shard invalidated
	claiming    sync.Mutex            // keeps concurrent claims from conflicting in the Raft log
	lastLayout  string
}

var errReplaced = errors.New("another process has taken over the migration")

// Run drives the migration whenever no other process does, until done returns true for its state, which is nil
// if there is none. With takeOver, it does not wait for the current driver to fall silent.
func (d *Driver) Run(ctx context.Context, takeOver bool, done func(*State) bool) (*State, error) {
	var beat time.Time
	for heard := time.Now(); ; takeOver = false {
		s, err := d.Load(ctx)
		switch {
		case err != nil:
		case done(s) && !takeOver || s == nil:
			return s, nil
		case !s.Beat.Equal(beat) && s.Driver != "" && !takeOver:
			beat, heard = s.Beat, time.Now()
		case takeOver || s.Driver == "" || time.Since(heard) > DriverTimeout:
			if err = d.CheckAccess(ctx, s, s.Goal); err != nil {
				break
			}
			if takeOver && s.HasDriver() {
				d.Log("Another vedette migrate process is running, or was just killed. This one takes over.")
			}
			if err, heard = d.drive(ctx, done), time.Now(); errors.Is(err, errReplaced) {
				d.Log("Another vedette migrate process has taken over. This one continues if that one exits.")
			}
		}
		if isRefusal(err) || hasPrefix(err, "NOPERM", "NOAUTH", "WRONGPASS") {
			return s, err
		}
		if !sleep(ctx, pollInterval) {
			return s, ctx.Err()
		}
	}
}

// drive takes over, and executes steps until done, a refusal, or another process takes over.
func (d *Driver) drive(parent context.Context, done func(*State) bool) error {
	d.id, d.target = rand.Text(), d.Target.Access().Node
	d.Source.Name, d.SourceSentinel.Name, d.target.Name = namePrefix+d.id, namePrefix+d.id, namePrefix+d.id
	d.lag.Store(-1)
	d.problem.Store(new(string))
	s, err := d.Update(parent, func(s *State) error { s.Driver, s.Beat, s.Problem = d.id, time.Now(), ""; return nil })
	if err != nil {
		return err
	}
	d.state.Store(s)
	ctx, stop := context.WithCancelCause(parent)
	var watcher sync.WaitGroup
	watcher.Go(func() { stop(d.watch(ctx, done)) })
	for ctx.Err() == nil {
		switch err := d.attempt(ctx); {
		case isRefusal(err) || hasPrefix(err, "NOPERM", "NOAUTH", "WRONGPASS"):
			d.problem.Store(new(err.Error()))
			stop(refusal{err})
		case err != nil && ctx.Err() == nil:
			if _, replaced := d.commit(ctx, unchanged); errors.Is(replaced, errReplaced) { // which explains err
				stop(replaced)
			} else if text := err.Error(); *d.problem.Swap(&text) != text {
				d.Log("Retrying: %s", text)
			}
			d.lag.Store(-1)
			sleep(ctx, 2*pollInterval)
		}
	}
	watcher.Wait()
	leaving, cancel := context.WithTimeout(context.WithoutCancel(parent), 2*time.Second)
	defer cancel()
	_, _ = d.commit(leaving, func(s *State) error { s.Driver, s.Problem = "", *d.problem.Load(); return nil }) // otherwise it times out
	return context.Cause(ctx)
}

// watch reads the state and reports progress, until the driver must stop.
func (d *Driver) watch(ctx context.Context, done func(*State) bool) error {
	for beat := time.Now(); sleep(ctx, pollInterval); {
		s, err := d.Load(ctx)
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
	s, err := d.Update(ctx, func(s *State) error {
		if s.Driver != d.id {
			return errReplaced
		}
		return change(s)
	})
	if err == nil {
		d.state.Store(s)
	}
	return s, err
}

func unchanged(*State) error { return nil }

// advance commits the next phase, if the goal is still that of s. It updates s.
func (d *Driver) advance(ctx context.Context, s *State, next cutover.Phase, change func(*State)) error {
	now, err := d.commit(ctx, func(now *State) error {
		if now.Goal != s.Goal {
			return errGoalChanged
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
	d.claiming.Lock()
	_, err := d.commit(ctx, unchanged)
	if d.claiming.Unlock(); err != nil {
		return err
	}
	list, err := c.do("CLIENT", "LIST")
	for line := range strings.Lines(list.Text()) {
		if p := info.Pairs(strings.ReplaceAll(line, " ", ",")); strings.HasPrefix(p["name"], namePrefix) && p["name"] != namePrefix+d.id && err == nil {
			_, err = c.do("CLIENT", "KILL", "ID", p["id"])
		}
	}
	return err
}

// attempt executes the step of the current phase once.
func (d *Driver) attempt(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx) // closes the attempt's connections
	defer cancel()
	s, err := d.commit(ctx, unchanged)
	switch {
	case err != nil:
	case s.Goal == Abort || s.Goal == Finish:
		err = d.end(ctx, s)
	case s.Phase == cutover.Starting:
		err = d.start(ctx, s)
	case s.Phase == cutover.Copying || s.Phase == cutover.Following || s.Phase == cutover.Fencing:
		err = d.stopIfFull(ctx, d.follow(ctx, s))
	case s.Phase == cutover.Opening:
		err = d.open(ctx, s)
	case s.Goal == Cutover && s.Phase.OnTarget():
		err = d.refuseRollback(ctx, s, "vedette migrate cutover has canceled it")
	case s.Phase == cutover.RolledBack:
		sleep(ctx, beatInterval)
	default:
		err = d.followBack(ctx, s)
	}
	if errors.Is(err, errGoalChanged) || errors.Is(err, ErrNoMigration) {
		return nil
	}
	return err
}

// dialTarget connects to the target's master, and returns its import marker.
func (d *Driver) dialTarget(ctx context.Context) (c *conn, marker string, err error) {
	addr, err := d.Target.MasterAddr(ctx, d.Name)
	if err == nil {
		c, err = dial(ctx, addr, d.target)
	}
	if err != nil {
		return nil, "", err
	}
	v, err := c.do("DATASET", "IMPORT")
	if err != nil {
		c.close()
	}
	return c, v.Text(), err
}

// TargetClosed reports whether the target has an import marker. That can outlast the record, if the sentinels lose
// their state.
func (d *Driver) TargetClosed(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.target = d.Target.Access().Node
	_, marker, err := d.dialTarget(ctx)
	return err == nil && marker != "", err
}

// setMarker replaces the target's marker, and returns the connection once the in-sync replicas have the change.
func (d *Driver) setMarker(ctx context.Context, next string) (*conn, error) {
	c, marker, err := d.dialTarget(ctx)
	if err == nil {
		err = d.claim(ctx, c)
	}
	if err == nil {
		_, err = c.do("DATASET", "IMPORT", marker, next)
	}
	return c, err
}

// start closes the target, and then checks that no write has arrived since the plan was made.
func (d *Driver) start(ctx context.Context, s *State) error {
	c, err := d.setMarker(ctx, s.ID+" empty")
	if err != nil {
		return err
	}
	contents, err := contentsOf(c)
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
		if err := d.liftFence(ctx, s); err != nil {
			return err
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

// withdraw gives up a goal that cannot be reached, and tells the command that waits for it why.
func (d *Driver) withdraw(ctx context.Context, s *State, phase cutover.Phase, format string, args ...any) error {
	return d.advance(ctx, s, phase, func(s *State) { s.Goal, s.Refusal = "", fmt.Sprintf(format, args...) })
}
