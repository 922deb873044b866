package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Proxies is the number of proxies in mode Proxy. They share the hosts of the first sentinels.
const Proxies = 2

// SilentWait is how long the reference deployment waits for a silent master, unless it has backed off.
const SilentWait = 500 * time.Millisecond

const faultsPerProxyWorld = 20

// OlderNodes returns the names of the processes that run the older version in mode Proxy, if there is one. With
// two older servers, the master alternates between the versions.
func OlderNodes(seed uint64) []string {
	return map[uint64][]string{0: {"server0", "server1"}, 4: {"proxy1"}}[seed%8]
}

// A singleFault is a kind of fault and the role of its first target.
type singleFault struct {
	kind   Kind
	target Target
}

// masterFaults lists the faults that replace the master quickly.
func masterFaults() []singleFault {
	return []singleFault{{Kill, Master}, {Pause, Master}, {Partition, Master}, {Planned, Master}, {Term, Master}}
}

// openings returns the first faults of the even and of the odd seeds. Together they cover every guarantee,
// so that a sample of two seeds does.
func openings() [2][]singleFault {
	return [2][]singleFault{
		{{Kill, Master}, {Pause, Master}, {Planned, Master}, {HungDisk, 1}, {Stall, 1}, {Link, Master}, {FullDisk, Master}},
		{{Term, Master}, {Partition, Master}, {HungDisk, Master}, {SlowFsync, 1}, {Forget, Master}, {Pause, 1}, {Link, 3}},
	}
}

// generateProxy returns one round of consecutive faults, most of which cause a failover. A fault's At
// is relative to the end of the previous one, and its targets refer to the roles at that time.
func generateProxy(seed uint64, filter Filter) Plan {
	s := source{Rand: rand.New(rand.NewPCG(seed, 3))}
	opening := openings()[seed%2]
	s.Shuffle(len(opening), func(i, j int) { opening[i], opening[j] = opening[j], opening[i] })
	all := slices.Concat(openings()[0], openings()[1], []singleFault{{Restart, Master}, {Restart, Master}, {Restart, 1}, {Restart, 3}, {BreakTunnels, Master}})
	var faults []Fault
	for draws := 0; len(faults) < faultsPerProxyWorld && draws < maxDraws; draws++ {
		var f Fault
		switch {
		case draws < len(opening):
			f = s.proxyFault(opening[draws])
		case s.oneIn(3):
			f = s.proxyFault(all[s.IntN(len(all))])
		default:
			f = s.proxyFault(masterFaults()[s.IntN(len(masterFaults()))])
			f.Early = f.Kind != Planned && s.oneIn(5)
		}
		if f.BreakAt == 0 && len(faults)%3 == 1 && filter.allows(BreakTunnels, Master) {
			f.BreakAt = s.millis(1, 200) // shortly before the fault, or during the failover
		}
		if filter.allows(f.Kind, f.Targets[0]) {
			faults = append(faults, f)
		}
	}
	faults = withLinkFaults(faults, seed, filter)
	return Plan{Seed: seed, Mode: Proxy, Persistence: AOFAlways, NoLoss: true, LeaseReads: seed%4 == 3, Rounds: []Round{{Faults: faults}}}
}

// proxyFault returns a fault. Unless it is a quick restart, it outlasts the limit on its pause, so that healing
// cannot end the pause in time.
func (s source) proxyFault(single singleFault) Fault {
	f := Fault{Kind: single.kind, Targets: []Target{single.target}, At: s.millis(20, 60), For: s.millis(1500, 2100)}
	switch f.Kind {
	case Planned:
		f.For = 0
	case BreakTunnels:
		f.BreakAt, f.For = f.At, 0
	case Restart, Term:
		f.Graceful, f.For = f.Kind == Term, s.millis(50, 500)
	case Partition:
		// Half of the time, host 3, which runs a sentinel and a proxy, stays on the master's side.
		if f.Peers = []Target{3, 1, 2, 4, 5}; s.oneIn(2) {
			f.Targets, f.Peers = []Target{Master, 3}, f.Peers[1:]
		}
	case Link:
		f.Peers = []Target{1, 5} // the other two sentinels share their hosts with the proxies
		if single.target != Master {
			f.Peers = []Target{Master}
		}
	case FullDisk:
		f.For += time.Second
	case HungDisk:
		if f.For += time.Second; single.target == Master {
			f.For += time.Second
			f.FsyncDelay = stutter * time.Duration(s.IntN(2))
		}
	case SlowFsync:
		f.FsyncDelay = s.millis(100, 300)
	case Forget:
		f.Targets = []Target{Master, 1, 2, 3, 4, 5}
		f.Peers = f.Targets
	}
	return f
}
