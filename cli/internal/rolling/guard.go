package rolling

import (
	"context"
	"fmt"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
)

// Guard gives one step of another procedure the checks of a rolling restart.
type Guard struct{ r *runner }

// AwaitReady waits until the deployment can spare any one process. It uses the policy, Wait and Progress of o.
func AwaitReady(ctx context.Context, d *admin.Deployment, o Options) (Guard, error) {
	r := &runner{Options: o, d: d}
	if err := r.awaitReady(ctx, min(o.Wait, exitWait), nil); err != nil {
		return Guard{}, fmt.Errorf("%w\nFix this first, or accept a finding with --ignore KIND", err)
	}
	return Guard{r}, nil
}

// Check returns an error if writes would stop without p.
func (g Guard) Check(p service.Process) error {
	if is := g.r.s.process(p); is != nil {
		return g.r.s.refusal(&g.r.Policy, []process{*is})
	}
	return nil
}

// CheckStart returns an error unless the processes would start again.
func (g Guard) CheckStart(ctx context.Context, processes ...service.Process) error {
	var list []process
	for _, p := range processes {
		if is := g.r.s.process(p); is != nil {
			list = append(list, *is)
		}
	}
	return g.r.checkStarts(ctx, list)
}

// Vacate prepares for p to stop. If it is a master, a replica takes over.
func (g Guard) Vacate(ctx context.Context, p service.Process) error {
	if err := g.Check(p); err != nil {
		return err
	}
	if is := g.r.s.process(p); is != nil && g.r.s.needsFailover(is) {
		return g.r.failOver(ctx, *is)
	}
	return nil
}

// Restart vacates p, calls restart, and waits until the deployment is ready again.
func (g Guard) Restart(ctx context.Context, p service.Process, restart func(context.Context) error) error {
	if g.r.s.process(p) == nil {
		return fmt.Errorf("the sentinels do not list the %v", p)
	}
	if err := g.Vacate(ctx, p); err != nil {
		return err
	}
	return g.r.restartWith(ctx, *g.r.s.process(p), restart)
}

// HandOver makes a replica the successor of the master p.
func (g Guard) HandOver(ctx context.Context, p service.Process, replica string) error {
	if is := g.r.s.process(p); is != nil && is.leads {
		return g.r.failOverTo(ctx, *is, replica)
	}
	return nil
}
