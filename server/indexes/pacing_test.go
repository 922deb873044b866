package indexes

import (
	"testing"
	"time"
)

func TestGCDebt(t *testing.T) {
	for name, c := range map[string]struct {
		indexing time.Duration
		runs     int // until writers may continue
	}{
		"a small document":    {2 * time.Millisecond, 0},
		"a large document":    {20 * time.Millisecond, 9},
		"the wait is limited": {time.Minute, 124},
	} {
		var debt gcDebt
		debt.add(c.indexing)
		forgiven, runs := debt, 0
		for ; debt.isOverdue(); runs++ {
			if got := debt.take(); got != 8*time.Millisecond {
				t.Fatalf("%s: a run of %v, want 8ms", name, got)
			}
		}
		if runs != c.runs {
			t.Errorf("%s: writers wait for %d runs, want %d", name, runs, c.runs)
		}
		forgiven.forgive()
		if forgiven.isOverdue() {
			t.Errorf("%s: writers wait for a forgiven debt", name)
		}
	}
}

func TestGarbageAllowance(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		live      int64
		maxMemory uint64
		want      int64
	}{
		"a small index":                     {mb, 0, 16 * mb},
		"a large index":                     {500 * mb, 0, 500 * mb},
		"a small index far below maxmemory": {mb, 800 * mb, 16 * mb},
		"a large index near maxmemory":      {500 * mb, 800 * mb, 100 * mb},
		"a small maxmemory":                 {mb, 8 * mb, mb},
	} {
		if got := garbageAllowance(c.live, c.maxMemory); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
