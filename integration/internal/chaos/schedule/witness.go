package schedule

import (
	"math/rand/v2"
	"slices"
)

// generateWitness returns a plan for two servers. Its first round is the double fault in which only a stale
// server runs.
func generateWitness(seed uint64, filter Filter) Plan {
	s := source{
		Rand: rand.New(rand.NewPCG(seed, 6)), servers: Witness.SetServers(), sentinels: []Target{3, 4, 5},
		weighted: []Target{Master, Master, Master, 1, 1, 1, 3, 4, 5},
	}
	p := Plan{Seed: seed, Mode: Witness, Persistence: AOFAlways, NoLoss: true}
	if filter.allows(Kill, Master) {
		p.Rounds = []Round{{Faults: s.staleSurvivor()}}
	}
	for len(p.Rounds) < roundsPerWorld {
		p.Rounds = append(p.Rounds, Round{Faults: s.combination(nil, filter, tolerableWithWitness)})
	}
	return p
}

// staleSurvivor stops one data host. The other continues alone, and fails just before the first returns.
func (s source) staleSurvivor() []Fault {
	servers, alone := s.shuffled(s.servers), s.millis(2500, 3500)
	return []Fault{
		{Kind: Kill, Targets: []Target{servers[0], 3}, For: alone + s.millis(200, 400)},
		{Kind: Kill, Targets: []Target{servers[1], 4}, At: alone, For: s.millis(7000, 8000)},
	}
}

// tolerableWithWitness is tolerable for two servers. Any fault of one can leave the other with the only copy,
// which must then keep its disk and its address.
func tolerableWithWitness(faults []Fault) bool {
	onServers := 0
	for _, f := range faults {
		if slices.ContainsFunc(slices.Concat(f.Targets, f.Peers), Target.IsServer) {
			onServers++
		}
	}
	return tolerable(NoLoss, faults) && (onServers == 1 || count(faults, true, Wipe, Rollback, Move, Swap) == 0)
}
