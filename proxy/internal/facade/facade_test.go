package facade

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/slot"
)

// Through any port, CLUSTER NODES has one node that is myself, and leads to each shard through at most one master.
func TestEachShardIsListedOnce(t *testing.T) {
	const ports = 6
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := &Cluster{Name: "o", EntryPort: 6380, FirstPort: 6401}
		for n := 1; n <= ports; n++ {
			if r.IntN(2) == 0 {
				c.Map.Shards = append(c.Map.Shards, slot.Shard{Number: n, Slots: []slot.Range{{First: n, Last: n}}})
			}
		}
		v := View{Cluster: c, Host: "proxy", Own: r.IntN(ports + 1), Upstream: 1 + r.IntN(ports)}
		if c.Map.Shard(v.Own) != nil {
			v.Upstream = v.Own
		}
		var reached []int
		for _, n := range v.nodes() {
			if n.Number == v.Own {
				n.Number = v.Upstream
			}
			reached = append(reached, n.Number)
		}
		slices.Sort(reached)
		if text := v.nodeLines(); strings.Count(text, "myself") != 1 || len(slices.Compact(slices.Clone(reached))) != len(reached) {
			t.Fatalf("seed %d: port %d with the shard %d leads to the shards %v:\n%s", seed, v.Own, v.Upstream, reached, text)
		}
	}
}
