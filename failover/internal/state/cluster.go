package state

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/slot"
)

// In a supervised Redis Cluster, the sentinels' Raft log assigns each shard's master and epoch,
// replacing the cluster's own elections. Each shard is an ordinary [Master], named after the cluster:
// orders/1, orders/2 and so on.
//
// ClusterBegin starts the takeover. Once every master has accepted supervision, ClusterMap commits the
// shard map. ClusterEnd releases the cluster at any time; the final map is kept until ClusterFreed has
// listed every node.

// Cluster is a Redis Cluster that the sentinels supervise, or are taking over or releasing.
type Cluster struct {
	Name string `json:"name"`
	// Change counts how often control of failovers has changed hands: it is odd while the sentinels
	// decide them, and even while the cluster holds its own elections. Nodes use it as a fencing token
	// and reject commands with another value.
	Change uint64 `json:"change"`
	// Given is the number of shard epochs assigned since the sentinels last took control of this
	// cluster's failovers.
	Given uint64 `json:"given,omitempty"`
	// Skipped is the value of Given when the shards were recovered from an earlier sentinel cluster.
	// Epochs up to that count were not assigned by the current one.
	Skipped uint64 `json:"skipped,omitempty"`
	Gives   bool   `json:"gives,omitempty"` // set once TransferSlots or ClusterLeave was applied
	// During a release, Parts is the final shard map and Nodes lists the nodes that have not confirmed
	// the release. Between ClusterBegin and ClusterMap, Nodes lists the masters asked to accept
	// supervision.
	Parts []Part `json:"parts,omitempty"`
	Nodes []Addr `json:"nodes,omitempty"`
	// Settings is an immutable copy of the first shard's settings, used to authenticate to the nodes
	// while the sentinels end their supervision.
	Settings *Settings `json:"settings,omitempty"`

	// First and FirstQuorum are the original arguments of SENTINEL MONITOR.
	First       Addr `json:"first"`
	FirstQuorum int  `json:"first_quorum"`
}

// Part is one entry in a cluster's shard map.
type Part struct {
	Addr     Addr   `json:"addr"`  // master address
	Slots    string `json:"slots"` // slot ranges, such as 0-5460,7000
	Epoch    uint64 `json:"epoch,omitempty"`
	Replicas []Addr `json:"replicas,omitempty"`
}

// Shard is a master's slot assignment in a Redis Cluster.
type Shard struct {
	Cluster string `json:"cluster"`
	Slots   string `json:"slots"`
	Epoch   uint64 `json:"epoch"` // epoch in which the master owns the slots
	// Successor is the shard that received slots from this one in this epoch. The sentinels notify the
	// successor first, because this shard redirects clients there as soon as it is notified.
	Successor string `json:"heir,omitempty"`
}

// A shard epoch packs three counters. From the high bits down, they count how often control of
// failovers changed hands (Cluster.Change), the epochs assigned through Raft, and increments by the
// nodes themselves. A newly assigned epoch therefore exceeds all known ones.
const (
	EpochsPerAssignment = 1 << 16
	EpochsPerChange     = 1 << 40
	maxChanges          = 1 << 21
)

// maxShards limits the number of shards per cluster.
const maxShards = 1000

// ShardName returns the master name of a cluster's i-th shard, counting from 1.
func ShardName(cluster string, i int) string { return slot.ShardName(cluster, i) }

