package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// execNoLoss executes a NOLOSS command and expects the error want ("" for OK).
func (w *harness) execNoLoss(line, want string) {
	w.t.Helper()
	got := ""
	if err := w.NoLoss(splitArgs(line), w.now); err != nil {
		got = err.Error()
	}
	if got != want {
		w.t.Errorf("NOLOSS %s: got %q, want %q", line, got, want)
	}
}

// newActiveMaster returns a master in no-loss term 1 that is the only member of its in-sync set.
func newActiveMaster(t *testing.T, minReplicas int) *harness {
	w := newHarness(t, nil)
	w.execNoLoss(fmt.Sprintf("LEAD 1 %s 0 %d 500 confirm me:1=%s", w.noLoss.copyID, minReplicas, w.noLoss.copyID), "")
	w.Take()
	return w
}

// connectSyncedReplica connects a replica whose dataset has the given ID, and acknowledges the whole
// stream.
func (w *harness) connectSyncedReplica(port int, id string) *Replica {
	w.t.Helper()
	var p Peer
	if _, err := w.Meet(&p, splitArgs("0 "+id+" "+id+"f")); err != nil {
		w.t.Fatal(err)
	}
	r := w.replica(port, fmt.Sprintf("PSYNC %s %d", w.stream.ID(), w.stream.Offset()+1), p)
	w.ackTo(r, w.stream.Offset())
	return r
}

// proposedSet returns the member IDs of the in-sync set that the master proposes.
func (w *harness) proposedSet() string {
	w.Turn(w.now)
	var ids []string
	for _, c := range w.noLoss.proposal {
		ids = append(ids, strings.Replace(c.ID, w.noLoss.copyID, "me", 1))
	}
	return strings.Join(ids, " ")
}

// commitProposal tells the master that its proposed in-sync set was committed.
func (w *harness) commitProposal(version, minReplicas int) {
	w.t.Helper()
	w.execNoLoss(fmt.Sprintf("SET %d %d %d 500 confirm %s", w.noLoss.term, version, minReplicas, strings.ReplaceAll(joinCopies(w.noLoss.proposal), ",", " ")), "")
}

// A replica is proposed for the in-sync set once it has all writes that were acknowledged without it.
// From then on, no write is confirmed without its ACK.
func TestReplicaJoinsInSyncSet(t *testing.T) {
	w := newActiveMaster(t, 0)
	if !w.Alone() || w.Confirmed() != w.stream.Offset() {
		t.Fatal("a master without in-sync replicas waits for ACKs")
	}
	r := w.connectSyncedReplica(2, "aa")
	w.stream.AppendEffect(0, []byte("before")) // acknowledged immediately: no in-sync replicas yet
	if got := w.proposedSet(); got != "" {
		t.Fatalf("proposed %s before the replica caught up", got)
	}
	before := w.stream.Offset()
	w.stream.AppendEffect(0, []byte("after"))
	if w.Alone() || w.Confirmed() >= before {
		t.Error("master does not wait for the joining replica")
	}
	w.ackTo(r, before)
	if got := w.proposedSet(); got != "me aa" {
		t.Fatalf("proposed set %q", got)
	}
	if w.Confirmed() != before {
		t.Errorf("confirmed %d, acknowledged %d", w.Confirmed(), before)
	}
	w.commitProposal(1, 1)
	if got := w.proposedSet(); got != "" || w.noLoss.committedSize() != 2 {
		t.Errorf("proposed set %q with %d committed members, want no proposal and 2", got, w.noLoss.committedSize())
	}
}

// A replica leaves the in-sync set when it disconnects or times out, unless too few members would
// remain. The master waits for its ACKs until the removal is committed.
func TestReplicaLeavesInSyncSet(t *testing.T) {
	w := newActiveMaster(t, 0)
	a, b := w.connectSyncedReplica(2, "aa"), w.connectSyncedReplica(3, "bb")
	w.proposedSet()
	w.commitProposal(1, 1)
	w.stream.AppendEffect(0, []byte("write"))
	w.ackTo(b, w.stream.Offset())
	w.Disconnected(a, w.now)
	if got := w.proposedSet(); got != "me bb" {
		t.Fatalf("proposed set %q", got)
	}
	if w.Confirmed() == w.stream.Offset() {
		t.Error("master does not wait for a committed member")
	}
	w.commitProposal(2, 1)
	if w.Confirmed() != w.stream.Offset() {
		t.Error("master waits for a removed member")
	}
	w.stream.AppendEffect(0, []byte("write"))
	w.advance(700 * time.Millisecond)
	if got := w.proposedSet(); got != "" || w.Obstacle(w.now) != "" {
		t.Errorf("proposed set %q, obstacle %q; want neither at minimum size within the grace period", got, w.Obstacle(w.now))
	}
	w.advance(900 * time.Millisecond)
	if w.Obstacle(w.now) == "" {
		t.Error("master does not report that it is blocked")
	}
}

