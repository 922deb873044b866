package replication

import (
	"testing"
	"time"
)

// Nothing advances a frozen offset, and no earlier ACK counts in place of the deferred request.
func TestFrozenOffset(t *testing.T) {
	w, frozen := newActiveMaster(t, 0), false
	w.control.frozen = func() bool { return frozen }
	r := w.connectSyncedReplica(2, "aa")
	w.proposedSet()
	w.commitProposal(1, 1)
	w.stream.AppendEffect(0, make([]byte, 2*minAnnouncedBytes))
	confirmed := w.stream.Offset()
	w.ackTo(r, confirmed)
	w.stream.AppendEffect(0, []byte("write"))
	before := w.stream.Offset()

	frozen = true
	w.advance(w.conf.PingPeriod + 2*time.Second)
	w.RenewLease(w.now)
	w.RequestAcks()
	r = w.connectSyncedReplica(2, "aa")
	if w.Turn(w.now); w.stream.Offset() != before || w.Confirmed() != confirmed {
		t.Fatalf("the offset went from %d to %d, and %d is confirmed", before, w.stream.Offset(), w.Confirmed())
	}
	frozen = false
	w.Turn(w.now)
	if w.ackTo(r, w.stream.Offset()); w.Confirmed() != before+Offset(len(getAckFrame)) {
		t.Errorf("%d is confirmed, want one GETACK after %d", w.Confirmed(), before)
	}
}
