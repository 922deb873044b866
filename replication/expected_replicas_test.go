package replication

import (
	"testing"
	"time"
)

// repl-diskless-sync-delay applies only while a recently disconnected replica may return.
func TestSnapshotWaitsForMissingReplicas(t *testing.T) {
	w := newHarness(t, nil)
	w.advance(time.Second)
	w.replica(1, "PSYNC ? -1", modernPeer)
	if len(w.syncs) != 1 {
		t.Fatal("snapshot was delayed although no other replica is expected")
	}
	w.syncs[0].Transfer.Finish(nil)
	w.simulateDisconnect(3)
	w.replica(2, "PSYNC ? -1", modernPeer)
	w.advance(2 * time.Second)
	if len(w.syncs) != 1 {
		t.Fatal("snapshot did not wait for the disconnected replica")
	}
	w.replica(3, "PSYNC ? -1", modernPeer)
	if len(w.syncs) != 2 || len(w.syncs[1].replicas) != 2 {
		t.Fatalf("%d snapshots after all replicas connected", len(w.syncs))
	}
	w.syncs[1].Transfer.Finish(nil)
	w.simulateDisconnect(4)
	w.advance(3 * reconnectWindow) // the other replicas time out and are dropped too
	w.replica(5, "PSYNC ? -1", modernPeer)
	if len(w.syncs) != 3 {
		t.Error("a snapshot waits for a replica that left long ago")
	}
}

// A master that restarts with its saved replication ID delays the first snapshot so that its replicas
// can share it.
func TestRestartedMasterWaitsForItsReplicas(t *testing.T) {
	w := newHarness(t, nil)
	w.stream.Restore(testID(9), 100, true)
	w.advance(time.Second)
	w.replica(1, "PSYNC ? -1", modernPeer)
	w.advance(2 * time.Second)
	if len(w.syncs) != 0 {
		t.Error("the snapshot does not wait")
	}
	w.advance(3 * time.Second)
	if len(w.syncs) != 1 {
		t.Error("the snapshot waits for too long")
	}
}
