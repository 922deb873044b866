package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The accidents of a badly behaved client. They are for mode Accidents only.
const (
	EndlessScript Kind = "endless-script" // it writes first, and is retried unchanged
	PoisonJob     Kind = "poison-job"     // the same, but each retry has a new ID
	EndlessRead   Kind = "endless-read"   // a script that can be killed
	SlowCommand   Kind = "slow-command"   // a command that runs for hours, and cannot be interrupted

	DeafSubscribers   Kind = "deaf-subscribers" // they stop reading while messages are published
	UnreadPipeline    Kind = "unread-pipeline"  // its replies are many times maxmemory
	LeakedConnections Kind = "leaked-connections"
)

// The limits of the servers in mode Accidents, which one client can exhaust in seconds.
const AccidentMaxMemory, AccidentMaxClients = 128 << 20, 300

func blockingKinds() []Kind { return []Kind{EndlessScript, PoisonJob, EndlessRead, SlowCommand} }

func accidentKinds() []Kind {
	return append(blockingKinds(), DeafSubscribers, UnreadPipeline, LeakedConnections)
}

// IsAccident reports whether k is the accident of a client.
func (k Kind) IsAccident() bool { return slices.Contains(accidentKinds(), k) }

// BlocksServer reports whether k is a request that blocks its server.
func (k Kind) BlocksServer() bool { return slices.Contains(blockingKinds(), k) }

// generateAccidents returns each accident once, in random order. Crashes and planned failovers in between make
// refusals outlast their servers.
func generateAccidents(seed uint64, filter Filter) Plan {
	s := source{Rand: rand.New(rand.NewPCG(seed, 6))}
	faults := []Fault{s.proxyFault(singleFault{Restart, Master}), s.proxyFault(singleFault{Planned, Master})}
	for _, kind := range accidentKinds() {
		f := Fault{Kind: kind, Targets: []Target{Master}, At: s.millis(20, 60)}
		if !kind.BlocksServer() {
			f.For = 3 * time.Second
		}
		faults = append(faults, f)
	}
	s.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	faults = slices.DeleteFunc(faults, func(f Fault) bool { return !filter.allows(f.Kind, Master) })
	return Plan{Seed: seed, Mode: Accidents, Persistence: AOFAlways, NoLoss: true, Rounds: []Round{{Faults: faults}}}
}
