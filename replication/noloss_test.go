package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// order obeys NOLOSS, which must answer want ("" is OK).
func (w *world) order(line, want string) {
	w.t.Helper()
	got := ""
	if err := w.NoLoss(words(line), w.now); err != nil {
		got = err.Error()
	}
	if got != want {
		w.t.Errorf("NOLOSS %s: %q, not %q", line, got, want)
	}
}

// led is a leader in term 1 that has only its own copy.
func led(t *testing.T, least int) *world {
	w := newWorld(t, nil)
	w.order(fmt.Sprintf("LEAD 1 %s 0 %d 500 confirm me:1=%s", w.keep.copy, least, w.keep.copy), "")
	w.Take()
	return w
}

// copyOn connects a replica that has a copy and has acknowledged all there is.
func (w *world) copyOn(port int, id string) *Replica {
	w.t.Helper()
	var p Peer
	if _, err := w.Meet(&p, words("0 "+id+" "+id+"f")); err != nil {
		w.t.Fatal(err)
	}
	r := w.replica(port, fmt.Sprintf("PSYNC %s %d", w.stream.ID(), w.stream.Offset()+1), p)
	w.ackTo(r, w.stream.Offset())
	return r
}

// wishes is the set that the leader wants, by ids.
func (w *world) wishes() string {
	w.Turn(w.now)
	var ids []string
	for _, c := range w.keep.wish {
		ids = append(ids, strings.Replace(c.ID, w.keep.copy, "me", 1))
	}
	return strings.Join(ids, " ")
}

// learn tells the leader that its wish is the set now.
func (w *world) learn(version, least int) {
	w.t.Helper()
	w.order(fmt.Sprintf("SET %d %d %d 500 confirm %s", w.keep.term, version, least, strings.ReplaceAll(joinCopies(w.keep.wish), ",", " ")), "")
}

// A replica joins once it has what was answered before the leader waited for it, and from the
// wish on nothing is confirmed without it.
func TestReplicaJoinsTheSet(t *testing.T) {
	w := led(t, 0)
	if !w.Alone() || w.Confirmed() != w.stream.Offset() {
		t.Fatal("a leader alone waits for somebody")
	}
	r := w.copyOn(2, "aa")
	w.stream.AppendEffect(0, []byte("before")) // answered at once: the leader is alone
	if got := w.wishes(); got != "" {
		t.Fatalf("wishes %s, which lacks something", got)
	}
	before := w.stream.Offset()
	w.stream.AppendEffect(0, []byte("after"))
	if w.Alone() || w.Confirmed() >= before {
		t.Error("does not wait for whom it is about to wish in")
	}
	w.ackTo(r, before)
	if got := w.wishes(); got != "me aa" {
		t.Fatalf("wishes %q", got)
	}
	if w.Confirmed() != before {
		t.Errorf("confirmed %d, acknowledged %d", w.Confirmed(), before)
	}
	w.learn(1, 1)
	if got := w.wishes(); got != "" || w.keep.size() != 2 {
		t.Errorf("wishes %q beyond a set of %d", got, w.keep.size())
	}
}

// A copy leaves the set when its connection ends or it is silent for too long, but not if too
// few would remain; and until the leader knows that it is out it is waited for.
func TestCopyLeavesTheSet(t *testing.T) {
	w := led(t, 0)
	a, b := w.copyOn(2, "aa"), w.copyOn(3, "bb")
	w.wishes()
	w.learn(1, 1)
	w.stream.AppendEffect(0, []byte("write"))
	w.ackTo(b, w.stream.Offset())
	w.Disconnected(a, w.now)
	if got := w.wishes(); got != "me bb" {
		t.Fatalf("wishes %q", got)
	}
	if w.Confirmed() == w.stream.Offset() {
		t.Error("a copy that the log has in the set is not waited for")
	}
	w.learn(2, 1)
	if w.Confirmed() != w.stream.Offset() {
		t.Error("waits for a copy that is out")
	}
	w.stream.AppendEffect(0, []byte("write"))
	w.pass(700 * time.Millisecond)
	if got := w.wishes(); got != "" || w.Obstacle(w.now) != "" {
		t.Errorf("wishes %q, obstacle %q: too few would remain, and there is a little time yet", got, w.Obstacle(w.now))
	}
	w.pass(900 * time.Millisecond)
	if w.Obstacle(w.now) == "" {
		t.Error("does not know that it can answer nothing")
	}
}

