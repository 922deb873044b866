// Package admission decides what the data server may do in each state. It is pure.
//
// One table (table.go) maps each [Condition] and [Activity] to an [Outcome]. If several conditions hold, a
// refusal precedes a wait, and then an earlier row precedes a later one. Authentication, ACLs and cluster
// routing depend on a command's arguments, and are checked before the table.
package admission

import (
	"cmp"
	"math/bits"
)

// Outcome is a cell of the table.
type Outcome uint8

// The outcomes.
const (
	Allow  Outcome = iota + 1
	Wait           // a command is postponed, and background work is skipped, until the condition ends
	Refuse         // the activity fails with an error
)

// State is a set of conditions.
type State uint64

// If returns the state that has only c if holds is set, and the empty state otherwise.
func (c Condition) If(holds bool) State {
	if holds {
		return 1 << c
	}
	return 0
}

// Has reports whether c holds.
func (s State) Has(c Condition) bool { return s&(1<<c) != 0 }

func (s State) first() Condition { return Condition(bits.TrailingZeros64(uint64(s))) }

// rule completes a row of the table.
type rule struct {
	err    error
	errFor errs   // replaces err for some activities
	detail string // in place of err: describes the error that the server builds
	except exemption
}

type errs map[Activity]error

// column holds the conditions that obstruct an activity.
type column struct{ refuse, wait State }

var columns = func() (all [numActivities]column) {
	for c, row := range table {
		for a, outcome := range row {
			all[a].refuse |= Condition(c).If(outcome == Refuse)
			all[a].wait |= Condition(c).If(outcome == Wait)
		}
	}
	return all
}()

// Obstacles returns the conditions that can refuse or delay a.
func (a Activity) Obstacles() State { return columns[a].refuse | columns[a].wait }

// Verdict is the cell that applies. Condition is meaningless if the outcome is Allow.
type Verdict struct {
	Outcome   Outcome
	Condition Condition
	Activity  Activity
}

// Decide returns the verdict for an activity. For a command, use [Command.Decide], which knows the exemptions.
func Decide(s State, a Activity) Verdict {
	if refusing := s & columns[a].refuse; refusing != 0 {
		return Verdict{Refuse, cmp.Or(refusing&precedence(a), refusing).first(), a}
	}
	if waiting := s & columns[a].wait; waiting != 0 {
		return Verdict{Wait, waiting.first(), a}
	}
	return Verdict{Outcome: Allow, Activity: a}
}

// Err returns the error of a refusal, and nil for any other verdict. It calls detail if the text depends on
// more than the condition.
func (v Verdict) Err(detail func(Condition) error) error {
	if v.Outcome != Refuse {
		return nil
	}
	r := &rules[v.Condition]
	if err := cmp.Or(r.errFor[v.Activity], r.err); err != nil {
		return err
	}
	return detail(v.Condition)
}
