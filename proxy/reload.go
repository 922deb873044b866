package proxy

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tick"
)

// reloadInterval is the time between calls of [Options.ReloadSentinels].
const reloadInterval = time.Second

// reloadSentinels applies changes of the configured sentinels until ctx is canceled. It does not run on the
// router's goroutine, which must not wait for a disk.
func (d *router) reloadSentinels(ctx context.Context) {
	for current := d.opts.Sentinels; d.opts.ReloadSentinels != nil && tick.Sleep(ctx, reloadInterval, nil); {
		if next := d.opts.ReloadSentinels(); len(next) > 0 && !slices.Equal(next, current) {
			current = next
			d.opts.Log.Info().Strs("sentinels", next).Msg("The configured sentinels have changed")
			d.call(ctx, func() { d.topology.tracker.SetSeeds(next) })
		}
	}
}
