package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// livenessTimeout is how long a peer counts as alive after its last message. Peers contact each other
// every two seconds.
const livenessTimeout = 10 * time.Second

// OfCluster builds a Cluster from the Raft status. self is the local sentinel's ID.
func OfCluster(now time.Time, self string, st quorum.Status, peers []quorum.PeerInfo, store quorum.StoreHealth) Cluster {
	c := Cluster{
		Health: st.Health(), Waits: st.Waits, ID: st.Cluster, Leading: st.Leading, Term: st.Term, Commit: st.Commit,
		LastContact: -1, Members: []Member{},
		Store: Store{Trouble: st.Store.Kind, Text: st.Store.Text, Free: store.Free, Writes: Writes{
			Count: store.Writes, Seconds: store.Took.Seconds(), Buckets: store.Buckets, Stalled: store.Stalled.Seconds()}},
	}
	if !st.LastContact.IsZero() {
		c.LastContact = max(0, now.Sub(st.LastContact).Seconds())
	}
	lastSeen := map[string]time.Time{self: now}
	for _, p := range peers {
		lastSeen[p.ID] = p.Seen
	}
	for _, m := range st.Members {
		member := Member{ID: m.ID, Addr: m.Addr, Self: m.ID == self, Voter: m.Voter, Leader: m.ID == st.Leader, Store: m.Store}
		if at := lastSeen[m.ID]; !at.IsZero() {
			member.Heard, member.Alive = new(at.Round(0)), now.Sub(at) < livenessTimeout
		}
		if m.Voter {
			c.Voters++
		}
		if member.Leader {
			c.Leader = m.Addr
		}
		c.Members = append(c.Members, member)
	}
	slices.SortFunc(c.Members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Addr, b.Addr), cmp.Compare(a.ID, b.ID)) })
	return c
}

// Judge updates each peer's Alive field from the diagnostic data, so that it agrees with the findings:
// a peer with an overdue reply is not alive.
func (c *Cluster) Judge(seen []topology.Sentinel) {
	for i := range c.Members {
		m := &c.Members[i]
		if at := slices.IndexFunc(seen, func(s topology.Sentinel) bool { return s.ID == m.ID }); at >= 0 && !m.Self {
			m.Alive = seen[at].Answers()
		}
	}
}

// electionGracePeriod is the minimum time without a Raft leader before CutOff suspects a partition
// rather than an election.
const electionGracePeriod = 1200 * time.Millisecond

// CutOff reports whether this sentinel may have been partitioned long enough for its peers to fail over
// a master whose down-after time is downAfter seconds.
func (c *Cluster) CutOff(downAfter float64) bool {
	limit := max(electionGracePeriod.Seconds(), min(failover.CutOffAfter.Seconds(), downAfter))
	return c.Health == quorum.HealthNoQuorum || c.Health == quorum.HealthOK && c.Leader == "" && c.LastContact > limit
}
