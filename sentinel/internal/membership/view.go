// Package membership decides which sentinels belong to a Raft cluster. It does no I/O and reads no clock.
//
// A sentinel outside any cluster follows [Bootstrap]. A member follows [Decide], which tells it when to
// leave and, if it is the leader, how to change the configuration. A sentinel that leaves, or loses its
// store, gets a new server ID, so no server ever votes with a log that it has discarded.
//
// docs/decisions/0011-members-follow-what-is-alive.md lists the invariants; model_test.go checks them.
package membership

import (
	"cmp"
	"slices"
	"time"
)

// View is what a member of a cluster knows.
type View struct {
	Self    string // server ID
	Cluster Cluster
	Last    Position // of our log
	Leading bool
	// Merged is set once we have received the cluster's state. Until then our log is worth nothing.
	Merged bool
	// Truncated is set if the leader lacks entries that we have applied.
	Truncated  bool
	Leaderless time.Duration // 0 while there is a leader

	Members []Member // of the newest configuration in our log, including us
	Peers   []Peer   // the sentinels that respond, members or not
	// Overlooked counts the sentinels that a founder has heard of and cannot reach, until every sentinel has
	// had the time to announce itself. Otherwise it is 0.
	Overlooked int

	Quorum       int           // the highest of the monitored masters
	CleanupAfter time.Duration // peer-cleanup-after; negative: never
}

// Cluster describes a cluster as one of its members sees it. The zero value is no cluster.
type Cluster struct {
	ID         string
	Ready      bool // it has had enough voters to decide
	Decided    bool // it has decided a failover
	HasLeader  bool
	Voters     int
	Live       int      // voters that respond
	Supersedes []string // clusters that an operator has declared lost in favour of this one
}

// Position identifies an entry of a Raft log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p Position) after(o Position) bool {
	return cmp.Or(cmp.Compare(p.Term, o.Term), cmp.Compare(p.Index, o.Index)) > 0
}

// Member is a server of the Raft configuration.
type Member struct {
	Server string
	Voter  bool
	// Replaced is set if its log is gone: another server responds under its myid or at its address.
	Replaced bool
	Silent   time.Duration // since it first failed to respond; 0 if it has not
}

// Peer is a sentinel that responds.
type Peer struct {
	Server  string
	Cluster Cluster
	Last    Position
	// Legacy is set for a version that reports neither Last, nor Cluster.HasLeader and Cluster.Live.
	Legacy     bool
	Admissible bool // it has the cluster secret, and understands the log
	Replicates bool // it has applied entries of its cluster
	SameSet    bool // it monitors all of our masters
	Conflicts  bool // it has applied other entries of our cluster than we have
}

// Action is a kind of [Step].
type Action int

// The actions. All but Leave are for the leader.
const (
	Leave   Action = iota // discard the log, and keep the state for the next cluster
	Remove                // take Server out of the configuration
	Admit                 // add Server as a non-voter
	Promote               // give Server a vote
)

// Step is a change of membership.
type Step struct {
	Action Action
	Server string
	Reason Reason // for Leave
}

// Decide returns the steps that are allowed now, the most urgent first. After one has succeeded the others
// are void: Decide has to see the new configuration.
func Decide(v View) []Step {
	if reason := v.reasonToLeave(); reason != "" {
		return []Step{{Action: Leave, Reason: reason}}
	}
	if !v.Leading {
		return nil
	}
	return v.reconfigure()
}

// fellow returns the peer that responds as this server of our cluster, or nil.
func (v View) fellow(server string) *Peer {
	i := slices.IndexFunc(v.Peers, func(p Peer) bool { return p.Server == server && p.Cluster.ID == v.Cluster.ID })
	if i < 0 {
		return nil
	}
	return &v.Peers[i]
}

func (v View) responds(m Member) bool { return m.Server == v.Self || v.fellow(m.Server) != nil }

func (v View) isMember(server string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.Server == server })
}

func (v View) countVoters(is func(Member) bool) (n int) {
	for _, m := range v.Members {
		if m.Voter && is(m) {
			n++
		}
	}
	return n
}

func majority(voters int) int { return voters/2 + 1 }
