package rolling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Options configure Run.
type Options struct {
	Policy
	Manager  service.Manager
	Wait     time.Duration // limit for each command, and for each wait for health
	StateDir string        // holds the record of an unfinished run
	All      bool          // do not resume an unfinished run
	DryRun   bool
	Confirm  func() bool // called once the plan has been shown
	Progress func(line string)
}

const (
	// briefWait limits the waits for which time is no remedy: for a deployment that was unhealthy
	// before the restart, and for a failover that the sentinels refuse.
	briefWait = 15 * time.Second
	// exitWait is how long a process may outlive its restart command. Some service managers return
	// before they act.
	exitWait = time.Minute
)

type runner struct {
	Options
	d *admin.Deployment
	j *journal
	s *state // the last state in which the deployment was ready
}

func (r *runner) say(format string, args ...any) { r.Progress(fmt.Sprintf(format, args...)) }

// Run restarts the selected processes. d must cover all masters, because a sentinel serves them all.
func Run(ctx context.Context, d *admin.Deployment, o Options) (err error) {
	r := &runner{Options: o, d: d, s: observe(ctx, d)}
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
	selected := slices.DeleteFunc(slices.Clone(r.s.processes), func(p process) bool { return !r.selects(&p) })
	if err := r.checkSelection(selected); err != nil {
		return false, err
	}
	if err := r.checkStarts(ctx, selected); err != nil {
		return false, err
	}
	if stopped == nil {
		limit := min(r.Wait, briefWait)
		if r.j.RunIDs != nil {
			limit = r.Wait // the last process may still be synchronizing
		}
		if err := r.awaitReady(ctx, limit, nil); err != nil {
			return false, fmt.Errorf("%w\nFix this first, or accept a finding with --ignore KIND", err)
		}
	}
	if r.j.RunIDs == nil {
		r.j.RunIDs = map[string]string{}
		for i := range r.s.processes {
			if p := &r.s.processes[i]; r.selects(p) {
				r.j.RunIDs[p.String()] = p.runID
			}
		}
	} else {
		r.say("Resuming the restart that began at %s. Use --all to restart every process again.", r.j.Began.Local().Format(time.DateTime))
	}
	list := r.s.pending(r.j.RunIDs)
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
func (r *runner) stoppedByInterruption() *process {
	if p := r.s.process(r.j.Current); p != nil && p.runID == "" && p.refused {
		p.Process = r.j.Current // it cannot report its instance
		return p
	}
	return nil
}

func (r *runner) checkSelection(selected []process) error {
	for _, host := range r.Hosts {
		if !slices.ContainsFunc(selected, func(p process) bool { return strings.EqualFold(p.Host(), host) }) {
			return fmt.Errorf("no selected process runs on %s; spell the host as vedette status does", host)
		}
	}
	if r.j.Current.Addr != "" && r.s.process(r.j.Current) == nil {
		return fmt.Errorf("the interrupted run was restarting the %v, which the sentinels no longer list; start it, or use --all", r.j.Current)
	}
	if len(selected) == 0 {
		return errors.New("no process matches the selection")
	}
	return r.s.refusal(&r.Policy, selected)
}

// showPlan prints the steps, after checking that each has its own command and that the service manager
// can be reached.
func (r *runner) showPlan(ctx context.Context, list []process) error {
	var lines []string
	commands := map[string]service.Process{}
	for i := range list {
		p := &list[i]
		command, err := r.Manager.RestartCommand(ctx, p.Process)
		if err != nil {
			return err
		}
		if other, ok := commands[command]; ok {
			return fmt.Errorf("the %v and the %v have the same restart command (%s); tell them apart with --command and its placeholders", other, p, command)
		}
		commands[command] = p.Process
		if p.runID != "" {
			checkCtx, cancel := context.WithTimeoutCause(ctx, exitWait, errors.New("timed out"))
			err = r.Manager.Check(checkCtx, p.Process, p.pid)
			cancel()
		}
		if err != nil {
			return fmt.Errorf("systemd cannot restart the %v: %w\nSee --ssh-user, or --command for another service manager", p, err)
		}
		if r.s.needsFailover(p) {
			lines = append(lines, fmt.Sprintf("  fail over %s from %s", p.set, p.Addr))
		}
		lines = append(lines, fmt.Sprintf("  restart %v: %s", p, command))
	}
	r.say("%s to restart:", plural.CountForm(len(list), "process", "processes"))
	for _, line := range append(lines, r.s.notes(list)...) {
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
		list := r.s.pending(r.j.RunIDs)
		if len(list) == 0 {
			return nil
		}
		// The confirmation may have taken any time, so check again.
		if err := r.awaitReady(ctx, r.Wait, func(s *state) error { return s.surprise(r.s, service.Process{}, "") }); err != nil {
			return err
		}
		next, act := r.s.pending(r.j.RunIDs)[0], r.restart
		if r.s.needsFailover(&next) {
			act = r.failOver
		}
		if err := r.s.refusal(&r.Policy, []process{next}); err != nil {
			return err
		}
		if err := act(ctx, next); err != nil {
			return err
		}
	}
}

func (r *runner) deadline(ctx context.Context, limit time.Duration) *waits.Deadline {
	return waits.NewDeadline(limit, func() waits.Sample { return r.d.Inspect(ctx).Progress() })
}

// awaitReady waits until the deployment is ready. An error from check, which also requires that no
// process disappears, ends the wait.
func (r *runner) awaitReady(ctx context.Context, limit time.Duration, check func(*state) error) error {
	return service.AwaitUntil(ctx, "a healthy deployment", r.deadline(ctx, limit), r.Progress, func() (done bool, err error) {
		s := observe(ctx, r.d)
		if check != nil {
			if err := check(s); err != nil {
				return true, err
			}
			err = s.missing(r.s)
		}
		if err = errors.Join(s.ready(&r.Policy), err); err != nil {
			return false, err
		}
		r.s = s
		return true, nil
	})
}

func (r *runner) restart(ctx context.Context, p process) error {
	command, err := r.Manager.RestartCommand(ctx, p.Process)
	if err != nil {
		return err
	}
	r.j.Current = p.Process
	if err := r.j.save(); err != nil {
		return err
	}
	r.say("Restarting the %v.", p)
	err = r.restartWith(ctx, p, func(ctx context.Context) error {
		if _, err := service.Run(ctx, "sh", "-c", command); err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.j.Current = service.Process{}
	return r.j.save()
}

// restartWith calls restart, and waits until p has a new run ID and the deployment is ready again.
func (r *runner) restartWith(ctx context.Context, p process, restart func(context.Context) error) error {
	began := time.Now()
	// systemctl restart returns only when the server has loaded its data.
	err := r.deadline(ctx, r.Wait).Run(ctx, fmt.Errorf("timed out after %v (see --wait)", r.Wait), restart)
	if err != nil {
		return err
	}
	var runID string
	returned := time.Now()
	err = service.Await(ctx, "the "+p.String()+" to restart", r.Wait, r.Progress, func() (bool, error) {
		s := observe(ctx, r.d)
		if err := s.surprise(r.s, p.Process, ""); err != nil {
			return true, err
		}
		switch is := s.process(p.Process); {
		case is == nil:
			return false, errors.New("the sentinels no longer list it")
		case is.runID == "":
			return false, errors.New(is.failure)
		case is.runID == p.runID:
			return time.Since(returned) > exitWait, errors.New("the command succeeded, but the same process is still running")
		default:
			runID = is.runID
			return true, nil
		}
	})
	if err != nil {
		return err
	}
	err = r.awaitReady(ctx, r.Wait, func(s *state) error {
		if is := s.process(p.Process); is != nil && is.runID != "" && is.runID != runID {
			return fmt.Errorf("the %v has restarted again; check its log file", p)
		}
		return s.surprise(r.s, p.Process, "")
	})
	if err != nil {
		return err
	}
	r.say("The %v is back after %.1f s, running %s.", p, time.Since(began).Seconds(), r.s.process(p.Process).version)
	return nil
}

// failOver hands the master's role to a replica, without loss or not at all.
func (r *runner) failOver(ctx context.Context, p process) error { return r.failOverTo(ctx, p, "") }

func (r *runner) failOverTo(ctx context.Context, p process, replica string) error {
	r.say("Failing over %s from %s.", p.set, p.Addr)
	request := admin.SwitchRequest{Name: p.set, Sentinel: r.s.Master(p.set).Source, To: replica, Coordinated: true}
	var f *admin.Failover
	// The sentinels refuse until they have checked a replica that has just restarted.
	err := service.Await(ctx, "the sentinels to accept the failover", min(r.Wait, briefWait), r.Progress, func() (done bool, err error) {
		switchCtx, cancel := context.WithTimeout(ctx, max(r.Wait, exitWait))
		defer cancel()
		f, err = r.d.Switch(switchCtx, request, nil)
		return f != nil || !errors.As(err, new(*resp.Error)), err
	})
	switch {
	case err != nil:
		return fmt.Errorf("fail over %s: %w", p.set, err)
	case !f.Succeeded():
		return fmt.Errorf("%s is still the master: %s", p.Addr, diagnosis.DescribeOutcome(f.Outcome))
	case f.Lost > 0:
		return fmt.Errorf("%s is now the master, %s", f.New, diagnosis.Loss(f.Lost))
	}
	r.say("%s is now the master, %s.", f.New, diagnosis.Loss(f.Lost))
	if err := r.awaitReady(ctx, r.Wait, func(s *state) error { return s.surprise(r.s, service.Process{}, p.set) }); err != nil {
		return err
	}
	if r.s.Master(p.set).Addr == p.Addr {
		return fmt.Errorf("%s has become the master again (see vedette history)", p.Addr)
	}
	return nil
}

// finish ends the run. A resumed one skipped processes, which is wrong if the binary changed in between.
func (r *runner) finish(resumed bool) error {
	if err := r.j.remove(); err != nil {
		return err
	}
	counts := map[string]int{}
	for i := range r.s.processes {
		if p := &r.s.processes[i]; r.j.RunIDs[p.String()] != "" {
			counts[p.version]++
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