// Redis returns the named Redis Cluster, or nil. The result is read-only and valid until the next
// Apply.
func (a *Agreed) Redis(name string) *Cluster {
	i := slices.IndexFunc(a.Clusters, func(c Cluster) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &a.Clusters[i]
}

// supervisedCluster is like [Agreed.Redis], but returns nil while the sentinels are handing failovers
// back to the Redis Cluster. The name of such a cluster may be reused.
func (a *Agreed) supervisedCluster(name string) *Cluster {
	if c := a.Redis(name); c != nil && !c.Ending() {
		return c
	}
	return nil
}

// Ending reports whether the sentinels are handing failovers back to the Redis Cluster's own elections.
func (c *Cluster) Ending() bool { return c.Change%2 == 0 }

// ChangeOf returns the value that the fencing token Cluster.Change had when a shard epoch was assigned.
func ChangeOf(epoch uint64) uint64 { return epoch / EpochsPerChange }

// nextEpoch allocates an epoch higher than all previous ones.
func (c *Cluster) nextEpoch() uint64 {
	c.Given++
	return c.lastEpoch()
}

func (c *Cluster) lastEpoch() uint64 {
	return c.Change*EpochsPerChange + c.Given*EpochsPerAssignment
}

// ClusterBegin starts putting the sentinels in control of the failovers of a monitored master's Redis
// Cluster. Change is a fencing token. It must exceed every token that the nodes hold, including those
// encoded in their epochs. A cluster is supervised under one name only; otherwise a shard could be
// failed over twice, to different replicas.
type ClusterBegin struct {
	Name    string `json:"name"`
	Change  uint64 `json:"change"`
	Masters []Addr `json:"masters,omitempty"` // all masters of the cluster
}

func (ClusterBegin) kind() string     { return "cluster-begin" }
func (b ClusterBegin) master() string { return b.Name }

func (b ClusterBegin) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Shard != nil || a.Redis(b.Name) != nil:
		return Result{Reason: Outdated}
	case m.Claim != nil:
		return Result{Reason: Claimed}
	case m.Settings.DistantZones != "":
		return Result{Reason: BadValue, Text: NoSitesWithShards}
	case b.Change%2 == 0 || b.Change > maxChanges:
		return Result{Reason: BadValue, Text: "change"}
	}
	if other := a.clusterOf(b.Masters); other != "" {
		return Result{Reason: DuplicateMaster, Text: "its Redis Cluster is already supervised under the name " + other}
	}
	a.Clusters = append(a.Clusters, Cluster{Name: b.Name, Change: b.Change, Nodes: slices.Clone(b.Masters), First: m.First, FirstQuorum: m.FirstQuorum})
	return Result{}
}

// clusterOf returns the name of the cluster, supervised or being taken over, that contains any of the
// masters. It returns "" if there is none.
func (a *Agreed) clusterOf(masters []Addr) string {
	named := map[Addr]bool{}
	for _, addr := range masters {
		named[addr] = true
	}
	for i := range a.Clusters {
		if c := &a.Clusters[i]; !c.Ending() && slices.ContainsFunc(c.Nodes, func(n Addr) bool { return named[n] }) {
			return c.Name
		}
	}
	for i := range a.Masters {
		if m := &a.Masters[i]; m.Shard != nil && m.Shard.Slots != "" && named[m.Addr] {
			return m.Shard.Cluster
		}
	}
	return ""
}

// ClusterMap commits the shard map after all masters of a Redis Cluster have agreed to let the
// sentinels run their failovers. It replaces the originally monitored master with one Master per shard,
// each inheriting its settings.
type ClusterMap struct {
	Name   string `json:"name"`
	Change uint64 `json:"change"`
	Parts  []Part `json:"parts"`
}

func (ClusterMap) kind() string     { return "cluster-map" }
func (b ClusterMap) master() string { return b.Name }

func (b ClusterMap) apply(a *Agreed, _ Command) Result {
	c, m := a.Redis(b.Name), a.Master(b.Name)
	switch {
	case c == nil || m == nil || c.Change != b.Change:
		return Result{Reason: Outdated}
	case m.Claim != nil:
		return Result{Reason: Claimed}
	case len(b.Parts) == 0 || len(b.Parts) > maxShards:
		return Result{Reason: BadValue, Text: "shards"}
	}
	settings := m.Settings.withoutNoLoss()
	for i, p := range b.Parts {
		name := ShardName(b.Name, i+1)
		if bad := invalidMonitorField(name, p.Addr, &settings); bad != "" || p.Slots == "" {
			return Result{Reason: BadValue, Text: "shard " + name}
		}
		if a.Master(name) != nil {
			return Result{Reason: DuplicateMaster}
		}
	}
	i, _ := a.masterIndex(b.Name)
	a.Masters, c.Nodes = slices.Delete(a.Masters, i, i+1), nil
	for i, p := range b.Parts {
		shard := Master{Name: ShardName(b.Name, i+1), Addr: p.Addr, Settings: settings.Clone(),
			Shard: &Shard{Cluster: b.Name, Slots: p.Slots, Epoch: c.nextEpoch()}}
		for _, r := range p.Replicas {
			shard.addReplica(Replica{Addr: r})
		}
		a.addMaster(shard)
	}
	return Result{}
}

