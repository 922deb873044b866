// Package rolling implements `vedette restart`: it restarts sentinels, replicas and masters one at a
// time. Package gate says when the next one may follow.
//
// A process counts as restarted when its run ID differs from the one recorded at the start. The next step
// follows from that record and the observed state alone, so a run can be resumed at any point.
package rolling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/gate"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Options configure Run.
type Options struct {
	gate.Options
	Manager  Manager
	StateDir string // holds the record of an unfinished run
	All      bool   // do not resume an unfinished run
	DryRun   bool
	Confirm  func() bool // called once the plan has been shown
}

type runner struct {
	Options
	gate *gate.Gate
	j    *journal
}

func (r *runner) say(format string, args ...any) { r.Progress(fmt.Sprintf(format, args...)) }

// Run restarts the selected processes. d must cover all masters, because a sentinel serves them all.
func Run(ctx context.Context, d *admin.Deployment, o Options) (err error) {
	r := &runner{Options: o, gate: gate.New(ctx, d, o.Options)}
	r.j, err = openJournal(o.StateDir, d.Access().Sentinels, fmt.Sprintf("%q %q %q", o.Master, o.Only, o.Hosts), time.Now())
	defer r.j.close()
	if errors.Is(err, errLocked) {
		return err
	} else if err != nil {
		r.say("Progress cannot be recorded (%v). After an interruption, the next run starts over.", err)
	}
	if o.All {
		r.j.Began, r.j.RunIDs, r.j.Current = time.Now(), nil, service.Process{}
	}
	resumed := r.j.RunIDs != nil
	if proceed, err := r.prepare(ctx); err != nil {
		return fmt.Errorf("%w\nNothing was restarted", err)
	} else if !proceed {
		return nil
	}
	if err := r.roll(ctx); err != nil {
		return fmt.Errorf("%w\nThe rolling restart has stopped. Check vedette status, then run the same command to continue", err)
	}
	return r.finish(resumed)
}

// prepare checks the deployment, shows the plan and has it confirmed.
func (r *runner) prepare(ctx context.Context) (proceed bool, err error) {
	stopped := r.stoppedByInterruption()
	selected := slices.DeleteFunc(slices.Clone(r.gate.State().Processes), func(p gate.Process) bool { return !r.Selects(&p) })
	if err := r.checkSelection(selected); err != nil {
		return false, err
	}
	if err := r.gate.CheckStarts(ctx, selected...); err != nil {
		return false, err
	}
	if stopped == nil {
		limit := min(r.Wait, gate.BriefWait)
		if r.j.RunIDs != nil {
			limit = r.Wait // the last process may still be synchronizing
		}
		if err := r.gate.AwaitOpen(ctx, limit); err != nil {
			return false, err
		}
	}
	if r.j.RunIDs == nil {
		r.j.RunIDs = map[string]string{}
		for i := range r.gate.State().Processes {
			if p := &r.gate.State().Processes[i]; r.Selects(p) {
				r.j.RunIDs[p.String()] = p.RunID
			}
		}
	} else {
		r.say("Resuming the restart that began at %s. Use --all to restart every process again.", r.j.Began.Local().Format(time.DateTime))
	}
	list := r.gate.State().Pending(r.j.RunIDs)
	if stopped != nil {
		list = slices.Insert(list, 0, *stopped)
	}
	if err := r.showPlan(ctx, list); err != nil || r.DryRun {
		return false, err
	}
	if len(list) > 0 && !r.Confirm() {
		return false, errors.New("not confirmed")
	}
	return true, nil
}

// stoppedByInterruption returns the process that an earlier run stopped and did not get back, or nil.
func (r *runner) stoppedByInterruption() *gate.Process {
	if p := r.gate.State().Find(r.j.Current); p != nil && p.RunID == "" && p.Refused {
		p.Process = r.j.Current // it cannot report its instance
		return p
	}
	return nil
}

