package overview

import (
	"testing"
	"time"
)

// A lag in bytes becomes one in time by when the stream was how long.
func TestOffsets(t *testing.T) {
	var o Offsets
	start := time.Now()
	for i, offset := range []int64{100, 200, 200, 400} {
		o.Add(start.Add(time.Duration(i)*time.Second), offset)
	}
	for offset, want := range map[int64]time.Duration{50: 0, 100: time.Second, 150: time.Second, 200: 3 * time.Second, 399: 3 * time.Second} {
		if at, ok := o.Beyond(offset); !ok || at.Sub(start) != want {
			t.Errorf("offset %d: after %s, not %s", offset, at.Sub(start), want)
		}
	}
	if _, ok := o.Beyond(400); ok {
		t.Error("who has all lacks something")
	}
	o.Add(start.Add(time.Minute), 10) // another history
	for i := range int64(1000) {
		o.Add(start.Add(time.Minute+time.Duration(i)*time.Second), 10+i)
	}
	if len(o.marks) > marksMax {
		t.Errorf("%d marks", len(o.marks))
	}
	if at, _ := o.Beyond(510); at.Sub(start) < 560*time.Second || at.Sub(start) > 760*time.Second {
		t.Errorf("offset 510 was passed after 561 s, not %s", at.Sub(start))
	}
}