// A copy that went through a full synchronization is another one.
func TestFullSynchronizationIsAnotherCopy(t *testing.T) {
	w := newWorld(t, nil)
	first, next := w.keep.copy, w.keep.next
	w.follows(testID(77), 1000)
	if w.keep.copy != next || w.keep.copy == first {
		t.Errorf("copy %s was %s, and %s announced", w.keep.copy, first, next)
	}
}

// A server leads and follows in no lower term than it has heard of.
func TestTermsNeverGoBack(t *testing.T) {
	w := led(t, 0)
	me := w.keep.copy
	w.order("FOLLOW 3 10.0.0.9 6379", "")
	if w.Leads() || w.IsMaster() {
		t.Fatal("leads on")
	}
	w.order("LEAD 3 "+me+" 0 0 500 confirm me:1="+me, errTermOver.Error())
	w.order("FOLLOW 2 10.0.0.8 6379", errTermOver.Error())
	w.order("LEAD 4 other 0 0 500 confirm me:1=other", errOtherCopy.Error())
	w.order("LEAD 4 "+me+" 0 0 500 confirm me:1="+me, "")
	w.order("LEAD 4 "+me+" 0 0 500 confirm me:1="+me, "")
	w.order("FOLLOW 4 10.0.0.8 6379", errLeadsItself.Error())
	w.order("OFF 3", errTermOver.Error())
	if term, err := w.Meet(new(Peer), words("6 aa bb")); term != 0 || err != nil || w.Leads() {
		t.Errorf("a leader goes on in term %d (%v) though a replica has heard of a later one", term, err)
	}
	if _, err := w.Replicaof(words("no one"), false, "me", w.now); err != errNoLossRole {
		t.Errorf("REPLICAOF: %v", err)
	}
	w.order("OFF", "")
	if _, err := w.Replicaof(words("no one"), false, "me", w.now); err != nil {
		t.Errorf("REPLICAOF after NOLOSS OFF: %v", err)
	}
}

// A server that has left no-loss operation obeys the sentinels of another set, whose terms may be
// lower, but no late word of those it had.
func TestTermsOfAnotherSet(t *testing.T) {
	w := led(t, 0)
	w.order(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 5*generation.Size+3), "")
	w.order(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size+1), errTermOver.Error())
	w.order(fmt.Sprintf("OFF %d", 5*generation.Size+3), "")
	w.order(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 5*generation.Size+2), errTermOver.Error())
	w.order(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size+1), "")
	w.order(fmt.Sprintf("FOLLOW %d 10.0.0.9 6379", 2*generation.Size), errTermOver.Error())
}

// What NOLOSS does not understand changes nothing.
func TestNoLossSyntax(t *testing.T) {
	for _, line := range []string{
		"x", "lead", "lead 1", "lead x copy 0 0 500 confirm", "lead 1 copy 0 0 500 maybe", "lead 1 copy 0 0 500 confirm nobody",
		"lead 1 copy -1 0 500 confirm", "set 1 2", "follow 1 host", "follow 1 host 0", "follow -1 host 6379", "off x", "off 1 2",
		"lead 1 copy 0 0 500 confirm" + strings.Repeat(" a=b", membersMost+1),
	} {
		w := newWorld(t, nil)
		if err := w.NoLoss(words(line), w.now); err == nil || w.Keeping() {
			t.Errorf("NOLOSS %s: %v", line, err)
		}
	}
}

// A replica that has left its set is another copy, and has promised nothing.
func TestLeaveSet(t *testing.T) {
	w := newWorld(t, nil)
	w.order("FOLLOW 7 10.0.0.1 6379", "")
	before := w.Possession()
	w.LeaveSet()
	if after := w.Possession(); w.Keeping() || before.Promised != 7 || after.Promised != 0 || after.Copy == before.Copy {
		t.Errorf("%+v after %+v", after, before)
	}
}
