package probe

import (
	"context"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

func TestResultNamesTheStageOfEachFault(t *testing.T) {
	faults := map[string]struct {
		act  func(context.Context) error
		err  error
		took time.Duration
	}{
		"error": {func(context.Context) error { return io.EOF }, io.EOF, 0},
		"hang":  {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, context.DeadlineExceeded, 2 * time.Second},
		"delay": {func(context.Context) error { <-time.After(time.Second); return nil }, nil, time.Second},
	}
	for _, faulty := range []string{topology.StageResolve, topology.StageConnect, topology.StageReply} {
		for name, fault := range faults {
			synctest.Test(t, func(t *testing.T) {
				enter := func(ctx context.Context, stage string) error {
					if stage == faulty {
						return fault.act(ctx)
					}
					return nil
				}
				r := Probe{Addr: "db.example:6379", Timeout: 2 * time.Second,
					Lookup: func(ctx context.Context, _ string) ([]string, error) {
						return []string{"192.0.2.1"}, enter(ctx, topology.StageResolve)
					},
					Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
						if err := enter(ctx, topology.StageConnect); err != nil {
							return nil, err
						}
						near, far := net.Pipe()
						go io.Copy(io.Discard, far) // synctest fails if the connection stays open
						return near, nil
					},
					Exchange: func(ctx context.Context, _ net.Conn) error { return enter(ctx, topology.StageReply) },
				}.Run(t.Context())
				if r.Err != fault.err || r.Took != fault.took || r.Slowest != faulty || r.Err != nil && r.Stage != faulty {
					t.Errorf("%s in the stage %s: %+v", name, faulty, r)
				}
			})
		}
	}
}

func TestAllAddressesAreTried(t *testing.T) {
	errs := map[string]error{"192.0.2.1:1": syscall.ECONNREFUSED, "[2001:db8::1]:1": syscall.ENETUNREACH}
	for attempt, want := range [][]string{{"192.0.2.1:1", "[2001:db8::1]:1"}, {"[2001:db8::1]:1", "192.0.2.1:1"}} {
		var dialed []string
		r := Probe{Addr: "db.example:1", Timeout: time.Hour, Attempt: attempt,
			Lookup: func(context.Context, string) ([]string, error) { return []string{"2001:db8::1", "192.0.2.1"}, nil },
			Dial: func(_ context.Context, _, addr string) (net.Conn, error) {
				dialed = append(dialed, addr)
				return nil, errs[addr]
			},
		}.Run(t.Context())
		if !slices.Equal(dialed, want) || r.Err != syscall.ECONNREFUSED {
			t.Errorf("attempt %d dialed %v: %v", attempt, dialed, r.Err)
		}
	}
}

func TestWatchersOfAPeerShareItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 3 * time.Second
		p := New()
		var probes, reports atomic.Int64
		var stops []context.CancelFunc
		for range 10 {
			ctx, stop := context.WithCancel(t.Context())
			stops = append(stops, stop)
			for _, addr := range []string{"a", "b"} {
				go p.Watch(ctx, addr, interval, func() (Result, time.Duration) { probes.Add(1); return Result{}, interval }, func(Result) { reports.Add(1) })
			}
			synctest.Wait()
		}
		for i, stop := range stops {
			time.Sleep(5 * interval)
			synctest.Wait()
			if sent, got := probes.Swap(0), reports.Swap(0); sent != 2*5 || got != sent*int64(10-i) {
				t.Errorf("%d watchers of each of two peers: %d probes and %d reports in five intervals", 10-i, sent, got)
			}
			stop()
		}
		if synctest.Wait(); len(p.peers) > 0 {
			t.Errorf("%d peers are left", len(p.peers))
		}
	})
}

func TestCanceledProbeIsNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		run := func() (Result, time.Duration) { cancel(); return Result{Err: ctx.Err()}, 0 }
		New().Watch(ctx, "a", 0, run, func(r Result) { t.Error("reported", r.Err) })
	})
}

func TestOnlyRegularProbesWaitForABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New()
		time.Sleep(300 * time.Millisecond)
		if regular, urgent := time.Until(p.startOf(2*time.Second)), time.Until(p.startOf(SuspectInterval)); regular != 2200*time.Millisecond || urgent != SuspectInterval {
			t.Errorf("a regular probe starts in %v, and an urgent one in %v", regular, urgent)
		}
	})
}

func TestExpeditedProbesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New()
		var due atomic.Int64
		for range 2 * expeditedPerSecond {
			p.AfterFunc(time.Minute, func() { due.Add(1) }).Expedite(time.Millisecond)
		}
		if time.Sleep(2 * time.Millisecond); due.Load() != expeditedPerSecond {
			t.Errorf("%d probes were expedited", due.Load())
		}
	})
}
