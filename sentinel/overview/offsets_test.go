package overview

import (
	"testing"
	"time"
)

// Beyond maps a replication offset to the time the master passed it, approximately so after
// downsampling.
func TestOffsets(t *testing.T) {
	var o Offsets
	start := time.Now()
	for i, offset := range []int64{100, 200, 200, 400} {
		o.Add(start.Add(time.Duration(i)*time.Second), offset)
	}
	for offset, want := range map[int64]time.Duration{50: 0, 100: time.Second, 150: time.Second, 200: 3 * time.Second, 399: 3 * time.Second} {
		if at, ok := o.Beyond(offset); !ok || at.Sub(start) != want {
			t.Errorf("offset %d: passed after %s, want %s", offset, at.Sub(start), want)
		}
	}
	if _, ok := o.Beyond(400); ok {
		t.Error("the latest offset is reported as lagging")
	}
	o.Add(start.Add(time.Minute), 10) // a lower offset resets the series
	for i := range int64(1000) {
		o.Add(start.Add(time.Minute+time.Duration(i)*time.Second), 10+i)
	}
	if len(o.samples) > maxSamples {
		t.Errorf("%d samples exceed the limit", len(o.samples))
	}
	if at, _ := o.Beyond(510); at.Sub(start) < 560*time.Second || at.Sub(start) > 760*time.Second {
		t.Errorf("offset 510: passed after %s, want about 561s", at.Sub(start))
	}
}
