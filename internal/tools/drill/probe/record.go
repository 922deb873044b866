package probe

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/drill"
)

// Write is one write of a writer.
type Write struct {
	Seq  int
	At   time.Time     // of its end
	Took time.Duration // with finding the master, if that was necessary
	Node string        // that was written to, "" if none was found
}

// Log is what one writer has seen.
type Log struct {
	Acks     []Write // that were acknowledged
	Failures []Write // whose fate nobody knows
}

// Record is what a probe has seen for a while.
type Record struct {
	Logs  []Log // one a writer
	Reads []time.Time
	Stale int // reads that did not show the last acknowledged write
}

// Take returns what happened since it was called last.
func (p *Probe) Take() Record {
	var r Record
	for _, w := range p.writers {
		w.mu.Lock()
		r.Logs = append(r.Logs, w.log)
		w.log = Log{}
		w.takes++
		w.mu.Unlock()
	}
	p.reader.mu.Lock()
	defer p.reader.mu.Unlock()
	r.Reads, r.Stale = p.reader.reads, p.reader.stale
	p.reader.reads, p.reader.stale = nil, 0
	return r
}

// LastAck is when the newest write was acknowledged since the record was taken last, or zero.
func (p *Probe) LastAck() (at time.Time) {
	for _, w := range p.writers {
		w.mu.Lock()
		if n := len(w.log.Acks); n > 0 && w.log.Acks[n-1].At.After(at) {
			at = w.log.Acks[n-1].At
		}
		w.mu.Unlock()
	}
	return at
}

// AwaitWrites returns when each writer has had an acknowledgement for a write that began after the call,
// or after limit.
func (p *Probe) AwaitWrites(ctx context.Context, limit time.Duration) {
	const look = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	since := time.Now()
	for _, w := range p.writers {
		for ctx.Err() == nil && !w.wroteSince(since) {
			rest(ctx, look)
		}
	}
}

func (w *writer) wroteSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	acks := w.log.Acks
	return len(acks) > 0 && acks[len(acks)-1].At.Sub(t) >= acks[len(acks)-1].Took
}

// Acked is the number of acknowledged writes.
func (r *Record) Acked() (n int) {
	for _, l := range r.Logs {
		n += len(l.Acks)
	}
	return n
}

// Failed is the number of those that were not.
func (r *Record) Failed() (n int) {
	for _, l := range r.Logs {
		n += len(l.Failures)
	}
	return n
}

// Outage is the longest time between from and to in which a writer got no acknowledgement. It
// may begin earlier, with the last one before from.
func (r *Record) Outage(from, to time.Time) (gap time.Duration, began time.Time) {
	for _, l := range r.Logs {
		times := make([]time.Time, len(l.Acks))
		for i, a := range l.Acks {
			times[i] = a.At
		}
		if g, b := longest(times, from, to); g > gap {
			gap, began = g, b
		}
	}
	return gap, began
}

// ReadOutage is the same for reads.
func (r *Record) ReadOutage(from, to time.Time) time.Duration {
	gap, _ := longest(r.Reads, from, to)
	return gap
}

// longest is the longest gap in times that ends after from and begins before to. The end, to,
// counts as a time.
func longest(times []time.Time, from, to time.Time) (gap time.Duration, began time.Time) {
	last := from
	for _, t := range append(slices.Clip(times), to) {
		if t.After(to) {
			t = to
		}
		if !t.Before(from) && t.Sub(last) > gap {
			gap, began = t.Sub(last), last
		}
		last = t
	}
	return gap, began
}

// Samples cuts the time between from and to into spans, and says how writing went in each. Their
// times count from zero.
func (r *Record) Samples(zero, from, to time.Time, span time.Duration) []drill.Sample {
	samples := make([]drill.Sample, max(0, int((to.Sub(from)+span-1)/span)))
	took := make([][]time.Duration, len(samples))
	at := func(t time.Time) (int, bool) {
		i := int(t.Sub(from) / span)
		return i, !t.Before(from) && i < len(samples)
	}
	for _, l := range r.Logs {
		for _, a := range l.Acks {
			if i, ok := at(a.At); ok {
				took[i] = append(took[i], a.Took)
			}
		}
		for _, f := range l.Failures {
			if i, ok := at(f.At); ok {
				samples[i].Failed++
			}
		}
	}
	for i := range samples {
		s := &samples[i]
		s.MS = drill.Millis(from.Add(time.Duration(i) * span).Sub(zero))
		s.Acked, s.Median, s.Worst = len(took[i]), drill.None, drill.None
		if slices.Sort(took[i]); s.Acked > 0 {
			s.Median, s.Worst = drill.Millis(took[i][s.Acked/2]), drill.Millis(took[i][s.Acked-1])
		}
	}
	return samples
}
