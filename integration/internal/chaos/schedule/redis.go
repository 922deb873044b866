package schedule

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/reference"
)

// A Scenario names a round of mode Redis.
type Scenario string

// The scenarios. Each world has all of them in random order.
const (
	PlannedSwitch Scenario = "planned"
	Crash         Scenario = "crash"
	QuickRestart  Scenario = "quick-restart"
	Freeze        Scenario = "freeze"
	// IsolatedApplication partitions the master together with a sentinel, a proxy and its clients.
	IsolatedApplication Scenario = "isolated-application"
	// LaggingReplica wipes the master while one replica lacks writes.
	LaggingReplica Scenario = "lagging-replica"
	// LoneVoter leaves a majority of the sentinels with only a replica that lacks writes.
	LoneVoter Scenario = "lone-voter"
	// HiddenMaster separates a majority of the sentinels from a master that still has its replicas and a proxy.
	HiddenMaster Scenario = "hidden-master"
	// UnwatchedRestart wipes and restarts the master while all sentinels are frozen.
	UnwatchedRestart Scenario = "unwatched-restart"
	// LeaderCrash and LeaderFreeze hit the Raft leader during a failover.
	LeaderCrash    Scenario = "leader-crash"
	LeaderFreeze   Scenario = "leader-freeze"
	ProxyRestart   Scenario = "proxy-restart"
	ReplicaRestart Scenario = "replica-restart" // of both replicas
	// LostVoters wipes the only two servers that have the latest writes.
	LostVoters  Scenario = "lost-voters"
	FullRestart Scenario = "full-restart" // of all servers
	Random      Scenario = "random"       // two to five overlapping faults
)

// Scenarios lists all scenarios.
func Scenarios() []Scenario {
	return []Scenario{PlannedSwitch, Crash, QuickRestart, Freeze, IsolatedApplication, LaggingReplica, LoneVoter, HiddenMaster,
		UnwatchedRestart, LeaderCrash, LeaderFreeze, ProxyRestart, ReplicaRestart, LostVoters, FullRestart, Random}
}

// lagTime is how long a replica misses writes before the next fault. It includes the time that a busy host needs to
// install the packet filter.
const lagTime = 1500 * time.Millisecond

func generateRedis(seed uint64, filter Filter) Plan {
	s := source{
		Rand: rand.New(rand.NewPCG(seed, 9)), servers: []Target{Master, 1, 2}, sentinels: []Target{3, 4, 5},
		weighted: []Target{Master, Master, Master, Master, 1, 1, 2, 3, 4, 5},
	}
	p := Plan{Seed: seed, Mode: Redis, NoLoss: true, Persistence: []Persistence{None, RDB, AOFEverysec}[seed%3]}
	scenarios := append(Scenarios(), PlannedSwitch, PlannedSwitch, Crash, QuickRestart, Random, Random)
	s.Shuffle(len(scenarios), func(i, j int) { scenarios[i], scenarios[j] = scenarios[j], scenarios[i] })
	for _, name := range scenarios {
		faults := s.scenario(name, filter)
		excluded := func(f Fault) bool { return !filter.allows(f.Kind, f.Targets[0]) }
		saves := s.saves(p.Persistence)
		if len(faults) > 0 && !slices.ContainsFunc(faults, excluded) {
			p.Rounds = append(p.Rounds, Round{Scenario: name, Faults: faults, Saves: saves})
		}
	}
	return p
}

func (s source) scenario(name Scenario, filter Filter) []Fault {
	master, outage := []Target{Master}, shortDownAfter+s.millis(1000, 1600)
	lagging := Target(1 + s.IntN(2))
	ahead := Servers - lagging
	lag := Fault{Kind: Link, Targets: []Target{lagging}, Peers: master, For: lagTime + outage}
	crash := Fault{Kind: Kill, Targets: master, For: s.millis(300, 1000)}
	planned := Fault{Kind: Planned, Targets: master, Peers: s.shuffled(s.sentinels)[:1]}
	switch name {
	case PlannedSwitch:
		return []Fault{planned}
	case Crash:
		return []Fault{crash}
	case QuickRestart:
		return []Fault{{Kind: Restart, Targets: master, For: s.millis(0, 50), Graceful: s.oneIn(3), OriginalConfig: s.oneIn(2)}}
	case Freeze:
		return []Fault{{Kind: Pause, Targets: master, For: outage}}
	case IsolatedApplication:
		return []Fault{{Kind: Partition, Targets: []Target{Master, 3}, Peers: []Target{1, 2, 4, 5}, For: outage + time.Second}}
	case LaggingReplica:
		return []Fault{lag, {Kind: Wipe, Targets: master, At: lagTime, For: crash.For}}
	case LoneVoter:
		// The proxies share the sentinels' hosts, so writes are confirmed only until the second link fails.
		return []Fault{lag, {Kind: Link, Targets: []Target{ahead}, Peers: s.sentinels, At: lagTime, For: outage},
			{Kind: Wipe, Targets: master, At: lagTime + 500*time.Millisecond, For: outage}}
	case HiddenMaster:
		// Slow Raft commits prolong the time in which the master could still have writes confirmed.
		outage += 2 * time.Second
		return []Fault{{Kind: Partition, Targets: []Target{Master, 3}, Peers: []Target{4, 5}, For: outage},
			{Kind: SlowFsync, Targets: []Target{4, 5}, For: outage, FsyncDelay: s.millis(40, 80)}}
	case UnwatchedRestart:
		return append(pauses(s.sentinels, outage+500*time.Millisecond), Fault{Kind: Wipe, Targets: master, At: 200 * time.Millisecond, For: s.millis(0, 50)})
	case LeaderCrash:
		return s.interrupted([]Fault{crash, planned}[s.IntN(2)], Kill)
	case LeaderFreeze:
		return s.interrupted([]Fault{crash, planned}[s.IntN(2)], Pause)
	case ProxyRestart:
		return []Fault{crash, {Kind: Restart, Targets: []Target{Servers + Target(s.IntN(Proxies))}, OnProxy: true, At: s.millis(0, 100), For: s.millis(0, 300)}}
	case ReplicaRestart:
		return []Fault{{Kind: Restart, Targets: []Target{lagging, ahead}, For: crash.For, Graceful: s.oneIn(2), Stagger: s.millis(0, 300)}}
	case LostVoters:
		return []Fault{lag, {Kind: Wipe, Targets: []Target{ahead}, At: lagTime, For: crash.For},
			{Kind: Wipe, Targets: master, At: lagTime + 100*time.Millisecond, For: crash.For}}
	case FullRestart:
		return []Fault{{Kind: Restart, Targets: s.shuffled(s.servers), For: crash.For, Graceful: s.oneIn(2), Stagger: s.millis(0, 300)}}
	}
	return s.combination(nil, filter, redisTolerates)
}

