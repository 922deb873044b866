package proxy

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/signals"
)

func TestSelfCheckReportsMissingSocket(t *testing.T) {
	for path, want := range map[string]int{"": 0, "@abstract": 0, filepath.Join(t.TempDir(), "gone"): 1} {
		synctest.Test(t, func(t *testing.T) {
			log, recorder := signals.Attach(zerolog.New(t.Output()))
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()
			(&endpoint{opts: Options{Log: log, UnixSocket: path, prober: probe.New()}}).checkSelf(ctx)
			if got := recorder.Notable(); len(got) != want || want > 0 && got[0].Name != info.SignalUnixSocket {
				t.Errorf("%q: %+v", path, got)
			}
		})
	}
}

func TestSelfCheckIgnoresIsolatedPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pauses, want := range map[int]bool{0: false, 1: false, 100: true} {
			left := pauses
			got := isStarved(func(d time.Duration) {
				if left--; left >= 0 {
					d += 180 * time.Millisecond
				}
				<-time.After(d)
			})
			if got != want {
				t.Errorf("%d pauses: starved is %v", pauses, got)
			}
		}
	})
}

func TestSelfCheckConnectsToItsOwnPort(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	p := &port{opts: &Options{Bind: []string{"127.0.0.1"}, Port: ln.Addr().(*net.TCPAddr).Port}}
	foreign := make(chan bool, 1)
	go func() {
		if nc, err := ln.Accept(); err == nil {
			own := p.selfCheck.Load() // nil if the machine has stalled for the whole timeout
			foreign <- own != nil && *own != clientAddr(nc)
			nc.Close()
		}
	}()
	var recorder signals.Recorder
	if p.checkReachable(t.Context(), &recorder); <-foreign || len(recorder.Recent()) > 0 {
		t.Errorf("the check counts as a client, or has failed: %+v", recorder.Recent())
	}
	p.opts.Port = 0 // never open
	if p.checkReachable(t.Context(), &recorder); len(recorder.Recent()) != 1 {
		t.Errorf("a closed port: %+v", recorder.Recent())
	}
}
