package topology

import (
	"github.com/vedette-ha/vedette/internal/info"
)

// Voting is the state of no-loss mode over Redis or Valkey servers.
type Voting struct {
	Members    []Member
	ReplID     string // the master's replication ID, to which Members belongs
	MarksReads bool   // no-loss-reads is confirm
	// DirectWriters describes the master's clients that write without a proxy. Only the tools look for them.
	DirectWriters []string `json:",omitempty"`
}

// Member is one of the three servers of that mode.
type Member struct {
	Addr  string
	Votes bool // it responds, has caught up with the master, and has not restarted since
	// Refusal is its error reply to CLIENT KILL, without which it cannot vote.
	Refusal string `json:",omitempty"`
	// How its last observed start began. Neither is set if the sentinels have seen none.
	StartsParked, StartedUnparked bool
}

// Addrs returns the addresses of the members.
func (v *Voting) Addrs() (addrs []string) {
	for _, m := range v.Members {
		addrs = append(addrs, m.Addr)
	}
	return addrs
}

// Voters returns the addresses of the members that can vote.
func (v *Voting) Voters() (addrs []string) {
	for _, m := range v.Members {
		if m.Votes {
			addrs = append(addrs, m.Addr)
		}
	}
	return addrs
}

// Values of [Server.Unfit] in that mode.
const (
	UnfitNotMember = "not a member"
	UnfitNotVoter  = "not a voter"
	UnfitOneVoter  = "too few voters"
)

// StepVoted is the step of a failover in that mode at which its target was proven to lack no acknowledged write.
const StepVoted = "voted"

// Parked reports whether s waits for the sentinels to give it a role; see [info.Server.Parked].
func (s *Server) Parked() bool { return s.Follows == info.Addr{Host: info.ParkHost}.String() }
