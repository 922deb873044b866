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

// Timers run in the order of their times, none too early, and those that were cancelled not at all.
func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoop()
		var ran []time.Duration
		note := func() { ran = append(ran, l.Mono()) }
		l.After(3*time.Second, note)
		l.Cancel(l.After(2*time.Second, note))
		first := l.After(time.Second, note)
		for idle := l.IdleFor(); idle >= 0; idle = l.IdleFor() {
			l.RunTimers()
			time.Sleep(idle)
			l.RunTimers()
			l.Cancel(first) // it has run
		}
		if want := []time.Duration{time.Second, 3 * time.Second}; !slices.Equal(ran, want) {
			t.Errorf("timers ran at %v, want %v", ran, want)
		}
	})
}

// A full inbox makes the poster wait, until there is room or the loop has ended. Questions pass it.
func TestFullInbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoop()
		for range InboxSize {
			l.Post(func() { t.Error("the inbox has run") })
		}
		l.Go(func() {
			if err := l.Do(func() error { return nil }); !errors.Is(err, context.Canceled) {
				t.Errorf("Do = %v after the end", err)
			}
		})
		l.Go(func() {
			if got, err := Ask(l.Context(), l, func() int { return 7 }); got != 7 {
				t.Errorf("Ask = %d, %v", got, err)
			}
		})
		synctest.Wait()
		if l.IdleFor() != 0 {
			t.Error("the loop may sleep")
		}
		l.Answer()
		synctest.Wait()
		l.End()
		l.Wait()
	})
}
