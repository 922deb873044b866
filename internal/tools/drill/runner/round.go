package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/probe"
)

const (
	warmUp    = 1500 * time.Millisecond // of writing, before each scenario
	coolDown  = 500 * time.Millisecond  // and after it
	lookPause = 100 * time.Millisecond  // between two looks
	// samplesMost is how many samples a report has for a round: as many as can be seen.
	samplesMost = 400
	sampleLeast = 20 * time.Millisecond
	missingMost = 20 // lost writes that a report names
)

// round carries out one scenario. last says that none follows; silence ends the probe. It
// returns false if no other scenario may follow.
func (s *Session) round(ctx, work context.Context, sc drill.Scenario, last bool, silence func()) bool {
	s.screen.Print("", s.screen.Paint.Bold("  "+sc.Title), "")
	s.screen.AwaitZero()
	r := drill.Round{Scenario: sc.Name, Title: sc.Title, Objectives: s.objectives(sc)}
	s.screen.Progress("writing")
	began := time.Now()
	select {
	case <-ctx.Done():
		return false
	case <-time.After(warmUp):
	}
	start := s.start
	if len(s.report.Rounds) > 0 {
		start = s.d.Inspect(work)
		if plan := s.judge(work, start, []drill.Scenario{sc}); !plan.Ready() {
			r.Failure = "it did not begin: " + plan.Obstacle()
			s.report.Rounds = append(s.report.Rounds, r)
			return false
		}
	}
	s.hands.scenario = sc.Name
	m := drill.New(sc, s.name, start, s.means())
	zero := s.drive(ctx, work, m)
	out := m.Outcome()
	if out.Failure == "" { // an outage ends with a client's write, and the set may be whole before that
		s.screen.Progress("waiting for the clients to write")
		s.probe.AwaitWrites(ctx, time.Duration(r.Objectives.MaxOutage))
	}
	ended := time.Now()
	s.screen.Progress("looking up what was written")
	time.Sleep(coolDown)
	if last || out.Failure != "" {
		silence()
	}
	r.Old, r.New, r.Failure = out.Old, out.New, out.Failure
	s.report.Unrestored = append(s.report.Unrestored, out.Unrestored...)
	s.measure(work, &r, began, zero, ended)
	s.report.Rounds = append(s.report.Rounds, r)
	return out.Failure == "" && len(out.Unrestored) == 0
}

// drive has a machine decide until it is over. It returns the time of the blow: that of the
// order, or, as a command of the operator may take long, of the last write before its end.
func (s *Session) drive(ctx, work context.Context, m *drill.Machine) (zero time.Time) {
	work, stop := context.WithCancel(work)
	events := make(chan drill.Event)
	send := func(ev drill.Event) {
		select {
		case events <- ev:
		case <-work.Done():
		}
	}
	var crew sync.WaitGroup
	defer crew.Wait()
	defer stop()
	crew.Go(func() {
		for work.Err() == nil {
			began := time.Now()
			p := s.d.Inspect(work)
			send(drill.Seen{Began: began, At: time.Now(), Picture: p})
			time.Sleep(lookPause)
		}
	})
	interrupted, slow := ctx.Done(), 0 // the id of such a command
	for !m.Over() {
		var ev drill.Event
		select {
		case ev = <-events:
			if seen, ok := ev.(drill.Seen); ok {
				s.states.see(seen.Began, seen.Picture, s.name)
			}
			if done, ok := ev.(drill.Done); ok && done.ID == slow {
				if at := s.probe.LastAck(); at.After(zero) {
					zero = at
					s.screen.Zero(at)
				}
			}
		case <-interrupted:
			if s.o.Disposable {
				return zero
			}
			interrupted = nil
			ev = drill.Interrupted{At: time.Now(), Why: context.Cause(ctx).Error()}
		}
		for _, o := range m.Step(ev) {
			at := time.Now()
			if o.Strikes || zero.IsZero() {
				zero = at
				s.screen.Zero(at)
				if o.Do == drill.Break {
					slow = o.ID
				}
			}
			s.note(event{at, drill.Line{Who: o.Node, Role: "drill", What: string(o.Do), Text: o.Text}})
			if o.Do != drill.Say {
				crew.Go(func() { send(drill.Done{ID: o.ID, Err: s.hands.do(work, o), At: time.Now()}) })
			}
		}
		if waits := m.Waits(); waits != "" {
			s.screen.Progress(fmt.Sprintf("%s … %.1f s", s.named(waits), time.Since(zero).Seconds()))
		}
	}
	if m.Outcome().Failure == "" {
		s.note(event{time.Now(), drill.Line{Who: "all", Role: "drill", What: drill.WholeAgain}})
	}
	return zero
}

// measure makes figures of what was seen since began, and looks all writes up.
func (s *Session) measure(ctx context.Context, r *drill.Round, began, zero, ended time.Time) {
	if zero.IsZero() {
		zero = began
	}
	rec := s.probe.Take()
	r.Timeline = s.lines(began, zero)
	for _, l := range r.Timeline {
		if l.What == "+promoted-slave" {
			s.states.promoted(l.Text, zero.Add(time.Duration(l.MS)))
		}
	}
	r.States = s.states.take(began, zero, ended)
	r.Figures.Measure(r.Timeline, r.New)
	gap, from := rec.Outage(zero, ended)
	r.Figures.Outage, r.Figures.Gap = drill.Millis(gap), drill.Millis(from.Sub(zero))
	r.Figures.Reads = drill.Millis(rec.ReadOutage(zero, ended))
	span := max(sampleLeast, (ended.Sub(began) / samplesMost).Round(time.Millisecond))
	r.SampleSpan, r.Samples = drill.Millis(span), rec.Samples(zero, began, ended, span)
	s.lookUp(ctx, r, &rec, zero)
	p := &s.report.Probe
	p.Acked += rec.Acked()
	p.Failed += rec.Failed()
	p.Reads += len(rec.Reads)
	p.Stale += rec.Stale
}

// lookupPatience is how long the master may take to accept the connection of lookUp, and for each of its
// commands. Nobody waits for them, and a server that is busy for a moment must not spoil the report.
const lookupPatience = 30 * time.Second

// lookUp looks up the writes on the master there is now.
func (s *Session) lookUp(ctx context.Context, r *drill.Round, rec *probe.Record, zero time.Time) {
	master, err := s.d.MasterAddr(ctx, s.name)
	if err != nil {
		r.Writes.Error = err.Error()
		return
	}
	access := s.d.Access()
	access.Timeout = max(access.Timeout, lookupPatience)
	patient := admin.Open(access)
	defer patient.Close()
	missing, checked, err := s.probe.Lookup(ctx, rec, func(ctx context.Context, args ...any) (resp.Value, error) {
		return patient.Data(ctx, master, args...)
	})
	r.Writes.Checked, r.Writes.Lost, r.Writes.Missing = checked, len(missing), []drill.Lost{}
	if err != nil {
		r.Writes.Error = err.Error()
	}
	for _, m := range missing[:min(len(missing), missingMost)] {
		r.Writes.Missing = append(r.Writes.Missing, drill.Lost{Key: m.Key, MS: drill.Millis(m.At.Sub(zero)), Node: m.Node})
	}
}

// lines takes the events since began off the timeline, in order.
func (s *Session) lines(began, zero time.Time) []drill.Line {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := s.events
	s.events = nil
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	lines := []drill.Line{}
	for _, e := range events {
		if !e.at.Before(began) {
			e.line.MS = drill.Millis(e.at.Sub(zero))
			lines = append(lines, e.line)
		}
	}
	return lines
}
