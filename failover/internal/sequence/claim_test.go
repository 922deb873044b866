package sequence

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// Retries back off: 1 s, doubling, up to two failover-timeouts.
func TestRetryDelay(t *testing.T) {
	s := state.DefaultSettings(1)
	for failed, want := range map[int]time.Duration{
		1: time.Second, 2: 2 * time.Second, 3: 4 * time.Second, 9: 256 * time.Second,
		10: 360 * time.Second, 31: 360 * time.Second, 1000: 360 * time.Second,
	} {
		if got := retryDelay(failed, &s); got != want {
			t.Errorf("after %d failures: %v, want %v", failed, got, want)
		}
	}
}
