package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Supervision is what a cluster node reports of the sentinels that supervise it.
type Supervision struct {
	Known     bool // false for an unsupervised node, and for older versions
	Confirmed bool // it is a master, and a majority of sentinels has confirmed that recently
	Sentinels []HeardSentinel
}

// HeardSentinel is a sentinel that has published a hello message on a node.
type HeardSentinel struct {
	Addr string
	Age  time.Duration // of its last hello
}

const (
	// helloTimeout is five times the period of hello messages.
	helloTimeout = 10 * time.Second
	// Sentinels drop a dead peer after a minute by default, if minSentinels remain.
	peerCleanup  = time.Minute
	minSentinels = 3
)

// Silent reports whether the sentinel has stopped publishing.
func (s HeardSentinel) Silent() bool { return s.Age >= helloTimeout }

func (s *Supervision) read(f info.Field) {
	switch {
	case f.Name == "cluster_confirmed":
		s.Known, s.Confirmed = true, f.Value == "1"
	case f.Numbered("cluster_sentinel"):
		pairs := info.Pairs(f.Value)
		s.Sentinels = append(s.Sentinels, HeardSentinel{pairs["addr"], time.Duration(number(pairs["last_hello_ms"])) * time.Millisecond})
	}
}

// supervisors reports the sentinels that no node hears, and the lack of a majority.
func (j *clusterJudge) supervisors() {
	heard := map[string]HeardSentinel{}
	masters, confirmed := 0, false
	for i := range j.c.Nodes {
		n := &j.c.Nodes[i]
		s := &n.Info.Supervision
		if n.Info.Led && len(n.Slots) > 0 {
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
