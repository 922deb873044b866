package state

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/desired"
)

// Desire replaces the desired settings and users of a master or a supervised Redis Cluster. Of two
// concurrent changes, only the first has a higher revision than the current state.
type Desire struct {
	Name  string         `json:"name"`
	State *desired.State `json:"state"`
}

func (Desire) kind() string     { return "desire" }
func (b Desire) master() string { return b.Name }

func (b Desire) apply(a *Agreed, _ Command) Result {
	switch current := a.Desired[b.Name]; {
	case !a.Formed():
		return Result{Reason: TooNew, Text: NotFormed}
	case !a.hasGroup(b.Name):
		return Result{Reason: NoSuchMaster}
	case b.State == nil:
		return Result{Reason: BadValue, Text: "state"}
	case current != nil && b.State.Revision <= current.Revision:
		return Result{Reason: Outdated}
	}
	a.setDesired(b.Name, b.State)
	return Result{}
}

// Group returns the name under which m's desired state is stored. All shards of a cluster share one.
func (m *Master) Group() string {
	if m.Shard != nil {
		return m.Shard.Cluster
	}
	return m.Name
}

func (a *Agreed) hasGroup(name string) bool {
	return slices.ContainsFunc(a.Masters, func(m Master) bool { return m.Group() == name })
}

func (a *Agreed) setDesired(name string, state *desired.State) {
	if a.Desired == nil {
		a.Desired = map[string]*desired.State{}
	}
	a.Desired[name] = state
}

// dropDesired deletes the desired state of a group that has no master left, so that it cannot reach other
// servers that are later monitored under the same name.
func (a *Agreed) dropDesired(group string) {
	if a.Desired[group] != nil && !a.hasGroup(group) {
		delete(a.Desired, group)
	}
}

// inheritDesired adopts the states of an earlier sentinel cluster, unless this one has newer ones.
func (a *Agreed) inheritDesired(states map[string]*desired.State) {
	for name, state := range states {
		if current := a.Desired[name]; state != nil && (current == nil || current.Revision < state.Revision) {
			a.setDesired(name, state)
		}
	}
}

// UsesDesired reports whether any setting or user is managed or ignored.
func (a *Agreed) UsesDesired() bool {
	for _, state := range a.Desired {
		if state.Manages() || len(state.Ignored) > 0 {
			return true
		}
	}
	return false
}

// NotFormed explains why a change is impossible before bootstrap.
const NotFormed = "the sentinel cluster is not bootstrapped yet"
