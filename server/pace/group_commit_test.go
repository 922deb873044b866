package pace

import (
	"testing"
	"time"
)

// Fifty clients write again as soon as they get their replies. An fsync waits for nearly all of them,
// even if they previously arrived in two halves. If they do not arrive, the wait times out and backs
// off.
func TestGroupCommitWaitsForClients(t *testing.T) {
	c := Flushes{avgLatency: time.Millisecond}
	for range 3 {
		c.Begin(25, 0)
		c.Begin(25, 0)
	}
	const soon, late = 100 * time.Microsecond, 2 * time.Millisecond
	if !c.WorthWaiting(25, soon) || c.WorthWaiting(45, soon) {
		t.Error("want a wait with 25 of 50 clients, and none with 45")
	}
	c.Begin(50, 25)
	if !c.WorthWaiting(25, soon) {
		t.Error("no wait for the rest of the previous group")
	}
	tries, waits := 2000, 0
	for range tries { // only one client arrives in time
		if c.WorthWaiting(1, soon) {
			waits++
			if c.WorthWaiting(1, late) {
				t.Fatal("the wait does not time out")
			}
		}
		c.Begin(40, 40) // each fsync still covers 40 clients, so that many stay expected
	}
	if waits < 2 || waits > 10 {
		t.Errorf("%d of %d fsyncs waited for clients that never arrive in time", waits, tries)
	}
}

// A single client never waits.
func TestGroupCommitSingleClient(t *testing.T) {
	c := Flushes{avgLatency: time.Millisecond}
	for range 5 {
		if c.WorthWaiting(1, 0) {
			t.Fatal("the fsync is delayed for a single client")
		}
		c.Begin(1, 1)
	}
}
