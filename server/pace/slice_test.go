package pace

import (
	"testing"
	"time"
)

// A scan makes progress however long iterations take, and adds little latency for clients.
func TestSlice(t *testing.T) {
	const work = 200 * time.Millisecond // total cost of the scan
	for _, c := range []struct{ others, capacity time.Duration }{
		{10 * microsecond, 300 * time.Millisecond},
		{time.Millisecond, 3 * time.Second},
		{20 * time.Millisecond, 3 * time.Second},
		{200 * time.Millisecond, 10 * time.Second},
	} {
		took, last := time.Duration(0), time.Duration(0)
		for left := work; left > 0; {
			slice := Slice(last)
			if allowed := max(100*microsecond, c.others/8); slice > allowed {
				t.Fatalf("iterations of %v are delayed by a slice of %v", c.others, slice)
			}
			left -= slice
			last = c.others + slice
			took += last
		}
		if took > c.capacity {
			t.Errorf("with iterations of %v the scan takes %v, want at most %v", c.others, took, c.capacity)
		}
	}
}
