package state

import (
	"reflect"
	"testing"
)

// Covers the start of a Redis Cluster's supervision, a failover, and the end of supervision. Shard
// epochs increase strictly, and nodes are tracked until they confirm the end.
func TestApplyCluster(t *testing.T) {
	l := newTestLog()
	begin := ClusterBegin{Name: "m", Change: 3}
	parts := []Part{{Addr: addr1, Slots: "0-99", Replicas: []Addr{addr2}}, {Addr: addr3, Slots: "100-16383"}}
	epoch := func(shard string, given uint64) {
		t.Helper()
		if s := l.Master(shard).Shard; s.Epoch != 3*EpochsPerChange+given*EpochsPerAssignment {
			t.Errorf("%s has epoch %d:%d, want 3:%d", shard, s.Epoch/EpochsPerChange, s.Epoch%EpochsPerChange/EpochsPerAssignment, given)
		}
	}
	claim := func() Precondition {
		t.Helper()
		m := l.Master("m/1")
		wantReason(t, "claim", l.do(Claim{Name: "m/1", Addr: m.Addr, ConfigEpoch: m.ConfigEpoch, Claimant: "s1"}), "")
		wantReason(t, "select", l.do(Select{Stand: m.Claim.Precondition("m/1"), Pick: m.Replicas[0].Addr}), "")
		return m.Claim.Precondition("m/1")
	}
	wantReason(t, "even change number", l.do(ClusterBegin{Name: "m", Change: 2}), BadValue)
	wantReason(t, "map before begin", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), Outdated)
	wantReason(t, "begin", l.do(begin), "")
	wantReason(t, "begin again", l.do(begin), Outdated)
	wantReason(t, "remove", l.do(Remove{Name: "m"}), BadValue)
	wantReason(t, "map with the wrong change number", l.do(ClusterMap{Name: "m", Change: 5, Parts: parts}), Outdated)
	wantReason(t, "map", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), "")
	wantReason(t, "a sentinel joins whose file names the cluster", l.do(Merge{Masters: []Master{{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}}}), "")
	if names := l.Names(); !reflect.DeepEqual(names, []string{"m/1", "m/2"}) {
		t.Fatalf("the shards are %v", names)
	}
	wantReason(t, "a former leader gives up", l.do(ClusterEnd{Name: "m", Change: 3, GivesUp: true}), Outdated)
	epoch("m/1", 1)
	epoch("m/2", 2)
	wantReason(t, "remove a shard", l.do(Remove{Name: "m/1"}), BadValue)
	wantReason(t, "adopt", l.do(Adopt{Name: "m/1", Old: addr1, Addr: addr2, Why: "foreign"}), BadValue)

	wantReason(t, "switch", l.do(Switch{Stand: claim()}), "") // assigns epoch 3
	epoch("m/1", 3)
	wantReason(t, "end", l.do(End{Stand: l.Master("m/1").Claim.Precondition("m/1")}), "")
	// The selected replica got epoch 4, so the abort must give the master a higher one.
	wantReason(t, "abort", l.do(Abort{Stand: claim(), Why: "slave-timeout"}), "")
	epoch("m/1", 5)
	wantReason(t, "reset", l.do(Reset{Name: "m/2"}), "")
	epoch("m/2", 2)

	wantReason(t, "end with the wrong change number", l.do(ClusterEnd{Name: "m", Change: 1}), Outdated)
	wantReason(t, "end", l.do(ClusterEnd{Name: "m", Change: 3}), "")
	wantReason(t, "end again", l.do(ClusterEnd{Name: "m", Change: 3}), Outdated)
	c := l.Redis("m")
	if len(l.Masters) > 0 || !c.Ending() || len(c.Parts) != 2 || c.Parts[0].Addr != addr2 || !reflect.DeepEqual(c.Nodes, []Addr{addr1, addr2, addr3}) {
		t.Fatalf("after the end: %v %+v", l.Names(), c)
	}
	wantReason(t, "monitor", l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}), "")
	wantReason(t, "begin before all nodes are released", l.do(ClusterBegin{Name: "m", Change: 5}), Outdated)
	wantReason(t, "freed", l.do(ClusterFreed{Name: "m", Change: 4, Nodes: []Addr{addr1, addr2}}), "")
	wantReason(t, "release the last node", l.do(ClusterFreed{Name: "m", Change: 4, Nodes: []Addr{addr3}}), "")
	wantReason(t, "begin again", l.do(ClusterBegin{Name: "m", Change: 5}), "")
	wantReason(t, "give up before the map", l.do(ClusterEnd{Name: "m", Change: 5, GivesUp: true}), "")
}

// If two monitored masters belong to one Redis Cluster, it is supervised under the first name.
func TestClusterHasOneName(t *testing.T) {
	l := newTestLog()
	wantReason(t, "monitor", l.do(Monitor{Name: "other", Addr: addr3, Settings: DefaultSettings(2)}), "")
	second := ClusterBegin{Name: "other", Change: 1, Masters: []Addr{addr3, addr1}}
	wantReason(t, "begin", l.do(ClusterBegin{Name: "m", Change: 1, Masters: []Addr{addr1, addr3}}), "")
	wantReason(t, "during the takeover", l.do(second), DuplicateMaster)
	wantReason(t, "map", l.do(ClusterMap{Name: "m", Change: 1, Parts: []Part{{Addr: addr1, Slots: "0-99"}, {Addr: addr3, Slots: "100-16383"}}}), "")
	second.Change = 3
	wantReason(t, "while supervised", l.do(second), DuplicateMaster)
	wantReason(t, "end", l.do(ClusterEnd{Name: "m", Change: 1}), "")
	wantReason(t, "during the release", l.do(second), "")
	wantReason(t, "monitor", l.do(Monitor{Name: "m", Addr: addr2, Settings: DefaultSettings(2)}), "")
	wantReason(t, "freed", l.do(ClusterFreed{Name: "m", Change: 2, Nodes: []Addr{addr1, addr3}}), "")
	wantReason(t, "another cluster", l.do(ClusterBegin{Name: "m", Change: 1, Masters: []Addr{addr2}}), "")
}
