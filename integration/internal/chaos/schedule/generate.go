// Package schedule generates the faults of a chaos run from a seed. It is deterministic: it reads no
// clock and does no I/O.
package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Mode is the configuration under test.
type Mode string

// The modes.
const (
	Default    Mode = "default"
	NoLoss     Mode = "no-loss"
	Witness    Mode = "witness"    // two servers with no-loss-prefer consistency
	Cluster    Mode = "cluster"    // without sentinels
	Supervised Mode = "supervised" // a cluster with sentinels; odd seeds are in no-loss mode
	Proxy      Mode = "proxy"      // the reference deployment, with clients behind local proxies
	// ProxiedShards is the sharded reference deployment with two servers per shard, and clients behind local proxies.
	ProxiedShards Mode = "shards"
	Accidents     Mode = "accidents" // like Proxy, but the faults are those of a badly behaved client
	Cache         Mode = "cache"     // the reference cache
	Standby       Mode = "standby"   // no-loss mode with a distant standby site
	Redis         Mode = "redis"     // no-loss mode over Redis servers, with clients behind local proxies
)

// Modes lists all modes.
func Modes() []Mode {
	return []Mode{Default, NoLoss, Witness, Cluster, Supervised, Proxy, ProxiedShards, Accidents, Cache, Standby, Redis}
}

// Sharded reports whether m runs a Redis Cluster rather than a replica set.
func (m Mode) Sharded() bool { return m == Cluster || m == Supervised || m == ProxiedShards }

// Proxied reports whether the clients of m are behind local proxies.
func (m Mode) Proxied() bool { return m == Proxy || m == ProxiedShards || m == Accidents || m == Redis }

// IsLayout reports whether m has a promise of its own, which the last rounds of each seed test.
func (m Mode) IsLayout() bool { return m == Cache || m == Standby }

// SetServers returns the servers of a mode that is not sharded.
func (m Mode) SetServers() []Target {
	if m == Witness {
		return []Target{Master, 1}
	}
	if m == Standby {
		return []Target{Master, 1, 2, StandbyServer(0), StandbyServer(1)}
	}
	return []Target{Master, 1, 2}
}

// Persistence is how the servers store their data.
type Persistence string

// The persistence settings.
const (
	None        Persistence = "none"
	RDB         Persistence = "rdb"
	AOFEverysec Persistence = "aof-everysec"
	AOFAlways   Persistence = "aof-always"
)

// Persistences lists all persistence settings.
func Persistences() []Persistence { return []Persistence{None, RDB, AOFEverysec, AOFAlways} }

// A Plan is the configuration and fault schedule of one deployment.
type Plan struct {
	Seed         uint64
	Mode         Mode
	Persistence  Persistence
	NoLoss       bool
	FullCoverage bool // cluster-require-full-coverage
	ShortTimers  bool
	LeaseReads   bool
	Named        bool // the hosts have names
	// DefaultRecovery leaves the startup gate, the crash timeout and fast detection at the defaults of their directives.
	DefaultRecovery bool
	Rounds          []Round
}

// A Round is a combination of overlapping faults.
type Round struct {
	Saves      []Target // servers that run SAVE, one after another, before the faults
	Faults     []Fault  // ordered by At
	Migrations []Migration
	Scenario   Scenario // mode Redis only
	Lossless   bool     // even asynchronous replication must lose nothing
}

// Faults counts the faults of all rounds.
func (p Plan) Faults() (n int) {
	for _, r := range p.Rounds {
		n += len(r.Faults)
	}
	return n
}

// Sample returns the plan's first or last round, a few faults in modes Proxy and Redis, or the rounds of a layout's promise.
func (p Plan) Sample(last bool) Plan {
	maxFaults := 6 // as many as a round of another mode can have
	if p.Mode == Proxy {
		maxFaults = len(openings()[p.Seed%2]) + linkFaultsPerWorld
	}
	if p.Mode == Accidents {
		return p
	}
	if p.Mode == Redis {
		return p.Only(redisSample(last)...)
	}
	if p.Mode.IsLayout() {
		p.Rounds = p.Rounds[randomLayoutRounds:]
		return p
	}
	first := p.Rounds[0]
	if last {
		first = p.Rounds[len(p.Rounds)-1]
	}
	first.Faults = first.Faults[:min(len(first.Faults), maxFaults)]
	p.Rounds = []Round{first}
	return p
}

