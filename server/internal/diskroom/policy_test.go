package diskroom

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/replication"
)

const mb = 1 << 20

func TestRoomAndEarlyRewrites(t *testing.T) {
	for _, c := range []struct {
		name                          string
		free, aof, afterRewrite, base int64 // MB
		manual, lacksRoom, due        bool
	}{
		{name: "a large disk", free: 5000, aof: 150, afterRewrite: 80, base: 80},
		{name: "just rewritten", free: 120, aof: 80, afterRewrite: 80, base: 80},
		{name: "half of the room is used", free: 105, aof: 95, afterRewrite: 80, base: 80, due: true},
		{name: "writes have outrun the rewrite", free: 90, aof: 110, afterRewrite: 80, base: 80, lacksRoom: true, due: true},
		{name: "the dataset is at the limit", free: 105, aof: 95, afterRewrite: 95, base: 95, lacksRoom: true},
		{name: "keys were deleted", free: 105, aof: 95, afterRewrite: 95, base: 40, due: true},
		{name: "no rewrite has fitted for a while", free: 50, aof: 150, afterRewrite: 90, base: 140},
		{name: "nearly full", free: 5, aof: 195, afterRewrite: 90, base: 140, lacksRoom: true},
		{name: "flushed when nearly full", free: 4, aof: 196, afterRewrite: 90, base: 0, lacksRoom: true, due: true},
		{name: "automatic rewrites are off", free: 90, aof: 110, afterRewrite: 80, base: 80, manual: true},
	} {
		d := disk{free: c.free * mb, total: (c.free + c.aof) * mb, aof: c.aof * mb, afterRewrite: c.afterRewrite * mb, base: c.base * mb, maxBase: c.base * mb, automatic: !c.manual}
		if d.lacksRoom() != c.lacksRoom || d.rewriteDue() != c.due {
			t.Errorf("%s: lacks room: %t, rewrite due: %t", c.name, d.lacksRoom(), d.rewriteDue())
		}
	}
}

// Whatever clients write, a rewrite keeps fitting, and deleting half of the data makes room.
func TestDiskNeverFills(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		total := rapid.Int64Range(64*mb, 100_000*mb).Draw(t, "total")
		d := disk{free: total, total: total, automatic: true}
		settle := func() {
			if d.maxBase = d.base; d.rewriteDue() {
				d.free, d.aof, d.afterRewrite = total-d.base, d.base, d.base
			}
		}
		for range 20 {
			step := rapid.Int64Range(1, d.reserve()/4).Draw(t, "step")
			growth := rapid.Int64Range(0, step).Draw(t, "growth")
			for i := 0; i < 2000 && !d.lacksRoom(); i++ {
				d.free, d.aof, d.base = d.free-step, d.aof+step, d.base+growth
				settle()
				if !d.rewriteFits() {
					t.Fatalf("no rewrite fits: %+v", d)
				}
			}
			if d.lacksRoom() {
				if d.base < total/3 {
					t.Fatalf("no room for a small dataset: %+v", d)
				}
				d.base /= 2
				settle()
			}
			if d.lacksRoom() {
				t.Fatalf("no room after deletions: %+v", d)
			}
		}
	})
}

func TestVerdicts(t *testing.T) {
	type rooms = replication.Rooms
	for _, c := range []struct {
		name     string
		own      info.Room
		replicas rooms
		waited   time.Duration
		want     Verdict
	}{
		{"all have room", info.RoomOK, rooms{Needed: 1, OK: 2}, 0, Accept},
		{"one replica is full", info.RoomOK, rooms{Needed: 1, OK: 1, None: 1}, 0, Accept},
		{"both replicas are full", info.RoomOK, rooms{Needed: 1, None: 2}, 0, Refuse},
		{"asynchronous replicas are full", info.RoomOK, rooms{None: 2}, 0, Accept},
		{"no replica is connected", info.RoomOK, rooms{Needed: 1}, 0, Accept},
		{"after a failover, the full server reconnects first", info.RoomOK, rooms{Needed: 1, None: 1, Absent: 1}, 0, Accept},
		{"the master rewrites", info.RoomReclaiming, rooms{Needed: 1, OK: 2}, 0, Wait},
		{"a spare replica rewrites", info.RoomOK, rooms{Needed: 1, OK: 1, Reclaiming: 1}, time.Second, Wait},
		{"it takes too long", info.RoomOK, rooms{Needed: 1, OK: 1, Reclaiming: 1}, 2 * time.Second, Accept},
		{"a necessary replica rewrites", info.RoomOK, rooms{Needed: 1, None: 1, Reclaiming: 1}, 2 * time.Second, Wait},
		{"that takes too long", info.RoomOK, rooms{Needed: 1, None: 1, Reclaiming: 1}, 10 * time.Second, Refuse},
		{"only the master is full", info.RoomNone, rooms{Needed: 1, OK: 2}, 0, Yield},
		{"its successor would have no replica with room", info.RoomNone, rooms{Needed: 1, OK: 1, None: 1}, 0, Refuse},
		{"an asynchronous successor needs none", info.RoomNone, rooms{OK: 1, None: 1}, 0, Yield},
		{"all are full", info.RoomNone, rooms{Needed: 1, None: 2}, 0, Refuse},
	} {
		if got := decide(Accept, c.own, c.replicas, waits{}.after(c.replicas, c.waited)); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.name, got, c.want)
		}
	}
}

// Each replica frees its space in time, but one of them is always at it.
func TestReplicasThatTakeTurnsAreAwaited(t *testing.T) {
	var waited waits
	for second := range 60 {
		replicas := replication.Rooms{Needed: 1, OK: 1, Reclaiming: 1}
		if second%4 == 3 {
			replicas = replication.Rooms{Needed: 1, Reclaiming: 2}
		}
		if waited = waited.after(replicas, time.Second); decide(Accept, info.RoomOK, replicas, waited) == Refuse {
			t.Fatalf("writes are refused after %d s", second)
		}
	}
}

func TestMasterYieldsUntilAReplicaLacksRoom(t *testing.T) {
	if got := decide(Yield, info.RoomNone, replication.Rooms{Needed: 1}, waits{}); got != Yield {
		t.Errorf("after the replicas have left: verdict %d", got)
	}
	if got := decide(Yield, info.RoomNone, replication.Rooms{Needed: 1, OK: 1, None: 1}, waits{}); got != Refuse {
		t.Errorf("after a replica has filled up: verdict %d", got)
	}
}

func TestShortageOutlastsAnOvershoot(t *testing.T) {
	d := disk{free: 80 * mb, total: 200 * mb, aof: 120 * mb, base: 100 * mb, automatic: true}
	if d.hasRecovered(true) || !d.hasRecovered(false) {
		t.Error("only a server on which no rewrite had fitted may use the rest of its disk")
	}
}

func TestAOFGivesUpItsSpace(t *testing.T) {
	for _, c := range []struct {
		name            string
		free, aof, base int64 // MB
		failures        int
		want            bool
	}{
		{name: "overwrites have filled the disk", aof: 94, base: 2, want: true},
		{name: "a rewrite fits beside it", free: 5, aof: 90, base: 2},
		{name: "that rewrite has failed", free: 5, aof: 90, base: 2, failures: 1, want: true},
		{name: "the dataset does not fit", aof: 94, base: 90},
		{name: "another program has filled the disk", aof: 12, base: 12},
	} {
		d := disk{free: c.free * mb, total: 96 * mb, aof: c.aof * mb, base: c.base * mb, automatic: true}
		if d.needsOwnSpace(d.aof, c.failures) != c.want {
			t.Errorf("%s: want %t", c.name, c.want)
		}
	}
}
