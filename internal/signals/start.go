package signals

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/tick"
)

const (
	startCheckInterval = 5 * time.Second
	// startCheckShare limits regular checks to 1/500 of a CPU, up to maxStartCheckInterval.
	startCheckShare, maxStartCheckInterval = 500, 30 * time.Second
	// settleTime precedes the repetition of a failed check, because files are often replaced one at a time. It
	// also limits the rate of requested checks.
	settleTime = 500 * time.Millisecond
)

// CheckStart calls check regularly until ctx ends, and holds the signal [info.SignalNextStart] while it fails.
// The error must have no secrets.
func (r *Recorder) CheckStart(ctx context.Context, check func(context.Context) error) {
	r.mu.Lock()
	r.checks = true
	r.mu.Unlock()
	for wait := startCheckInterval; tick.Sleep(ctx, wait, r.checkNow); {
		began := time.Now()
		err := check(ctx)
		wait = min(max(startCheckInterval, startCheckShare*time.Since(began)), maxStartCheckInterval)
		if err != nil && tick.Sleep(ctx, settleTime, nil) {
			err, wait = check(ctx), startCheckInterval
		}
		if ctx.Err() != nil {
			return
		}
		r.finishStartCheck(began, err)
		tick.Sleep(ctx, settleTime, nil)
	}
}

func (r *Recorder) finishStartCheck(began time.Time, err error) {
	if err == nil {
		r.Release(info.SignalNextStart)
	} else {
		e := info.Example{Text: err.Error()}
		if path := (*fs.PathError)(nil); errors.As(err, &path) {
			e.File = path.Path
		}
		r.Hold(info.SignalNextStart, info.SignalStart, e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checkBegan = began
}

// RequestStartCheck brings the next check forward. It does not block.
func (r *Recorder) RequestStartCheck() {
	select {
	case r.checkNow <- struct{}{}:
	default:
	}
}
