package schedule

import (
	"math/rand/v2"
	"time"
)

// Proxies is the number of proxies in mode Proxy. They share the hosts of the first sentinels.
const Proxies = 2

const faultsPerProxyWorld = 20

// generateProxy returns one round of consecutive faults, most of which cause a failover. A fault's At
// is relative to the end of the previous one, and its targets refer to the roles at that time.
func generateProxy(seed uint64, filter Filter) Plan {
	s := source{Rand: rand.New(rand.NewPCG(seed, 3))}
	p := Plan{Seed: seed, Mode: Proxy, Persistence: AOFAlways, NoLoss: true, ShortTimers: seed%2 == 0}
	downAfter, _ := p.Timers()
	var faults []Fault
	for draws := 0; len(faults) < faultsPerProxyWorld && draws < maxDraws; draws++ {
		if f := s.proxyFault(downAfter); filter.allows(f.Kind, f.Targets[0]) {
			faults = append(faults, f)
		}
	}
	p.Rounds = []Round{{Faults: faults}}
	return p
}

func (s source) proxyFault(downAfter time.Duration) Fault {
	kinds := []Kind{Kill, Pause, Partition, Planned, Term}
	f := Fault{Kind: kinds[s.IntN(len(kinds))], Targets: []Target{Master}, At: s.millis(20, 60), For: s.millis(800, 1600)}
	if s.oneIn(12) {
		f.Kind, f.Targets[0] = Restart, []Target{Master, Master, 1, 3}[s.IntN(4)]
	}
	f.Early = f.Kind != Planned && s.oneIn(6)
	switch f.Kind {
	case Planned:
		f.For = 0
	case Restart, Term:
		f.Graceful, f.For = f.Kind == Term, s.millis(50, 500)
	case Pause:
		f.For += downAfter
	case Partition:
		f.For += downAfter
		// Half of the time, host 3, which runs a sentinel and a proxy, stays on the master's side.
		if f.Peers = []Target{3, 1, 2, 4, 5}; s.oneIn(2) {
			f.Targets, f.Peers = []Target{Master, 3}, f.Peers[1:]
			f.For += s.millis(500, 1500) // the majority may have to elect a Raft leader first
		}
	}
	return f
}
