// Package schedule draws the faults of a chaos run from a seed. It is pure: it reads no clock and
// does no I/O, so equal arguments give equal plans.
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
	Default Mode = "default"
	NoLoss  Mode = "no-loss"
)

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

// A Plan is the life of one world.
type Plan struct {
	Seed        uint64
	Mode        Mode
	Persistence Persistence
	Rounds      []Round
}

// A Round is a combination of overlapping faults.
type Round struct {
	Saves  []Target // servers that run SAVE, one after another, before the faults
	Faults []Fault  // ordered by At
}

// Faults counts the faults of all rounds.
func (p Plan) Faults() (n int) {
	for _, r := range p.Rounds {
		n += len(r.Faults)
	}
	return n
}

const (
	roundsPerWorld = 4
	// maxDraws ends a round early if the filter leaves only faults that cannot be combined.
	maxDraws = 2000
)

type source struct{ *rand.Rand }

func (s source) oneIn(n int) bool { return s.IntN(n) == 0 }

func (s source) millis(low, high int) time.Duration {
	return time.Duration(low+s.IntN(high-low+1)) * time.Millisecond
}

// Draw returns the plan of a seed.
func Draw(seed uint64, mode Mode, filter Filter) Plan {
	s := source{rand.New(rand.NewPCG(seed, 0))}
	p := Plan{Seed: seed, Mode: mode, Persistence: AOFAlways}
	if mode == Default {
		p.Persistence = []Persistence{None, RDB, AOFEverysec}[seed%3]
	}
	for range roundsPerWorld {
		r := Round{Faults: s.combination(mode, filter)}
		for _, t := range s.shuffled(Servers) {
			if p.Persistence == RDB && s.oneIn(2) {
				r.Saves = append(r.Saves, t)
			}
		}
		p.Rounds = append(p.Rounds, r)
	}
	return p
}

func (s source) combination(mode Mode, filter Filter) (faults []Fault) {
	var at, end time.Duration
	if opening := s.staleReplica(); s.oneIn(12) && filter.allows(opening[0].Kind, 1) && filter.allows(FullStop, 1) {
		faults, at, end = opening, opening[1].At, opening[1].End()
	}
	for want, draws := 2+s.IntN(4), 0; len(faults) < want && draws < maxDraws; draws++ {
		f := s.fault()
		f.At = at
		if !filter.allows(f.Kind, f.Targets[0]) || !tolerable(mode, append(slices.Clip(faults), f)) {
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
	count := func(server bool, kinds ...Kind) (n int) {
		for _, f := range faults {
			if f.Targets[0].IsServer() == server && slices.Contains(kinds, f.Kind) {
				n++
			}
		}
		return n
	}
	// Sentinels discover a moved server only through a working master, so until then its data
	// is as unavailable as that of a wiped one.
	if mode == NoLoss && count(true, Wipe, Rollback, Move) > 1 {
		return false
	}
	// A survivor's state carries over only where the servers confirm it.
	if count(false, WipeMajority, Takeover) > 0 && count(true, Wipe, Rollback, Move, Swap) > 0 {
		return false
	}
	return count(true, Move, Swap) <= 1 && count(false, Wipe, Rollback, Move, Swap, CrashLoop, Corrupt, WipeMajority, Takeover) <= 1
}

func (s source) fault() Fault {
	kinds := Kinds()
	weighted := []Target{Master, Master, Master, Master, 1, 1, 2, 3, 4, 5}
	t := weighted[s.IntN(len(weighted))]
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
		first, size := Master, Target(Servers)
		if !f.Targets[0].IsServer() {
			first, size = Servers, Sentinels
		}
		step := Target(1 + s.IntN(int(size)-1))
		f.Targets = append(f.Targets, first+(f.Targets[0]-first+step)%size)
	case FullStop:
		f.Targets, f.Stagger = s.shuffled(Nodes), s.millis(0, 1200)
		if s.oneIn(3) {
			f.Targets, f.Stagger = s.shuffled(Servers), s.millis(0, 3000)
		}
	}
}

// sides separates t, sometimes with companions, from the other servers, the other sentinels or both.
func (s source) sides(t Target) (near, far []Target) {
	others := slices.DeleteFunc(s.shuffled(Nodes), func(o Target) bool { return o == t })
	if s.oneIn(3) {
		servers := s.oneIn(2)
		return []Target{t}, slices.DeleteFunc(others, func(o Target) bool { return o.IsServer() != servers })
	}
	companions := s.IntN(3)
	return append([]Target{t}, others[:companions]...), others[companions:]
}

func (s source) shuffled(n int) (targets []Target) {
	for _, i := range s.Perm(n) {
		targets = append(targets, Target(i))
	}
	return targets
}

func otherSentinels(t Target) []Target {
	return slices.DeleteFunc([]Target{Servers, Servers + 1, Servers + 2}, func(o Target) bool { return o == t })
}
