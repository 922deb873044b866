package monitor

import (
	"maps"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Server is what this sentinel has observed of one data server. Only this package modifies it.
type Server struct {
	Link
	ID         Node
	Role       info.Role // assigned role; Info.Role is the reported one
	Probe      bool      // membership unconfirmed: never promoted or shown to clients
	FromConfig bool      // probed because sentinel.conf names it
	removed    bool      // no longer monitored
	SDown      SDown
	beats      heartbeats

	RunID           string // last reported run ID
	MemberRunID     string // last run ID known to belong to the replica set
	Listed          bool   // the master last reported a replica at this address
	unlistedRunID   string // a process at this address that was not that replica
	memberKeys      int64  // key count of the process with MemberRunID
	lastMember      lastMember
	WasReplica      bool             // this process has replicated from the current master
	foreign         foreignMaster    // set if another replica set names this node as master
	upstreamSet     foreignMaster    // set if other sentinels monitor the server that this node replicates from
	reportedReplID  bool             // it reported a replication ID when it was last master
	LastTrouble     topology.Trouble // last published fault
	Stalls          stallHistory
	checks          connectionChecks
	InSync          bool // seen in sync with the current master
	Info            info.Server
	Infos           uint64      // how often Info was replaced
	InfoClass       Reply       // error class of the last INFO reply; ReplyOther on success
	InfoAt          time.Time   // when Info was received; zero if never
	InfoSentAt      time.Time   // when Info was requested, which bounds its age
	PendingInfos    []time.Time // send times of outstanding INFO requests, oldest first
	LastInfoRequest time.Time
	lastReplPoll    time.Time // when INFO replication was last sent
	skippedHellos   int       // direct hellos skipped because replication delivers them
	UpdatedAt       time.Time // time of discovery, or of the last run ID or role change
	ReportedRole    info.Role // role from INFO; initially the assigned role
	ReportedAt      time.Time // when ReportedRole last changed
	FollowsAt       time.Time // when Info.MasterAddr last changed
	Rebooted        bool
	rebootedAt      time.Time
	ScriptKillSent  bool
	KillRefusal     string    // its error reply to CLIENT KILL, in no-loss mode over Redis
	NoLossInfoAt    time.Time // when Info.NoLoss was received

	LoadingAt   time.Time // when its INFO last showed that it was loading
	FirstSeenAt time.Time // when the process first responded to this sentinel
	// TermAtStart is the no-loss term when the server's current process was first seen. The previous
	// process may have been master in that term.
	TermAtStart      uint64
	FirstSeenInPause bool   // failovers were paused at FirstSeenAt
	FormerRunID      string // run ID of the previous process
	StoppedInPause   string // run ID of a master that stopped gracefully while failovers were paused
}

// IsReplica reports whether n is a known replica of its set.
func (n *Server) IsReplica() bool { return n.Role == info.RoleSlave && !n.Probe }

// isReplicaProbe reports whether n is being probed as a possible replica.
func (n *Server) isReplicaProbe() bool { return n.Probe && n.Role == info.RoleSlave }

// HasLiveInfo reports whether n has sent INFO on its current connection. Older INFO may describe a
// previous process.
func (n *Server) HasLiveInfo() bool {
	return n.Up && !n.InfoAt.IsZero() && !n.InfoSentAt.Before(n.ChangedAt)
}

// Zone returns the availability zone that n reports, or "".
func (n *Server) Zone() string { return n.Info.Placement.Zone }

// Copy returns n as a member of an in-sync set.
func (n *Server) Copy() info.Copy { return info.Copy{Addr: n.ID.Addr, ID: n.Info.NoLoss.Copy} }

// PerServer lets another component keep its own state for each server of a replica set. The zero value is
// ready to use.
type PerServer[T any] struct{ values map[*Server]*T }

// Get returns the value for n, or the zero value.
func (p *PerServer[T]) Get(n *Server) (value T) {
	if v := p.values[n]; v != nil {
		return *v
	}
	return value
}

// At returns a pointer to the value for n. It creates the value if necessary, and then drops those of
// removed servers.
func (p *PerServer[T]) At(n *Server) *T {
	if p.values == nil {
		p.values = map[*Server]*T{}
	}
	if p.values[n] == nil {
		maps.DeleteFunc(p.values, func(n *Server, _ *T) bool { return n.removed })
		p.values[n] = new(T)
	}
	return p.values[n]
}

// Clear resets all values.
func (p *PerServer[T]) Clear() { p.values = nil }
