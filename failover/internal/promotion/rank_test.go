package promotion

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/info"
)

func compareReplicas(a, b *monitor.Server) int { return newTestJudge().compare(Request{}, a, b) }

// Eligible replicas are ordered by priority, offset and run ID.
func TestSelectionOrder(t *testing.T) {
	for _, tt := range []struct {
		name          string
		first, second func(*monitor.Server)
	}{
		{"lower priority first", func(n *monitor.Server) { n.Info.Priority, n.Info.Offset = 10, 1 }, nil},
		{"working disk first", nil, func(n *monitor.Server) { n.Info.DiskError, n.Info.Priority, n.Info.Offset = true, 10, 2000 }},
		{"no skipped commands outranks a working disk", func(n *monitor.Server) { n.Info.DiskError = true }, func(n *monitor.Server) { n.Info.Skipped = 1 }},
		{"larger offset first", func(n *monitor.Server) { n.Info.Offset, n.RunID = 1001, "z" }, nil},
		{"smaller run id first", func(n *monitor.Server) { n.RunID = "a" }, nil},
		{"run ID is case-insensitive", func(n *monitor.Server) { n.RunID = "A" }, nil},
		{"missing run id last", nil, func(n *monitor.Server) { n.RunID = "" }},
		{"else by address", nil, nil},
	} {
		a, b := healthyReplica(addr1, tt.first), healthyReplica(addr2, tt.second)
		for _, nodes := range [][]*monitor.Server{{a, b}, {b, a}} {
			slices.SortFunc(nodes, compareReplicas)
			if nodes[0] != a {
				t.Errorf("%s: %s first", tt.name, nodes[0].ID.Addr)
			}
		}
	}
}

// A replica that applied every replicated command is preferred to one that skipped some, regardless of
// priority and offset.
func TestIntactReplicaPreferred(t *testing.T) {
	intact := &monitor.Server{Info: info.Server{Priority: 100, Offset: 10}}
	diverged := &monitor.Server{Info: info.Server{Priority: 1, Offset: 20, Skipped: 3}}
	worse := &monitor.Server{Info: info.Server{Priority: 1, Offset: 10, Skipped: 1}}
	if compareReplicas(intact, diverged) >= 0 {
		t.Error("a replica that skipped commands is preferred")
	}
	if compareReplicas(diverged, worse) >= 0 {
		t.Error("diverged replicas are not ordered by offset")
	}
}

// Complete search indexes decide between replicas with the same data, and never outweigh newer data.
func TestIndexedReplicaPreferred(t *testing.T) {
	indexed := &monitor.Server{RunID: "b", Info: info.Server{Priority: 100, Offset: 10}}
	if compareReplicas(indexed, &monitor.Server{RunID: "a", Info: info.Server{Priority: 100, Offset: 10, Indexing: true}}) >= 0 {
		t.Error("a replica that is still indexing is preferred")
	}
	if compareReplicas(indexed, &monitor.Server{RunID: "c", Info: info.Server{Priority: 100, Offset: 11, Indexing: true}}) <= 0 {
		t.Error("older data is preferred for its indexes")
	}
}
