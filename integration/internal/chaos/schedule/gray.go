package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// stutter is an fsync latency that makes a server move fsync off its event loop. It then still replies to
// PING when the disk hangs.
const stutter = 50 * time.Millisecond

// grayKinds lists the kinds of faults that only the gray round and mode Proxy have.
func grayKinds() []Kind { return []Kind{HungDisk, Forget} }

// WithGrayRound appends a round of overlapping faults during which every process keeps running: a disk hangs,
// another is slow, and a firewall forgets connections. The round has a random source of its own, so the
// other rounds of a seed do not depend on it.
func (p Plan) WithGrayRound(filter Filter) Plan {
	if p.Mode != Default && p.Mode != NoLoss && p.Mode != Witness {
		return p
	}
	s := source{Rand: rand.New(rand.NewPCG(p.Seed, 5)), servers: p.Mode.SetServers(), sentinels: []Target{3, 4, 5}}
	hung := []Target{Master, Master, 1, 3}[s.IntN(4)]
	slow := s.servers[len(s.servers)-1]
	if slow == hung {
		slow = Master
	}
	near, far := s.sides(s.shuffled(s.nodes())[0])
	faults := slices.DeleteFunc([]Fault{
		{Kind: HungDisk, Targets: []Target{hung}, For: s.millis(3000, 7000), FsyncDelay: stutter * time.Duration(s.IntN(2))},
		{Kind: SlowFsync, Targets: []Target{slow}, At: s.millis(0, 1000), For: s.millis(2000, 6000), FsyncDelay: s.millis(100, 300)},
		{Kind: Forget, Targets: near, Peers: far, At: s.millis(1000, 3000), For: s.millis(2000, 4000)},
	}, func(f Fault) bool { return !filter.allows(f.Kind, f.Targets[0]) })
	if slices.ContainsFunc(faults, func(f Fault) bool { return slices.Contains(grayKinds(), f.Kind) }) {
		p.Rounds = append(slices.DeleteFunc(slices.Clone(p.Rounds), func(r Round) bool { return len(r.Faults) == 0 }), Round{Faults: faults})
	}
	return p
}
