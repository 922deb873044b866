package screen

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// What happens before a zero that is awaited counts from that zero, not from the one before.
func TestEventsCountFromTheirZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := New(&out, false, false, nil)
		go s.Live(t.Context().Done())
		happen := func() {
			s.Add(Event{At: time.Now(), Line: time.Duration.String})
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		s.AwaitZero()
		happen()
		s.Zero(time.Now())
		happen()
		happen()
		s.mu.Lock()
		defer s.mu.Unlock()
		if got, want := out.String(), "-1s\n0s\n1s\n"; got != want {
			t.Errorf("the screen has %q, want %q", got, want)
		}
	})
}
