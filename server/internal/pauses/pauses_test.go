package pauses

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/looptest"
)

func TestPausesEndIndependently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, retries := looptest.New(t), 0
		s := New(l, func() { retries++ })
		want := func(state admission.State, n int) {
			t.Helper()
			if s.Conditions() != state || retries != n {
				t.Fatalf("conditions %b after %d retries, want %b after %d", s.Conditions(), retries, state, n)
			}
		}
		s.Writes(Migrate)
		if err := errors.Join(s.ClientPause(looptest.Command(l, "CLIENT PAUSE 200 ALL"), false),
			s.ClientPause(looptest.Command(l, "CLIENT PAUSE 100 WRITE"), true)); err != nil {
			t.Fatal(err)
		}
		want(1<<admission.Paused|1<<admission.PauseAll|1<<admission.HandingOver, 0)
		looptest.Run(l, 150*time.Millisecond)
		want(1<<admission.Paused|1<<admission.PauseAll, 1)
		looptest.Run(l, 100*time.Millisecond)
		want(1<<admission.Paused, 2)
		s.End(Migrate)
		want(0, 3)
	})
}
