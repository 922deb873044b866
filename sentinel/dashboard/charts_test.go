package dashboard

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/overview"
)

func TestChartsShowTheLastHour(t *testing.T) {
	now := time.Unix(1_800_000_000, 0).Add(-time.Second)
	var h overview.History
	h.Add(now.Add(-61*time.Minute), overview.Throughput, 9000) // too old
	h.Add(now.Add(-30*time.Minute), overview.Throughput, 1500)
	h.Add(now.Add(-30*time.Minute), overview.Throughput, 700) // the peak of a step counts
	h.Add(now.Add(-overview.HistoryStep), overview.Throughput, 0)
	h.Add(now, overview.Throughput, 1000)
	charts := drawCharts(h.Points(now), []overview.Failover{
		{Old: "a", New: "b", Switched: now.Add(-15 * time.Minute)},
		{Old: "a", New: "b"}, // aborted
		{Old: "b", New: "a", Switched: now.Add(-2 * time.Hour)},
	}, now)
	c := charts[0]
	if want := "M119 25.0H120M238 100.0H239V50.0H240"; c.Lines[0].Path != want {
		t.Errorf("path %q, want %q", c.Lines[0].Path, want)
	}
	if len(c.Marks) != 1 || c.Marks[0].X != 179.9 {
		t.Errorf("marks: %+v", c.Marks)
	}
	if line := charts[1].Lines[0]; line.Path != "" {
		t.Errorf("a series without samples was drawn: %+v", line)
	}
}
