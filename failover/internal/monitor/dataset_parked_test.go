package monitor

import (
	"testing"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// The Raft log may describe a set as empty, although its first writes have been acknowledged.
func TestAnyDataIsNewerThanAnEmptyParkedServer(t *testing.T) {
	empty := Data{Dataset: lineage.Dataset{Chain: lineage.Root("a"), Empty: true}, parked: true}
	loaded := Data{Dataset: lineage.Dataset{Chain: lineage.Root("b")}, Keys: 100, Anonymous: true, parked: true}
	for _, recordedEmpty := range []bool{false, true} {
		rs := &ReplicaSet{Agreed: state.Master{Lineage: &state.Lineage{Chain: lineage.Root("c"), Positions: state.Positions{Empty: recordedEmpty}}}}
		if !rs.Newer(loaded, empty) {
			t.Errorf("the empty server wins; recorded as empty: %v", recordedEmpty)
		}
	}
}
