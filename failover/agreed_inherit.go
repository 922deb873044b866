package failover

import (
	"slices"
	"strings"
	"time"
)

// A sentinel that leaves a Raft cluster takes the state along to its next one. Settings, pauses and the
// history carry over directly. The in-sync set and the map of a Redis Cluster may be outdated, and acting on
// them could destroy data, so they wait in Master.Former until the servers confirm them: see reclaim.go.

// Origin names the Raft log that a state was taken from.
type Origin struct {
	Cluster  string    `json:"cluster"`
	FormedAt time.Time `json:"formed_at,omitzero"`
	Index    uint64    `json:"index"`
	// Overruled is set if that log lost against another one that decided at the same time.
	Overruled bool `json:"overruled,omitempty"`
}

// Former is what a former Raft log recorded of a master in no-loss mode, or of a shard.
type Former struct {
	Log     string   `json:"log"` // the ID that the nodes of a shard know
	Master  Master   `json:"master"`
	Cluster *Cluster `json:"cluster,omitempty"`
}

const (
	// inheritWindow is how long after its bootstrap a cluster prefers a survivor's settings to those from
	// files. A sentinel that returns later must not undo what the operators have set up since.
	inheritWindow = 10 * time.Minute
	// bootstrapWindow is how long the file of a joining sentinel may move a confirmed master.
	bootstrapWindow = time.Minute
)

// CarriesOver reports whether b takes over state from a former log.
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

// succeeds reports whether the cluster of a has just replaced the one that o names, and knows less of it.
func (a *Agreed) succeeds(o *Origin, now time.Time) bool {
	if o == nil || !o.FormedAt.Before(a.FormedAt) || now.Sub(a.FormedAt) > inheritWindow {
		return false
	}
	return a.Origin == nil || a.Origin.FormedAt.Equal(o.FormedAt) && a.Origin.Index < o.Index
}

// Join returns the commands by which a sentinel brings its state into the cluster of a. The second is nil
// unless it has something from a former log.
func (a *Agreed) Join(local *Agreed, now time.Time) (Merge, *Inherit) {
	merge, from := Merge{Epoch: local.Epoch}, local.Origin
	succeeds := a.succeeds(from, now)
	var b Inherit
	if succeeds {
		b.Origin = from
		if a.Origin == nil {
			b.History, b.Records = local.History, local.Records
		}
	}
	for _, in := range local.Masters {
		m := a.Master(in.Name)
		if m == nil && in.Shard != nil && a.ledCluster(in.Shard.Cluster) != nil && a.supervises() {
			continue // the shard was removed
		}
		if from != nil {
			b.add(local, in, m, succeeds)
		}
		if m != nil && !succeeds && (from != nil || m.Lineage != nil && now.Sub(a.FormedAt) > bootstrapWindow) {
			in.ConfigEpoch = min(in.ConfigEpoch, m.ConfigEpoch) // one sentinel does not depose a master
		}
		merge.Masters = append(merge.Masters, in)
	}
	if b.Origin == nil && len(b.Former)+len(b.Overruled) == 0 {
		return merge, nil
	}
	return merge, &b
}

// supervises reports whether the nodes of some Redis Cluster follow this log.
func (a *Agreed) supervises() bool {
	return slices.ContainsFunc(a.Clusters, func(c Cluster) bool { return c.Given > 0 })
}

// Inherit follows the Merge of a sentinel that comes from another cluster.
type Inherit struct {
	Origin    *Origin     `json:"origin,omitempty"`  // set if this cluster succeeds that one
	Masters   []Master    `json:"masters,omitempty"` // whose settings and pauses carry over
	History   []Record    `json:"history,omitempty"`
	Records   uint64      `json:"records,omitempty"`
	Former    []Former    `json:"former,omitempty"`
	Overruled []Overruled `json:"overruled,omitempty"`
}

