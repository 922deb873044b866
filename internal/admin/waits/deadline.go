// Package waits limits how long a tool waits for data servers. A load or a full sync takes time in proportion to
// the dataset, so every such limit counts from the last progress.
package waits

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Sample is the progress of data servers, by address.
type Sample map[string]info.Progress

// phaseCatchUp is the replay of missed writes. Its Done and Total are the offsets of a replica and its master.
const phaseCatchUp info.Phase = "catching up"

// catchUpStep is by how many bytes a replica must undercut its lowest lag to make progress. One that cannot
// keep up with its master makes none.
const catchUpStep = 1 << 20

// AddLag records the offsets of a replica that is neither loading nor syncing.
func (s Sample) AddLag(addr string, offset, masterOffset int64) {
	if s[addr].Phase == "" && offset > 0 && masterOffset-offset > catchUpStep {
		s[addr] = info.Progress{Phase: phaseCatchUp, Done: offset, Total: masterOffset}
	}
}

// maxPasses is how many loads and transfers of one server count as progress: a start, a full sync and one
// retry. It bounds the wait for a server in a crash loop or a sync loop.
const maxPasses = 5

// ProgressTracker compares successive samples. The zero value is ready to use.
type ProgressTracker struct {
	last   Sample
	passes map[string]int
}

// Advanced records s, and reports whether a server has made progress.
func (t *ProgressTracker) Advanced(s Sample) (advanced bool) {
	if t.last == nil {
		t.last, t.passes = Sample{}, map[string]int{}
	}
	for addr, p := range s {
		last := t.last[addr]
		if p.Done == 0 || p == last {
			continue
		}
		if p.Phase == phaseCatchUp {
			gained := last.Phase == phaseCatchUp && p.Total-p.Done <= last.Total-last.Done-catchUpStep
			if gained || last.Phase != phaseCatchUp {
				t.last[addr], advanced = p, advanced || gained && t.passes[addr] <= maxPasses
			}
			continue
		}
		if p.Phase != last.Phase || p.Done <= last.Done {
			t.passes[addr]++
		}
		t.last[addr], advanced = p, advanced || t.passes[addr] <= maxPasses
	}
	return advanced
}

// Deadline is a time limit that restarts whenever a server makes progress.
type Deadline struct {
	Limit time.Duration

	sample           func() Sample
	tracker          ProgressTracker
	since, sampledAt time.Time
}

// samplesPerLimit is how often a Deadline samples within its limit. A short wait therefore sends no request.
const samplesPerLimit = 10

// NewDeadline starts a limit. If sample is nil, the limit is fixed.
func NewDeadline(limit time.Duration, sample func() Sample) *Deadline {
	now := time.Now()
	return &Deadline{Limit: limit, sample: sample, since: now, sampledAt: now}
}

// Expired reports whether the limit has passed without progress. Call it regularly.
func (d *Deadline) Expired() bool {
	if d.sample != nil && time.Since(d.sampledAt) >= d.Limit/samplesPerLimit {
		if d.tracker.Advanced(d.sample()) {
			d.since = time.Now()
		}
		d.sampledAt = time.Now()
	}
	return time.Since(d.since) >= d.Limit
}

// Run calls f with a context that is canceled with cause when d expires.
func (d *Deadline) Run(ctx context.Context, cause error, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	for !d.Expired() {
		select {
		case err := <-done:
			return err
		case <-time.After(d.Limit / samplesPerLimit):
		}
	}
	cancel(cause)
	return <-done
}
