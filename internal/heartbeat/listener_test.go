package heartbeat

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

// A link can fail between the connect and the first heartbeat. The proxy learns that from the next dial.
func TestStuckFirstAttemptIsRepeatedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, dials := time.Now(), []time.Duration(nil)
		var mu sync.Mutex
		dial := func(context.Context, string, string) (net.Conn, error) {
			mu.Lock()
			defer mu.Unlock()
			dials = append(dials, time.Since(began))
			ours, _ := net.Pipe()
			return ours, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		Listener{Addr: "master:6379", Options: client.Options{Dial: dial}, Report: func(Report) {}}.Run(ctx)
		if want := []time.Duration{0, SilentAfter, SilentAfter + maxRetry}; !slices.Equal(dials, want) {
			t.Errorf("dialed at %v, want %v", dials, want)
		}
	})
}

func TestPostponedAttemptStartsOnceItMay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, dialed := time.Now(), time.Duration(0)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		dial := func(context.Context, string, string) (net.Conn, error) {
			dialed = time.Since(began)
			cancel()
			return nil, net.ErrClosed
		}
		Listener{Addr: "master:6379", Options: client.Options{Dial: dial}, Report: func(Report) {},
			MayDial: func() bool { return time.Since(began) > 4*Interval }}.Run(ctx)
		if dialed != 5*Interval {
			t.Errorf("dialed after %v", dialed)
		}
	})
}
