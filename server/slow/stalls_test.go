package slow

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestStallsAreBlamedOnTheirCause(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name                   string
		late, busy, spent, cpu time.Duration
		mayWait                bool
		want                   string
	}{
		{"a slow command", 0, 400 * ms, 390 * ms, 400 * ms, false, "stallstat_cmd_a_b:count=1,usec=400000"},
		{"a command that sleeps", 0, 400 * ms, 390 * ms, 0, true, "stallstat_cmd_a_b:"},
		{"a command that was descheduled", 0, 400 * ms, 390 * ms, ms, false, "stallstat_cpu:"},
		{"a late wake-up", 400 * ms, 2 * ms, ms, 2 * ms, false, "stallstat_cpu:"},
		{"many fast commands", 0, 400 * ms, 2 * ms, 400 * ms, false, "stallstat_other:"},
		{"no stall", 0, 90 * ms, 90 * ms, 90 * ms, false, "eventloop_stalls:0"},
	} {
		s, start := Stalls{CPUTime: func() time.Duration { return c.cpu }}, time.Unix(1000, 0)
		s.Spent(info.StallCommand, "a:b", c.spent, c.mayWait)
		s.EndIteration(start, time.Second, c.late, c.busy)
		if got := string(s.AppendInfo(nil, start)); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s in\n%s", c.name, c.want, got)
		}
	}
}

// BenchmarkStalls is the cost of an iteration without a stall.
func BenchmarkStalls(b *testing.B) {
	s, start := Stalls{}, time.Now()
	b.ReportAllocs()
	for b.Loop() {
		s.EndIteration(start, time.Second, 0, time.Microsecond)
	}
}
