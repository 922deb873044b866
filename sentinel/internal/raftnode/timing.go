package raftnode

import (
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Timeouts with the default raft-election-timeout and a fast disk; see [Timing]. None of them
// affects safety.
const (
	ElectionTimeout = 500 * time.Millisecond
	// LeaderLease is how long a leader continues without replies from a majority.
	LeaderLease = 400 * time.Millisecond
	// MaxLeaderSilence is the longest a follower waits for its leader before campaigning. The library
	// alone checks at random intervals and may take three election timeouts.
	MaxLeaderSilence = 3 * ElectionTimeout / 2
	// promptLeaderSilence replaces MaxLeaderSilence if a master needs a prompt leader. It leaves time for
	// an election before ack-patience-milliseconds expires, and spans three heartbeats.
	promptLeaderSilence = 300 * time.Millisecond
	// heartbeatOverdue is how long the leader waits for the reply to a heartbeat before it tries a new
	// connection.
	heartbeatOverdue = 50 * time.Millisecond
	// voteTimeout is how long a candidate waits for votes if none was denied. It allows for a voter's
	// three disk writes: one for the term and two for the vote.
	voteTimeout = 5 * time.Second
	// rivalTimeout is how long a Raft candidate postpones its campaign for a competing candidate that
	// does not reply.
	rivalTimeout = 4 * time.Second
	// rpcTimeout is how long a peer may take to reply.
	rpcTimeout = time.Second
	// hungLimit is how long a leader's write may stall before it yields leadership even without
	// evidence that the followers' disks are faster.
	hungLimit = 5 * time.Second
)

// Intervals that do not scale with raft-election-timeout.
const (
	// campaignStagger is the delay between one voter's Raft campaign and the next voter's. Voters
	// campaign in rank order to avoid split votes.
	campaignStagger = 50 * time.Millisecond
	// leaderHeartbeatTimeout is the leader's HeartbeatTimeout. The library sends a heartbeat every tenth to
	// fifth of it, and each one wakes two idle processes. It is halved if a master needs a prompt leader.
	leaderHeartbeatTimeout = time.Second
	// commitTimeout is Raft's CommitTimeout. If [Node.sendCommit] fails, a follower learns of a
	// commit after at most twice this time.
	commitTimeout = 500 * time.Millisecond
)

// maxBackoff is the maximum number of times that failed elections double the timeout.
const maxBackoff = 4

// Timing adapts the default timeouts to the configuration and to the disk.
type Timing struct {
	Election time.Duration // raft-election-timeout
	Writes   *raftstore.WriteMonitor
}

// scaled scales the default timeout d in proportion to raft-election-timeout. Use it for timeouts that
// involve no disk I/O.
func (t Timing) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (float64(t.Election) / float64(ElectionTimeout)))
}

// WithDisk is like scaled, but adds the expected latency of disk writes.
func (t Timing) WithDisk(d time.Duration) time.Duration {
	return t.scaled(d) + raftstore.WritesPerTimeout*t.Writes.Latency()
}
