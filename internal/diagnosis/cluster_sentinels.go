package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

const (
	// Sentinels drop a dead peer after a minute by default, if minSentinels remain.
	peerCleanup  = time.Minute
	minSentinels = 3
)

// supervisors reports the sentinels that no node hears, and the lack of a majority.
func (j *clusterJudge) supervisors() {
	heard := map[string]info.Supervisor{}
	masters, confirmed := 0, false
	for i := range j.c.Nodes {
		n := &j.c.Nodes[i]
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
		j.say("sentinels-down", "", "No sentinel has confirmed a master recently: a majority of the supervising sentinels is down or unreachable.").
			so("No master can be failed over, and no slot can migrate.").
			help("Restart them. If they are permanently lost", "vedette cluster free "+j.c.Via)
	}
	alive := 0
	for _, h := range heard {
		if !h.Silent() {
			alive++
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(heard)) {
		if h := heard[addr]; h.Silent() && (alive < minSentinels || h.Age < peerCleanup) {
			j.say("sentinel-silent", addr, fmt.Sprintf("No node has heard from the sentinel %s for %s.", addr, Span(h.Age))).
				so(fmt.Sprintf("Sentinels still heard: %d.", alive)).help("Restart it, or install another one.")
		}
	}
}
