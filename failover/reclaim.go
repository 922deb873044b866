package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// The servers may follow orders that this Raft log does not contain: those of a former log, or of entries
// that were lost with a rolled-back disk. The leader then continues from what the servers report, provided
// that it fits the record it has. A new reign, or a gap in the epochs, fences the former log.

// reclaim proposes that. It reports whether a proposal is pending, which everything else has to wait for.
func (m *Machine) reclaim(w *watch) bool {
	if !m.leads() || m.state != m.log || m.quorum.PreInherit {
		return false
	}
	b := m.reclaimShards(w)
	if b == nil {
		b = m.reclaimNoLoss(w)
	}
	if b != nil {
		m.propose(w, b)
	}
	return b != nil
}

// aheadOfLog reports whether n follows a term or has an in-sync set that this log gave out and has lost.
func (w *watch) aheadOfLog(n *node) bool {
	s, is := w.agreed.Safety, &n.info.NoLoss
	return w.agreed.keeps() && is.On && generation.Of(is.Term) == generation.Of(s.Term) &&
		(is.Term > s.Term && (is.Leads || n.info.Role == RoleSlave) || is.Term == s.Term && is.Leads && is.Version > s.Version) &&
		!w.ofOtherShard(n)
}

// ofOtherShard reports whether n holds the data of another shard. Shards share a reign, so its term says nothing of w.
func (w *watch) ofOtherShard(n *node) bool {
	d := datasetOf(&n.info)
	return w.agreed.Shard != nil && w.agreed.Lineage != nil && d.Written > 0 && !w.recorded(d)
}

// promised returns the highest term that a server knows. A fenced replica reports one less.
func (n *node) promised() uint64 {
	if is := &n.info.NoLoss; is.Fenced && n.info.Role == RoleSlave {
		return is.Term + 1
	}
	return n.info.NoLoss.Term
}

// reclaimNoLoss returns a [ReclaimNoLoss], or nil if none is needed or the evidence does not suffice.
func (m *Machine) reclaimNoLoss(w *watch) Body {
	record, f := &w.agreed, w.agreed.Former
	switch {
	case slices.ContainsFunc(w.nodes, w.aheadOfLog):
	case f == nil || !f.Master.led() || f.Master.Shard != nil && w.agreed.Shard == nil:
		return nil
	case slices.ContainsFunc(w.nodes, func(n *node) bool { return m.obeysOthers(w, n) }):
		record = &f.Master
	default:
		return nil
	}
	witnesses, top := m.witnessesOfTerm(w)
	if len(witnesses) == 0 || generation.Of(top) > generation.Of(record.term()) {
		return nil
	}
	b := ReclaimNoLoss{Name: w.name, Seen: w.agreed.Safety, Settings: record.Settings, Safety: *record.Safety}
	b.Safety.Term, b.Safety.Version, b.Safety.Why = newReign(m.id+m.boot, max(top, record.term()))+1, 0, ""
	// Every acknowledged write is on Copies servers. With fewer missing, a witness has it.
	enough := func(set []Copy) bool {
		absent := slices.DeleteFunc(slices.Clone(set), func(c Copy) bool {
			return slices.ContainsFunc(witnesses, func(n *node) bool { return n.info.NoLoss.Copy == c.ID })
		})
		return len(absent) < record.Settings.Copies() || record.Settings.PreferAvailability
	}
	current := slices.DeleteFunc(slices.Clone(witnesses), func(n *node) bool { return n.promised() < top })
	if i := slices.IndexFunc(current, func(n *node) bool { return n.info.NoLoss.Leads }); i >= 0 {
		n := current[i]
		b.Addr, b.Safety.Leader, b.Safety.Set = n.id.Addr, n.copy(), n.info.NoLoss.Set
		if !enough(b.Safety.Set) || w.agreed.Shard != nil && n != w.master {
			return nil
		}
		return b
	}
	known := record.Safety.Set
	b.Addr, b.Safety.Set = w.agreed.Addr, []Copy{b.Safety.Leader}
	if top != record.term() { // the record says nothing about that term
		known, b.Safety.Set = nil, nil
		for _, n := range w.nodes {
			known = append(known, n.copy())
		}
	}
	for _, n := range current {
		behind := slices.ContainsFunc(current, func(o *node) bool { return w.newer(w.holding(o), w.holding(n)) })
		if !behind && !b.Safety.has(n.copy().ID) {
			b.Safety.Set = append(b.Safety.Set, n.copy())
		}
	}
	if !enough(known) {
		return nil
	}
	return b
}

