package failover

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// A Redis Cluster that sentinels lead: their log decides who leads each shard, and in which epoch,
// instead of the votes of its masters. A shard is a [Master] that is named after the cluster: orders/1,
// orders/2 … All that exists for a master exists for it.
//
// ClusterBegin asks for the promises of the nodes. When each master has promised, ClusterMap says who
// leads what. ClusterEnd gives the cluster back to its nodes, at any time; what they have to know for
// that is kept until ClusterFreed has named them all.

// Cluster is one that the sentinels lead, or are taking over or giving back.
type Cluster struct {
	Name string `json:"name"`
	// Change is the number of the last change of who decides: odd to the log, even to votes. Nodes
	// refuse orders that belong to another one.
	Change  uint64 `json:"change"`
	Given   uint64 `json:"given,omitempty"`   // epochs in this change
	Skipped uint64 `json:"skipped,omitempty"` // up to this count, epochs belong to a former log
	Gives   bool   `json:"gives,omitempty"`   // its shards have changed: see ClusterGive and ClusterLeave
	// Parts and Nodes are for the end of a change: who led what, and who has not said yet that it is free.
	// Between ClusterBegin and ClusterMap, Nodes are the masters that are asked to promise.
	Parts []Part `json:"parts,omitempty"`
	Nodes []Addr `json:"nodes,omitempty"`
	// Settings are those of its first shard then: how to log in. What it points to never changes.
	Settings *Settings `json:"settings,omitempty"`

	// First is the address and quorum as given to MONITOR.
	First       Addr `json:"first"`
	FirstQuorum int  `json:"first_quorum"`
}

// Part is a shard in the map of a cluster.
type Part struct {
	Addr     Addr   `json:"addr"`  // of its master
	Slots    string `json:"slots"` // as 0-5460,7000
	Epoch    uint64 `json:"epoch,omitempty"`
	Replicas []Addr `json:"replicas,omitempty"`
}

// Shard says what a master leads.
type Shard struct {
	Cluster string `json:"cluster"`
	Slots   string `json:"slots"`
	Epoch   uint64 `json:"epoch"` // in which it leads them
	// Successor is the shard that got slots of it with this epoch: that one is told first.
	Successor string `json:"heir,omitempty"`
}

// An epoch is made of the number of the change in which it was given, a count of the log's, and a count
// of those that nodes have given themselves since: so what the log gives is above all that it knows of.
const (
	givenEpochs  = 1 << 16
	changeEpochs = 1 << 40
	changesMax   = 1 << 21
)

// partsMax bounds the shards of a cluster.
const partsMax = 1000

// ShardName is what the sentinels call the i-th shard of a cluster, from 1.
func ShardName(cluster string, i int) string { return cluster + "/" + strconv.Itoa(i) }

// Redis returns the Redis Cluster of that name, nil if the sentinels know none. It stays valid until the
// next Apply, and is not to be changed.
func (a *Agreed) Redis(name string) *Cluster {
	i := slices.IndexFunc(a.Clusters, func(c Cluster) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &a.Clusters[i]
}

// ledCluster is like Redis, but nil for a cluster that is being given back: its name is free.
func (a *Agreed) ledCluster(name string) *Cluster {
	if c := a.Redis(name); c != nil && !c.Ending() {
		return c
	}
	return nil
}

// Ending reports whether the nodes are told that votes decide again.
func (c *Cluster) Ending() bool { return c.Change%2 == 0 }

// ChangeOf is the number of the change in which an epoch was given.
func ChangeOf(epoch uint64) uint64 { return epoch / changeEpochs }

// nextEpoch returns one above all that was given.
func (c *Cluster) nextEpoch() uint64 {
	c.Given++
	return c.Change*changeEpochs + c.Given*givenEpochs
}

// ClusterBegin begins to take over the cluster to which a monitored master belongs. Change must be above
// that of each node, and above that of each epoch that they know. A cluster is led under one name only:
// else each of its shards would be failed over twice, perhaps to two replicas.
type ClusterBegin struct {
	Name    string `json:"name"`
	Change  uint64 `json:"change"`
	Masters []Addr `json:"masters,omitempty"` // of the cluster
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
	case b.Change%2 == 0 || b.Change > changesMax:
		return Result{Reason: BadValue, Text: "change"}
	}
	if other := a.clusterOf(b.Masters); other != "" {
		return Result{Reason: DuplicateMaster, Text: "its cluster is led under the name " + other}
	}
	a.Clusters = append(a.Clusters, Cluster{Name: b.Name, Change: b.Change, Nodes: slices.Clone(b.Masters), First: m.First, FirstQuorum: m.FirstQuorum})
	return Result{}
}

