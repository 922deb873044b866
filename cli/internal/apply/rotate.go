package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/rotate"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Rotate runs one part of a rotation.
func (e *executor) Rotate(ctx context.Context, step plan.Step) error {
	r, err := rotate.Open(ctx, e.dir, rotate.Options{Kind: e.Rotation.Kind, Wait: min(e.Wait, briefWait),
		Force: e.Accepts(plan.LockOut, ""), Without: e.lockedOut(ctx), Progress: e.detail})
	if err != nil {
		return err
	}
	defer r.Close()
	if err = step.Action.Row().Rotation(r, ctx); errors.As(err, new(rotate.LaggingError)) {
		err = fmt.Errorf("%w\nAdd its host to the file, install the new bundle from %s there yourself, or add --accept lock-out:HOST", err, e.dir.File("bundles"))
	}
	return err
}

// lockedOut returns what runs on the hosts that the operator has given up. The sentinels know a proxy by its address.
func (e *executor) lockedOut(ctx context.Context) (x rotate.Excluded) {
	names := e.Subjects(plan.LockOut)
	for _, name := range names {
		x.Hosts = append(x.Hosts, name)
		if ip := e.router.Resolve(ctx, name); ip != nil {
			x.Hosts = append(x.Hosts, ip.String())
		}
	}
	for _, set := range e.File.Sets() {
		if set.Backup != nil && slices.Contains(names, set.Backup.Host.Name) {
			x.Backups = append(x.Backups, set.Name)
		}
	}
	return x
}

// RotateOptions configure [Rotate].
type RotateOptions struct {
	rotate.Options
	Step bundle.RotationStep // the step to reach
	// Install, if set, installs a member's bundle.
	Install func(ctx context.Context, host string) error
}

// Rotate is the front end for `vedette rotate`, which has no file and needs no ssh. It runs only the rotation's
// part of a plan, and returns what has yet to receive the step that it has reached.
func Rotate(ctx context.Context, d *bundle.Directory, o RotateOptions) (lagging rotate.Lagging, err error) {
	r, err := rotate.Open(ctx, d, o.Options)
	if err != nil {
		return lagging, err
	}
	defer r.Close()
	if d.Spec.Rotation != nil { // an interrupted run may not have written all bundles
		if err := d.Save(time.Now(), false); err != nil {
			return lagging, err
		}
	}
	goal := plan.Goal{File: &deployfile.File{}, Rotation: plan.Rotation{Kind: o.Kind, Step: o.Step, End: o.Step == bundle.StepRevoke}}
	var members []deployfile.Host
	if o.Install != nil {
		members = deployfile.FromSpec(&d.Spec).Hosts
	}
	goal.File.Hosts = slices.Clone(members)
	advanced := false
	err = converge(ctx, func(ctx context.Context) (*plan.Step, error) {
		serials, err := r.HostSerials(ctx)
		if err == nil && d.Spec.Rotation != nil {
			lagging, err = r.Lagging(ctx)
		}
		s := plan.State{Spec: d.Spec, Hosts: map[string]plan.Host{}}
		for name, serial := range serials {
			s.Hosts[name] = plan.Host{Survey: plan.Survey{Bundles: map[plan.Role]plan.Installed{plan.Member: {Name: name, Serial: serial}}}}
		}
		p := plan.Rotate(&goal, &s)
		if step := p.Next(); step != nil && step.Action == plan.EndRotation && advanced && r.Blocks(lagging) {
			return nil, err // the operator has yet to install the bundles that were just written
		}
		return p.Next(), err
	}, func(ctx context.Context, step plan.Step) error {
		if step.Action != plan.Refresh {
			advanced, goal.File.Hosts = true, slices.Clone(members)
			return step.Action.Row().Rotation(r, ctx)
		}
		o.Progress("Installing the bundle of " + step.Host + ".")
		if err := o.Install(ctx, step.Host); err != nil {
			return fmt.Errorf("install the bundle of %s: %w", step.Host, err)
		}
		// Once per step is enough: the command may return before the processes have loaded the bundle.
		goal.File.Hosts = slices.DeleteFunc(goal.File.Hosts, func(h deployfile.Host) bool { return h.Name == step.Host })
		return nil
	})
	return lagging, err
}
