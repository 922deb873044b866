package state

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/desired"
)

// A sentinel that leaves a Raft cluster carries its state to the next one. Settings, pauses and the
// history carry over directly. The in-sync set and a Redis Cluster's shard map may be stale, and acting
// on them could destroy data, so they stay in Master.Former until the servers confirm them (see
// reclaim.go).

// Origin identifies the sentinel cluster that a sentinel has left, and the Raft index of the state that
// it took along.
type Origin struct {
	Cluster  string    `json:"cluster"`
	FormedAt time.Time `json:"formed_at,omitzero"`
	Index    uint64    `json:"index"`
	// Overruled is set if the origin's Raft log was discarded in favor of another sentinel cluster's
	// after a split brain.
	Overruled bool `json:"overruled,omitempty"`
}

// Former is what an earlier sentinel cluster recorded about a shard, or about a master in no-loss mode.
// A sentinel brings this record along when it joins a new cluster.
type Former struct {
	Log     string   `json:"log"` // sentinel cluster ID known to the shard's nodes
	Master  Master   `json:"master"`
	Cluster *Cluster `json:"cluster,omitempty"`
}

const (
	// inheritWindow is how long after its bootstrap a sentinel cluster prefers the settings brought by
	// a member of the previous cluster to those from config files. A sentinel that returns later must
	// not undo what the operators have set up since.
	inheritWindow = 10 * time.Minute
	// bootstrapWindow is how long after bootstrap a joining sentinel's config file may change the
	// address of a confirmed master.
	bootstrapWindow = time.Minute
)

// CarriesOver reports whether b imports state from the Raft log of a previous sentinel cluster.
func CarriesOver(b Body) bool {
	switch b.(type) {
	case Inherit, ReclaimNoLoss, ReclaimShards:
		return true
	}
	return false
}

// Detach returns a as the state of a sentinel that belongs to no cluster.
func (a *Agreed) Detach(overruled bool) *Agreed {
	d := a.Clone()
	if a.Formed() {
		d.Origin = &Origin{Cluster: a.Cluster, FormedAt: a.FormedAt, Index: a.Index, Overruled: overruled}
	}
	d.Index, d.Cluster, d.FormedAt, d.Answers = 0, "", time.Time{}, nil
	return d
}

// succeeds reports whether this cluster recently replaced the cluster o and has not yet inherited state
// as new as o.
func (a *Agreed) succeeds(o *Origin, now time.Time) bool {
	if o == nil || !o.FormedAt.Before(a.FormedAt) || now.Sub(a.FormedAt) > inheritWindow {
		return false
	}
	if a.Origin == nil {
		return true
	}
	return a.Origin.FormedAt.Equal(o.FormedAt) && a.Origin.Index < o.Index
}

// Join returns the commands that merge a joining sentinel's local state into a. The Inherit is nil
// unless that sentinel brings state from an earlier sentinel cluster.
func (a *Agreed) Join(local *Agreed, now time.Time) (Merge, *Inherit) {
	merge, from := Merge{Epoch: local.Epoch}, local.Origin
	succeeds := a.succeeds(from, now)
	var b Inherit
	if succeeds {
		b.Origin, b.Desired = from, local.Desired
		if a.Origin == nil {
			b.History, b.Records = local.History, local.Records
		}
	}
	for _, in := range local.Masters {
		m := a.Master(in.Name)
		if m == nil && in.Shard != nil && a.supervisedCluster(in.Shard.Cluster) != nil && a.Supervises() {
			continue // the shard was removed
		}
		if from != nil {
			b.add(local, in, m, succeeds)
		}
		established := m != nil && m.Lineage != nil && now.Sub(a.FormedAt) > bootstrapWindow
		if m != nil && !succeeds && (from != nil || established) {
			// Cap the config epoch, so that one joining sentinel cannot replace the cluster's master.
			in.ConfigEpoch = min(in.ConfigEpoch, m.ConfigEpoch)
		}
		merge.Masters = append(merge.Masters, in)
	}
	if b.Origin == nil && len(b.Former)+len(b.Overruled) == 0 {
		return merge, nil
	}
	return merge, &b
}

// Supervises reports whether this sentinel cluster supervises any Redis Cluster.
func (a *Agreed) Supervises() bool {
	return slices.ContainsFunc(a.Clusters, func(c Cluster) bool { return c.Given > 0 })
}

// Inherit imports state from a joining sentinel's previous cluster. It is proposed after Merge.
type Inherit struct {
	Origin    *Origin     `json:"origin,omitempty"`  // set if this cluster is the successor of Origin
	Masters   []Master    `json:"masters,omitempty"` // source of settings and pauses
	History   []Record    `json:"history,omitempty"`
	Records   uint64      `json:"records,omitempty"`
	Former    []Former    `json:"former,omitempty"`
	Overruled []Overruled `json:"overruled,omitempty"`

	Desired map[string]*desired.State `json:"desired,omitempty"`
}

// Overruled lists the decisions about a master that were lost when one side's Raft log was discarded
// after a split brain.
type Overruled struct {
	Name    string   `json:"name"`
	Addr    Addr     `json:"addr,omitzero"`     // master address in the discarded Raft log, if different
	Options []string `json:"options,omitempty"` // options whose values differed
}