const (
	roundsPerWorld = 4
	// maxDraws limits the attempts to pick random faults for a round, in case the filter leaves only
	// faults that cannot be combined.
	maxDraws = 2000
)

// A source generates random faults for the processes of one topology.
type source struct {
	*rand.Rand
	servers, sentinels []Target
	weighted           []Target // a fault's first target is drawn from these
}

func (s source) nodes() []Target { return slices.Concat(s.servers, s.sentinels) }

func (s source) oneIn(n int) bool { return s.IntN(n) == 0 }

func (s source) millis(low, high int) time.Duration {
	return time.Duration(low+s.IntN(high-low+1)) * time.Millisecond
}

// Generate returns the plan for a seed.
func Generate(seed uint64, mode Mode, filter Filter) Plan {
	switch mode {
	case Proxy:
		return generateProxy(seed, filter).withDNSOutages(filter)
	case Accidents:
		return generateAccidents(seed, filter)
	case Redis:
		return generateRedis(seed, filter)
	case Witness:
		return generateWitness(seed, filter)
	case Cache:
		return generateCache(seed, filter)
	case Standby:
		return generateStandby(seed, filter)
	}
	if mode.Sharded() {
		return generateCluster(seed, mode, filter)
	}
	s := source{
		Rand: rand.New(rand.NewPCG(seed, 0)), servers: []Target{Master, 1, 2}, sentinels: []Target{3, 4, 5},
		weighted: []Target{Master, Master, Master, Master, 1, 1, 2, 3, 4, 5},
	}
	p := Plan{Seed: seed, Mode: mode, Persistence: AOFAlways, NoLoss: mode == NoLoss, DefaultRecovery: mode == Default || seed%4 == 0}
	p.ShortTimers = p.DefaultRecovery && seed%2 == 0
	if mode == Default {
		p.Persistence = []Persistence{None, RDB, AOFEverysec}[seed%3]
	}
	for range roundsPerWorld {
		var opening []Fault
		if stale := s.staleReplica(); s.oneIn(12) && filter.allows(stale[0].Kind, 1) && filter.allows(FullStop, 1) {
			opening = stale
		}
		faults := s.combination(opening, filter, func(faults []Fault) bool { return tolerable(mode, faults) })
		p.Rounds = append(p.Rounds, Round{Faults: faults, Saves: s.saves(p.Persistence)})
	}
	return p
}

func (s source) saves(p Persistence) (servers []Target) {
	for _, t := range s.shuffled(s.servers) {
		if p == RDB && s.oneIn(2) {
			servers = append(servers, t)
		}
	}
	return servers
}

// combination appends random overlapping faults, as far as filter and withinBudget accept them.
func (s source) combination(faults []Fault, filter Filter, withinBudget func([]Fault) bool) []Fault {
	var at, end time.Duration
	for _, f := range faults {
		at, end = f.At, f.End()
	}
	for want, draws := 2+s.IntN(4), 0; len(faults) < want && draws < maxDraws; draws++ {
		f := s.fault()
		f.At = at
		if !filter.allows(f.Kind, f.Targets[0]) || !withinBudget(append(slices.Clip(faults), f)) {
			continue
		}
		faults = append(faults, f)
		end = max(end, f.End())
		gap := 1500
		if s.oneIn(4) {
			gap = 6000 // lets a replica fall far behind first
		}
		at += s.millis(0, min(gap, int((end-at).Milliseconds())))
	}
	return faults
}

// staleReplica is a combination that independent draws rarely produce: a replica misses several
// seconds of writes, and is the first server to start after a full stop.
func (s source) staleReplica() []Fault {
	stop := Fault{Kind: FullStop, At: s.millis(4800, 5200), For: s.millis(100, 300), Graceful: s.oneIn(2)}
	stop.Targets, stop.Stagger = []Target{1, 3, 4, 5, Master, 2}, s.millis(700, 1100)
	if s.oneIn(2) {
		stop.Targets, stop.Stagger = []Target{1, 2, Master}, s.millis(1500, 3500)
	}
	return []Fault{{Kind: Term, Targets: []Target{1}, For: stop.At + stop.For, Graceful: true}, stop}
}

