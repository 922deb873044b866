package link

import (
	"strconv"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/parse"
)

// Identical hello messages within the window are duplicates; different ones and those of the next
// period are not. Memory use is bounded.
func TestEchoes(t *testing.T) {
	var e Echoes
	now := time.Now()
	for _, step := range []struct {
		after   time.Duration
		payload string
		echo    bool
	}{
		{0, "a", false},
		{time.Millisecond, "a", true},
		{0, "b", false},
		{dedupWindow - 2*time.Millisecond, "a", true},
		{time.Millisecond, "b", true}, // still a duplicate after Echoes.rotate
		{0, "c", false},
		{HelloPeriod - dedupWindow, "a", false},
		{0, "b", false},
		{HelloPeriod, "a", false},
		{dedupWindow, "a", true},
		{dedupWindow, "a", false},
		{0, parse.WishNote, false},
		{0, parse.WishNote, false},
	} {
		now = now.Add(step.after)
		if got := e.Is([]byte(step.payload), now); got != step.echo {
			t.Errorf("%+v: duplicate = %v", step, got)
		}
	}
	for i := range 3 * maxDedupEntries {
		e.Is([]byte(strconv.Itoa(i)), now)
	}
	if n := len(e.current) + len(e.previous); n > 2*maxDedupEntries {
		t.Errorf("%d hellos remembered", n)
	}
}
