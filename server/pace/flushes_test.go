package pace

import (
	"testing"
	"time"
)

// Fifty clients write again as soon as they have their replies. A flush waits until they are all
// there, also if they came in two halves before; not when they stay away, and then less often.
func TestFlushWaitsForGroup(t *testing.T) {
	c := Flushes{usual: time.Millisecond}
	for range 3 {
		c.Begin(25, 0)
		c.Begin(25, 0)
	}
	const soon, late = 100 * time.Microsecond, 2 * time.Millisecond
	if !c.WorthWaiting(25, soon) || c.WorthWaiting(45, soon) {
		t.Error("one half does not wait for the other, or all wait for nobody")
	}
	c.Begin(50, 25)
	if !c.WorthWaiting(25, soon) {
		t.Error("they do not wait for those they went with")
	}
	tries, waits := 2000, 0
	for range tries { // one is left
		if c.WorthWaiting(1, soon) {
			waits++
			if c.WorthWaiting(1, late) {
				t.Fatal("one waits for ever")
			}
		}
		c.Begin(40, 40) // and yet they look as many
	}
	if waits < 2 || waits > 10 {
		t.Errorf("%d of %d flushes wait for others that never come in time", waits, tries)
	}
}

// A single client never waits.
func TestFlushForOne(t *testing.T) {
	c := Flushes{usual: time.Millisecond}
	for range 5 {
		if c.WorthWaiting(1, 0) {
			t.Fatal("it waits")
		}
		c.Begin(1, 1)
	}
}