// Overruled lists the decisions about a master that were lost with their log.
type Overruled struct {
	Name    string   `json:"name"`
	Addr    Addr     `json:"addr,omitzero"`     // another master
	Options []string `json:"options,omitempty"` // that had other values
}

// add notes what carries over of the master in. The cluster knows it as m, which may be nil.
func (b *Inherit) add(local *Agreed, in Master, m *Master, succeeds bool) {
	former := in.Former
	if in.Former = nil; in.led() || in.Shard != nil {
		former = &Former{Log: local.Origin.Cluster, Master: in}
		if in.Shard != nil {
			former.Cluster = local.Redis(in.Shard.Cluster)
		}
	}
	if former != nil && (m == nil || former.newer(m) && (m.Former == nil || former.newer(&m.Former.Master))) {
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

// newer reports whether f has a later term, in-sync set or shard epoch than m.
func (f *Former) newer(m *Master) bool {
	in := &f.Master
	return in.Shard != nil && (m.Shard == nil || in.Shard.Epoch > m.Shard.Epoch) ||
		in.led() && (in.term() > m.term() || in.term() == m.term() && m.led() && in.Safety.Version > m.Safety.Version)
}

// differences returns the options that two records of a master disagree on.
func differences(a, b *Master) (options []string) {
	for _, e := range slices.Concat(a.Settings.Directives(), b.Settings.Directives(), []Edit{{Option: "quorum"}}) {
		if !IsScript(e.Option) && a.Settings.value(e) != b.Settings.value(e) {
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
	if b.Origin != nil && (a.Origin == nil || a.Origin.Index < b.Origin.Index) { // survivors may join concurrently
		if a.Origin == nil {
			a.prependHistory(b.History, b.Records)
		}
		a.Origin = b.Origin
		for _, in := range b.Masters {
			a.inheritSettings(in.clone())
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
	if m == nil || badMonitor(in.Name, in.Addr, &in.Settings) != "" {
		return
	}
	m.Settings, m.Paused = in.Settings.withNoLossOf(&m.Settings), in.Paused
	m.SwitchedAt = later(m.SwitchedAt, in.SwitchedAt)
	if m.Lineage == nil && m.Addr == in.Addr {
		m.Lineage = in.Lineage
	}
}

// prependHistory puts older records before ours, whose numbers then follow count.
func (a *Agreed) prependHistory(older []Record, count uint64) {
	for i := range a.History {
		a.History[i].ID += count
	}
	for i := range a.Masters {
		if c := a.Masters[i].Claim; c != nil {
			c.ID += count
		}
	}
	a.History, a.Records = dropOldest(slices.Concat(older, a.History), historyMax), a.Records+count
}

// recordAdoption notes that clients were sent to old, and that m has replaced it without a failover in
// this log. The loss is unknown.
func (a *Agreed) recordAdoption(m *Master, old Addr, why string, e Command) {
	outcome := "adopted: " + why
	if last := a.lastRecord(m.Name); last != nil && last.Outcome == outcome && last.Old == old && e.At.Sub(last.Ended) < time.Minute {
		return // another sentinel has reported it
	}
	a.Records++
	r := Attempt{
		ID: a.Records, Claimant: e.From, Epoch: m.ConfigEpoch, Old: old, Step: StepSwitched, Target: m.Addr,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: unknownBytes},
	}
	r.note(e.At, outcome, e.From, "")
	a.keep(Record{Name: m.Name, Attempt: r, Ended: e.At, Outcome: outcome})
}

// announceOverruled publishes the decisions that were lost.
func (m *Machine) announceOverruled(b Inherit) {
	for _, o := range b.Overruled {
		lost := slices.Clone(o.Options)
		if !o.Addr.IsZero() {
			lost = append(lost, "the failover to "+m.Shown(o.Addr).String())
		}
		if w := m.watch(o.Name); w != nil {
			m.onMaster(Warning, "+decisions-lost", w, "#the sentinels had diverged on "+strings.Join(lost, ", "))
		}
	}
}
