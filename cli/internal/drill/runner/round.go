package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/drill/probe"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	warmUp       = 1500 * time.Millisecond // probe traffic before each scenario
	coolDown     = 500 * time.Millisecond  // probe traffic after each scenario
	pollInterval = 100 * time.Millisecond  // between deployment snapshots
	// maxSamples is the number of samples per round, about the resolution of the chart.
	maxSamples    = 400
	minSampleSpan = 20 * time.Millisecond
	maxListedLost = 20 // lost writes listed in a report
)

// round runs one scenario and reports whether the drill can continue. It calls stopProbe after the last
// scenario, or one that fails while running.
func (s *Session) round(ctx, work context.Context, sc drill.Scenario, last bool, stopProbe func()) bool {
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
	awaitWrites := func() {
		s.probe.AwaitWrites(ctx, time.Duration(r.Objectives.MaxOutage))
		if s.proxied != nil {
			s.proxied.AwaitWrites(ctx, time.Duration(r.Objectives.MaxOutage))
		}
	}
	if awaitWrites(); ctx.Err() != nil { // on a busy host, connecting can outlast the warm-up
		return false
	}
	start := s.start
	if len(s.report.Rounds) > 0 {
		start = s.d.Inspect(work)
		if plan := s.preflight(work, start, []drill.Scenario{sc}); !plan.Ready() {
			r.Failure = "preflight failed: " + plan.Obstacle()
			s.report.Rounds = append(s.report.Rounds, r)
			return false
		}
	}
	if inEffect, overRedis := s.noLossMode(work); inEffect && overRedis && s.proxied != nil {
		r.Objectives.ProxyNoLoss, r.Objectives.IgnoresDirectLoss = true, !s.o.MaxLostRequired
	}
	s.executor.scenario = sc.Name
	m := drill.New(sc, s.name, start, s.capabilities())
	zero := s.drive(ctx, work, m)
	out := m.Outcome()
	if out.Failure == "" { // the outage lasts until clients write again, which may be after recovery
		s.screen.Progress("waiting for the clients to write")
		awaitWrites()
	}
	ended := time.Now()
	s.screen.Progress("verifying writes")
	time.Sleep(coolDown)
	if last || out.Failure != "" {
		stopProbe()
	}
	r.Old, r.New, r.Failure = out.Old, out.New, out.Failure
	s.report.Unrestored = append(s.report.Unrestored, out.Unrestored...)
	s.measure(work, &r, began, zero, ended)
	s.report.Rounds = append(s.report.Rounds, r)
	return out.Failure == "" && len(out.Unrestored) == 0
}

// drive runs m until it finishes, and returns the time of the fault injection. That is when the action
// was issued or, since a fault hook may be slow, the last acknowledged write before the hook returned.
func (s *Session) drive(ctx, work context.Context, m *drill.Machine) (zero time.Time) {
	work, stop := context.WithCancel(work)
	events := make(chan drill.Event)
	send := func(ev drill.Event) {
		select {
		case events <- ev:
		case <-work.Done():
		}
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for work.Err() == nil {
			began := time.Now()
			p := s.d.Inspect(work)
			send(drill.Observation{Began: began, At: time.Now(), Snapshot: p})
			time.Sleep(pollInterval)
		}
	})
	interrupted, hookID := ctx.Done(), 0 // hookID is the ID of the fault hook's action
	for !m.Finished() {
		var ev drill.Event
		select {
		case ev = <-events:
			if seen, ok := ev.(drill.Observation); ok {
				s.states.observe(seen.Began, seen.Snapshot, s.name)
			}
			if done, ok := ev.(drill.Done); ok && done.ID == hookID {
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
			if o.StartsClock || zero.IsZero() {
				zero = at
				s.screen.Zero(at)
				if o.Kind == drill.InjectFault {
					hookID = o.ID
				}
			}
			s.recordEvent(event{at, drill.Line{Who: o.Node, Role: "drill", What: string(o.Kind), Text: o.Text}})
			if o.Kind != drill.Notify {
				wg.Go(func() { send(drill.Done{ID: o.ID, Err: s.executor.do(work, o), At: time.Now()}) })
			}
		}
		if status := m.Waits(); status != "" {
			s.screen.Progress(fmt.Sprintf("%s … %.1f s", s.displayText(status), time.Since(zero).Seconds()))
		}
	}
	if m.Outcome().Failure == "" {
		s.recordEvent(event{time.Now(), drill.Line{Who: "all", Role: "drill", What: drill.EventRecovered}})
	}
	return zero
}

