package netpoll

import (
	"runtime"
	"testing"
	"time"
)

func TestWaitAverage(t *testing.T) {
	var a waitAverage
	for _, step := range []struct {
		count int
		wait  time.Duration
		idle  bool
	}{{1, time.Hour, false}, {100, time.Second, true}, {5, 0, true}, {11, 0, false}, {100, time.Millisecond, false}} {
		for range step.count {
			a.add(step.wait)
		}
		if a.idle() != step.idle {
			t.Errorf("idle = %v after %+v", a.idle(), step)
		}
	}
}

// An idle event loop lets the only processor collect garbage, and one short wait does not make it hold on to that.
func TestIdleLoopReleasesItsProcessor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.HoldProcessor(true)
	e := p.w.(*epoll)
	for range 100 {
		e.waits = waitAverage(maxWaitSample)
		p.Wake()
		if _, err := p.Wait(nil, -1); err != nil || e.busy {
			t.Fatalf("busy = %v, %v", e.busy, err)
		}
	}
	done := make(chan struct{})
	go func() { runtime.GC(); p.Wake(); close(done) }()
	if _, err := p.Wait(nil, -1); err != nil {
		t.Error(err)
	}
	<-done
}
