package bulkio

import (
	"testing"
	"testing/synctest"
	"time"
)

type slowDisk struct{}

func (slowDisk) Write(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return len(p), nil
}

func TestPacer(t *testing.T) {
	for name, tt := range map[string]struct{ writes, size, wantMS int64 }{
		"idle clients": {0, 0, 100}, "steady writes": {10, 10, 200}, "clients become blocked": {2, 10, 120}, "heavy writes": {10, 300, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p Pacer
			w, start := p.Writer(t.Context(), slowDisk{}), time.Now()
			for i := range int64(10) {
				if i < tt.writes {
					p.Permit((i + 1) * tt.size)
				}
				_, _ = w.Write(make([]byte, 1000))
			}
			if got := time.Since(start).Milliseconds(); got != tt.wantMS {
				t.Errorf("%s: %d ms, want %d", name, got, tt.wantMS)
			}
		})
	}
}
