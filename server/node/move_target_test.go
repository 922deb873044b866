package node

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// inMigration runs f on A, which sentinels supervise, while slot 15495 arrives from B with one key.
func inMigration(t *testing.T, f func(h *fakeHost, source *fakeClient)) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, true)
		h.client().want(h.lead(1, "0-8191"), "+OK")
		source := h.client()
		source.want("RECEIVESLOTS BEGIN name "+idB+" 15495", "+OK")
		h.set("{a}1")
		f(h, source)
	})
}

func (h *fakeHost) pass(d time.Duration) {
	for range 10 {
		time.Sleep(d / 10)
		h.settle()
	}
}

// However an incoming migration fails, its keys are deleted here and on the replicas, and the slot can arrive again.
func TestFailedImportLeavesNoKeys(t *testing.T) {
	for name, fail := range map[string]func(*fakeHost, *fakeClient){
		"source disconnects": func(h *fakeHost, c *fakeClient) { h.n.SourceLeft(c.state.Receives) },
		"maxmemory":          func(h *fakeHost, _ *fakeClient) { h.n.FreeMemory() },
		"newer epoch": func(h *fakeHost, c *fakeClient) {
			c.want(fmt.Sprint("RECEIVESLOTS AWAIT ", logEpoch(2)), ":")
			h.client().want(h.lead(3, "0-8191"), "+OK")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMigration(t, func(h *fakeHost, source *fakeClient) {
				fail(h, source)
				h.pass(100 * time.Millisecond)
				if h.n.space.DB(0).SlotLen(15495) != 0 || !slices.Contains(h.stream, "DEL {a}1") {
					h.t.Errorf("the key is left, or the replicas were not told: %q", h.stream)
				}
				source.want("RECEIVESLOTS STATE", "-ERR The keys did not arrive")
				h.pass(time.Second)
				h.client().want("RECEIVESLOTS BEGIN again "+idB+" 15495", "+OK")
			})
		})
	}
}

// Once the Raft log may assign the slot, only its decision removes or reveals the keys.
func TestPromisedKeysOutliveTheSource(t *testing.T) {
	inMigration(t, func(h *fakeHost, source *fakeClient) {
		source.want(fmt.Sprint("RECEIVESLOTS AWAIT ", logEpoch(2)), ":")
		h.n.SourceLeft(source.state.Receives)
		h.n.FreeMemory()
		h.pass(100 * time.Millisecond)
		h.client().want("COUNTKEYSINSLOT 15495", ":0")
		h.client().want("RECEIVESLOTS BEGIN again "+idB+" 15495", "-NOTYET")
		h.client().want(h.lead(3, "0-8191,15495"), "+OK")
		h.client().want("COUNTKEYSINSLOT 15495", ":1")
		if !slices.Contains(h.stream, shownMark+"15495") {
			t.Errorf("the replicas were not told: %q", h.stream)
		}
	})
}

func TestMigrationCommandsRefuse(t *testing.T) {
	inMigration(t, func(h *fakeHost, source *fakeClient) {
		source.want("RECEIVESLOTS BEGIN second "+idB+" 9000", "-ERR Slots are moving here")
		source.want("RECEIVESLOTS TAKE 7", "-ERR")
		for line, want := range map[string]string{
			"RECEIVESLOTS STATE":                            "-ERR No slots are moving",
			"RECEIVESLOTS BEGIN name " + idB + " 5":         "-ERR Slot 5 does not belong",
			"RECEIVESLOTS BEGIN name " + idB + " 16384":     "-ERR Invalid",
			"RECEIVESLOTS BEGIN name " + idB1 + " 9000":     "-ERR Target node is not a master",
			"MIGRATESLOTS SLOTSRANGE 1 NODE " + idB:         "-ERR syntax",
			"MIGRATESLOTS SLOTSRANGE 2 1 NODE " + idB:       "-ERR start slot",
			"MIGRATESLOTS SLOTSRANGE 1 2 2 3 NODE " + idB:   "-ERR Slot 2 specified multiple",
			"MIGRATESLOTS SLOTSRANGE 9000 9000 NODE " + idB: "-ERR I'm not the owner",
			"MIGRATESLOTS SLOTSRANGE 1 1 NODE " + idA:       "-ERR The slots are to move to this node",
			"MIGRATESLOTS SLOTSRANGE 1 1 NODE " + idA[:39]:  "-ERR I don't know",
		} {
			h.client().want(line, want)
		}
	})
}

// Without a reply from the other master, this one may have been replaced.
func TestUnendorsedMasterImportsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, false)
		h.client().want("RECEIVESLOTS BEGIN name "+idB+" 9000", "-NOTYET A majority")
	})
}

func TestOnlyConflictsAreRetried(t *testing.T) {
	for _, c := range []struct {
		failure error
		move    *sentMove
		want    bool
	}{
		{errLogRefuses, &sentMove{}, true},
		{fmt.Errorf("ERR Epoch %d is not newer than %d", 7, 7), &sentMove{}, true},
		{errTargetDisputed, &sentMove{}, true},
		{errLogRefuses, &sentMove{attempt: moveAttempts - 1}, false},
		{errLogRefuses, &sentMove{abandoned: true}, false},
		{errTargetFull, &sentMove{}, false},
		{errMoveSilent, &sentMove{}, false},
	} {
		n := &Node{}
		if c.move.node = n; c.move.retry(c.failure) != c.want || len(n.moves.queue) == 1 != c.want {
			t.Errorf("%v after %d attempts: retried is not %t", c.failure, c.move.attempt+1, c.want)
		}
	}
}
