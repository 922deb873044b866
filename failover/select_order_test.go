package failover

import "testing"

// A replica that applied every replicated command is preferred to one that skipped some, regardless of
// priority and offset.
func TestIntactReplicaPreferred(t *testing.T) {
	intact := &node{info: Info{Priority: 100, Offset: 10}}
	diverged := &node{info: Info{Priority: 1, Offset: 20, Skipped: 3}}
	worse := &node{info: Info{Priority: 1, Offset: 10, Skipped: 1}}
	if compareReplicas(intact, diverged) >= 0 {
		t.Error("a replica that skipped commands is preferred")
	}
	if compareReplicas(diverged, worse) >= 0 {
		t.Error("diverged replicas are not ordered by offset")
	}
}

// Complete search indexes decide between replicas with the same data, and never outweigh newer data.
func TestIndexedReplicaPreferred(t *testing.T) {
	indexed := &node{runID: "b", info: Info{Priority: 100, Offset: 10}}
	if compareReplicas(indexed, &node{runID: "a", info: Info{Priority: 100, Offset: 10, Indexing: true}}) >= 0 {
		t.Error("a replica that is still indexing is preferred")
	}
	if compareReplicas(indexed, &node{runID: "c", info: Info{Priority: 100, Offset: 11, Indexing: true}}) <= 0 {
		t.Error("older data is preferred for its indexes")
	}
}
