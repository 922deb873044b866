package sentinel

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// Shutdown rewrites sentinel.conf only if a change is pending, since an operator may have edited the
// file for the next start.
func TestLastRewrite(t *testing.T) {
	for changed, want := range map[bool]int32{true: 2, false: 1} {
		for range 10 { // repeat to vary goroutine scheduling
			synctest.Test(t, func(t *testing.T) {
				var written atomic.Int32
				s, stop := runOn(t, memnet.New(1).Host("10.0.0.1"), Options{Log: zerolog.Nop(),
					Rewrite: func(State) error {
						time.Sleep(time.Second)
						written.Add(1)
						return nil
					}})
				time.Sleep(time.Minute)
				written.Store(0)
				signal(s.rewrite)
				synctest.Wait()
				// Signal another change while the first rewrite is still in progress.
				if changed {
					signal(s.rewrite)
				}
				stop()
				if got := written.Load(); got != want {
					t.Errorf("%d rewrites, want %d", got, want)
				}
			})
		}
	}
}
