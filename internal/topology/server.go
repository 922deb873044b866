package topology

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Server is a master or replica of the replica set.
type Server struct {
	// Entry is not part of the JSON: the tools read it from the standard replies, which every sentinel has.
	Entry Entry `json:"-"`

	Addr string
	Role string // self-reported: "master" or "slave"
	Up   bool   // responds to the reporting sentinel
	Down bool   // marked down by the reporting sentinel
	// Silent is how long a reply has been outstanding, or 0. CountsIn is the time left until the server
	// is marked down.
	Silent, CountsIn time.Duration
	Silences         int // unresponsive periods in the last ten minutes, if still flapping
	// Trouble is one of the fault kinds in docs/reference/events.md, or empty. Text is the connection error or
	// error reply, if known.
	Trouble, Text string
	LockedOut     string // auth error that a new connection would get; the current one works
	// why the replica cannot be promoted, as a code that SENTINEL HISTORY also uses
	Unfit    string
	OtherSet string // another replica set whose master is at this address
	// JoinedSet is the name under which other sentinels monitor the master that this server follows.
	JoinedSet string `json:",omitempty"`
	// NeverReached is set if the master lists a replica at Addr that has never replied to the sentinel.
	NeverReached bool `json:",omitempty"`
	// If two replica sets (Set.Name and OtherSet) share this master, Newer names the one that was
	// added later.
	Newer  string
	Raised time.Duration // time until a manually promoted replica is demoted again
	Copy   string        // a Copy* code: why the server is not an in-sync replica
	// StartsParked is set if the last start that the sentinels have seen was parked.
	StartsParked bool          `json:",omitempty"`
	CopyID       string        `json:",omitempty"` // its ID in the in-sync set; empty outside no-loss mode
	HadAll       bool          // the server was in the in-sync set, so it had all acknowledged writes
	LinkUp       bool          // the replica's link to its master is up
	LinkDown     time.Duration // how long that link has been down; negative if never up
	Syncing      bool
	Follows      string        // address that the replica replicates from
	MovedTo      string        // the other replica set whose master is at Follows, if any
	BackIn       time.Duration // time until the sentinels repoint it to the master; 0 means never
	Info         info.Server
	Trend        Trend
	Service      Service // the reporting sentinel's client-side measurement
	// Busiest is set while the server's clients are slow, and only for a reader who has logged in.
	Busiest *info.Busiest `json:",omitempty"`
	// Stuck is set while the server's heartbeats name a request that is blocking it.
	Stuck *Stuck `json:",omitempty"`
	// Lag is how long a replica has lacked writes of its master, at least. It is valid if LagKnown is set.
	Lag      time.Duration
	LagKnown bool
	// Async is set for a replica in the standby site of distant-zones.
	Async bool `json:",omitzero"`
	// Asked is set if a tool queried the server directly. Refusal is the error, if that query failed.
	Asked   bool
	Refusal string
}

// Codes of [Server.Copy]: why a server is not an in-sync replica in no-loss mode.
const (
	CopyUnavailable  = "away"    // the server is faulty or unresponsive
	CopyUnsupported  = "old"     // its version does not support no-loss mode
	CopySyncing      = "syncing" // a full sync is in progress
	CopyDisconnected = "apart"   // its replication link is down
	CopyPending      = "pending" // it has not entered no-loss mode yet
	CopyBehind       = "behind"  // it lacks acknowledged writes
	CopySlow         = "slow"    // its disk is much slower than those of the in-sync set
	CopyStandby      = "standby" // it is in the standby site of distant-zones
	CopyLost         = "lost"    // it may have lost acknowledged writes in a restart
)

// Codes of [Server.Unfit] that other packages test. failover/internal/promotion has the whole list.
const (
	UnfitAddress    = "not its own address" // see [WrongAddress]
	UnfitZone       = "standby zone"        // only an operator can promote the replica
	UnfitForgotten  = "forgotten by the cluster"
	UnfitBehind     = "lacks newer writes"
	UnfitDiverged   = "diverged from its master"
	UnfitNoNewer    = "no newer than the master"
	UnfitDisk       = "cannot write either" // like the master
	UnfitUnverified = "restarted and not verified"
)

// UnresponsiveAfter is how long a reply may be outstanding without a finding. It matches the ping
// interval.
const UnresponsiveAfter = time.Second

// Trend holds the increase of a server's INFO counters over the last few minutes.
type Trend struct {
	Restarts    int
	FullSyncs   int64         // full syncs served
	Resumed     int64         // partial resyncs served
	Cuts        int64         // disconnections for exceeding the output buffer limit
	Rejected    int64         // rejected connections
	SlowFlushes int64         // delayed AOF fsyncs
	DiskFullIn  time.Duration // estimated time until the disk is full; 0 unless soon
	// Authentication failures, READONLY errors and NOREPLICAS errors, respectively. They cover only the
	// last minute, so that an operator quickly sees whether a fix worked.
	BadLogins, Misled, Lonely int64

	OOM           int64         `json:",omitzero"` // OOM errors, over the same period
	SinceFullSync time.Duration `json:",omitzero"` // time since FullSyncs last increased
}

// Available reports whether the reporting sentinel is connected to s and has not marked it down.
func (s *Server) Available() bool { return s.Up && !s.Down }

// Replied reports whether a tool queried s with success, so that Info is current and complete.
func (s *Server) Replied() bool { return s.Asked && s.Refusal == "" }

// Standby reports whether s is a replica that only an operator can promote because of its zone.
func (s *Server) Standby() bool { return s.Unfit == UnfitZone || s.Async }

// RolledBack reports whether a master restarted with older data, or with none.
func (s *Server) RolledBack() bool { return s.Trouble == "stale" || s.Trouble == "empty" }

// Diverged reports whether a replica failed to apply, or skipped, a replicated write.
func (s *Server) Diverged() bool { return s.Unfit == UnfitDiverged || FailedWrites(&s.Info) > 0 }

// FailedWrites returns the number of replicated commands that a replica failed to apply.
func FailedWrites(i *info.Server) int64 {
	if i.Vedette || i.SkippedCommands > 0 {
		return i.SkippedCommands
	}
	return i.UnexpectedErrors
}

// OutsideInSyncSet reports whether the master s counts as down only because a crash has cost it its place
// in the in-sync set.
func (s *Server) OutsideInSyncSet() bool {
	return s.Copy == CopyLost && s.Down && s.Trouble == "" && s.Silent < UnresponsiveAfter
}

// LacksReplicas reports whether a master rejects writes because min-replicas-to-write is not met.
func (s *Server) LacksReplicas() bool {
	i := &s.Info
	return i.GoodReplicas == 0 || i.GoodReplicas > 0 && (i.GoodReplicas < i.MinReplicas || s.Trend.Lonely > 0)
}
