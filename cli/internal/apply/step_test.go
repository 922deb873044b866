package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// recorder notes the stages of a step, and fails at one of them.
type recorder struct {
	plan.Actor
	failsAt string
	stages  []string
}

func (r *recorder) pass(stage string) error {
	r.stages = append(r.stages, stage)
	if stage == r.failsAt {
		return errors.New(stage)
	}
	return nil
}

func (r *recorder) guard(context.Context, plan.Step) (func(context.Context) error, error) {
	return func(context.Context) error { return r.pass("await") }, r.pass("guard")
}

func (r *recorder) begin(context.Context, plan.Step) error    { return r.pass("begin") }
func (r *recorder) Restart(context.Context, plan.Step) error  { return r.pass("run") }
func (r *recorder) complete(context.Context, plan.Step) error { return r.pass("complete") }

// A refused step is not recorded, and one that has failed is not complete.
func TestStepEndsAtItsFirstFailure(t *testing.T) {
	all := []string{"guard", "begin", "run", "await", "complete"}
	for i, stage := range append(all, "none") {
		r := &recorder{failsAt: stage}
		err := execute(t.Context(), r, plan.Step{Action: plan.Restart})
		if !slices.Equal(r.stages, all[:min(i+1, len(all))]) || (err == nil) != (stage == "none") {
			t.Errorf("failing at %s: passed %v, with %v", stage, r.stages, err)
		}
	}
}

func TestUnknownActionRunsNothing(t *testing.T) {
	r := &recorder{}
	defer func() {
		if recovered := recover(); !strings.Contains(fmt.Sprint(recovered), "unknown action") || slices.Contains(r.stages, "run") {
			t.Errorf("passed %v, and recovered %v", r.stages, recovered)
		}
	}()
	_ = execute(t.Context(), r, plan.Step{Action: "typo"})
}

func TestStepsWithoutEffectEndTheRun(t *testing.T) {
	for name, texts := range map[string][]string{"repeated": {"a"}, "alternating": {"a", "b"}} {
		runs := 0
		err := converge(t.Context(), func(context.Context) (*plan.Step, error) { return &plan.Step{Text: texts[runs%len(texts)]}, nil },
			func(context.Context, plan.Step) error { runs++; return nil })
		if err == nil || !strings.Contains(err.Error(), "no lasting effect") || (len(texts) == 1 && runs != 1) {
			t.Errorf("%s: %v after %d runs", name, err, runs)
		}
	}
}

func TestWaitsOnlyForFindingsThatMayEndSoon(t *testing.T) {
	for kind, want := range map[diagnosis.Kind]bool{
		diagnosis.KindNotDurable: true, diagnosis.KindRepeatedFailovers: true, diagnosis.KindLinkDown: false,
	} {
		p := &admin.Snapshot{Health: admin.Degraded, Warnings: []admin.Warning{{Kind: string(kind), Health: admin.Degraded}}}
		if got := isSettled(p); got != want {
			t.Errorf("with the finding %s, isSettled = %t", kind, got)
		}
	}
}
