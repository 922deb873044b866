package cutover

import (
	"slices"
	"time"
)

// Side says which side of a migration takes writes.
type Side string

// The sides.
const (
	Source  Side = "source"
	Target  Side = "target"
	Neither Side = "neither" // one is being closed, and the other is not known to be open
)

// Goal is what an operator has asked for. It is the name of the command.
type Goal string

// The goals. Without one, the driver keeps the closed side up to date.
const (
	Cutover  Goal = "cutover"
	Rollback Goal = "rollback"
	Abort    Goal = "abort"
	Finish   Goal = "finish"
)

// Rule is a row of the transition table.
type Rule struct {
	Phase    Phase
	Writable Side
	// Next follows when the step of the phase succeeds, and Back when it is undone.
	Next, Back Phase
	// Deadline limits how long neither side takes writes, or else how long a goal may keep failing.
	Deadline time.Duration
	// WayOut is the command that leaves the phase with a writable side.
	WayOut Goal
	Goals  []Goal // that the phase accepts
}

const (
	// PauseDeadline outlasts a failover of the target.
	PauseDeadline = 15 * time.Second
	goalDeadline  = time.Minute
)

// table has all transitions, except that abort and finish delete the record, and that a forced rollback leads
// from any phase with a fence to RolledBack.
//
// A step that is interrupted while neither side takes writes is never retried in place. Fencing and Closing go
// back. Opening and Reopening go back only if the side that they open is proven to be still closed.
var table = [...]Rule{
	{Starting, Source, Copying, "", goalDeadline, Abort, []Goal{Abort}},
	{Copying, Source, Following, "", goalDeadline, Abort, []Goal{Abort}},
	{Following, Source, Fencing, Copying, goalDeadline, Abort, []Goal{Cutover, Abort}},
	{Fencing, Neither, Opening, Following, PauseDeadline, Cutover, []Goal{Cutover, Abort}},
	{Opening, Neither, Open, Fencing, PauseDeadline, Cutover, []Goal{Cutover}},
	{Open, Target, Closing, "", goalDeadline, Finish, []Goal{Cutover, Rollback, Finish}},
	{Closing, Neither, Reopening, Open, PauseDeadline, Cutover, []Goal{Cutover, Rollback}},
	{Reopening, Neither, RolledBack, Closing, PauseDeadline, Rollback, []Goal{Rollback}},
	{RolledBack, Source, "", "", goalDeadline, Finish, []Goal{Rollback, Finish}},
}

// Rank returns the position of p among the phases, or -1.
func (p Phase) Rank() int {
	return slices.IndexFunc(table[:], func(r Rule) bool { return r.Phase == p })
}

// Rule returns the row of p, which is zero if p is unknown.
func (p Phase) Rule() Rule {
	if i := p.Rank(); i >= 0 {
		return table[i]
	}
	return Rule{}
}

// Pauses reports whether neither side takes writes in p.
func (p Phase) Pauses() bool { return p.Rule().Writable == Neither }

// Allows reports whether next may follow p.
func (p Phase) Allows(next Phase) bool {
	r := p.Rule()
	return next.Known() && (next == p || next == r.Next || next == r.Back)
}
