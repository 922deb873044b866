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
