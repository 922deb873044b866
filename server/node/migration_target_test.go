package node

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// inMigration runs f on the supervised master A while it is importing slot 15495, with one key, from B.
func inMigration(t *testing.T, f func(h *fakeHost, source *fakeClient)) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, true)
		h.client().want(h.leadCommand(1, "0-8191"), "+OK")
		source := h.client()
		source.want("RECEIVESLOTS BEGIN name "+idB+" 15495", "+OK")
		h.set("{a}1")
		f(h, source)
	})
}

func (h *fakeHost) advance(d time.Duration) {
	for range 10 {
		time.Sleep(d / 10)
		h.settle()
	}
}

// Every kind of import failure deletes the imported keys on the target and its replicas, and allows a
// new attempt.
func TestFailedImportLeavesNoKeys(t *testing.T) {
	for name, fail := range map[string]func(*fakeHost, *fakeClient){
		"source disconnects": func(h *fakeHost, c *fakeClient) { h.n.SourceLeft(c.state.Receives) },
		"maxmemory":          func(h *fakeHost, _ *fakeClient) { h.n.FreeMemory() },
		"newer epoch": func(h *fakeHost, c *fakeClient) {
			c.want(fmt.Sprint("RECEIVESLOTS AWAIT ", assignedEpoch(2)), ":")
			h.client().want(h.leadCommand(3, "0-8191"), "+OK")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMigration(t, func(h *fakeHost, source *fakeClient) {
				fail(h, source)
				h.advance(100 * time.Millisecond)
				if h.n.space.DB(0).SlotLen(15495) != 0 || !slices.Contains(h.stream, "DEL {a}1") {
					h.t.Errorf("the key was not deleted, or the DEL was not propagated: %q", h.stream)
				}
				source.want("RECEIVESLOTS STATE", "-ERR Key import failed")
				h.advance(time.Second)
				h.client().want("RECEIVESLOTS BEGIN again "+idB+" 15495", "+OK")
			})
		})
	}
}

// After RECEIVESLOTS AWAIT, the target keeps the imported keys hidden until the sentinels commit or
// reject the migration.
func TestPromisedKeysOutliveTheSource(t *testing.T) {
	inMigration(t, func(h *fakeHost, source *fakeClient) {
		source.want(fmt.Sprint("RECEIVESLOTS AWAIT ", assignedEpoch(2)), ":")
		h.n.SourceLeft(source.state.Receives)
		h.n.FreeMemory()
		h.advance(100 * time.Millisecond)
		h.client().want("COUNTKEYSINSLOT 15495", ":0")
		h.client().want("RECEIVESLOTS BEGIN again "+idB+" 15495", "-NOTYET")
		h.client().want(h.leadCommand(3, "0-8191,15495"), "+OK")
		h.client().want("COUNTKEYSINSLOT 15495", ":1")
		if !slices.Contains(h.stream, revealedPrefix+"15495") {
			t.Errorf("revealing the slot was not propagated: %q", h.stream)
		}
	})
}

func TestMigrationCommandErrors(t *testing.T) {
	inMigration(t, func(h *fakeHost, source *fakeClient) {
		source.want("RECEIVESLOTS BEGIN second "+idB+" 9000", "-ERR A slot migration is already in progress")
		source.want("RECEIVESLOTS TAKE 7", "-ERR")
		for line, want := range map[string]string{
			"RECEIVESLOTS STATE":                            "-ERR No slot migration is in progress",
			"RECEIVESLOTS BEGIN name " + idB + " 5":         "-ERR Slot 5 does not belong",
			"RECEIVESLOTS BEGIN name " + idB + " 16384":     "-ERR Invalid",
			"RECEIVESLOTS BEGIN name " + idB1 + " 9000":     "-ERR Target node is not a master",
			"MIGRATESLOTS SLOTSRANGE 1 NODE " + idB:         "-ERR syntax",
			"MIGRATESLOTS SLOTSRANGE 2 1 NODE " + idB:       "-ERR start slot",
			"MIGRATESLOTS SLOTSRANGE 1 2 2 3 NODE " + idB:   "-ERR Slot 2 specified multiple",
			"MIGRATESLOTS SLOTSRANGE 9000 9000 NODE " + idB: "-ERR I'm not the owner",
			"MIGRATESLOTS SLOTSRANGE 1 1 NODE " + idA:       "-ERR The target node must differ from the source node",
			"MIGRATESLOTS SLOTSRANGE 1 1 NODE " + idA[:39]:  "-ERR I don't know",
		} {
			h.client().want(line, want)
		}
	})
}

// A master that cannot reach a majority may have been replaced, so it must refuse imports.
func TestUnendorsedMasterImportsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, false)
		h.client().want("RECEIVESLOTS BEGIN name "+idB+" 9000", "-NOTYET A majority")
	})
}

func TestOnlyConflictsAreRetried(t *testing.T) {
	for _, c := range []struct {
		failure error
		move    *outgoingMigration
		want    bool
	}{
		{errSentinelsRejected, &outgoingMigration{}, true},
		{fmt.Errorf("ERR Epoch %d is not newer than %d", 7, 7), &outgoingMigration{}, true},
		{errTargetDisputed, &outgoingMigration{}, true},
		{errSentinelsRejected, &outgoingMigration{attempt: maxMigrationAttempts - 1}, false},
		{errSentinelsRejected, &outgoingMigration{abandoned: true}, false},
		{errTargetFull, &outgoingMigration{}, false},
		{errTakeTimeout, &outgoingMigration{}, false},
	} {
		n := &Node{}
		if c.move.node = n; c.move.retry(c.failure) != c.want || len(n.migration.queue) == 1 != c.want {
			t.Errorf("%v after %d attempts: retried is not %t", c.failure, c.move.attempt+1, c.want)
		}
	}
}
