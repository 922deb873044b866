package indexes

import "testing"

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
