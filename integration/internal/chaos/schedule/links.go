package schedule

import (
	"slices"
	"time"
)

// The kinds of faults that degrade links while a large value is written. They are for mode Proxy only.
const (
	SlowLink  Kind = "slow-link"  // limits the rate of all traffic to the target
	LossyLink Kind = "lossy-link" // loses packets between Targets and Peers
	BlackHole Kind = "black-hole" // loses all large packets between Targets and Peers
)

const linkFaultsPerWorld = 2

func linkKinds() []Kind { return []Kind{SlowLink, LossyLink, BlackHole} }

// DegradesLinks reports whether k is one of those kinds.
func (k Kind) DegradesLinks() bool { return slices.Contains(linkKinds(), k) }

// withLinkFaults inserts a seed's degraded links after its opening. Only one is the master's, because the sentinels
// back off after that.
func withLinkFaults(faults []Fault, seed uint64, filter Filter) []Fault {
	const at, lasts = 40 * time.Millisecond, 4 * time.Second
	fault := func(k Kind, target Target, peers ...Target) Fault {
		return Fault{Kind: k, Targets: []Target{target}, Peers: peers, At: at, For: lasts}
	}
	added := [2][]Fault{
		{fault(BlackHole, Master, 1, 2, 3, 4, 5), fault(LossyLink, 1, Master)},
		{fault(SlowLink, 1), fault(LossyLink, Master, 1, 2, 3, 4, 5)},
	}[seed%2]
	added = slices.DeleteFunc(added, func(f Fault) bool { return !filter.allows(f.Kind, f.Targets[0]) })
	return slices.Insert(faults, min(len(openings()[seed%2]), len(faults)), added...)
}