// tolerable reports whether the product is expected to recover from the combination by itself.
func tolerable(mode Mode, faults []Fault) bool {
	// Sentinels discover a moved server only through a working master, so until then its data
	// is as unavailable as that of a wiped one.
	if mode == NoLoss && count(faults, true, Wipe, Rollback, Move) > 1 {
		return false
	}
	// A surviving sentinel's state carries over only if the data servers confirm it.
	if count(faults, false, WipeMajority, Takeover) > 0 && count(faults, true, Wipe, Rollback, Move, Swap) > 0 {
		return false
	}
	return count(faults, true, Move, Swap) <= 1 && count(faults, false, Wipe, Rollback, Move, Swap, CrashLoop, Corrupt, WipeMajority, Takeover) <= 1
}

// count returns the number of faults of the given kinds that target servers (if server is true) or
// sentinels.
func count(faults []Fault, server bool, kinds ...Kind) (n int) {
	for _, f := range faults {
		if f.Targets[0].IsServer() == server && slices.Contains(kinds, f.Kind) {
			n++
		}
	}
	return n
}

func (s source) fault() Fault {
	kinds := overlappingKinds()
	t := s.weighted[s.IntN(len(s.weighted))]
	f := Fault{Kind: kinds[s.IntN(len(kinds))], Targets: []Target{t}, For: s.millis(1000, 6000)}
	if s.oneIn(40) {
		f.For = s.millis(16000, 20000) // outlasts failover-timeout
	}
	switch f.Kind {
	case Kill, Pause:
	case Term:
		f.Graceful = true
	case Partition, OneWay:
		f.Targets, f.Peers = s.sides(t)
		if f.Kind == OneWay && s.oneIn(2) {
			f.Targets, f.Peers = f.Peers, f.Targets
		}
	case SlowFsync:
		f.FsyncDelay = s.millis(50, 1500)
		if !t.IsServer() && s.oneIn(2) {
			f.Targets = otherSentinels(t)
		}
	case WipeMajority, Takeover:
		if f.OriginalConfig = s.oneIn(2); !t.IsServer() {
			f.Targets, f.Peers = otherSentinels(t), f.Targets
		}
	case CrashLoop:
		f.OriginalConfig = !s.oneIn(3)
	default:
		s.restartOptions(&f)
	}
	return f
}

func (s source) restartOptions(f *Fault) {
	f.Graceful, f.OriginalConfig = s.oneIn(2), s.oneIn(3)
	if f.Kind == Restart || s.oneIn(2) {
		f.For = s.millis(50, 800)
	}
	switch f.Kind {
	case Rollback:
		f.CopyAge, f.CleanCopy = s.millis(1000, 4000), s.oneIn(2)
	case Corrupt:
		f.IntactPercent = s.IntN(60)
	case Swap:
		class := s.servers
		if !f.Targets[0].IsServer() {
			class = s.sentinels
		}
		first, size := class[0], Target(len(class))
		step := Target(1 + s.IntN(int(size)-1))
		f.Targets = append(f.Targets, first+(f.Targets[0]-first+step)%size)
	case FullStop:
		f.Targets, f.Stagger = s.shuffled(s.nodes()), s.millis(0, 1200)
		if s.oneIn(3) {
			f.Targets, f.Stagger = s.shuffled(s.servers), s.millis(0, 3000)
		}
	}
}

// sides picks the two sides of a partition. It separates t and up to two other processes from the
// remaining servers, sentinels or both.
func (s source) sides(t Target) (near, far []Target) {
	others := slices.DeleteFunc(s.shuffled(s.nodes()), func(o Target) bool { return o == t })
	if s.oneIn(3) && s.sentinels != nil {
		servers := s.oneIn(2)
		return []Target{t}, slices.DeleteFunc(others, func(o Target) bool { return o.IsServer() != servers })
	}
	companions := s.IntN(3)
	return append([]Target{t}, others[:companions]...), others[companions:]
}

func (s source) shuffled(all []Target) (targets []Target) {
	for _, i := range s.Perm(len(all)) {
		targets = append(targets, all[i])
	}
	return targets
}

func otherSentinels(t Target) []Target {
	return slices.DeleteFunc([]Target{Servers, Servers + 1, Servers + 2}, func(o Target) bool { return o == t })
}
