package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
)

const (
	// peerCleanup is the default time after which sentinels drop a dead peer, provided that at least
	// minSentinels remain.
	peerCleanup  = time.Minute
	minSentinels = 3
)

// checkSupervisors checks the sentinels that run the Redis Cluster's failovers. It reports those that
// no node has heard from recently, and the loss of their majority.
func (ck *clusterChecker) checkSupervisors() {
	heard := map[string]info.Supervisor{}
	masters, confirmed := 0, false
	for i := range ck.c.Nodes {
		n := &ck.c.Nodes[i]
		s := &n.Info.Supervision
		if n.Info.Supervised && len(n.Slots) > 0 {
			masters++
			confirmed = confirmed || s.Confirmed || !s.Known
		}
		for _, h := range s.Sentinels {
			if old, ok := heard[h.Addr]; !ok || h.Age < old.Age {
				heard[h.Addr] = h
			}
		}
	}
	if masters > 0 && !confirmed {
		ck.report(KindSentinelsDown, "", "No sentinel has confirmed a master recently: a majority of the supervising sentinels is down or unreachable.").
			impact("No master can be failed over, and no slot can migrate.").
			instruct("Restart them. If they are permanently lost", "vedette cluster free "+ck.c.Via)
	}
	alive := 0
	for _, h := range heard {
		if !h.Silent() {
			alive++
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(heard)) {
		if h := heard[addr]; h.Silent() && (alive < minSentinels || h.Age < peerCleanup) {
			ck.report(KindSentinelUnresponsive, addr, fmt.Sprintf("No node has heard from the sentinel %s for %s.", addr, human.Duration(h.Age))).
				impact(fmt.Sprintf("Sentinels still active: %d.", alive)).advise("Restart or replace it.")
		}
	}
}
