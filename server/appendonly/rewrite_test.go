package appendonly

import (
	"testing"
	"time"
)

func TestJitterSpreadsRewrites(t *testing.T) {
	seen := map[int64]bool{}
	for i := range int64(100) {
		percentage, minSize := jitter(100, 64, time.UnixMilli(i), 6379)
		if seen[percentage] = true; percentage < 75 || percentage > 100 || minSize < 64 || minSize > 80 {
			t.Errorf("%d%% above %d bytes", percentage, minSize)
		}
	}
	if disabled, _ := jitter(0, 0, time.UnixMilli(1), 6379); len(seen) < 20 || disabled != 0 {
		t.Errorf("%d distinct percentages; 0 becomes %d", len(seen), disabled)
	}
}
