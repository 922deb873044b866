package state

import (
	"slices"
	"strings"
	"time"
)

// This file defines the Raft commands that add, remove and configure masters.

// Form bootstraps the sentinel cluster. It is the first command in the Raft log.
type Form struct {
	Cluster string   `json:"cluster"`
	Epoch   uint64   `json:"epoch"`
	Masters []Master `json:"masters"`
}

func (Form) kind() string   { return "form" }
func (Form) master() string { return "" }

func (b Form) apply(a *Agreed, e Command) Result {
	if a.Formed() {
		return Result{Reason: AlreadyFormed}
	}
	if b.Cluster == "" {
		return Result{Reason: BadValue, Text: "empty cluster id"}
	}
	a.Cluster, a.FormedAt = b.Cluster, e.At
	a.Epoch = max(a.Epoch, b.Epoch)
	for _, m := range b.Masters {
		a.mergeMaster(m)
	}
	return Result{}
}

// Merge imports a joining sentinel's masters. Unknown masters are added, unless they were recently
// removed or have become Redis Cluster shards. For a known master, the address with the higher config
// epoch wins, unless this cluster is failing it over or has done so before. Replica lists are merged.
type Merge struct {
	Epoch   uint64   `json:"epoch"`
	Masters []Master `json:"masters"`
}

func (Merge) kind() string   { return "merge" }
func (Merge) master() string { return "" }

func (b Merge) apply(a *Agreed, e Command) Result {
	a.Epoch = max(a.Epoch, b.Epoch)
	for _, m := range b.Masters {
		if a.Master(m.Name) == nil && (a.tombstone(m.Name, e.At) != nil || a.supervisedCluster(m.Name) != nil) {
			continue
		}
		a.mergeMaster(m)
	}
	return Result{}
}

// mergeMaster merges a master from a config file or a joining sentinel.
func (a *Agreed) mergeMaster(in Master) {
	if invalidMonitorField(in.Name, in.Addr, &in.Settings) != "" {
		return
	}
	a.Epoch = max(a.Epoch, in.ConfigEpoch)
	m := a.Master(in.Name)
	if m == nil {
		a.addMaster(Master{
			Name: in.Name, Addr: in.Addr, ConfigEpoch: in.ConfigEpoch, Settings: in.Settings.withoutNoLoss().Clone(),
			First: in.First, FirstQuorum: in.FirstQuorum, Lineage: in.Lineage,
		})
		m = a.Master(in.Name)
	}
	if in.ConfigEpoch > m.ConfigEpoch && m.Claim == nil && !m.Decided && m.Voting == nil {
		m.moveTo(in.Addr)
		// The master was chosen outside this sentinel cluster, so its replication history is unknown.
		m.Lineage = nil
		m.ConfigEpoch = in.ConfigEpoch
	}
	if in.Addr != m.Addr {
		m.addReplica(Replica{Addr: in.Addr})
	}
	for _, r := range in.Replicas {
		m.addReplica(r)
	}
}

func (a *Agreed) addMaster(m Master) {
	if m.First.IsZero() {
		m.First = m.Addr
	}
	if m.FirstQuorum == 0 {
		m.FirstQuorum = m.Settings.Quorum
	}
	i, _ := a.masterIndex(m.Name)
	a.Masters = slices.Insert(a.Masters, i, m)
}

func invalidMonitorField(name string, addr Addr, s *Settings) string {
	switch {
	case name == "" || strings.ContainsAny(name, " \t\r\n,"):
		return "master name"
	case addr.Host == "" || addr.Port < 1 || addr.Port > 65535:
		return "address"
	case s.Quorum < 1:
		return "quorum"
	case s.DownAfter <= 0 || s.FailoverTimeout <= 0 || s.ParallelSyncs < 1:
		return "settings"
	}
	return ""
}

