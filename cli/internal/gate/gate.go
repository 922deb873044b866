// Package gate is the health gate of `vedette restart` and `vedette apply`. It says when a deployment can spare a
// process, moves masters away from it, and waits until it is back. It neither chooses nor restarts processes.
//
// rules.go decides, and is pure. The other files observe and wait.
package gate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Options configure a [Gate].
type Options struct {
	Policy
	Wait     time.Duration // limit for each restart, and for each wait for health
	Progress func(line string)
}

const (
	// BriefWait limits the waits for which time is no remedy: for a deployment that was unhealthy
	// before the restart, and for a failover that the sentinels refuse.
	BriefWait = 15 * time.Second
	// ExitWait is how long a process may outlive its restart command. Some service managers return
	// before they act.
	ExitWait = time.Minute
)

// Gate follows one deployment through a procedure. It is not safe for concurrent use.
type Gate struct {
	Options
	d *admin.Deployment
	s *State
}

// New observes a deployment. d must cover all masters, because a sentinel serves them all.
func New(ctx context.Context, d *admin.Deployment, o Options) *Gate {
	return &Gate{Options: o, d: d, s: observe(ctx, d)}
}

// State returns the last state in which the deployment was ready or, before that, the first one.
func (g *Gate) State() *State { return g.s }

func (g *Gate) say(format string, args ...any) { g.Progress(fmt.Sprintf(format, args...)) }

// AwaitOpen waits until the deployment can spare any one process.
func (g *Gate) AwaitOpen(ctx context.Context, limit time.Duration) error {
	if g.s.ready(&g.Policy) == nil && time.Since(g.s.At) < maxAge {
		return nil
	}
	if err := g.awaitReady(ctx, limit, nil); err != nil {
		return fmt.Errorf("%w\nFix this first, or accept a finding with --ignore KIND", err)
	}
	return nil
}

// maxAge is for how long an observation need not be repeated.
const maxAge = 200 * time.Millisecond

// AwaitStillOpen is like AwaitOpen, but fails if a process has restarted or a master has changed since [Gate.State].
func (g *Gate) AwaitStillOpen(ctx context.Context) error {
	return g.awaitReady(ctx, g.Wait, func(s *State) error { return s.surprise(g.s, service.Process{}, "") })
}

// Listed returns those of the processes that the sentinels list.
func (g *Gate) Listed(processes ...service.Process) (list []Process) {
	for _, p := range processes {
		if is := g.s.Find(p); is != nil {
			list = append(list, *is)
		}
	}
	return list
}

// Check returns an error if writes would stop without one of the processes.
func (g *Gate) Check(list ...Process) error { return g.s.Refusal(&g.Policy, list) }

// Vacate prepares for processes to stop: a replica takes over from each master among them.
func (g *Gate) Vacate(ctx context.Context, processes ...service.Process) error {
	for _, p := range processes {
		if is := g.s.Find(p); is != nil && g.s.NeedsFailover(is) {
			if err := g.FailOver(ctx, *is, ""); err != nil {
				return err
			}
		}
	}
	return nil
}

// HandOver makes a replica the successor of p, if that is still a master.
func (g *Gate) HandOver(ctx context.Context, p service.Process, replica string) error {
	if is := g.s.Find(p); is != nil && is.leads {
		return g.FailOver(ctx, *is, replica)
	}
	return nil
}

func (g *Gate) deadline(ctx context.Context, limit time.Duration) *waits.Deadline {
	return waits.NewDeadline(limit, func() waits.Sample { return g.d.Inspect(ctx).Progress() })
}

// awaitReady waits until the deployment is ready. An error from check, which also requires that no
// process disappears, ends the wait.
func (g *Gate) awaitReady(ctx context.Context, limit time.Duration, check func(*State) error) error {
	return service.AwaitUntil(ctx, "a healthy deployment", g.deadline(ctx, limit), g.Progress, func() (done bool, err error) {
		s := observe(ctx, g.d)
		if check != nil {
			if err := check(s); err != nil {
				return true, err
			}
			err = s.missing(g.s)
		}
		if err = errors.Join(s.ready(&g.Policy), err); err != nil {
			return false, err
		}
		g.s = s
		return true, nil
	})
}

// WhileProgressing calls restart, for as long as a data server makes progress. systemctl restart returns only when
// the server has loaded its data.
func (g *Gate) WhileProgressing(ctx context.Context, restart func(context.Context) error) error {
	return g.deadline(ctx, g.Wait).Run(ctx, fmt.Errorf("timed out after %v (see --wait)", g.Wait), restart)
}

// AwaitRestart waits until p has a new run ID, and the deployment is ready again. began is when its restart did.
func (g *Gate) AwaitRestart(ctx context.Context, p Process, began time.Time) error {
	var runID string
	returned := time.Now()
	err := service.Await(ctx, "the "+p.String()+" to restart", g.Wait, g.Progress, func() (bool, error) {
		s := observe(ctx, g.d)
		if err := s.surprise(g.s, p.Process, ""); err != nil {
			return true, err
		}
		switch is := s.Find(p.Process); {
		case is == nil:
			return false, errors.New("the sentinels no longer list it")
		case is.RunID == "":
			return false, errors.New(is.failure)
		case is.RunID == p.RunID:
			return time.Since(returned) > ExitWait, errors.New("the command succeeded, but the same process is still running")
		default:
			runID = is.RunID
			return true, nil
		}
	})
	if err != nil {
		return err
	}
	err = g.awaitReady(ctx, g.Wait, func(s *State) error {
		if is := s.Find(p.Process); is != nil && is.RunID != "" && is.RunID != runID {
			return fmt.Errorf("the %v has restarted again; check its log file", p)
		}
		return s.surprise(g.s, p.Process, "")
	})
	if err != nil {
		return err
	}
	g.say("The %v is back after %.1f s, running %s.", p, time.Since(began).Seconds(), g.s.Find(p.Process).Version)
	return nil
}

// FailOver hands the role of the master p to a replica, without loss or not at all. With an empty replica, the
// sentinels choose.
func (g *Gate) FailOver(ctx context.Context, p Process, replica string) error {
	g.say("Failing over %s from %s.", p.Set, p.Addr)
	request := admin.SwitchRequest{Name: p.Set, Sentinel: g.s.Master(p.Set).Source, To: replica, Coordinated: true}
	var f *admin.Failover
	// The sentinels refuse until they have checked a replica that has just restarted.
	err := service.Await(ctx, "the sentinels to accept the failover", min(g.Wait, BriefWait), g.Progress, func() (done bool, err error) {
		switchCtx, cancel := context.WithTimeout(ctx, max(g.Wait, ExitWait))
		defer cancel()
		f, err = g.d.Switch(switchCtx, request, nil)
		return f != nil || !errors.As(err, new(*resp.Error)), err
	})
	switch {
	case err != nil:
		return fmt.Errorf("fail over %s: %w", p.Set, err)
	case !f.Succeeded():
		return fmt.Errorf("%s is still the master: %s", p.Addr, diagnosis.DescribeOutcome(f.Outcome))
	case f.Lost > 0:
		return fmt.Errorf("%s is now the master, %s", f.New, diagnosis.Loss(f.Lost))
	}
	g.say("%s is now the master, %s.", f.New, diagnosis.Loss(f.Lost))
	if err := g.awaitReady(ctx, g.Wait, func(s *State) error { return s.surprise(g.s, service.Process{}, p.Set) }); err != nil {
		return err
	}
	if g.s.Master(p.Set).Addr == p.Addr {
		return fmt.Errorf("%s has become the master again (see vedette history)", p.Addr)
	}
	return nil
}