func (n *node) copy() Copy { return Copy{Addr: n.id.Addr, ID: n.info.NoLoss.Copy} }

// witnessesOfTerm returns the servers that know a term, and the highest term. It returns none until every
// server is down or has reported recently.
func (m *Machine) witnessesOfTerm(w *watch) (witnesses []*node, top uint64) {
	if !m.surveyed(w) {
		return nil, 0
	}
	for _, n := range w.nodes {
		if m.responsive(w, n) && !n.info.Loading && !w.alias(n) && n.info.NoLoss.On && n.promised() > 0 && !w.ofOtherShard(n) {
			witnesses, top = append(witnesses, n), max(top, n.promised())
		}
	}
	return witnesses, top
}

func (m *Machine) responsive(w *watch, n *node) bool { return n.heard() && m.speaks(w, n) }

// surveyed reports whether every server of w is down or has just sent its INFO. It asks the others.
func (m *Machine) surveyed(w *watch) bool {
	all := true
	for _, n := range w.nodes {
		switch {
		case !m.responsive(w, n):
			all = all && (n.sdown.down || n.probe)
		case m.now.Sub(n.infoAsked) > freshWish:
			if all = false; len(n.asks) == 0 {
				m.askInfo(w, n)
			}
		}
	}
	return all
}

// ReclaimNoLoss continues no-loss mode in a new reign, with an in-sync set that the servers have confirmed.
type ReclaimNoLoss struct {
	Name     string   `json:"name"`
	Seen     *Safety  `json:"seen,omitempty"` // as the proposer knew it
	Addr     Addr     `json:"addr"`           // of the master
	Settings Settings `json:"settings"`       // only those of no-loss mode count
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
		b.Seen != nil && (m.Safety.Term != b.Seen.Term || m.Safety.Version != b.Seen.Version || m.Safety.Leader != b.Seen.Leader):
		return Result{Reason: Outdated}
	case b.Addr.IsZero() || len(b.Safety.Set) == 0:
		return Result{Reason: BadValue, Text: "in-sync set"}
	}
	a.supersedeClaim(m, e)
	m.Settings, m.Safety, m.Former = m.Settings.withNoLossOf(&b.Settings), &b.Safety, nil
	a.followServers(m, b.Addr, e)
	return Result{}
}

// supersedeClaim ends a failover that was begun without the reclaimed state.
func (a *Agreed) supersedeClaim(m *Master, e Command) {
	if m.Failed = 0; m.Claim != nil {
		m.abandon(m.Claim.Target)
		a.giveUpTarget(m)
		a.record(m, "superseded", e.At)
	}
}

// followServers makes addr the master, as a lost decision did.
func (a *Agreed) followServers(m *Master, addr Addr, e Command) {
	if old := m.Addr; old != addr {
		a.Epoch++
		m.moveTo(addr)
		m.ConfigEpoch, m.Lineage = a.Epoch, nil
		a.recordAdoption(m, old, "decided in a lost Raft log", e)
	}
}

// shardEpochGap is at least how many epochs are skipped when shards are reclaimed.
const shardEpochGap = 1000

// awaitsShard reports whether a former log has newer state of this shard.
func (m *Master) awaitsShard() bool {
	f := m.Former
	return f != nil && f.Cluster != nil && f.Master.Shard != nil && (m.Shard == nil || m.Shard.Epoch < f.Master.Shard.Epoch)
}