func pauses(targets []Target, d time.Duration) (faults []Fault) {
	for _, t := range targets {
		faults = append(faults, Fault{Kind: Pause, Targets: []Target{t}, For: d})
	}
	return faults
}

// interrupted returns the cause of a failover, and a fault of the Raft leader during it. Slow Raft commits give each
// step of the failover a chance to be hit.
func (s source) interrupted(cause Fault, kind Kind) []Fault {
	slow := Fault{Kind: SlowFsync, Targets: s.sentinels, For: time.Second, FsyncDelay: 20 * time.Millisecond}
	cause.At = 50 * time.Millisecond
	return []Fault{slow, cause, {Kind: kind, Targets: s.sentinels[:1], OnLeader: true, At: cause.At + s.millis(20, 200), For: s.millis(1500, 2500)}}
}

// redisTolerates excludes new addresses, because the members are listed by address, and power failures, after which Redis
// may refuse to load its AOF. The sentinels lose at most one disk.
func redisTolerates(faults []Fault) bool {
	last := faults[len(faults)-1]
	revertsSentinel := last.OriginalConfig && slices.ContainsFunc(last.Targets, func(t Target) bool { return !t.IsServer() })
	return !slices.Contains([]Kind{Move, Swap, WipeMajority, Takeover}, last.Kind) && !last.CutsPower() && !revertsSentinel &&
		last.For < 10*time.Second && count(faults, false, Wipe, Rollback, CrashLoop, Corrupt) <= 1
}

// stoppedServers returns the servers whose process f ends.
func (f Fault) stoppedServers() []Target {
	if !slices.Contains([]Kind{Kill, Term, Restart, Wipe, Rollback, FullStop}, f.Kind) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Targets), func(t Target) bool { return !t.IsServer() })
}

// MayLoseVoters reports whether a round of mode Redis can legitimately end with too few voters for a failover. That
// takes the restart of a master when it has at most one other voter, as after another restart or just after a failover.
func (r Round) MayLoseVoters() bool {
	if r.Scenario != Random {
		return r.Scenario == LostVoters || r.Scenario == FullRestart
	}
	stops := func(f Fault) bool { return len(f.stoppedServers()) > 0 }
	first := r.Faults[0]
	return slices.ContainsFunc(r.Faults[1:], stops) || len(first.stoppedServers()) > 1 || (stops(first) && first.Kind == Rollback)
}

// Only returns the plan with the first round of each of the given scenarios.
func (p Plan) Only(scenarios ...Scenario) Plan {
	all := p.Rounds
	p.Rounds = nil
	for _, name := range scenarios {
		if i := slices.IndexFunc(all, func(r Round) bool { return r.Scenario == name }); i >= 0 {
			p.Rounds = append(p.Rounds, all[i])
		}
	}
	return p
}

// redisSample returns the scenarios of one of the two seeds of a sample.
func redisSample(last bool) []Scenario {
	if last {
		return []Scenario{LoneVoter, LeaderCrash, PlannedSwitch, LostVoters}
	}
	return []Scenario{PlannedSwitch, IsolatedApplication, LaggingReplica, UnwatchedRestart, ProxyRestart}
}

// RedisUserLines returns the reference's users for Redis servers: without the commands that Redis lacks, and with the
// permission to receive markers.
func RedisUserLines(secrets reference.Secrets) (lines []string) {
	d := reference.Deployment{Without: reference.Extensions}
	for _, u := range d.ServerUsers() {
		u.Rules = strings.Replace(u.Rules, " +noloss", "", 1)
		if u.Name == reference.LocalProxyUser || u.Password == reference.ServerSentinel { // a built-in proxy logs in as its sentinel
			u.Rules += " +subscribe &" + proxymsg.MarkerPrefix + "*"
		}
		lines = append(lines, u.Directive(secrets))
	}
	return lines
}
