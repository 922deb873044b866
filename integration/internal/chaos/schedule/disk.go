package schedule

import (
	"math/rand/v2"
	"slices"
)

// diskKinds lists the kinds of faults that only the disk round has.
func diskKinds() []Kind { return []Kind{FullDisk, Delete, PowerCut} }

// WithDiskRound appends a round in which disks are full during a failover, files are then deleted, and
// finally the power fails. Only that failure shows whether the files have been rewritten. The round has a
// random source of its own, so the other rounds of a seed do not depend on it.
func (p Plan) WithDiskRound(filter Filter) Plan {
	if p.Mode.Proxied() || p.Mode.IsLayout() {
		return p
	}
	s := source{Rand: rand.New(rand.NewPCG(p.Seed, 4)), servers: p.Mode.SetServers(), sentinels: []Target{3, 4, 5}}
	if p.Mode.Sharded() {
		s.servers = nil
		for i := range ClusterServers {
			s.servers = append(s.servers, ShardMaster(0)+Target(i))
		}
	}
	if p.Mode == Cluster {
		s.sentinels = nil
	}
	faults := slices.DeleteFunc(slices.Concat(s.fullDisks(p), s.deletions(p), s.powerCut(p)), func(f Fault) bool {
		return !filter.allows(f.Kind, f.Targets[0])
	})
	if !slices.ContainsFunc(faults, func(f Fault) bool { return slices.Contains(diskKinds(), f.Kind) }) {
		return p
	}
	round := Round{Faults: faults, Saves: s.saves(p.Persistence)}
	if p.Mode.Sharded() {
		round.Migrations = s.migrations(faults[:1])
	}
	p.Rounds = append(slices.DeleteFunc(slices.Clone(p.Rounds), func(r Round) bool { return len(r.Faults) == 0 }), round)
	return p
}

// some returns all targets in two of three draws, and otherwise at least one.
func (s source) some(targets []Target) []Target {
	if s.oneIn(3) {
		return s.shuffled(targets)[:1+s.IntN(len(targets))]
	}
	return targets
}

// survivesPowerCut reports whether the plan is expected to recover after all its servers lose power.
func (p Plan) survivesPowerCut() bool {
	return !p.Mode.Sharded() || !p.losesData(Fault{Kind: PowerCut})
}

func (s source) fullDisks(p Plan) []Fault {
	full := Fault{Kind: FullDisk, Targets: s.some(s.servers), For: s.millis(1500, 2200)}
	if s.sentinels != nil && s.oneIn(3) {
		full.Targets = append(slices.Clone(full.Targets), s.shuffled(s.sentinels)[0])
	}
	if !p.survivesPowerCut() {
		return []Fault{full}
	}
	// The master returns after the disks are freed, because a cluster node does not start on a full one.
	return []Fault{full, {Kind: Kill, Targets: s.servers[:1], At: s.millis(100, 300), For: full.For + s.millis(200, 300)}}
}

func (s source) deletions(p Plan) []Fault {
	patterns := []string{"."}
	switch p.Persistence {
	case AOFAlways, AOFEverysec:
		patterns = append(patterns, "appendonlydir", "appendonlydir/*.manifest", "appendonlydir/*.base.*", "appendonlydir/*.incr.aof", "*")
	case RDB:
		patterns = append(patterns, "dump.rdb*")
	}
	faults := []Fault{{Kind: Delete, Targets: s.some(s.servers), Files: patterns[s.IntN(len(patterns))], Later: true}}
	if s.sentinels != nil && s.oneIn(2) {
		faults = append(faults, Fault{Kind: Delete, Targets: s.shuffled(s.sentinels)[:1], Files: []string{".", "*/raft.db"}[s.IntN(2)]})
	}
	return faults
}

func (s source) powerCut(p Plan) []Fault {
	cut := Fault{Kind: PowerCut, Targets: s.shuffled(s.nodes()), For: s.millis(100, 400), Stagger: s.millis(0, 100), Later: true}
	if !p.survivesPowerCut() {
		cut.Targets = s.shuffled(s.servers)[:1]
	} else if i := slices.IndexFunc(cut.Targets, Target.IsServer); i > 0 { // the class of a fault is that of its first target
		cut.Targets[0], cut.Targets[i] = cut.Targets[i], cut.Targets[0]
	}
	if p.Mode != NoLoss || s.oneIn(2) {
		return []Fault{cut}
	}
	return []Fault{cut, {Kind: Wipe, Targets: s.shuffled(s.servers)[:1], For: cut.For}}
}
