// Package signals counts the warnings, errors and refusals of a process, so that the sentinels learn
// everything that it logs or tells a client.
//
// A process has one [Recorder], which travels with its logger: [NewLogger] records every warning and error that
// is logged, and [Of] gives any component with that logger the means to record a refusal. Successful commands
// never reach this package.
//
// Everything counts by default. exempt.go lists what does not, and why. Package diagnosis turns persistent
// signals into findings.
package signals

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// retention is how long a signal is reported after its latest occurrence.
const retention = 10 * time.Minute

// Recorder holds at most [info.MaxSignals] signals. It is safe for concurrent use. A nil Recorder discards
// everything.
type Recorder struct {
	unrecorded logWriter     // the log's destination; nil without [NewLogger]
	checkNow   chan struct{} // see RequestStartCheck

	mu         sync.Mutex // guards what follows
	entries    []*entry
	checks     bool      // the process checks its next start
	checkBegan time.Time // start of the latest completed check
}

// entry is a signal. Its name, class and user identify it.
type entry struct {
	info.Signal
	recurrence
	held bool
}

// Record counts an occurrence. e may be unbounded and have any bytes, but no secret or value.
func (r *Recorder) Record(name string, class info.SignalClass, e info.Example) {
	r.record(name, class, e, false, 0)
}

// Hold records a condition that is logged only once, but lasts. It is persistent until [Recorder.Release].
func (r *Recorder) Hold(name string, class info.SignalClass, e info.Example) {
	r.record(name, class, e, true, 0)
}

// Release ends a condition, if it holds.
func (r *Recorder) Release(name string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = slices.DeleteFunc(r.entries, func(e *entry) bool { return e.Name == name })
}

func (r *Recorder) record(name string, class info.SignalClass, example info.Example, held bool, lasts time.Duration) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	i := slices.IndexFunc(r.entries, func(e *entry) bool { return e.Name == name && e.Class == class && e.User == example.User })
	if i < 0 {
		if len(r.entries) == info.MaxSignals {
			r.sort(now)
			r.entries = r.entries[:len(r.entries)-1]
		}
		i, r.entries = len(r.entries), append(r.entries, &entry{Signal: info.Signal{Name: name, Class: class}})
	}
	e := r.entries[i]
	e.Count, e.Example, e.held = e.Count+1, example, e.held || held
	e.add(now)
	e.lasts = lasts
}

// sort puts the signals that matter most first, so that noise cannot evict a fault.
func (r *Recorder) sort(now time.Time) {
	rank := func(e *entry) int {
		counts := e.Class != info.SignalExempt && e.Class != info.SignalProbe
		live := now.Sub(e.last) <= maxBurstGap
		return 8*bit.Of(e.held) + 4*bit.Of(counts && e.persistent(now)) + 2*bit.Of(counts && live && e.Count > 1) + bit.Of(counts)
	}
	slices.SortStableFunc(r.entries, func(a, b *entry) int { return cmp.Or(rank(b)-rank(a), b.last.Compare(a.last)) })
}

// Recent returns the signals of the last ten minutes, the most important first.
func (r *Recorder) Recent() (list []info.Signal) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.sort(now)
	for _, e := range r.entries {
		if s := e.Signal; e.held || now.Sub(e.last) < retention {
			s.Persistent, s.AgeMs = e.held || e.persistent(now), now.Sub(e.last).Milliseconds()
			list = append(list, s.Bounded())
		}
	}
	return list
}

// Latest returns the text of the latest signal, or "".
func (r *Recorder) Latest() string {
	if list := r.Recent(); len(list) > 0 {
		return slices.MinFunc(list, func(a, b info.Signal) int { return cmp.Compare(a.AgeMs, b.AgeMs) }).Text
	}
	return ""
}

// maxNotable keeps the signals in a heartbeat or a report within a few kilobytes.
const maxNotable = 6

// Notable returns some of the signals that can become findings, for periodic messages. It is empty in a
// healthy process.
func (r *Recorder) Notable() []info.Signal {
	list := slices.DeleteFunc(r.Recent(), func(s info.Signal) bool {
		return s.Class == info.SignalExempt || !s.Persistent && s.Class != info.SignalError
	})
	return list[:min(len(list), maxNotable)]
}

// AppendInfo appends the fields of INFO.
func (r *Recorder) AppendInfo(b []byte) []byte {
	b = info.AppendSignals(b, r.Recent())
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.checks:
		return b
	case r.checkBegan.IsZero():
		return info.Append(b, info.StartCheckField, -1)
	}
	return info.Append(b, info.StartCheckField, time.Since(r.checkBegan).Milliseconds())
}
