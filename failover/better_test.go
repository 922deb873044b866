package failover

import "testing"

// A replica that has executed all that its master sent goes before one that has not,
// whatever their priorities and offsets are.
func TestWholeReplicasAreBetter(t *testing.T) {
	whole := &node{info: Info{Priority: 100, Offset: 10}}
	part := &node{info: Info{Priority: 1, Offset: 20, Skipped: 3}}
	worse := &node{info: Info{Priority: 1, Offset: 10, Skipped: 1}}
	if better(whole, part) >= 0 {
		t.Error("one that skipped commands is preferred")
	}
	if better(part, worse) >= 0 {
		t.Error("among those that skipped commands, the offset decides")
	}
}

// Complete search indexes decide between replicas with the same data, and never outweigh newer data.
func TestIndexedReplicasAreBetter(t *testing.T) {
	indexed := &node{runID: "b", info: Info{Priority: 100, Offset: 10}}
	if better(indexed, &node{runID: "a", info: Info{Priority: 100, Offset: 10, Indexing: true}}) >= 0 {
		t.Error("a replica that is still indexing is preferred")
	}
	if better(indexed, &node{runID: "c", info: Info{Priority: 100, Offset: 11, Indexing: true}}) <= 0 {
		t.Error("older data is preferred for its indexes")
	}
}
