package signals

import (
	"context"
	"io/fs"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/pressure"
	"github.com/vedette-ha/vedette/internal/tick"
)

const hostInterval, lateTimer = 3 * time.Second, 500 * time.Millisecond

// WatchHost records the shortages that the kernel reports under root, until ctx ends.
func (r *Recorder) WatchHost(ctx context.Context, root fs.FS) {
	held := false
	for before, at := pressure.Read(root), time.Now(); tick.Sleep(ctx, hostInterval, nil); {
		now, elapsed := pressure.Read(root), time.Since(at)
		starved := false
		for _, s := range now.Since(before, elapsed) {
			// A process that is severely starved records too irregularly for its signal to become persistent.
			waits := s.Name == info.SignalCPUWait
			starved, held = starved || waits, held || waits && elapsed > hostInterval+lateTimer
			r.record(s.Name, s.Class, s.Example, waits && held, 0)
		}
		if held && !starved {
			r.Release(info.SignalCPUWait)
			held = false
		}
		before, at = now, time.Now()
	}
}
