package pace

import (
	"testing"
	"time"
)

// A walk gets on however long turns take, and clients hardly notice it.
func TestSlice(t *testing.T) {
	const work = 200 * time.Millisecond // of the walk
	for _, c := range []struct{ others, most time.Duration }{
		{10 * microsecond, 300 * time.Millisecond},
		{time.Millisecond, 3 * time.Second},
		{20 * time.Millisecond, 3 * time.Second},
		{200 * time.Millisecond, 10 * time.Second},
	} {
		took, last := time.Duration(0), time.Duration(0)
		for left := work; left > 0; {
			slice := Slice(last)
			if allowed := max(100*microsecond, c.others/8); slice > allowed {
				t.Fatalf("turns of %v wait for a slice of %v", c.others, slice)
			}
			left -= slice
			last = c.others + slice
			took += last
		}
		if took > c.most {
			t.Errorf("between turns of %v the walk takes %v, want at most %v", c.others, took, c.most)
		}
	}
}