// measure fills in r from the data collected since began, and verifies all writes.
func (s *Session) measure(ctx context.Context, r *drill.Round, began, zero, ended time.Time) {
	if zero.IsZero() {
		zero = began
	}
	rec := s.probe.Take()
	r.Timeline = s.takeTimeline(began, zero)
	for _, l := range r.Timeline {
		if l.What == "+promoted-slave" {
			s.states.promoted(l.Text, zero.Add(time.Duration(l.MS)))
		}
	}
	r.States = s.states.take(began, zero, ended)
	if r.Figures.Measure(r.Timeline, r.New); r.Scenario == "switchover" {
		r.Figures.Detected = drill.None // a stall of the master is not what has started it
	}
	gap, from := rec.Outage(zero, ended)
	r.Figures.Outage, r.Figures.Gap = drill.Millis(gap), drill.Millis(from.Sub(zero))
	r.Figures.Reads = drill.Millis(rec.ReadOutage(zero, ended))
	span := max(minSampleSpan, (ended.Sub(began) / maxSamples).Round(time.Millisecond))
	r.SampleSpan, r.Samples = drill.Millis(span), rec.Samples(zero, began, ended, span)
	r.Writes = s.verifyWrites(ctx, s.probe, &rec, zero)
	if s.proxied != nil {
		plain := s.proxied.Take()
		r.Clients = &drill.Clients{ProxyAddr: s.proxy.Addr, Explicit: s.proxy.Explicit, Sentinel: clientStats(&rec, r.Writes, zero, ended),
			Proxy: clientStats(&plain, s.verifyWrites(ctx, s.proxied, &plain, zero), zero, ended)}
	}
	p := &s.report.Probe
	p.Acked += rec.Acked()
	p.Failed += rec.Failed()
	p.Reads += len(rec.Reads)
	p.Stale += rec.Stale
}

// verifyTimeout bounds the connection and each command in verifyWrites. It is generous so that a
// briefly busy master does not fail the drill.
const verifyTimeout = 30 * time.Second

// verifyWrites checks the acknowledged writes against the current master.
func (s *Session) verifyWrites(ctx context.Context, p *probe.Probe, rec *probe.Record, zero time.Time) (w drill.Writes) {
	master, err := s.d.MasterAddr(ctx, s.name)
	if err != nil {
		return drill.Writes{Error: err.Error()}
	}
	access := s.d.Access()
	access.Timeout = max(access.Timeout, verifyTimeout)
	verifier := admin.Open(access)
	defer verifier.Close()
	missing, checked, err := p.Verify(ctx, rec, func(ctx context.Context, args ...any) (resp.Value, error) {
		return verifier.Data(ctx, master, args...)
	})
	w.Checked, w.Lost, w.Missing = checked, len(missing), []drill.Lost{}
	if err != nil {
		w.Error = err.Error()
	}
	for _, m := range missing[:min(len(missing), maxListedLost)] {
		w.Missing = append(w.Missing, drill.Lost{Key: m.Key, MS: drill.Millis(m.At.Sub(zero)), Node: m.Node})
	}
	return w
}

// takeTimeline clears the recorded events and returns those since began, sorted by time.
func (s *Session) takeTimeline(began, zero time.Time) []drill.Line {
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
