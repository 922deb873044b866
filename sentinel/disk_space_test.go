package sentinel

import (
	"testing"
	"testing/synctest"
	"time"
)

// A disk that fills within a minute is noticed before it is full.
func TestStoreDiskFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mb = 1 << 20
		var r diskForecast
		for range 600 {
			r.record(600 * mb)
			time.Sleep(time.Second)
		}
		if in := r.fullIn(); in != 0 {
			t.Fatalf("full in %s though nothing is written", in)
		}
		for left := 600; left > 200; left -= 10 {
			r.record(int64(left) * mb)
			time.Sleep(time.Second)
		}
		if in := r.fullIn(); in < 10*time.Second || in > time.Minute {
			t.Errorf("fullIn = %s, want about 20s", in)
		}
	})
}