// reclaimShards returns a [ReclaimShards], or nil if none is needed or a shard has changed since the record.
// All shards are reclaimed together, because the log has one ID for them.
func (m *Machine) reclaimShards(w *watch) Body {
	if !w.agreed.awaitsShard() || m.watches[slices.IndexFunc(m.watches, func(v *watch) bool { return v.agreed.awaitsShard() })] != w {
		return nil
	}
	b := ReclaimShards{Name: w.name, Log: w.agreed.Former.Log, Gap: shardEpochGap + spread(m.id+m.boot)}
	if m.state.supervises() && m.state.Cluster != b.Log {
		return nil
	}
	confirmed := true
	for _, v := range m.watches {
		if v.agreed.awaitsShard() {
			confirmed = m.confirmsShard(v, b.Log) && confirmed
			b.Shards = append(b.Shards, *v.agreed.Former)
		}
	}
	if !confirmed {
		return nil
	}
	return b
}

// confirmsShard reports whether the newest epoch among the nodes of a shard is the recorded one, or
// its master has yet to be told that epoch.
func (m *Machine) confirmsShard(w *watch, log string) bool {
	newest := uint64(0)
	for _, n := range w.nodes {
		if m.responsive(w, n) && n.info.Shard.Log == log {
			newest = max(newest, n.info.Shard.Epoch)
		}
	}
	record, n := &w.agreed.Former.Master, w.master
	undelivered := newest < record.Shard.Epoch && n.id.Addr == record.Addr && m.responsive(w, n) &&
		n.info.Role == RoleMaster && n.info.Shard.Log == log
	return m.surveyed(w) && (undelivered || newest/givenEpochs == record.Shard.Epoch/givenEpochs)
}

// foreignEpoch reports whether n has a newer epoch than its shard that this log has not given out. Our slot
// map may be outdated then, and a promotion would delete keys.
func (m *Machine) foreignEpoch(w *watch, n *node) bool {
	shard, epoch := w.agreed.Shard, n.info.Shard.Epoch
	if shard == nil || epoch/givenEpochs <= shard.Epoch/givenEpochs {
		return false
	}
	c, count := m.state.Redis(shard.Cluster), epoch%changeEpochs/givenEpochs
	return c != nil && (count > c.Given || count <= c.Skipped)
}

// ReclaimShards resumes the supervision of Redis Clusters under the ID of a former log.
type ReclaimShards struct {
	Name   string   `json:"name"` // of the first shard
	Log    string   `json:"log"`
	Gap    uint64   `json:"gap"` // epochs to skip
	Shards []Former `json:"shards"`
}

func (ReclaimShards) kind() string     { return "reclaim-shards" }
func (b ReclaimShards) master() string { return b.Name }

func (b ReclaimShards) apply(a *Agreed, e Command) Result {
	outdated := func(f Former) bool {
		m := a.Master(f.Master.Name)
		return m == nil || !(&Master{Shard: m.Shard, Former: &f}).awaitsShard()
	}
	if b.Log == "" || a.supervises() && a.Cluster != b.Log || slices.ContainsFunc(b.Shards, outdated) {
		return Result{Reason: Outdated}
	}
	a.Cluster = b.Log
	a.Clusters = slices.DeleteFunc(a.Clusters, func(c Cluster) bool { return c.Given == 0 }) // attempts that the nodes refused
	for _, f := range b.Shards {
		if a.Redis(f.Cluster.Name) == nil {
			a.Clusters = append(a.Clusters, *f.Cluster)
		}
		c, m := a.Redis(f.Cluster.Name), a.Master(f.Master.Name)
		a.supersedeClaim(m, e)
		c.Given = max(c.Given, f.Cluster.Given+b.Gap)
		c.Skipped, m.Shard = c.Given, f.Master.Shard
		a.followServers(m, f.Master.Addr, e)
	}
	// Sentinels that started with their original files monitor a cluster under its plain name.
	a.Masters = slices.DeleteFunc(a.Masters, func(m Master) bool { return m.Shard == nil && a.ledCluster(m.Name) != nil })
	return Result{}
}
