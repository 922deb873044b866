package state

import "slices"

// LearnReplica adds a replica or its new run ID.
type LearnReplica struct {
	Name  string `json:"name"`
	Addr  Addr   `json:"addr"`
	RunID string `json:"run_id,omitempty"`
}

func (LearnReplica) kind() string     { return "learn-replica" }
func (b LearnReplica) master() string { return b.Name }

func (b LearnReplica) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case b.Addr == m.Addr:
		return Result{Reason: Outdated}
	case b.Addr.Host == "" || b.Addr.Port < 1 || b.Addr.Port > 65535:
		return Result{Reason: BadValue, Text: "address"}
	}
	if r := m.Replica(b.Addr); r != nil {
		if b.RunID == "" || r.RunID == b.RunID {
			return Result{NoOp: true}
		}
		r.RunID = b.RunID
		return Result{}
	}
	if !m.addReplica(Replica{Addr: b.Addr, RunID: b.RunID}) {
		return Result{Reason: BadValue, Text: "too many replicas"}
	}
	return Result{}
}

// Learn is a batch of LearnReplica commands.
type Learn struct {
	Replicas []LearnReplica `json:"replicas"`
}

func (Learn) kind() string   { return "learn" }
func (Learn) master() string { return "" }

func (b Learn) apply(a *Agreed, e Command) Result {
	for _, r := range b.Replicas {
		r.apply(a, e) // one rejected replica must not fail the batch
	}
	return Result{}
}

// MasterNames returns the distinct master names in the batch.
func (b Learn) MasterNames() (names []string) {
	for _, r := range b.Replicas {
		if !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}
