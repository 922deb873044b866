package failover

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

const oldReplID, newReplID, restartedReplID = "aaaa", "bbbb", "cccc"

// loadedSnapshot returns the INFO of a Redis master that has loaded a snapshot, and has received hello messages since.
func loadedSnapshot(offset int64) Info {
	return Info{RunID: "new", Role: RoleMaster, ReplID: restartedReplID, ReplID2: oldReplID, SecondOffset: offset + 1,
		MasterOffset: offset + 400, Written: -1, Keys: 5}
}

func TestRestartFromFinalSnapshot(t *testing.T) {
	waiting := func(offset int64) Info {
		return Info{Role: RoleSlave, ReplID: oldReplID, Offset: offset, Written: -1, Keys: 5}
	}
	resumed := Info{Role: RoleSlave, ReplID: restartedReplID, ReplID2: oldReplID, SecondOffset: 1001, Offset: 1400, Written: -1, Keys: 5}
	fullySynced := Info{Role: RoleSlave, ReplID: restartedReplID, Offset: 1400, Written: -1, Keys: 5}
	for _, c := range []struct {
		name     string
		master   Info
		replicas [2]Info
		want     bool
	}{
		{"the replicas end at the snapshot", loadedSnapshot(1000), [2]Info{waiting(1000), waiting(950)}, true},
		{"one has resumed from there", loadedSnapshot(1000), [2]Info{resumed, waiting(1000)}, true},
		{"one is ahead", loadedSnapshot(1000), [2]Info{waiting(1000), waiting(1001)}, false},
		{"all are behind, so the master wrote alone", loadedSnapshot(1000), [2]Info{waiting(950), waiting(950)}, false},
		{"one has needed a full sync", loadedSnapshot(1000), [2]Info{waiting(1000), fullySynced}, false},
		{"the Raft log records later writes", loadedSnapshot(800), [2]Info{waiting(800), waiting(800)}, false},
		{"an AOF", Info{RunID: "new", Role: RoleMaster, ReplID: restartedReplID, Written: -1, Keys: 5, Forgetful: true}, [2]Info{waiting(1000), waiting(1000)}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.commit(formCommand("m", addr1, addr2, addr3))
			b.commit(Confirm{Name: "m", Addr: addr1, Lineage: Lineage{Chain: lineage.Root(oldReplID), RunID: "old", Positions: Positions{Written: 900, Keys: 5}}})
			w := b.m.watch("m")
			for addr, in := range map[Addr]Info{addr1: c.master, addr2: c.replicas[0], addr3: c.replicas[1]} {
				n := w.Server(addr)
				n.Info, n.Up, n.InSync = in, true, true
				n.InfoAt, n.InfoSentAt = b.now.Add(time.Millisecond), b.now.Add(time.Millisecond)
			}
			if got := w.restartedFromFinalSnapshot(w.Master); got != c.want {
				t.Errorf("got %v", got)
			}
		})
	}
}

// A Redis master returns after a failover whose successor forked at offset 1000.
func TestLossOfReplacedRedisMaster(t *testing.T) {
	written := loadedSnapshot(1000)
	written.UnsavedChanges = 1
	for _, c := range []struct {
		name    string
		trouble Trouble
		info    Info
		loss    int64
	}{
		{"stopped gracefully", TroubleRefused, loadedSnapshot(1000), 0},
		{"stopped gracefully, and starts parked", TroubleRefused, Info{RunID: "new", Role: RoleSlave, ReplID: oldReplID, Offset: 1000, Written: -1}, 0},
		{"written to since", TroubleRefused, written, 400},
		{"saved more than it replicated", TroubleRefused, loadedSnapshot(1100), 100},
		{"crashed after a snapshot", TroubleRefused, loadedSnapshot(900), state.UnknownBytes},
		{"may have been partitioned", TroubleSilent, loadedSnapshot(1000), state.UnknownBytes},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, b := newTestLog(), newFixture(t, nil)
			add := func(body Body) { l.do(body); b.commit(body) }
			add(formCommand("m", addr1, addr2, addr3))
			add(Claim{Name: "m", Addr: addr1, Claimant: "s2", Evidence: state.Evidence{Trouble: c.trouble}})
			add(Select{Stand: l.precondition(), Pick: addr2})
			add(Switch{Stand: l.precondition(), Loss: state.UnknownBytes, OldRunID: "old", Lineage: &Lineage{Chain: lineage.Root(oldReplID).Fork(newReplID, 1000)}})
			add(End{Stand: l.precondition()})
			b.step(Quorum{At: b.now, Formed: true, Leader: "s1", Voters: []string{"s1", "s2"}})
			w := b.m.watch("m")
			w.Master.Info = Info{Role: RoleMaster, ReplID: newReplID, ReplID2: oldReplID, SecondOffset: 1001}
			old := w.Server(addr1)
			old.Info, old.RunID = c.info, c.info.RunID
			w.strays.At(old).observe(w, old)
			b.m.measureLostWrites(w, old)
			if correction, ok := b.m.pendingLoss["m"]; ok {
				b.commit(correction)
			}
			if got := b.m.Agreed().LastSwitch("m").Loss; got != c.loss {
				t.Errorf("recorded loss = %d, want %d", got, c.loss)
			}
		})
	}
}
