package tick

import (
	"math/rand/v2"
	"testing"
	"time"
)

// Whatever its first phase, periodic work reaches the tick, stays there although timers fire late, and is never postponed.
func TestRepeatedDelaysReachTheTick(t *testing.T) {
	const lateness = time.Millisecond
	random := rand.New(rand.NewPCG(1, 2))
	for _, interval := range []time.Duration{Period, 2 * Period, 5 * Period, time.Second, time.Minute} {
		for range 100 {
			now := time.Unix(1_800_000_000, random.Int64N(int64(time.Second)))
			for round := range 30 {
				d := Delay(now, interval)
				if d > interval || d < interval*9/10 {
					t.Fatalf("the interval %v became %v", interval, d)
				}
				now = now.Add(d)
				if offset := time.Duration(now.UnixNano()) % Period; round >= 12 && offset != 0 {
					t.Fatalf("round %d of the interval %v misses the tick by %v", round, interval, offset)
				}
				now = now.Add(time.Duration(random.Int64N(int64(lateness))))
			}
		}
	}
}

func TestShortDelaysAreExact(t *testing.T) {
	if d := Delay(time.Unix(0, 12_345_678), Period/2); d != Period/2 {
		t.Errorf("got %v", d)
	}
}
