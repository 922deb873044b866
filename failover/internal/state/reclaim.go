package state

import "slices"

// This file defines the Raft commands that restore decisions that the servers know and the Raft log has lost.

// ReclaimNoLoss resumes no-loss mode with an in-sync set recovered from the data servers, after the
// Raft log was replaced or rolled back. It starts a higher range of terms, so that the servers reject
// commands based on the old log.
type ReclaimNoLoss struct {
	Name     string   `json:"name"`
	Seen     *Safety  `json:"seen,omitempty"` // expected current state
	Addr     Addr     `json:"addr"`           // master address
	Settings Settings `json:"settings"`       // only the no-loss options are used
	Safety   Safety   `json:"safety"`
}

func (ReclaimNoLoss) kind() string     { return "reclaim-no-loss" }
func (b ReclaimNoLoss) master() string { return b.Name }

func (b ReclaimNoLoss) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case (m.Safety == nil) != (b.Seen == nil),
		b.Seen != nil && (!m.Safety.isAt(b.Seen.Term, b.Seen.Version) || m.Safety.Leader != b.Seen.Leader):
		return Result{Reason: Outdated}
	case b.Addr.IsZero() || len(b.Safety.Set) == 0:
		return Result{Reason: BadValue, Text: "in-sync set"}
	}
	a.supersedeClaim(m, e)
	m.Settings, m.Safety, m.Former = m.Settings.withNoLossOf(&b.Settings), &b.Safety, nil
	a.adoptReportedMaster(m, b.Addr, e)
	return Result{}
}

// supersedeClaim ends a failover that began before the state missing from the Raft log was recovered
// from the servers.
func (a *Agreed) supersedeClaim(m *Master, e Command) {
	if m.Failed = 0; m.Claim != nil {
		m.abandon(m.Claim.Target)
		a.fenceTarget(m)
		a.finishAttempt(m, "superseded", e.At)
	}
}

// adoptReportedMaster makes addr the master, repeating a master change that the servers report but the
// Raft log has lost.
func (a *Agreed) adoptReportedMaster(m *Master, addr Addr, e Command) {
	if old := m.Addr; old != addr {
		a.Epoch++
		m.moveTo(addr)
		m.ConfigEpoch, m.Lineage = a.Epoch, nil
		a.recordAdoption(m, old, "decided in a lost Raft log", e)
	}
}

// AwaitsShard reports whether the state of this shard inherited from an earlier sentinel cluster is
// newer than the state in effect.
func (m *Master) AwaitsShard() bool {
	f := m.Former
	return f != nil && f.Cluster != nil && f.Master.Shard != nil && (m.Shard == nil || m.Shard.Epoch < f.Master.Shard.Epoch)
}

// ReclaimShards resumes the supervision of Redis Clusters under the previous sentinel cluster's ID,
// which their nodes know.
type ReclaimShards struct {
	Name   string   `json:"name"` // name of the first shard
	Log    string   `json:"log"`
	Gap    uint64   `json:"gap"` // epochs to skip
	Shards []Former `json:"shards"`
}

func (ReclaimShards) kind() string     { return "reclaim-shards" }
func (b ReclaimShards) master() string { return b.Name }

func (b ReclaimShards) apply(a *Agreed, e Command) Result {
	outdated := func(f Former) bool {
		m := a.Master(f.Master.Name)
		return m == nil || !(&Master{Shard: m.Shard, Former: &f}).AwaitsShard()
	}
	usesOtherID := a.Supervises() && a.Cluster != b.Log
	if b.Log == "" || usesOtherID || slices.ContainsFunc(b.Shards, outdated) {
		return Result{Reason: Outdated}
	}
	a.Cluster = b.Log
	// Drop the clusters with no assigned epoch: their nodes rejected our attempt to supervise them.
	a.Clusters = slices.DeleteFunc(a.Clusters, func(c Cluster) bool { return c.Given == 0 })
	for _, f := range b.Shards {
		if a.Redis(f.Cluster.Name) == nil {
			a.Clusters = append(a.Clusters, *f.Cluster)
		}
		c, m := a.Redis(f.Cluster.Name), a.Master(f.Master.Name)
		a.supersedeClaim(m, e)
		c.Given = max(c.Given, f.Cluster.Given+b.Gap)
		c.Skipped, m.Shard = c.Given, f.Master.Shard
		a.adoptReportedMaster(m, f.Master.Addr, e)
	}
	// Sentinels that started with their original config files monitor a Redis Cluster as one standalone
	// master. Drop that entry in favor of the shards.
	a.Masters = slices.DeleteFunc(a.Masters, func(m Master) bool { return m.Shard == nil && a.supervisedCluster(m.Name) != nil })
	return Result{}
}
