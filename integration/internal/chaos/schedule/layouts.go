package schedule

import (
	"math/rand/v2"
	"slices"
)

// LoseSite cuts the link between the sites, and after Fault.Lead the power of the active one. An operator
// promotes the standby. The old site then starts, and runs for Fault.For before the link returns.
const LoseSite Kind = "lose-site"

// StandbyServers is the number of servers in the standby site. The last sentinel is there too.
const StandbyServers = 2

// The zones of mode Standby.
const ActiveZone, StandbyZone = "east", "west"

// StandbyServer is a server of the standby site.
func StandbyServer(i int) Target { return Nodes + ClusterServers + Target(i) }

// randomLayoutRounds is the number of rounds that precede those which test a layout's own promise.
const randomLayoutRounds = 3

// generateCache returns random rounds, and then those in which a cache could return to an old state or lose writes
// without need.
func generateCache(seed uint64, filter Filter) Plan {
	s := source{
		Rand: rand.New(rand.NewPCG(seed, 7)), servers: []Target{Master, 1, 2}, sentinels: []Target{3, 4, 5},
		weighted: []Target{Master, Master, Master, Master, 1, 1, 2, 3, 4, 5},
	}
	p := Plan{Seed: seed, Mode: Cache, Persistence: None}
	for range randomLayoutRounds {
		p.Rounds = append(p.Rounds, Round{Faults: s.combination(nil, filter, func(faults []Fault) bool { return tolerable(Cache, faults) })})
	}
	blind := s.shuffled(s.sentinels)[:1]
	return p.withRounds(filter,
		// A full sync follows, and then a start from whatever that has left on the disks.
		Round{Faults: []Fault{{Kind: Restart, Targets: []Target{Master}, For: s.millis(50, 800), Graceful: s.oneIn(2)}}},
		Round{Faults: []Fault{{Kind: FullStop, Targets: slices.Concat(s.shuffled(s.servers), s.sentinels), For: s.millis(100, 400), Graceful: s.oneIn(2)}}},
		Round{Lossless: true, Faults: []Fault{
			{Kind: Link, Targets: []Target{Master}, Peers: blind, For: s.millis(8000, 9000)},
			{Kind: Planned, Targets: []Target{Master}, Peers: blind, At: s.millis(1000, 6000)},
		}})
}

// generateStandby returns random rounds, a failover while the sites are separated, and the loss of the active site.
func generateStandby(seed uint64, filter Filter) Plan {
	active, standby := []Target{Master, 1, 2, 3, 4}, []Target{StandbyServer(0), StandbyServer(1), 5}
	s := source{
		Rand: rand.New(rand.NewPCG(seed, 8)), servers: []Target{Master, 1, 2, standby[0], standby[1]}, sentinels: []Target{3, 4, 5},
		weighted: slices.Concat([]Target{Master, Master}, active, standby),
	}
	p := Plan{Seed: seed, Mode: Standby, Persistence: AOFAlways, NoLoss: true}
	random := filter
	random.exclude = append(slices.Clone(filter.exclude), string(Swap)) // an address belongs to its site
	for range randomLayoutRounds {
		p.Rounds = append(p.Rounds, Round{Faults: s.combination(nil, random, func(faults []Fault) bool { return tolerable(NoLoss, faults) })})
	}
	return p.withRounds(filter,
		Round{Faults: []Fault{
			{Kind: Partition, Targets: active, Peers: standby, For: s.millis(4000, 6000)},
			{Kind: Kill, Targets: []Target{Master}, At: s.millis(1000, 2000), For: s.millis(500, 3000)},
		}},
		Round{Faults: []Fault{{Kind: LoseSite, Targets: active, Peers: standby, Lead: s.millis(0, 1000), For: s.millis(7000, 9000)}}})
}

// withRounds appends the rounds of which filter allows every fault.
func (p Plan) withRounds(filter Filter, rounds ...Round) Plan {
	for _, r := range rounds {
		if !slices.ContainsFunc(r.Faults, func(f Fault) bool { return !filter.allows(f.Kind, f.Targets[0]) }) {
			p.Rounds = append(p.Rounds, r)
		}
	}
	return p
}
