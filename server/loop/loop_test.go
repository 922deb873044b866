package loop

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

func newLoop() *Loop {
	l := &Loop{Poller: netpoll.NewChannelPoller()}
	l.Init(func(t time.Time) time.Time { return t })
	return l
}

// Timers fire in deadline order and never early. Canceled timers do not fire.
func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoop()
		var ran []time.Duration
		record := func() { ran = append(ran, l.Mono()) }
		l.After(3*time.Second, record)
		l.Cancel(l.After(2*time.Second, record))
		first := l.After(time.Second, record)
		for idle := l.IdleFor(); idle >= 0; idle = l.IdleFor() {
			l.RunTimers()
			time.Sleep(idle)
			l.RunTimers()
			l.Cancel(first) // already fired
		}
		if want := []time.Duration{time.Second, 3 * time.Second}; !slices.Equal(ran, want) {
			t.Errorf("timers ran at %v, want %v", ran, want)
		}
	})
}

// Post blocks on a full inbox until there is space or the event loop ends. Ask bypasses the inbox.
func TestFullInbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoop()
		for range InboxSize {
			l.Post(func() { t.Error("a posted function ran") })
		}
		l.Go(func() {
			if err := l.Do(func() error { return nil }); !errors.Is(err, context.Canceled) {
				t.Errorf("Do = %v after End", err)
			}
		})
		l.Go(func() {
			if got, err := Ask(l.Context(), l, func() int { return 7 }); got != 7 {
				t.Errorf("Ask = %d, %v", got, err)
			}
		})
		synctest.Wait()
		if l.IdleFor() != 0 {
			t.Error("IdleFor is nonzero with a full inbox")
		}
		l.Answer()
		synctest.Wait()
		l.End()
		l.Wait()
	})
}
