package failover

import (
	"slices"
	"strings"
	"time"
)

// The commands that change what is monitored, and how.

// Form starts the cluster: the first entry of its log.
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

// Merge brings in what a joining sentinel knew. Unknown masters are added, unless they were
// removed lately or have become the shards of a Redis Cluster. For a known one the higher
// config-epoch decides the address, if no failover is running and this cluster has not decided
// one itself. Replicas are united.
type Merge struct {
	Epoch   uint64   `json:"epoch"`
	Masters []Master `json:"masters"`
}

func (Merge) kind() string   { return "merge" }
func (Merge) master() string { return "" }

func (b Merge) apply(a *Agreed, e Command) Result {
	a.Epoch = max(a.Epoch, b.Epoch)
	for _, m := range b.Masters {
		if a.Master(m.Name) == nil && (a.tombstone(m.Name, e.At) != nil || a.ledCluster(m.Name) != nil) {
			continue
		}
		a.mergeMaster(m)
	}
	return Result{}
}

// mergeMaster adds what a file or a joining sentinel knew of a master.
func (a *Agreed) mergeMaster(in Master) {
	if badMonitor(in.Name, in.Addr, &in.Settings) != "" {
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
	if in.ConfigEpoch > m.ConfigEpoch && m.Claim == nil && !m.Decided {
		m.moveTo(in.Addr)
		m.Lineage = nil // others have chosen the data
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
	i, _ := a.place(m.Name)
	a.Masters = slices.Insert(a.Masters, i, m)
}

func badMonitor(name string, addr Addr, s *Settings) string {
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

// Monitor adds a master. The same name, address and quorum as first given is an
// acknowledged no-op, even if a failover moved the master since.
type Monitor struct {
	Name     string   `json:"name"`
	Addr     Addr     `json:"addr"`
	Settings Settings `json:"settings"`
}

func (Monitor) kind() string     { return "monitor" }
func (b Monitor) master() string { return b.Name }

func (b Monitor) apply(a *Agreed, _ Command) Result {
	if bad := badMonitor(b.Name, b.Addr, &b.Settings); bad != "" {
		return Result{Reason: BadValue, Text: bad}
	}
	if m := a.Master(b.Name); m != nil {
		if m.First == b.Addr && m.FirstQuorum == b.Settings.Quorum {
			return Result{NoOp: true}
		}
		return Result{Reason: DuplicateMaster}
	}
	if c := a.ledCluster(b.Name); c != nil {
		if c.First == b.Addr && c.FirstQuorum == b.Settings.Quorum {
			return Result{NoOp: true}
		}
		return Result{Reason: DuplicateMaster}
	}
	a.addMaster(Master{Name: b.Name, Addr: b.Addr, Settings: b.Settings.withoutNoLoss().Clone()})
	return Result{}
}

// Remove forgets a master. Scripts send SENTINEL REMOVE to one sentinel after the other. So for
// 60 s after a Remove, the first one of the same name from each other sentinel (Command.From)
// succeeds and does nothing, even if the master was added again meanwhile. Now switches this off.
type Remove struct {
	Name string `json:"name"`
	Now  bool   `json:"now,omitempty"`
	// Why says who removes it, for the history. If it is empty there is no record. It may be set
	// only if all members know the field.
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
	i, there := a.place(b.Name)
	if !there {
		return Result{Reason: NoSuchMaster}
	}
	m := &a.Masters[i]
	if m.Shard != nil && m.Shard.Slots != "" || m.Shard == nil && a.ledCluster(b.Name) != nil {
		return Result{Reason: BadValue, Text: "its cluster has to be given back first"}
	}
	if m.Claim != nil {
		a.record(m, "aborted: removed", e.At)
	}
	if b.Why != "" {
		a.Records++
		gone := Attempt{ID: a.Records, Claimant: e.From, Old: m.Addr, Started: e.At, Evidence: Evidence{MasterOffset: unknownBytes}}
		gone.note(e.At, "removed", e.From, b.Why)
		a.keep(Record{Name: m.Name, Attempt: gone, Ended: e.At, Outcome: "removed: " + b.Why})
	}
	a.Masters = slices.Delete(a.Masters, i, i+1)
	a.Tombstones = slices.DeleteFunc(a.Tombstones, func(t Tombstone) bool {
		return t.Name == b.Name || e.At.Sub(t.At) >= removeGrace
	})
	a.Tombstones = append(a.Tombstones, Tombstone{Name: b.Name, At: e.At, Via: []string{e.From}})
	a.Tombstones = dropOldest(a.Tombstones, tombstonesMax)
	return Result{}
}

// tombstone returns the last Remove of that name if it still counts at that time, else nil. The
// clocks of proposers differ: a time before the Remove counts as the time of the Remove.
func (a *Agreed) tombstone(name string, at time.Time) *Tombstone {
	for i := range a.Tombstones {
		t := &a.Tombstones[i]
		if t.Name == name && at.Sub(t.At) < removeGrace {
			return t
		}
	}
	return nil
}

// Set changes settings. Edits are applied in order up to the first bad one, as
// Redis does.
type Set struct {
	Name  string `json:"name"`
	Edits []Edit `json:"edits"`
	// NoLoss is set if an edit switches no-loss operation on or off.
	NoLoss *Beginning `json:"no_loss,omitempty"`
}

func (Set) kind() string     { return "set" }
func (b Set) master() string { return b.Name }

func (b Set) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	if b.NoLoss != nil {
		m.Settings.beginFrom(b.NoLoss)
	}
	for _, e := range b.Edits {
		if err := m.Settings.Set(e); err != nil {
			return Result{Reason: BadValue, Text: err.Error()}
		}
		m.followNoLoss(e, b.NoLoss)
		m.Edited = true
	}
	return Result{}
}

// Reset forgets the replicas of a master and aborts a failover that has not
// switched yet.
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
	if c := m.Claim; c != nil {
		outcome := "done"
		if c.Step != StepSwitched {
			outcome = "aborted: reset"
			a.giveUpTarget(m)
			m.abandon(c.Target)
			m.addReplica(Replica{Addr: c.Target}) // it may be a master by now: not to be forgotten
		}
		a.record(m, outcome, e.At)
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

// addReplica unites r with what is known, and reports whether there was room.
func (m *Master) addReplica(r Replica) bool {
	if r.Addr == m.Addr || r.Addr.IsZero() {
		return false
	}
	if known := m.replica(r.Addr); known != nil {
		if known.RunID == "" {
			known.RunID = r.RunID
		}
		return true
	}
	if len(m.Replicas) >= replicasMax {
		return false
	}
	m.Replicas = append(m.Replicas, r)
	return true
}

func (m *Master) abandon(addr Addr) {
	if addr.IsZero() || slices.Contains(m.Abandoned, addr) {
		return
	}
	m.Abandoned = dropOldest(append(m.Abandoned, addr), abandonedMax)
}