// After a full sync, the replica's dataset has the new ID (see [Copy]) that the replica announced in
// the handshake.
func TestFullSyncChangesCopyID(t *testing.T) {
	w := newHarness(t, nil)
	first, next := w.noLoss.copyID, w.noLoss.nextCopyID
	w.becomeReplica(testID(77), 1000)
	if w.noLoss.copyID != next || w.noLoss.copyID == first {
		t.Errorf("copy ID is %s (was %s), want %s", w.noLoss.copyID, first, next)
	}
}

// A server accepts no role in a term lower than the highest it has seen.
func TestTermsAreMonotonic(t *testing.T) {
	w := newActiveMaster(t, 0)
	me := w.noLoss.copyID
	w.execNoLoss("FOLLOW 3 10.0.0.9 6379", "")
	if w.Leads() || w.IsMaster() {
		t.Fatal("still a master after NOLOSS FOLLOW")
	}
	w.execNoLoss("LEAD 3 "+me+" 0 0 500 confirm me:1="+me, errTermSuperseded.Error())
	w.execNoLoss("FOLLOW 2 10.0.0.8 6379", errTermSuperseded.Error())
	w.execNoLoss("LEAD 4 other 0 0 500 confirm me:1=other", errCopyIDMismatch.Error())
	w.execNoLoss("LEAD 4 "+me+" 0 0 500 confirm me:1="+me, "")
	w.execNoLoss("LEAD 4 "+me+" 0 0 500 confirm me:1="+me, "")
	w.execNoLoss("FOLLOW 4 10.0.0.8 6379", errAlreadyActiveMaster.Error())
	w.execNoLoss("OFF 3", errTermSuperseded.Error())
	if term, err := w.Meet(new(Peer), splitArgs("6 aa bb")); term != 0 || err != nil || w.Leads() {
		t.Errorf("master stays active in term %d (%v) although a replica has seen a later term", term, err)
	}
	if _, err := w.Replicaof(splitArgs("no one"), false, "me", w.now); err != errNoLossRole {
		t.Errorf("REPLICAOF: %v", err)
	}
	w.execNoLoss("OFF", "")
	if _, err := w.Replicaof(splitArgs("no one"), false, "me", w.now); err != nil {
		t.Errorf("REPLICAOF after NOLOSS OFF: %v", err)
	}
}

// After no-loss mode is disabled, a server accepts the possibly lower terms of another replica set, but
// still rejects stale commands from its former sentinels.
func TestTermsOfAnotherReplicaSet(t *testing.T) {
	w := newActiveMaster(t, 0)
	w.execNoLoss(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 5*generation.Size+3), "")
	w.execNoLoss(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size+1), errTermSuperseded.Error())
	w.execNoLoss(fmt.Sprintf("OFF %d", 5*generation.Size+3), "")
	w.execNoLoss(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 5*generation.Size+2), errTermSuperseded.Error())
	w.execNoLoss(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size+1), "")
	w.execNoLoss(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size), errTermSuperseded.Error())
}

// A malformed NOLOSS command has no effect.
func TestNoLossSyntax(t *testing.T) {
	for _, line := range []string{
		"x", "lead", "lead 1", "lead x copy 0 0 500 confirm", "lead 1 copy 0 0 500 maybe", "lead 1 copy 0 0 500 confirm nobody",
		"lead 1 copy -1 0 500 confirm", "set 1 2", "follow 1 host", "follow 1 host 0", "follow -1 host 6379", "off x", "off 1 2",
		"lead 1 copy 0 0 500 confirm" + strings.Repeat(" a=b", maxMembers+1),
	} {
		w := newHarness(t, nil)
		if err := w.NoLoss(splitArgs(line), w.now); err == nil || w.Keeping() {
			t.Errorf("NOLOSS %s: %v", line, err)
		}
	}
}

// A replica that leaves its replica set resets its term and gives its dataset a new ID, so that it no
// longer counts as in sync.
func TestLeaveSet(t *testing.T) {
	w := newHarness(t, nil)
	w.execNoLoss("FOLLOW 7 10.0.0.1 6379", "")
	before := w.Possession()
	w.LeaveSet()
	if after := w.Possession(); w.Keeping() || before.Promised != 7 || after.Promised != 0 || after.Copy == before.Copy {
		t.Errorf("%+v after %+v", after, before)
	}
}
