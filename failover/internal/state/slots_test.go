package state

import "testing"

// newTwoShardLog returns a state in which m/1 owns slots 0-99 and m/2 owns the rest.
func newTwoShardLog(t *testing.T) *testLog {
	t.Helper()
	l := newTestLog()
	parts := []Part{{Addr: addr1, Slots: "0-99", Replicas: []Addr{addr2}}, {Addr: addr3, Slots: "100-16383"}}
	wantReason(t, "begin", l.do(ClusterBegin{Name: "m", Change: 3}), "")
	if l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}); l.Master("m") == nil {
		t.Fatal("no master")
	}
	wantReason(t, "map", l.do(ClusterMap{Name: "m", Change: 3, Parts: parts}), "")
	return l
}

// After a slot transfer, the source shard waits for the target to be notified. Two shards that transfer
// a slot back and forth must never both wait for each other.
func TestMutualSlotTransfer(t *testing.T) {
	l := newTwoShardLog(t)
	for _, from := range []string{"m/1", "m/2", "m/1"} {
		to := map[string]string{"m/1": "m/2", "m/2": "m/1"}[from]
		source, target := l.Master(from), l.Master(to)
		wantReason(t, from, l.do(TransferSlots{Name: from, Epoch: source.Shard.Epoch, To: target.Addr, Led: target.Shard.Epoch, Slots: "7"}), "")
		if one, other := l.Master(from).Shard.Successor, l.Master(to).Shard.Successor; one != to || other != "" {
			t.Errorf("%s waits for %q, and %s for %q", from, one, to, other)
		}
	}
}

// A slot transfer request applies only if it names the current epochs of the source and target shards.
// The source always gets a new epoch, so a late or duplicate request has no effect.
func TestApplyGive(t *testing.T) {
	l := newTwoShardLog(t)
	epoch := func(given uint64) uint64 { return 3*EpochsPerChange + given*EpochsPerAssignment }
	step := func(what string, b TransferSlots, reason Reason, one, two string, epochs ...uint64) {
		t.Helper()
		wantReason(t, what, l.do(b), reason)
		for i, m := range []*Master{l.Master("m/1"), l.Master("m/2")} {
			if slots := []string{one, two}[i]; m.Shard.Slots != slots || m.Shard.Epoch != epoch(epochs[i]) {
				t.Errorf("%s: %s has %q in epoch %d, want %q in %d", what, m.Name, m.Shard.Slots, m.Shard.Epoch%EpochsPerChange/EpochsPerAssignment, slots, epochs[i])
			}
		}
	}
	give := TransferSlots{Name: "m/1", Epoch: epoch(1), To: addr3, Led: epoch(2), Slots: "0-9,20"}
	step("give", give, "", "10-19,21-99", "0-9,20,100-16383", 4, 3)
	if successor := l.Master("m/1").Shard.Successor; successor != "m/2" {
		t.Errorf("the successor is %q", successor)
	}
	step("again", give, Outdated, "10-19,21-99", "0-9,20,100-16383", 4, 3)
	step("the target was replaced", TransferSlots{Name: "m/1", Epoch: epoch(4), To: addr3, Led: epoch(2), Slots: "10"}, "", "10-19,21-99", "0-9,20,100-16383", 5, 3)
	step("slots not owned", TransferSlots{Name: "m/1", Epoch: epoch(5), To: addr3, Led: epoch(3), Slots: "9-10"}, "", "10-19,21-99", "0-9,20,100-16383", 6, 3)
	step("no slots", TransferSlots{Name: "m/1", Epoch: epoch(6), To: addr3}, "", "10-19,21-99", "0-9,20,100-16383", 7, 3)
	m := l.Master("m/2")
	wantReason(t, "claim", l.do(Claim{Name: "m/2", Addr: m.Addr, ConfigEpoch: m.ConfigEpoch, Claimant: "s1"}), "")
	step("during a failover of the target", TransferSlots{Name: "m/1", Epoch: epoch(7), To: addr3, Led: epoch(3), Slots: "10"}, "", "10-19,21-99", "0-9,20,100-16383", 8, 3)
	step("during a failover of the source", TransferSlots{Name: "m/2", Epoch: epoch(3)}, Claimed, "10-19,21-99", "0-9,20,100-16383", 8, 3)
	wantReason(t, "abort", l.do(Abort{Stand: m.Claim.Precondition("m/2"), Why: "x"}), "")

	newcomer := Addr{Host: "10.0.0.9", Port: 6379}
	step("a new master", TransferSlots{Name: "m/1", Epoch: epoch(8), To: newcomer}, "", "10-19,21-99", "0-9,20,100-16383", 10, 3)
	step("a replica", TransferSlots{Name: "m/1", Epoch: epoch(10), To: addr2}, "", "10-19,21-99", "0-9,20,100-16383", 11, 3)
	third := l.Master("m/3")
	if third == nil || third.Addr != newcomer || third.Shard.Slots != "" || third.Shard.Epoch != epoch(9) || l.Master("m/4") != nil {
		t.Fatalf("the shards are %v", l.Names())
	}
	step("all slots", TransferSlots{Name: "m/1", Epoch: epoch(11), To: newcomer, Led: epoch(9), Slots: "10-19,21-99"}, "", "", "0-9,20,100-16383", 13, 3)
	wantReason(t, "remove a shard with slots", l.do(Remove{Name: "m/3"}), BadValue)
	wantReason(t, "remove an empty shard", l.do(Remove{Name: "m/1"}), "")
}

// Slots that migrate to a new master stay in no-loss mode.
func TestNewShardInheritsNoLoss(t *testing.T) {
	l := newTwoShardLog(t)
	wantReason(t, "set", l.do(Set{Name: "m/1", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}}), "")
	wantReason(t, "give", l.do(TransferSlots{Name: "m/1", Epoch: l.Master("m/1").Shard.Epoch, To: Addr{Host: "10.0.0.9", Port: 6379}}), "")
	if m := l.Master("m/3"); m.NoLossState(false) != "starting" || m.Safety == nil {
		t.Errorf("the new shard is %+v", m)
	}
}

// A replica may leave the Redis Cluster at any time. A master may leave only if it owns no slots.
func TestApplyLeave(t *testing.T) {
	l := newTwoShardLog(t)
	wantReason(t, "a replica", l.do(ClusterLeave{Name: "m/1", Addr: addr2}), "")
	if replicas := l.Master("m/1").Replicas; len(replicas) != 0 {
		t.Errorf("the replicas are %v", replicas)
	}
	wantReason(t, "a master with slots", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), Outdated)
	wantReason(t, "give", l.do(TransferSlots{Name: "m/1", Epoch: l.Master("m/1").Shard.Epoch, To: addr3, Led: l.Master("m/2").Shard.Epoch, Slots: "0-99"}), "")
	wantReason(t, "a master without slots", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), "")
	wantReason(t, "again", l.do(ClusterLeave{Name: "m/1", Addr: addr1}), NoSuchMaster)
}
