package failover

import (
	"slices"
	"time"
)

// New replicas and run ids are put into the log in batches. While one batch is being committed the
// next one fills. So a thousand sets that become known at once take a few entries, and a single
// replica does not wait.

// learnMax is the size of a batch; the rest goes with the next.
const learnMax = 512

// learning holds the batch that is being committed, and the next one.
type learning struct {
	id   string    // of the proposal without outcome, empty: none
	at   time.Time // when it left
	next []LearnReplica
}

// learn adds a replica to the next batch.
func (m *Machine) learn(r LearnReplica) {
	if !slices.Contains(m.learning.next, r) {
		m.learning.next = append(m.learning.next, r)
	}
}

// proposeLearned sends the batch off, unless one is on its way.
func (m *Machine) proposeLearned() {
	l := &m.learning
	if len(l.next) == 0 || m.quorum.Leader == "" || l.id != "" && m.now.Sub(l.at) < m.proposalTimeout() {
		return
	}
	n := min(len(l.next), learnMax)
	c := m.command(Learn{Replicas: slices.Clone(l.next[:n])})
	l.id, l.at, l.next = c.ID, m.now, slices.Delete(l.next, 0, n)
	m.do(Propose{Command: c})
}

// learned notes that the batch with the proposal id was committed or has failed. After a failure
// proposeReplicas finds the same replicas again.
func (m *Machine) learned(id string) {
	if id != "" && m.learning.id == id {
		m.learning.id = ""
	}
}

// LearnReplica adds a replica or its new run id.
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
	if r := m.replica(b.Addr); r != nil {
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

// Learn is LearnReplica for many at once.
type Learn struct {
	Replicas []LearnReplica `json:"replicas"`
}

func (Learn) kind() string   { return "learn" }
func (Learn) master() string { return "" }

func (b Learn) apply(a *Agreed, e Command) Result {
	for _, r := range b.Replicas {
		r.apply(a, e) // a replica of a master that is gone is no reason to lose the others
	}
	return Result{}
}

// masters returns the names of the masters the batch is about, each once.
func (b Learn) masters() (names []string) {
	for _, r := range b.Replicas {
		if !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}
