package state

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Lineage records a replica set's authoritative replication history and each server's offset in it. It
// is immutable.
//
// Older sentinels ignore it. None of their commands depends on it, so it is also recorded during a
// rolling upgrade.
type Lineage struct {
	Chain lineage.Chain `json:"chain"`  // the master's replication ID and its ancestors
	RunID string        `json:"run_id"` // run ID of the process accepted as master
	// Node is the confirmed master's Redis Cluster node ID, empty outside cluster mode. Apply never
	// reads it.
	Node string `json:"node,omitempty"`
	// Provisional is set if the master was chosen while a server with possibly newer data was
	// unreachable.
	Provisional bool `json:"provisional,omitempty"`
	// Presumed is set if the replica set had been monitored before, but this Raft log had no record of
	// it. A server unknown to the sentinels may then have newer data.
	Presumed bool `json:"presumed,omitempty"`
	// LosslessSince is the oldest replication ID in Chain since which every new master provably had all
	// acknowledged writes, or "". The proposer sets it, and Apply never reads it. So an entry of an older
	// sentinel clears it, which only costs a rescue file.
	LosslessSince string `json:"lossless_since,omitempty"`
	Positions
}

// Positions are offsets in the replication history that a [Lineage] records. Each marks the end of a
// write.
type Positions struct {
	Written int64 `json:"written"` // the master's offset
	// Settled is the master's offset at the previous sample. A replica behind Settled is stale; one
	// between Settled and Written has ordinary replication lag.
	Settled  int64      `json:"settled"`
	Keys     int64      `json:"keys,omitempty"`
	Empty    bool       `json:"empty,omitempty"`
	Replicas []Position `json:"replicas,omitempty"`
}

// Position is a replica's offset when the master last listed it as online.
type Position struct {
	Addr  Addr   `json:"addr"`
	RunID string `json:"run_id,omitempty"`
	Acked int64  `json:"acked"` // lower bound on the replica's offset
	Sent  int64  `json:"sent"`  // upper bound on the replica's offset
}

// MaxRecordedBranches is how many failovers and restarts a server may miss and still be recognized.
const MaxRecordedBranches = 32

// DatasetAt returns the dataset that holds the recorded replication history up to offset.
func (l *Lineage) DatasetAt(offset int64) lineage.Dataset {
	return lineage.Dataset{Chain: l.Chain, Offset: offset, Written: offset, Empty: l.Empty}
}

// ContinueLossless records in a new lineage that its master has every write that was acknowledged in old,
// which may be nil.
func (l *Lineage) ContinueLossless(old *Lineage) {
	if old != nil && l.Chain.Has(old.Chain.ID()) {
		l.LosslessSince = cmp.Or(old.LosslessSince, old.Chain.ID())
		if !l.Chain.Has(l.LosslessSince) { // the chain was truncated
			l.LosslessSince = old.Chain.ID()
		}
	}
}

// LosslessFork returns the newest replication ID that chain shares with l, if every change of master since was
// lossless. The writes under that ID that the master lacks were then never acknowledged. Otherwise it returns "".
func (l *Lineage) LosslessFork(chain lineage.Chain) string {
	i := slices.IndexFunc(l.Chain, func(b lineage.Branch) bool { return chain.Has(b.ID) })
	if i < 1 || !l.Chain[i:].Has(l.LosslessSince) {
		return ""
	}
	return l.Chain[i].ID
}

// Replica returns the recorded offsets of the replica at addr.
func (p *Positions) Replica(addr Addr) (Position, bool) {
	i := slices.IndexFunc(p.Replicas, func(r Position) bool { return r.Addr == addr })
	if i < 0 {
		return Position{}, false
	}
	return p.Replicas[i], true
}

