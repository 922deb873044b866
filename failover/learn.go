package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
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
	inFlight := l.id != "" && m.now().Sub(l.at) < m.proposalTimeout()
	if len(l.next) == 0 || m.quorum.Leader == "" || inFlight {
		return
	}
	n := min(len(l.next), maxLearnBatch)
	c := m.command(Learn{Replicas: slices.Clone(l.next[:n])})
	l.id, l.at, l.next = c.ID, m.now(), slices.Delete(l.next, 0, n)
	m.emit(Propose{Command: c})
}

// learnBatchDone marks a batch as committed or failed. After a failure, proposeReplicas queues its
// replicas again.
func (m *Machine) learnBatchDone(id string) {
	if id != "" && m.learnBatch.id == id {
		m.learnBatch.id = ""
	}
}

// proposeReplicas proposes the replicas and run IDs that the replicated state lacks. The Raft leader
// does so immediately, followers after one second.
func (m *Machine) proposeReplicas(w *watch) {
	if !m.state.Formed() || m.quorum.Leader == "" || w.ClaimBeforeSwitch() != nil {
		return
	}
	for _, n := range w.Servers {
		if !n.IsReplica() || n.RunID != n.MemberRunID || w.LeftShard(n) || w.WrongAddress(n) != "" {
			continue // n may belong to another replica set
		}
		if r := w.Agreed.Replica(n.ID.Addr); r != nil && (n.RunID == "" || r.RunID == n.RunID) {
			continue
		}
		due := w.learnDue.Get(n)
		if !m.isLeader() {
			due = clock.Later(due, n.UpdatedAt.Add(time.Second))
		}
		if m.now().Before(due) {
			w.WakeAt(due)
			continue
		}
		due = m.now().Add(baseProposalTimeout)
		*w.learnDue.At(n) = due
		w.WakeAt(due)
		m.learn(LearnReplica{Name: w.Name, Addr: n.ID.Addr, RunID: n.RunID})
	}
}
