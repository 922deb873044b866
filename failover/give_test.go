package failover

import "testing"

// ledgerOfTwoShards has m/1 with the slots up to 99, and m/2 with the others.
func ledgerOfTwoShards(t *testing.T) *ledger {
	t.Helper()
	l := newLedger()
	parts := []Part{{Addr: addr1, Slots: "0-99", Replicas: []Addr{addr2}}, {Addr: addr3, Slots: "100-16383"}}
	want(t, "begin", l.do(ClusterBegin{Name: "m", Change: 3}), "")
	if l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}); l.Master("m") == nil {
		t.Fatal("no master")
	}
	want(t, "map", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), "")
	return l
}

// Two shards that give slots to each other do not wait for each other to be told.
func TestGiveBack(t *testing.T) {
	l := ledgerOfTwoShards(t)
	for _, from := range []string{"m/1", "m/2", "m/1"} {
		to := map[string]string{"m/1": "m/2", "m/2": "m/1"}[from]
		source, target := l.Master(from), l.Master(to)
		want(t, from, l.do(ClusterGive{Name: from, Epoch: source.Shard.Epoch, To: target.Addr, Led: target.Shard.Epoch, Slots: "7"}), "")
		if one, other := l.Master(from).Shard.Successor, l.Master(to).Shard.Successor; one != to || other != "" {
			t.Errorf("%s waits for %q, and %s for %q", from, one, to, other)
		}
	}
}

// Slots go to another shard if both are led as the source knows it. The source gets a newer epoch in any
// case, so a request that comes late or twice changes nothing.
func TestApplyGive(t *testing.T) {
	l := ledgerOfTwoShards(t)
	epoch := func(given uint64) uint64 { return 3*changeEpochs + given*givenEpochs }
	step := func(what string, b ClusterGive, reason Reason, one, two string, epochs ...uint64) {
		t.Helper()
		want(t, what, l.do(b), reason)
		for i, m := range []*Master{l.Master("m/1"), l.Master("m/2")} {
			if slots := []string{one, two}[i]; m.Shard.Slots != slots || m.Shard.Epoch != epoch(epochs[i]) {
				t.Errorf("%s: %s has %q in epoch %d, want %q in %d", what, m.Name, m.Shard.Slots, m.Shard.Epoch%changeEpochs/givenEpochs, slots, epochs[i])
			}
		}
	}
	give := ClusterGive{Name: "m/1", Epoch: epoch(1), To: addr3, Led: epoch(2), Slots: "0-9,20"}
	step("give", give, "", "10-19,21-99", "0-9,20,100-16383", 4, 3)
	if successor := l.Master("m/1").Shard.Successor; successor != "m/2" {
		t.Errorf("the successor is %q", successor)
	}
	step("again", give, Outdated, "10-19,21-99", "0-9,20,100-16383", 4, 3)
	step("the target was replaced", ClusterGive{Name: "m/1", Epoch: epoch(4), To: addr3, Led: epoch(2), Slots: "10"}, "", "10-19,21-99", "0-9,20,100-16383", 5, 3)
	step("what is not there", ClusterGive{Name: "m/1", Epoch: epoch(5), To: addr3, Led: epoch(3), Slots: "9-10"}, "", "10-19,21-99", "0-9,20,100-16383", 6, 3)
	step("no slots", ClusterGive{Name: "m/1", Epoch: epoch(6), To: addr3}, "", "10-19,21-99", "0-9,20,100-16383", 7, 3)
	m := l.Master("m/2")
	want(t, "claim", l.do(Claim{Name: "m/2", Addr: m.Addr, ConfigEpoch: m.ConfigEpoch, Claimant: "s1"}), "")
	step("while the target may be replaced", ClusterGive{Name: "m/1", Epoch: epoch(7), To: addr3, Led: epoch(3), Slots: "10"}, "", "10-19,21-99", "0-9,20,100-16383", 8, 3)
	step("while the source may be", ClusterGive{Name: "m/2", Epoch: epoch(3)}, Claimed, "10-19,21-99", "0-9,20,100-16383", 8, 3)
	want(t, "abort", l.do(Abort{Stand: m.Claim.Stand("m/2"), Why: "x"}), "")

	newcomer := Addr{Host: "10.0.0.9", Port: 6379}
	step("a new master", ClusterGive{Name: "m/1", Epoch: epoch(8), To: newcomer}, "", "10-19,21-99", "0-9,20,100-16383", 10, 3)
	step("a replica", ClusterGive{Name: "m/1", Epoch: epoch(10), To: addr2}, "", "10-19,21-99", "0-9,20,100-16383", 11, 3)
	third := l.Master("m/3")
	if third == nil || third.Addr != newcomer || third.Shard.Slots != "" || third.Shard.Epoch != epoch(9) || l.Master("m/4") != nil {
		t.Fatalf("the shards are %v", l.Names())
	}
	step("all of them", ClusterGive{Name: "m/1", Epoch: epoch(11), To: newcomer, Led: epoch(9), Slots: "10-19,21-99"}, "", "", "0-9,20,100-16383", 13, 3)
	want(t, "remove a shard with slots", l.do(Remove{Name: "m/3"}), BadValue)
	want(t, "remove one without", l.do(Remove{Name: "m/1"}), "")
}

// Slots do not leave no-loss operation by moving to a new master.
func TestNewShardInheritsNoLoss(t *testing.T) {
	l := ledgerOfTwoShards(t)
	want(t, "set", l.do(Set{Name: "m/1", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}}), "")
	want(t, "give", l.do(ClusterGive{Name: "m/1", Epoch: l.Master("m/1").Shard.Epoch, To: Addr{Host: "10.0.0.9", Port: 6379}}), "")
	if m := l.Master("m/3"); m.noLossState(false) != "starting" || m.Safety == nil {
		t.Errorf("the new shard is %+v", m)
	}
}

// A replica may leave at any time, a master only without slots.
func TestApplyLeave(t *testing.T) {
	l := ledgerOfTwoShards(t)
	want(t, "a replica", l.do(ClusterLeave{Name: "m/1", Addr: addr2}), "")
	if replicas := l.Master("m/1").Replicas; len(replicas) != 0 {
		t.Errorf("the replicas are %v", replicas)
	}
	want(t, "a master with slots", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), Outdated)
	want(t, "give", l.do(ClusterGive{Name: "m/1", Epoch: l.Master("m/1").Shard.Epoch, To: addr3, Led: l.Master("m/2").Shard.Epoch, Slots: "0-99"}), "")
	want(t, "a master without", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), "")
	want(t, "again", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), NoSuchMaster)
}