func (r *runner) checkSelection(selected []gate.Process) error {
	for _, host := range r.Hosts {
		if !slices.ContainsFunc(selected, func(p gate.Process) bool { return strings.EqualFold(p.Host(), host) }) {
			return fmt.Errorf("no selected process runs on %s; spell the host as vedette status does", host)
		}
	}
	if r.j.Current.Addr != "" && r.gate.State().Find(r.j.Current) == nil {
		return fmt.Errorf("the interrupted run was restarting the %v, which the sentinels no longer list; start it, or use --all", r.j.Current)
	}
	if len(selected) == 0 {
		return errors.New("no process matches the selection")
	}
	return r.gate.Check(selected...)
}

// showPlan prints the steps, after checking that each has its own command and that the service manager
// can be reached.
func (r *runner) showPlan(ctx context.Context, list []gate.Process) error {
	var lines []string
	commands := map[string]service.Process{}
	for i := range list {
		p := &list[i]
		command, err := r.Manager.Command(ctx, p.Process)
		if err != nil {
			return err
		}
		if other, ok := commands[command]; ok {
			return fmt.Errorf("the %v and the %v have the same restart command (%s); tell them apart with --command and its placeholders", other, p, command)
		}
		commands[command] = p.Process
		if p.RunID != "" {
			checkCtx, cancel := context.WithTimeoutCause(ctx, gate.ExitWait, errors.New("timed out"))
			err = r.Manager.Check(checkCtx, p.Process, p.PID)
			cancel()
		}
		if err != nil {
			return fmt.Errorf("systemd cannot restart the %v: %w\nSee --ssh-user, or --command for another service manager", p, err)
		}
		if r.gate.State().NeedsFailover(p) {
			lines = append(lines, fmt.Sprintf("  fail over %s from %s", p.Set, p.Addr))
		}
		lines = append(lines, fmt.Sprintf("  restart %v: %s", p, command))
	}
	r.say("%s to restart:", plural.CountForm(len(list), "process", "processes"))
	for _, line := range append(lines, r.gate.State().Notes(list)...) {
		r.Progress(line)
	}
	return nil
}

func (r *runner) roll(ctx context.Context) error {
	if p := r.stoppedByInterruption(); p != nil {
		if err := r.restart(ctx, *p); err != nil {
			return err
		}
	}
	for {
		list := r.gate.State().Pending(r.j.RunIDs)
		if len(list) == 0 {
			return nil
		}
		// The confirmation may have taken any time, so check again.
		if err := r.gate.AwaitStillOpen(ctx); err != nil {
			return err
		}
		if err := r.advance(ctx, r.gate.State().Pending(r.j.RunIDs)[0]); err != nil {
			return err
		}
	}
}

// advance restarts p or, if it is a master, replaces it first.
func (r *runner) advance(ctx context.Context, p gate.Process) error {
	if err := r.gate.Check(p); err != nil {
		return err
	}
	if r.gate.State().NeedsFailover(&p) {
		return r.gate.FailOver(ctx, p, "")
	}
	return r.restart(ctx, p)
}

func (r *runner) restart(ctx context.Context, p gate.Process) error {
	r.j.Current = p.Process
	if err := r.j.save(); err != nil {
		return err
	}
	r.say("Restarting the %v.", p)
	began := time.Now()
	if err := r.gate.WhileProgressing(ctx, func(ctx context.Context) error { return r.Manager.Restart(ctx, p.Process) }); err != nil {
		return err
	}
	if err := r.gate.AwaitRestart(ctx, p, began); err != nil {
		return err
	}
	r.j.Current = service.Process{}
	return r.j.save()
}

// finish ends the run. A resumed one skipped processes, which is wrong if the binary changed in between.
func (r *runner) finish(resumed bool) error {
	if err := r.j.remove(); err != nil {
		return err
	}
	counts := map[string]int{}
	for i := range r.gate.State().Processes {
		if p := &r.gate.State().Processes[i]; r.j.RunIDs[p.String()] != "" {
			counts[p.Version]++
		}
	}
	versions := slices.Sorted(maps.Keys(counts))
	for i, v := range versions {
		versions[i] = fmt.Sprintf("%s (%d)", v, counts[v])
	}
	r.say("The rolling restart is complete. The restarted processes run %s.", strings.Join(versions, ", "))
	if resumed && len(versions) > 1 {
		r.say("The versions differ. If a binary was replaced during the interruption, run the command again.")
	}
	return nil
}