// add collects the state to inherit from the joining sentinel's record in. m is the cluster's record of
// the same master, or nil.
func (b *Inherit) add(local *Agreed, in Master, m *Master, succeeds bool) {
	former := in.Former
	if in.Former = nil; in.NoLossActive() || in.Shard != nil {
		former = &Former{Log: local.Origin.Cluster, Master: in}
		if in.Shard != nil {
			former.Cluster = local.Redis(in.Shard.Cluster)
		}
	}
	if former != nil && former.addsTo(m) {
		b.Former = append(b.Former, *former)
	}
	switch {
	case succeeds && (m == nil || !m.Edited):
		b.Masters = append(b.Masters, in)
	case m != nil && local.Origin.Overruled:
		lost := Overruled{Name: in.Name, Options: differences(&in, m)}
		if in.Addr != m.Addr && in.Decided {
			lost.Addr = in.Addr
		}
		if len(lost.Options) > 0 || !lost.Addr.IsZero() {
			b.Overruled = append(b.Overruled, lost)
		}
	}
}

// addsTo reports whether f is newer than m, which may be nil, and than what m has already inherited.
func (f *Former) addsTo(m *Master) bool {
	if m == nil {
		return true
	}
	return f.newer(m) && (m.Former == nil || f.newer(&m.Former.Master))
}

// newer reports whether f has a later term, in-sync set or shard epoch than m.
func (f *Former) newer(m *Master) bool {
	in := &f.Master
	if in.Shard != nil && (m.Shard == nil || in.Shard.Epoch > m.Shard.Epoch) {
		return true
	}
	if !in.NoLossActive() {
		return false
	}
	laterSet := in.Term() == m.Term() && m.NoLossActive() && in.Safety.Version > m.Safety.Version
	return in.Term() > m.Term() || laterSet
}

// differences returns the options that two records of a master disagree on.
func differences(a, b *Master) (options []string) {
	for _, e := range slices.Concat(a.Settings.Directives(), b.Settings.Directives(), []Edit{{Option: "quorum"}}) {
		if !IsScript(e.Option) && a.Settings.Value(e) != b.Settings.Value(e) {
			options = append(options, e.Option)
		}
	}
	if (a.Paused == nil) != (b.Paused == nil) {
		options = append(options, "pause")
	}
	slices.Sort(options)
	return slices.Compact(options)
}

func (Inherit) kind() string   { return "inherit" }
func (Inherit) master() string { return "" }

func (b Inherit) apply(a *Agreed, e Command) Result {
	// Members of the previous cluster may join concurrently. The newest state wins.
	if b.Origin != nil && (a.Origin == nil || a.Origin.Index < b.Origin.Index) {
		if a.Origin == nil {
			a.prependHistory(b.History, b.Records)
		}
		a.Origin = b.Origin
		a.inheritDesired(b.Desired)
		for _, in := range b.Masters {
			a.inheritSettings(in.Clone())
		}
	}
	for _, f := range b.Former {
		if m := a.Master(f.Master.Name); m != nil && (m.Former == nil || f.newer(&m.Former.Master)) {
			m.Former = &f
		}
	}
	for _, o := range b.Overruled {
		if m := a.Master(o.Name); m != nil && !o.Addr.IsZero() && o.Addr != m.Addr {
			a.recordAdoption(m, o.Addr, "the sentinels had diverged", e)
		}
	}
	return Result{}
}

func (a *Agreed) inheritSettings(in Master) {
	m := a.Master(in.Name)
	if m == nil || invalidMonitorField(in.Name, in.Addr, &in.Settings) != "" {
		return
	}
	m.Settings, m.Paused = in.Settings.withNoLossOf(&m.Settings), in.Paused
	m.SwitchedAt = clock.Later(m.SwitchedAt, in.SwitchedAt)
	if m.Lineage == nil && m.Addr == in.Addr {
		m.Lineage = in.Lineage
	}
}

// prependHistory inserts older records at the front of the history and shifts the existing IDs by
// count.
func (a *Agreed) prependHistory(older []Record, count uint64) {
	for i := range a.History {
		a.History[i].ID += count
	}
	for i := range a.Masters {
		if c := a.Masters[i].Claim; c != nil {
			c.ID += count
		}
	}
	a.History, a.Records = DropOldest(slices.Concat(older, a.History), maxHistory), a.Records+count
}

// recordAdoption records that m replaced the master at old without a failover in this Raft log. The
// data loss is unknown.
func (a *Agreed) recordAdoption(m *Master, old Addr, reason string, e Command) {
	outcome := "adopted: " + reason
	if last := a.lastRecord(m.Name); last != nil && last.Outcome == outcome && last.Old == old && e.At.Sub(last.Ended) < time.Minute {
		return // another sentinel has recorded the same change
	}
	a.Records++
	r := Attempt{
		ID: a.Records, Claimant: e.From, Epoch: m.ConfigEpoch, Old: old, Step: StepSwitched, Target: m.Addr,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: UnknownBytes},
	}
	r.note(e.At, outcome, e.From, "")
	a.appendHistory(Record{Name: m.Name, Attempt: r, Ended: e.At, Outcome: outcome})
}