// ClusterEnd hands failovers back to a Redis Cluster's own elections, or aborts the sentinels' attempt
// to take control of them. Nodes lists additional nodes that may have accepted that control.
type ClusterEnd struct {
	Name   string `json:"name"`
	Change uint64 `json:"change"` // expected value of Cluster.Change
	Nodes  []Addr `json:"nodes,omitempty"`
	// GivesUp marks a failed attempt to start supervising the cluster. The command is rejected if
	// another attempt has succeeded, because it may come from a former Raft leader.
	GivesUp bool `json:"gives_up,omitempty"`
}

func (ClusterEnd) kind() string     { return "cluster-end" }
func (b ClusterEnd) master() string { return b.Name }

func (b ClusterEnd) apply(a *Agreed, e Command) Result {
	c := a.Redis(b.Name)
	switch {
	case c == nil, c.Change != b.Change, c.Ending(), b.GivesUp && c.Given > 0:
		return Result{Reason: Outdated}
	}
	c.Change++
	c.Nodes = slices.Clone(b.Nodes)
	if m := a.Master(b.Name); m != nil { // no shard map was committed
		settings := m.Settings.Clone()
		c.Settings = &settings
	}
	for i := range a.Masters {
		m := &a.Masters[i]
		if m.Shard == nil || m.Shard.Cluster != b.Name {
			continue
		}
		if m.Claim != nil {
			a.fenceTarget(m)
			a.finishAttempt(m, "aborted: removed", e.At)
		}
		if c.Settings == nil {
			settings := m.Settings.Clone()
			c.Settings = &settings
		}
		c.Parts = append(c.Parts, Part{Addr: m.Addr, Slots: m.Shard.Slots, Epoch: m.Shard.Epoch})
		c.Nodes = append(c.Nodes, m.Addr)
		for _, r := range m.Replicas {
			c.Nodes = append(c.Nodes, r.Addr)
		}
	}
	slices.SortFunc(c.Nodes, Addr.Compare)
	c.Nodes = slices.Compact(c.Nodes)
	a.Masters = slices.DeleteFunc(a.Masters, func(m Master) bool { return m.Shard != nil && m.Shard.Cluster == b.Name })
	a.dropDesired(b.Name)
	a.dropReleasedClusters()
	return Result{}
}

// ClusterFreed lists Redis Cluster nodes that no longer need to be told to run their own failovers
// again: they have confirmed it, or are permanently gone.
type ClusterFreed struct {
	Name   string `json:"name"`
	Change uint64 `json:"change"`
	Nodes  []Addr `json:"nodes"`
}

func (ClusterFreed) kind() string     { return "cluster-freed" }
func (b ClusterFreed) master() string { return b.Name }

func (b ClusterFreed) apply(a *Agreed, _ Command) Result {
	c := a.Redis(b.Name)
	if c == nil || c.Change != b.Change || !c.Ending() {
		return Result{Reason: Outdated}
	}
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n Addr) bool { return slices.Contains(b.Nodes, n) })
	a.dropReleasedClusters()
	return Result{}
}

// dropReleasedClusters deletes the Redis Clusters whose nodes have all left sentinel supervision, so
// that they can be supervised again.
func (a *Agreed) dropReleasedClusters() {
	a.Clusters = slices.DeleteFunc(a.Clusters, func(c Cluster) bool {
		return c.Ending() && (len(c.Nodes) == 0 || failpoint.Enabled(failpoint.ForgetEarly))
	})
}

// epochForTarget allocates a shard epoch for a failover target. It returns 0 if m is not a shard.
func (a *Agreed) epochForTarget(m *Master) uint64 {
	if m.Shard == nil {
		return 0
	}
	return a.Redis(m.Shard.Cluster).nextEpoch()
}

// setShardEpoch sets the shard's epoch and forgets which shard last received slots from it.
func (m *Master) setShardEpoch(epoch uint64) {
	if m.Shard != nil {
		shard := *m.Shard
		shard.Epoch, shard.Successor = epoch, ""
		m.Shard = &shard
	}
}

// fenceTarget gives the master a new shard epoch when a failover ends without replacing it. The
// selected replica may already have been promoted, and the higher epoch overrides that promotion.
func (a *Agreed) fenceTarget(m *Master) {
	if c := m.Claim; c.Step != StepSwitched && c.ShardEpoch != 0 {
		m.setShardEpoch(a.epochForTarget(m))
	}
}