// Monitor adds a master. Repeating it with the original name, address and quorum is a no-op, even after
// a failover.
type Monitor struct {
	Name     string   `json:"name"`
	Addr     Addr     `json:"addr"`
	Settings Settings `json:"settings"`
}

func (Monitor) kind() string     { return "monitor" }
func (b Monitor) master() string { return b.Name }

func (b Monitor) apply(a *Agreed, _ Command) Result {
	if bad := invalidMonitorField(b.Name, b.Addr, &b.Settings); bad != "" {
		return Result{Reason: BadValue, Text: bad}
	}
	if m := a.Master(b.Name); m != nil {
		if m.First == b.Addr && m.FirstQuorum == b.Settings.Quorum {
			return Result{NoOp: true}
		}
		return Result{Reason: DuplicateMaster}
	}
	if c := a.supervisedCluster(b.Name); c != nil {
		if c.First == b.Addr && c.FirstQuorum == b.Settings.Quorum {
			return Result{NoOp: true}
		}
		return Result{Reason: DuplicateMaster}
	}
	a.dropDesired(b.Name)
	a.addMaster(Master{Name: b.Name, Addr: b.Addr, Settings: b.Settings.withoutNoLoss().Clone()})
	return Result{}
}

// Remove stops monitoring a master. Scripts typically send SENTINEL REMOVE to each sentinel in turn.
// For 60 s after a Remove, the first repeat from each other sentinel (Command.From) is therefore a
// no-op, even if the master was added again. Now disables this deduplication.
type Remove struct {
	Name string `json:"name"`
	Now  bool   `json:"now,omitempty"`
	// Why identifies the requester in the history. If it is empty, no record is added. It may be set
	// only if all members support the field.
	Why string `json:"why,omitempty"`
}

func (Remove) kind() string     { return "remove" }
func (b Remove) master() string { return b.Name }

func (b Remove) apply(a *Agreed, e Command) Result {
	t := a.tombstone(b.Name, e.At)
	if t != nil && !b.Now && !slices.Contains(t.Via, e.From) {
		t.Via = append(t.Via, e.From)
		return Result{NoOp: true}
	}
	i, ok := a.masterIndex(b.Name)
	if !ok {
		return Result{Reason: NoSuchMaster}
	}
	m := &a.Masters[i]
	ownsSlots := m.Shard != nil && m.Shard.Slots != ""
	becomingShards := m.Shard == nil && a.supervisedCluster(b.Name) != nil
	if ownsSlots || becomingShards {
		return Result{Reason: BadValue, Text: "its cluster has to be given back first"}
	}
	if m.Claim != nil {
		a.finishAttempt(m, "aborted: removed", e.At)
	}
	if b.Why != "" {
		a.Records++
		gone := Attempt{ID: a.Records, Claimant: e.From, Old: m.Addr, Started: e.At, Evidence: Evidence{MasterOffset: UnknownBytes}}
		gone.note(e.At, "removed", e.From, b.Why)
		a.appendHistory(Record{Name: m.Name, Attempt: gone, Ended: e.At, Outcome: "removed: " + b.Why})
	}
	group := m.Group()
	a.Masters = slices.Delete(a.Masters, i, i+1)
	a.dropDesired(group)
	a.Tombstones = slices.DeleteFunc(a.Tombstones, func(t Tombstone) bool {
		return t.Name == b.Name || e.At.Sub(t.At) >= removeGrace
	})
	a.Tombstones = append(a.Tombstones, Tombstone{Name: b.Name, At: e.At, Via: []string{e.From}})
	a.Tombstones = DropOldest(a.Tombstones, maxTombstones)
	return Result{}
}

// tombstone returns the tombstone for name, or nil if there is none or it has expired. To tolerate
// clock skew between proposers, a tombstone from the future is valid.
func (a *Agreed) tombstone(name string, at time.Time) *Tombstone {
	for i := range a.Tombstones {
		t := &a.Tombstones[i]
		if t.Name == name && at.Sub(t.At) < removeGrace {
			return t
		}
	}
	return nil
}

