package failover

import (
	"reflect"
	"testing"
)

// A cluster is taken over, one of its shards fails over, and it is given back: each choice of a master has
// an epoch above all before it, and the nodes stay known until they are free.
func TestApplyCluster(t *testing.T) {
	l := newLedger()
	begin := ClusterBegin{Name: "m", Change: 3}
	parts := []Part{{Addr: addr1, Slots: "0-99", Replicas: []Addr{addr2}}, {Addr: addr3, Slots: "100-16383"}}
	epoch := func(shard string, given uint64) {
		t.Helper()
		if s := l.Master(shard).Shard; s.Epoch != 3*changeEpochs+given*givenEpochs {
			t.Errorf("%s has epoch %d:%d, want 3:%d", shard, s.Epoch/changeEpochs, s.Epoch%changeEpochs/givenEpochs, given)
		}
	}
	claim := func() Stand {
		t.Helper()
		m := l.Master("m/1")
		want(t, "claim", l.do(Claim{Name: "m/1", Addr: m.Addr, ConfigEpoch: m.ConfigEpoch, Claimant: "s1"}), "")
		want(t, "select", l.do(Select{Stand: m.Claim.Stand("m/1"), Pick: m.Replicas[0].Addr}), "")
		return m.Claim.Stand("m/1")
	}
	want(t, "an even change", l.do(ClusterBegin{Name: "m", Change: 2}), BadValue)
	want(t, "a map before the change", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), Outdated)
	want(t, "begin", l.do(begin), "")
	want(t, "begin again", l.do(begin), Outdated)
	want(t, "remove", l.do(Remove{Name: "m"}), BadValue)
	want(t, "a map of another change", l.do(ClusterMap{Name: "m", Change: 5, Parts: parts}), Outdated)
	want(t, "map", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), "")
	want(t, "a sentinel joins whose file names the cluster", l.do(Merge{Masters: []Master{{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}}}), "")
	if names := l.Names(); !reflect.DeepEqual(names, []string{"m/1", "m/2"}) {
		t.Fatalf("the shards are %v", names)
	}
	want(t, "a former leader gives up", l.do(ClusterEnd{Name: "m", Change: 3, GivesUp: true}), Outdated)
	epoch("m/1", 1)
	epoch("m/2", 2)
	want(t, "remove a shard", l.do(Remove{Name: "m/1"}), BadValue)
	want(t, "adopt", l.do(Adopt{Name: "m/1", Old: addr1, Addr: addr2, Why: "foreign"}), BadValue)

	want(t, "switch", l.do(Switch{Stand: claim()}), "") // 3
	epoch("m/1", 3)
	want(t, "end", l.do(End{Stand: l.Master("m/1").Claim.Stand("m/1")}), "")
	want(t, "abort", l.do(Abort{Stand: claim(), Why: "slave-timeout"}), "") // 4, and its target may lead by now
	epoch("m/1", 5)
	want(t, "reset", l.do(Reset{Name: "m/2"}), "")
	epoch("m/2", 2)

	want(t, "end of another change", l.do(ClusterEnd{Name: "m", Change: 1}), Outdated)
	want(t, "end", l.do(ClusterEnd{Name: "m", Change: 3}), "")
	want(t, "end again", l.do(ClusterEnd{Name: "m", Change: 3}), Outdated)
	c := l.Redis("m")
	if len(l.Masters) > 0 || !c.Ending() || len(c.Parts) != 2 || c.Parts[0].Addr != addr2 || !reflect.DeepEqual(c.Nodes, []Addr{addr1, addr2, addr3}) {
		t.Fatalf("after the end: %v %+v", l.Names(), c)
	}
	want(t, "monitor", l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}), "")
	want(t, "begin before all are free", l.do(ClusterBegin{Name: "m", Change: 5}), Outdated)
	want(t, "freed", l.do(ClusterFreed{Name: "m", Change: 4, Nodes: []Addr{addr1, addr2}}), "")
	want(t, "the last is freed", l.do(ClusterFreed{Name: "m", Change: 4, Nodes: []Addr{addr3}}), "")
	want(t, "begin again", l.do(ClusterBegin{Name: "m", Change: 5}), "")
	want(t, "give up before the map", l.do(ClusterEnd{Name: "m", Change: 5, GivesUp: true}), "")
}

// Two monitored masters are nodes of one cluster: it is led under the name that came first.
func TestClusterHasOneName(t *testing.T) {
	l := newLedger()
	want(t, "monitor", l.do(Monitor{Name: "other", Addr: addr3, Settings: DefaultSettings(2)}), "")
	second := ClusterBegin{Name: "other", Change: 1, Masters: []Addr{addr3, addr1}}
	want(t, "begin", l.do(ClusterBegin{Name: "m", Change: 1, Masters: []Addr{addr1, addr3}}), "")
	want(t, "while it is taken over", l.do(second), DuplicateMaster)
	want(t, "map", l.do(ClusterMap{Name: "m", Change: 1, Parts: []Part{{Addr: addr1, Slots: "0-99"}, {Addr: addr3, Slots: "100-16383"}}}), "")
	second.Change = 3
	want(t, "while it is led", l.do(second), DuplicateMaster)
	want(t, "end", l.do(ClusterEnd{Name: "m", Change: 1}), "")
	want(t, "when it is given back", l.do(second), "")
	want(t, "monitor", l.do(Monitor{Name: "m", Addr: addr2, Settings: DefaultSettings(2)}), "")
	want(t, "freed", l.do(ClusterFreed{Name: "m", Change: 2, Nodes: []Addr{addr1, addr3}}), "")
	want(t, "another cluster", l.do(ClusterBegin{Name: "m", Change: 1, Masters: []Addr{addr2}}), "")
}
