package replication

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

func TestMasterVouchesOnlyForStoredWrites(t *testing.T) {
	w := newActiveMaster(t, 1)
	synced, complete := Offset(1000), true
	w.opt.AOFOffset = func() (Offset, bool) { return synced, complete }
	want := func(situation, text string) {
		t.Helper()
		if got, ok := w.DescribeStored(); got != text || ok != (text != "") {
			t.Errorf("%s: got %q, want %q", situation, got, text)
		}
	}
	want("too few members", "")
	r := w.connectSyncedReplica(7, "a")
	w.proposedSet()
	w.commitProposal(1, 1)
	w.stream.Append(make([]byte, 500))
	w.ackTo(r, 300)
	want("a member lags", fmt.Sprintf("300 %s a", w.noLoss.copyID))
	synced = 200
	want("the master's disk lags", fmt.Sprintf("200 %s a", w.noLoss.copyID))
	complete = false
	want("its AOF is incomplete", "")
	complete = true
	w.SetRoom(info.RoomNone)
	want("it has no room", "")
	w.SetRoom(info.RoomOK)
	w.stepDown(2)
	want("it is deposed", "")
}

func TestMemberKeepsItsFiles(t *testing.T) {
	w := newHarness(t, nil)
	w.conf.Durable = true
	w.execNoLoss("FOLLOW 1 10.0.0.1 6379", "")
	for text, want := range map[string]bool{"9 a b": true, "9 a " + w.noLoss.copyID: false, "9": false, "": false, "x a": false} {
		w.AckRequested([]byte(storedPrefix+text), w.now)
		if _, ok := w.TakeStored(); ok != want {
			t.Errorf("%q: got %t", text, ok)
		}
		if _, ok := w.TakeStored(); ok {
			t.Errorf("%q: the permission has lasted", text)
		}
	}
	dataset := func(offset int64) lineage.Dataset {
		return lineage.Dataset{Chain: lineage.Root(string(w.stream.ID())), Offset: offset, Written: offset}
	}
	for name, c := range map[string]struct {
		term   uint64
		master int64
		stored string
		want   bool
	}{
		"the master has stored more":  {1, 200, "150 a", true},
		"it has stored less":          {1, 200, "50 a", false},
		"it lacks the files' writes":  {1, 60, "60 a", false},
		"it is not the active master": {0, 200, "150 a", false},
		"it is an older version":      {1, 200, "", false},
	} {
		w.noteStoredAfter(&Attempt{term: c.term, local: dataset(100), master: dataset(c.master), stored: c.stored}, syscall.ENOSPC)
		if _, ok := w.TakeStored(); ok != c.want {
			t.Errorf("a full sync, %s: got %t", name, ok)
		}
	}
}
