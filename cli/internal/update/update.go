package update

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Report is the result of [Run].
type Report struct {
	Processes []Process
	Steps     []Step
	// SavesBesideAOF is set if a data server had both the AOF and the default save points.
	SavesBesideAOF bool
}

type updater struct {
	spec  *bundle.Spec // the processes go from its AppliedRevision to its Revision
	d     *admin.Deployment
	merge merge
}

// Run updates every process that responds, and makes it save its configuration. It can be repeated. An
// error means that nothing was changed in one of the sets, and those after it.
func Run(ctx context.Context, dir *bundle.Directory, dryRun bool) (all Report, err error) {
	for _, set := range dir.Spec.Sets() {
		r, err := updateSet(ctx, dir, dir.Spec.Only(set), dryRun)
		if err != nil {
			return all, err
		}
		all = Report{append(all.Processes, r.Processes...), append(all.Steps, r.Steps...), all.SavesBesideAOF || r.SavesBesideAOF}
	}
	return all, nil
}

func updateSet(ctx context.Context, dir *bundle.Directory, s *bundle.Spec, dryRun bool) (r Report, err error) {
	access, err := dir.Access(time.Now())
	if err != nil {
		return r, err
	}
	access.Master = s.Master
	u := &updater{spec: s, d: admin.Open(access), merge: merge{from: s.Reference(s.AppliedRevision, dir.Secrets), to: s.Reference(s.Revision, dir.Secrets)}}
	defer u.d.Close()
	if r.Processes, err = u.discover(ctx); err != nil {
		return r, err
	}
	states := u.readAll(ctx, r.Processes)
	r.Steps = u.merge.plan(states)
	r.SavesBesideAOF = slices.ContainsFunc(states, func(s state) bool {
		return s.options["appendonly"].Value == "yes" && s.options["save"].Value == s.options["save"].Default
	})
	if dryRun || s.AppliedRevision == s.Revision {
		return r, nil
	}
	for i := range r.Steps {
		if step := &r.Steps[i]; step.Outcome == Changed {
			if _, err := u.send(ctx, step.Process, step.command...); err != nil {
				step.Outcome, step.Text = Failed, step.Text+": "+describeFailure(err)
			}
		}
	}
	// Also without a step: an interrupted run may have changed a process, but not saved that.
	for _, s := range states {
		if s.problem != "" {
			continue
		}
		if err := u.save(ctx, s.Process); err != nil {
			r.Steps = append(r.Steps, Step{Process: s.Process, Outcome: Failed, Text: "save the configuration: " + client.Reason(err)})
		}
	}
	return r, nil
}

// describeFailure explains why a process has refused a step. It then applies none of the step's ACL rules.
func describeFailure(err error) string {
	if strings.Contains(err.Error(), "Unknown command or category name in ACL") {
		return "too old for these permissions; upgrade first"
	}
	return client.Reason(err)
}

func (u *updater) save(ctx context.Context, p Process) error {
	if _, err := u.send(ctx, p, "ACL", "SAVE"); err != nil && !strings.Contains(err.Error(), "not configured to use an ACL file") {
		return err
	}
	command := []any{"CONFIG", "REWRITE"}
	if p.Sentinel {
		command = []any{"SENTINEL", "FLUSHCONFIG"}
	}
	_, err := u.send(ctx, p, command...)
	return err
}

// Lines describes the steps that have an outcome. Processes with the same step share a line.
func (r Report) Lines(outcome Outcome) (lines []string) {
	for _, step := range r.Steps {
		if step.Outcome != outcome {
			continue
		}
		var addrs []string
		for _, other := range r.Steps {
			if other.Outcome == outcome && other.Sentinel == step.Sentinel && other.Text == step.Text {
				addrs = append(addrs, other.Addr)
			}
		}
		if line := r.subject(step.Sentinel, addrs) + ": " + step.Text; !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

func (r Report) subject(sentinel bool, addrs []string) string {
	role := "data server"
	if sentinel {
		role = "sentinel"
	}
	switch {
	case len(addrs) == 1:
		return role + " " + addrs[0]
	case slices.ContainsFunc(r.Processes, func(p Process) bool { return p.Sentinel == sentinel && !slices.Contains(addrs, p.Addr) }):
		return role + "s " + strings.Join(addrs, ", ")
	}
	return "all " + role + "s"
}
