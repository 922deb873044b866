package failover

import (
	"slices"
	"time"
)

// New replicas and run IDs are proposed with group commit: the next batch fills while one is in flight.
// Discovering a thousand replica sets takes only a few Raft entries, and a single replica is not
// delayed.

// maxLearnBatch limits the replicas per batch.
const maxLearnBatch = 512

// learnBatch tracks the in-flight batch and collects the next one.
type learnBatch struct {
	id   string    // ID of the in-flight proposal, if any
	at   time.Time // when it was proposed
	next []LearnReplica
}

// learn adds a replica to the next batch.
func (m *Machine) learn(r LearnReplica) {
	if !slices.Contains(m.learnBatch.next, r) {
		m.learnBatch.next = append(m.learnBatch.next, r)
	}
}

// proposeLearned proposes the next batch, unless one is in flight.
func (m *Machine) proposeLearned() {
	l := &m.learnBatch
	if len(l.next) == 0 || m.quorum.Leader == "" || l.id != "" && m.now.Sub(l.at) < m.proposalTimeout() {
		return
	}
	n := min(len(l.next), maxLearnBatch)
	c := m.command(Learn{Replicas: slices.Clone(l.next[:n])})
	l.id, l.at, l.next = c.ID, m.now, slices.Delete(l.next, 0, n)
	m.emit(Propose{Command: c})
}

// learnBatchDone marks a batch as committed or failed. After a failure, proposeReplicas queues its
// replicas again.
func (m *Machine) learnBatchDone(id string) {
	if id != "" && m.learnBatch.id == id {
		m.learnBatch.id = ""
	}
}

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

// masters returns the distinct master names in the batch.
func (b Learn) masters() (names []string) {
	for _, r := range b.Replicas {
		if !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}