// Confirm is the Raft command that accepts the dataset of the process at the master's address as
// authoritative.
type Confirm struct {
	Name        string  `json:"name"`
	Addr        Addr    `json:"addr"`
	ConfigEpoch uint64  `json:"config_epoch"`
	Previous    string  `json:"previous,omitempty"` // expected Lineage.RunID
	Lineage     Lineage `json:"lineage"`
	Loss        int64   `json:"loss,omitempty"` // lost bytes; see Attempt.Loss

	// The following fields may be set only if every Raft member runs a version that supports Confirm.
	Outcome string `json:"outcome,omitempty"` // if set, adds a history record
	// In no-loss mode, Copy is the ID of the master's copy of the dataset. If set, it starts a new
	// in-sync set.
	Copy string `json:"copy,omitempty"`
}

func (Confirm) kind() string     { return "confirm" }
func (b Confirm) master() string { return b.Name }

func (b Confirm) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Addr || m.ConfigEpoch != b.ConfigEpoch,
		m.Lineage != nil && m.Lineage.RunID != b.Previous:
		return Result{Reason: Outdated, Text: "the master has changed, try again"}
	case m.switchPending():
		return Result{Reason: Claimed, Text: "a failover is running, try again"}
	case len(b.Lineage.Chain) == 0:
		return Result{Reason: BadValue, Text: "lineage"}
	case m.Voting != nil && m.Lineage != nil && m.Lineage.RunID != b.Lineage.RunID:
		return Result{Reason: BadValue, Text: "in no-loss mode over Redis, only a failover replaces the master's process"}
	}
	m.Lineage = &b.Lineage
	if m.Voting != nil && len(m.Voting.Voters) == 0 {
		m.seatMaster()
	}
	if m.NoLossEnforced() && info.IsCopyID(b.Copy) {
		leader := Copy{Addr: m.Addr, ID: b.Copy}
		m.Safety = &Safety{Term: m.Safety.Term + 1, Leader: leader, Set: []Copy{leader}, Kept: true, Why: "has data from before the restore"}
	}
	if b.Outcome == "" {
		return Result{}
	}
	a.Records++
	r := Attempt{
		ID: a.Records, Claimant: e.From, Epoch: m.ConfigEpoch, Old: m.Addr, Target: m.Addr, TargetID: b.Lineage.RunID,
		Manual: b.Outcome == topology.Restored, Step: StepSwitched, Started: e.At, Switched: e.At,
		Evidence: Evidence{MasterOffset: UnknownBytes}, Loss: b.Loss, ReplID: b.Lineage.Chain.ID(),
	}
	r.note(e.At, b.Outcome, e.From, m.Addr.String())
	a.appendHistory(Record{Name: m.Name, Attempt: r, Ended: e.At, Outcome: b.Outcome})
	return Result{}
}

// Progress updates the recorded offsets of several replica sets.
type Progress struct {
	Samples []Sample `json:"samples"`
}

// Sample holds the offsets of one replica set.
type Sample struct {
	Name   string `json:"name"`
	ReplID string `json:"repl_id"` // replication ID of the reporting master
	Positions
}

func (Progress) kind() string   { return "progress" }
func (Progress) master() string { return "" }

func (b Progress) apply(a *Agreed, _ Command) Result {
	for _, s := range b.Samples {
		m := a.Master(s.Name)
		if m == nil || m.Lineage == nil || m.Lineage.Chain.ID() != s.ReplID || s.Written < m.Lineage.Written {
			continue
		}
		next := *m.Lineage
		next.Positions = s.Positions
		m.Lineage = &next
	}
	return Result{}
}

// ClipAbandoned returns d without the writes that a failover or restore has abandoned.
func (l *Lineage) ClipAbandoned(d lineage.Dataset) lineage.Dataset {
	if d.Chain.Has(l.Chain.ID()) {
		return d
	}
	return d.Clip(l.Chain)
}

// LastResort reports whether the named master was chosen although newer data may exist.
func (a *Agreed) LastResort(name string) bool {
	m, r := a.Master(name), a.LastSwitch(name)
	if m != nil && m.Lineage != nil {
		return m.Lineage.Provisional || m.Lineage.Presumed
	}
	return m != nil && r != nil && r.AcceptLoss && !r.Manual && r.Target == m.Addr
}
