// Package bulkio keeps the writing and deletion of large files from delaying commits on the same disk.
// Its callers decide what may be slowed down.
package bulkio

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

const (
	// minPause and maxPause bound a pause. Shorter ones would cost more than they yield.
	minPause = 5 * time.Millisecond
	maxPause = 100 * time.Millisecond
	// minLead is how many times as much as the clients a snapshot must have written in order to pause.
	minLead = 4
)

// Pacer limits a snapshot to about half of its destination's time, while clients write. It measures how long
// the destination blocks, so it needs no configured rate. It is safe for concurrent use, and the zero value
// never pauses.
type Pacer struct {
	permitted atomic.Bool
	incoming  atomic.Int64
}

// Permit allows one pause. incoming is the number of bytes that clients have written since the snapshot began.
// Clients that are blocked cause no calls, so a snapshot for which they wait runs at full speed.
func (p *Pacer) Permit(incoming int64) {
	p.incoming.Store(incoming)
	p.permitted.Store(true)
}

// Writer returns a paced writer to w. It does not pause after ctx has ended.
func (p *Pacer) Writer(ctx context.Context, w io.Writer) io.Writer {
	return &pacedWriter{pacer: p, w: w, done: ctx.Done()}
}

type pacedWriter struct {
	pacer   *Pacer
	w       io.Writer
	done    <-chan struct{}
	written int64
	busy    time.Duration // spent in w since the last opportunity to pause
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	start := time.Now()
	n, err := w.w.Write(p)
	w.written += int64(n)
	if w.busy += time.Since(start); w.busy < minPause || err != nil {
		return n, err
	}
	if w.pacer.permitted.Swap(false) && w.written >= minLead*w.pacer.incoming.Load() {
		pause(w.done, w.busy)
	}
	w.busy = 0
	return n, nil
}

// pause leaves the disk idle for about as long as it was busy.
func pause(done <-chan struct{}, busy time.Duration) {
	select {
	case <-time.After(min(max(busy, minPause), maxPause)):
	case <-done:
	}
}
