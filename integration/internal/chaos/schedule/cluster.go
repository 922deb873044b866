package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The size of a cluster: each shard has a master and a replica.
const (
	Shards         = 3
	ClusterServers = 2 * Shards
)

// A Shard is a shard index in [0, Shards).
type Shard int

func (s Shard) String() string { return string(rune('A' + s)) }

// ShardMaster is the server that is master of s at the start of the round.
func ShardMaster(s Shard) Target { return Nodes + Target(s) }

// ShardReplica is the other server of s.
func ShardReplica(s Shard) Target { return ShardMaster(s) + Shards }

func (t Target) shard() Shard { return Shard(t-Nodes) % Shards }

// partner is the other server of t's shard.
func (t Target) partner() Target { return Nodes + (t-Nodes+Shards)%ClusterServers }

// A Migration is a slot migration. At is its start time relative to the round's first fault.
type Migration struct {
	At       time.Duration
	From, To Shard
	Percent  int // start of the range, as a percentage of the source's slots
	Slots    int
}

func (m Migration) String() string { return fmt.Sprintf("migration %v to %v", m.From, m.To) }

func generateCluster(seed uint64, mode Mode, filter Filter) Plan {
	s := source{Rand: rand.New(rand.NewPCG(seed, 1))}
	for i := range ClusterServers {
		s.servers = append(s.servers, ShardMaster(0)+Target(i))
	}
	if mode != Cluster {
		s.Rand, s.sentinels = rand.New(rand.NewPCG(seed, 2)), []Target{3, 4, 5}
	}
	s.weighted = slices.Concat(s.servers[:Shards], s.nodes())
	p := Plan{Seed: seed, Mode: mode, NoLoss: mode == Supervised && seed%2 == 1, FullCoverage: s.oneIn(3),
		ShortTimers: seed%2 == 0, DefaultRecovery: true}
	if mode == ProxiedShards {
		// Certificates name the addresses, and a server that continues alone has the only copy.
		p = Plan{Seed: seed, Mode: mode, NoLoss: true}
		filter.exclude = append(slices.Clone(filter.exclude), string(Move), string(Swap), "server:"+string(Wipe), "server:"+string(Rollback))
	}
	if p.Persistence = []Persistence{AOFEverysec, AOFEverysec, RDB, None}[s.IntN(4)]; p.NoLoss {
		p.Persistence = AOFAlways
	}
	for range roundsPerWorld {
		faults := s.combination(nil, filter, p.clusterTolerates)
		p.Rounds = append(p.Rounds, Round{Faults: faults, Saves: s.saves(p.Persistence), Migrations: s.migrations(faults)})
	}
	return p
}

// migrations generates groups of concurrent migrations: one just before each fault, so that the fault
// hits a handover, and more until the last fault has healed.
func (s source) migrations(faults []Fault) (all []Migration) {
	var starts []time.Duration
	var end time.Duration
	for _, f := range faults {
		starts = append(starts, max(0, f.At-s.millis(0, 60)))
		end = max(end, f.End())
	}
	for at := s.millis(0, 2000); at < end; at += s.millis(500, 3000) {
		starts = append(starts, at)
	}
	slices.Sort(starts)
	patterns := [][][2]int{{{0, 1}}, {{0, 1}, {1, 0}}, {{0, 2}, {1, 2}}, {{0, 1}, {1, 2}, {2, 0}}}
	for _, at := range starts {
		shards := s.Perm(Shards)
		for _, ends := range patterns[s.IntN(len(patterns))] {
			all = append(all, Migration{At: at, From: Shard(shards[ends[0]]), To: Shard(shards[ends[1]]), Percent: s.IntN(100), Slots: 50 + s.IntN(250)})
		}
	}
	return all
}

// Affected returns the processes that the fault stops, slows down or disconnects. A partition that
// isolates one process leaves all quorums intact, and so affects only that one.
func (f Fault) Affected() []Target {
	switch {
	case len(f.Targets) == 1:
		return f.Targets
	case len(f.Peers) == 1:
		return f.Peers
	}
	return slices.Concat(f.Targets, f.Peers)
}

// losesData reports whether the targets of f may restart without keys that they had before the round.
func (p Plan) losesData(f Fault) bool {
	switch f.Kind {
	case Wipe, Rollback:
		return true
	case Pause, Partition, OneWay, SlowFsync, FullDisk, Delete:
		return false
	}
	return p.Persistence == None || p.Persistence == RDB && !f.Graceful
}

// clusterTolerates reports whether a cluster is expected to survive faults without losing keys from
// earlier rounds.
func (p Plan) clusterTolerates(faults []Fault) bool {
	var damaged, affected, readdressed []Target
	for _, f := range faults {
		affected = append(affected, f.Affected()...)
		if p.losesData(f) {
			damaged = append(damaged, f.Targets...)
		}
		if f.Kind == Move || f.Kind == Swap {
			if slices.ContainsFunc(f.Targets, func(t Target) bool { return slices.Contains(readdressed, t) }) {
				return false
			}
			readdressed = append(readdressed, f.Targets...)
		}
	}
	// With asynchronous replication, a master with older data waits only briefly for its replica.
	if p.NoLoss {
		affected = damaged
	}
	if slices.ContainsFunc(damaged, func(t Target) bool { return t.IsServer() && slices.Contains(affected, t.partner()) }) {
		return false
	}
	// A wiped master is a new node without a vote, and an election needs two of the three masters.
	if p.Mode == Cluster && count(faults, true, Wipe) > 1 {
		return false
	}
	return count(faults, true, Move, Swap) <= 2 && count(faults, false, WipeMajority, Takeover) == 0 &&
		count(faults, false, Wipe, Rollback, Move, Swap, CrashLoop, Corrupt) <= 1
}
