package peers

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// RaftStarted records the running Raft server, and fills in unknown peer addresses from its configuration. A
// sentinel that crashed right after joining has saved no other addresses, and if its own address has changed, the
// peers cannot find it.
func (t *Table) RaftStarted(node Raft, state *raftnode.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.node, t.state = node, state
	t.openedAt, t.leaderChangedAt = time.Now(), time.Now() // leaderless time counts from now
	for _, m := range node.Configuration() {
		if m.ID == node.ID() {
			continue
		}
		if p := t.peerLocked(MyIDOf(m.ID)); p != nil && p.addr == "" {
			p.addr = m.Addr
		}
	}
}

// RaftStopped forgets the Raft server.
func (t *Table) RaftStopped() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.node, t.state = nil, nil
}

// BeginProbation starts a short period after this sentinel bootstraps a cluster, in which newly discovered peers
// may show that the cluster includes only a minority of the sentinels.
func (t *Table) BeginProbation() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.probationEnd = time.Now().Add(3 * t.cfg.HelloPeriod)
}

// LeftCluster forgets the leader and the probation of the cluster that this sentinel has left.
func (t *Table) LeftCluster() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastLeader, t.leaderChangedAt, t.probationEnd = "", time.Now(), time.Time{}
}

// Replaced reports whether the sentinel that was server now responds with another server ID.
func (t *Table) Replaced(server string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[MyIDOf(server)]
	return p != nil && t.hasOtherServerID(p, server)
}

// isMember reports whether the myid is in the Raft configuration. The caller holds mu.
func (t *Table) isMember(id string) bool {
	return t.node != nil && slices.ContainsFunc(t.node.Configuration(), func(m raftnode.Member) bool { return MyIDOf(m.ID) == id })
}

// ObserveLeader records and logs Raft leader changes.
func (t *Table) ObserveLeader(node Raft) {
	leader := MyIDOf(node.Leader())
	t.mu.Lock()
	changed := t.lastLeader != leader
	if t.lastLeader = leader; changed {
		t.leaderChangedAt = time.Now()
	}
	t.mu.Unlock()
	if changed {
		msg := "the sentinels elected a Raft leader"
		if leader == "" {
			msg = "no Raft leader is known: waiting for an election"
		}
		t.log.Info().Str("leader", leader).Uint64("term", node.Term()).Msg(msg)
		t.ScheduleHandshakes()
		t.cfg.Changed()
	}
}

// leaderlessWarnDelay is how long the cluster must be leaderless before recovery advice is logged.
const leaderlessWarnDelay = 10 * time.Second

// WarnLeaderless logs how to regain a majority, once per leaderless period.
func (t *Table) WarnLeaderless(node Raft) {
	members := node.Configuration()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastLeader != "" {
		t.warned = false
		return
	}
	if t.warned || time.Since(later(t.leaderChangedAt, t.started)) < leaderlessWarnDelay {
		return
	}
	t.warned = true
	var unresponsive []string
	voters := 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if status := t.memberLocked(m, members, false); status.Replaced || status.UnresponsiveFor > 0 {
			unresponsive = append(unresponsive, t.addrOfLocked(m.ID, m.Addr))
		}
	}
	t.log.Error().Strs("away", unresponsive).Int("voters", voters).
		Msg("no majority of the sentinels: no master can be failed over. Start the missing sentinels or, " +
			"if a majority is permanently lost, send SENTINEL FAILOVER <master> TAKEOVER to a remaining one")
}

// WarnOfRivalClusters logs once for each other sentinel cluster that monitors the same masters.
func (t *Table) WarnOfRivalClusters() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if !t.inRivalClusterLocked(p) {
			continue
		}
		t.logOnceLocked("rival "+p.handshake.Cluster, func(e *zerolog.Event) {
			e.Str("peer", p.id).Str("addr", p.addr).Strs("masters", p.handshake.Masters).
				Str("its_cluster", p.handshake.Cluster).Str("our_cluster", t.meta().Cluster).
				Msg("a sentinel of another sentinel cluster monitors the same masters. A sentinel counts toward the majority of only " +
					"one cluster, and both clusters may fail these masters over. Run separate sentinels for each replica set")
		})
	}
}

// inRivalClusterLocked reports whether p belongs to another operational sentinel cluster. The caller
// holds mu.
func (t *Table) inRivalClusterLocked(p *peer) bool {
	g := &p.handshake
	return t.meta().Ready && t.repliedRecently(p) && p.announced && g.Ready && (g.HasLeader || g.Level < featurelevel.Inherit) &&
		g.Cluster != t.meta().Cluster && !slices.Contains(t.meta().Supersedes, g.Cluster)
}

// contestedLocked lists the masters that another sentinel cluster also monitors. The caller holds mu.
func (t *Table) contestedLocked() (names []string) {
	for _, p := range t.peers {
		if !t.inRivalClusterLocked(p) {
			continue
		}
		for _, name := range p.handshake.Masters {
			if t.cfg.Local.State().Master(name) != nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DroppedByMajority reports whether a majority of the voters have removed name from their
// sentinel.conf. If this sentinel is in no cluster yet, its own file suffices.
func (t *Table) DroppedByMajority(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.node == nil {
		return t.meta().Cluster == ""
	}
	voters, dropped := 0, 0
	for _, m := range t.node.Configuration() {
		if !m.Voter {
			continue
		}
		voters++
		p := t.peers[MyIDOf(m.ID)]
		if m.ID == t.meta().ServerID() || p != nil && p.handshake.Server == m.ID && slices.Contains(p.handshake.Dropped, name) {
			dropped++
		}
	}
	return 2*dropped > voters
}
