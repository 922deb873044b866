// Package membership decides which sentinels belong to a Raft cluster. It does no I/O and reads no clock.
//
// A sentinel outside any cluster follows [Bootstrap]. A member follows [Decide], which tells it when to
// leave and, if it is the leader, how to change the configuration. A sentinel that leaves, or loses its
// store, gets a new server ID, so no server ever votes with a log that it has discarded.
//
// docs/internals/decisions/0011-automatic-raft-membership.md lists the invariants; model_test.go checks them.
package membership

import (
	"cmp"
	"slices"
	"time"
)

// View is the input of Decide: one member's local view of its cluster and peers.
type View struct {
	Self    string // server ID
	Cluster Cluster
	Last    Position // last entry of the local Raft log
	Leading bool
	// Merged is set once this sentinel has received the cluster's state. Until then its Raft log can be
	// discarded safely.
	Merged bool
	// Truncated is set if the leader lacks entries that we have applied.
	Truncated  bool
	Leaderless time.Duration // 0 while there is a leader

	Members []Member // latest Raft configuration, including this sentinel
	Peers   []Peer   // the sentinels that respond, members or not
	// UnreachableAtBootstrap counts the known sentinels that the bootstrapping sentinel cannot reach.
	// It is nonzero only shortly after bootstrap, until every sentinel has had time to announce itself.
	UnreachableAtBootstrap int

	Quorum       int           // highest quorum of any monitored master
	CleanupAfter time.Duration // peer-cleanup-after; negative: never
}

// Cluster describes a cluster as one of its members sees it. The zero value is no cluster.
type Cluster struct {
	ID        string
	Ready     bool // it has reached the number of voters required at bootstrap
	Decided   bool // it has committed a failover
	HasLeader bool
	Voters    int
	Live      int // number of responsive voters
	// Supersedes lists the IDs of the clusters that an operator declared lost and replaced with this
	// one.
	Supersedes []string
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
	// Replaced is set if the member's Raft log is gone: a different server responds with its myid or at
	// its address.
	Replaced        bool
	UnresponsiveFor time.Duration // 0 while it responds
}

// Peer is a sentinel that responds.
type Peer struct {
	Server  string
	Cluster Cluster
	Last    Position
	// Legacy is set if the peer runs an older Vedette version that does not report the fields Last,
	// Cluster.HasLeader and Cluster.Live.
	Legacy bool
	// Admissible is set if the peer has the cluster-secret and supports the Raft log format in use.
	Admissible  bool
	Replicates  bool // it has applied entries of its cluster
	SameMasters bool // it monitors all of our masters
	Conflicts   bool // its applied entries conflict with the local ones
	// JustRemoved is set if the peer was removed from our configuration, and may not have noticed that when it sent
	// its last handshake. The leader and the voters that it reports may then be ours.
	JustRemoved bool
}

// Action is a kind of [Step].
type Action int

// Membership actions. Only the Raft leader performs those other than Leave.
const (
	Leave   Action = iota // leave the cluster: discard the Raft log, but keep the replicated state for the next one
	Remove                // remove Server from the configuration
	Admit                 // add Server as a non-voter
	Promote               // make Server a voter
)

// Step is a change of membership.
type Step struct {
	Action Action
	Server string
	Reason Reason // for Leave
}

// Decide returns the currently allowed steps, most urgent first. Once one succeeds, the caller must
// discard the rest and call Decide again with the new configuration.
func Decide(v View) []Step {
	if reason := v.reasonToLeave(); reason != "" {
		return []Step{{Action: Leave, Reason: reason}}
	}
	if !v.Leading {
		return nil
	}
	return v.reconfigure()
}

// memberPeer returns the responsive peer in this cluster with the given server ID, or nil.
func (v View) memberPeer(server string) *Peer {
	i := slices.IndexFunc(v.Peers, func(p Peer) bool { return p.Server == server && p.Cluster.ID == v.Cluster.ID })
	if i < 0 {
		return nil
	}
	return &v.Peers[i]
}

func (v View) responds(m Member) bool { return m.Server == v.Self || v.memberPeer(m.Server) != nil }

func (v View) isMember(server string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.Server == server })
}

func (v View) countVoters(match func(Member) bool) (n int) {
	for _, m := range v.Members {
		if m.Voter && match(m) {
			n++
		}
	}
	return n
}

func majority(voters int) int { return voters/2 + 1 }