// clusterOf returns the name under which the sentinels lead one of these masters of a Redis Cluster, or
// are taking it over; empty if there is none.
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

// ClusterMap says who leads what, from the promises of all masters. The master by which the cluster was
// named becomes its shards, which have its settings.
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
	case len(b.Parts) == 0 || len(b.Parts) > partsMax:
		return Result{Reason: BadValue, Text: "shards"}
	}
	settings := m.Settings.withoutNoLoss()
	for i, p := range b.Parts {
		name := ShardName(b.Name, i+1)
		if bad := badMonitor(name, p.Addr, &settings); bad != "" || p.Slots == "" {
			return Result{Reason: BadValue, Text: "shard " + name}
		}
		if a.Master(name) != nil {
			return Result{Reason: DuplicateMaster}
		}
	}
	i, _ := a.place(b.Name)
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

// ClusterEnd gives a cluster back, or gives up to take it over. Nodes are further ones that may have
// promised.
type ClusterEnd struct {
	Name   string `json:"name"`
	Change uint64 `json:"change"` // the one that ends
	Nodes  []Addr `json:"nodes,omitempty"`
	// GivesUp is for an attempt to take it over that has failed. That ends nothing if another one has
	// succeeded: a former leader may still be trying.
	GivesUp bool `json:"gives_up,omitempty"`
}

func (ClusterEnd) kind() string     { return "cluster-end" }
func (b ClusterEnd) master() string { return b.Name }

func (b ClusterEnd) apply(a *Agreed, e Command) Result {
	c := a.Redis(b.Name)
	if c == nil || c.Change != b.Change || c.Ending() || b.GivesUp && c.Given > 0 {
		return Result{Reason: Outdated}
	}
	c.Change++
	c.Nodes = slices.Clone(b.Nodes)
	if m := a.Master(b.Name); m != nil { // nothing was decided
		settings := m.Settings.Clone()
		c.Settings = &settings
	}
	for i := range a.Masters {
		m := &a.Masters[i]
		if m.Shard == nil || m.Shard.Cluster != b.Name {
			continue
		}
		if m.Claim != nil {
			a.giveUpTarget(m)
			a.record(m, "aborted: removed", e.At)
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
	a.forgetFreed()
	return Result{}
}

// ClusterFreed says which nodes know that votes decide again, or are gone for good.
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
	a.forgetFreed()
	return Result{}
}

// forgetFreed forgets the clusters of which every node is free: they may be taken over again.
func (a *Agreed) forgetFreed() {
	a.Clusters = slices.DeleteFunc(a.Clusters, func(c Cluster) bool {
		return c.Ending() && (len(c.Nodes) == 0 || failpoint.Enabled(failpoint.ForgetEarly))
	})
}

// epochForTarget is the one in which the target of a failover will lead its shard; 0: it is none.
func (a *Agreed) epochForTarget(m *Master) uint64 {
	if m.Shard == nil {
		return 0
	}
	return a.Redis(m.Shard.Cluster).nextEpoch()
}

// leadShard notes in which epoch the master leads its shard.
func (m *Master) leadShard(epoch uint64) {
	if m.Shard != nil {
		shard := *m.Shard
		shard.Epoch, shard.Successor = epoch, ""
		m.Shard = &shard
	}
}

// giveUpTarget is for a failover that ends without a switch. If a target was chosen it may lead the
// shard by now, so the master gets a newer epoch.
func (a *Agreed) giveUpTarget(m *Master) {
	if c := m.Claim; c.Step != StepSwitched && c.ShardEpoch != 0 {
		m.leadShard(a.epochForTarget(m))
	}
}