// Set changes a master's settings. As in Redis, edits are applied in order until one is invalid.
type Set struct {
	Name  string `json:"name"`
	Edits []Edit `json:"edits"`
	// NoLoss is set if an edit enables or disables no-loss mode.
	NoLoss *NoLossStart `json:"no_loss,omitempty"`
}

func (Set) kind() string     { return "set" }
func (b Set) master() string { return b.Name }

func (b Set) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	if why := m.SiteConflict(b.Edits); why != "" {
		return Result{Reason: BadValue, Text: why}
	}
	if why := m.votingConflict(b.NoLoss); why != "" {
		return Result{Reason: Outdated, Text: why}
	}
	defer m.dropColdStartState(m.Settings.DistantZones != "")
	if b.NoLoss != nil {
		m.Settings.resetNoLossOptions(b.NoLoss)
	}
	for _, e := range b.Edits {
		if err := m.Settings.Set(e); err != nil {
			return Result{Reason: BadValue, Text: err.Error()}
		}
		m.Settings.DistantActive = m.Settings.DistantActive && m.Settings.DistantZones != ""
		m.applyNoLossEdit(e, b.NoLoss)
		m.Edited = true
	}
	return Result{}
}

// Reset forgets the replicas of a master and aborts a failover that has not committed a new master yet.
type Reset struct {
	Name string `json:"name"`
}

func (Reset) kind() string     { return "reset" }
func (b Reset) master() string { return b.Name }

func (b Reset) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	m.Replicas, m.Abandoned = nil, nil
	if m.Voting != nil { // a member is monitored until it is replaced, because a parked one would not be found again
		for _, addr := range m.Voting.Members {
			m.addReplica(Replica{Addr: addr})
		}
	}
	if c := m.Claim; c != nil {
		outcome := "done"
		if c.Step != StepSwitched {
			outcome = "aborted: reset"
			a.fenceTarget(m)
			m.abandon(c.Target)
			m.addReplica(Replica{Addr: c.Target}) // keep monitoring the target: it may already be a master
		}
		a.finishAttempt(m, outcome, e.At)
	}
	m.Failed = 0
	m.Resets++
	return Result{}
}

// NewEpoch raises the current epoch to one seen elsewhere.
type NewEpoch struct {
	Epoch uint64 `json:"epoch"`
}

func (NewEpoch) kind() string   { return "new-epoch" }
func (NewEpoch) master() string { return "" }

func (b NewEpoch) apply(a *Agreed, _ Command) Result {
	if b.Epoch <= a.Epoch {
		return Result{NoOp: true}
	}
	a.Epoch = b.Epoch
	return Result{}
}

// moveTo makes addr the master's address: the old one becomes a replica.
func (m *Master) moveTo(addr Addr) {
	old := m.Addr
	if addr == old {
		return
	}
	m.Addr = addr
	m.Replicas = slices.DeleteFunc(m.Replicas, func(r Replica) bool { return r.Addr == addr })
	m.Abandoned = slices.DeleteFunc(m.Abandoned, func(x Addr) bool { return x == addr })
	m.addReplica(Replica{Addr: old})
}

// addReplica adds or updates r. It returns false if the address is unusable or the list is full.
func (m *Master) addReplica(r Replica) bool {
	if r.Addr == m.Addr || r.Addr.IsZero() {
		return false
	}
	if known := m.Replica(r.Addr); known != nil {
		if known.RunID == "" {
			known.RunID = r.RunID
		}
		return true
	}
	if len(m.Replicas) >= MaxReplicas {
		return false
	}
	m.Replicas = append(m.Replicas, r)
	return true
}

func (m *Master) abandon(addr Addr) {
	if addr.IsZero() || addr == m.Addr || slices.Contains(m.Abandoned, addr) {
		return
	}
	m.Abandoned = DropOldest(append(m.Abandoned, addr), maxAbandoned)
}
