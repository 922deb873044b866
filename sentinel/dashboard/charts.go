package dashboard

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// chartRange is a time range that the reader can select.
type chartRange struct {
	Name       string
	span, tick time.Duration
}

func chartRanges() []chartRange {
	return []chartRange{{"5m", 5 * time.Minute, time.Minute}, {"15m", 15 * time.Minute, 3 * time.Minute}, {"1h", time.Hour, 15 * time.Minute},
		{"6h", 6 * time.Hour, time.Hour}, {"24h", 24 * time.Hour, 4 * time.Hour}}
}

// chartRangeNamed returns the range of that name, or 15 minutes.
func chartRangeNamed(name string) chartRange {
	for _, r := range chartRanges() {
		if r.Name == name {
			return r
		}
	}
	return chartRanges()[1]
}

// chart is one plot. The points of its lines are a step number and a percentage of Top, from which app.js
// recovers the values that it shows on hover.
type chart struct {
	Title, Unit string
	Top         float64
	Axis        [3]string // the labels of the vertical axis, from the top
	Lines       []chartLine
	*timeAxis
}

// timeAxis is what all charts of a page share.
type timeAxis struct {
	Start, Step, Last int64 // Unix time of step 0, seconds per step, and the number of the last step
	Ticks, Marks      []chartMark
}

type chartLine struct {
	Name       string
	Path, Area string // SVG path data; empty without samples
	Now        string // the current value, or a dash
}

// chartMark is a tick or a change.
type chartMark struct {
	X    float64 // in percent
	At   time.Time
	Text string
	// Label is the kind of a change, unless it would overlap another.
	Label string
}

// chartSpec describes a chart. floor is its smallest scale, which keeps noise from filling it.
type chartSpec struct {
	title, unit string
	floor       float64
	series      []overview.Series
	names       []string
}

func chartSpecs(measured bool) []chartSpec {
	type series = []overview.Series
	percentiles := []string{"p99", "median"}
	specs := []chartSpec{ // Redis servers do not measure their requests
		{"Commands", "rate", 10, series{overview.Throughput}, []string{"all"}},
		{"Sentinel round trip", "seconds", 0.01, series{overview.ConnectTime, overview.Latency}, []string{"new connection", "PING"}},
	}
	if measured {
		specs = []chartSpec{
			{"Requests", "rate", 10, series{overview.ReadRate, overview.WriteRate}, []string{"reads", "writes"}},
			{"Read latency", "seconds", 0.001, series{overview.ReadP99, overview.ReadMedian}, percentiles},
			{"Write latency", "seconds", 0.001, series{overview.WriteP99, overview.WriteMedian}, percentiles},
			{"Errors", "rate", 2, series{overview.ErrorRate}, []string{"error replies"}},
		}
	}
	return append(specs, chartSpec{"Replication lag", "seconds", 1, series{overview.Lag}, []string{"slowest replica"}},
		chartSpec{"Memory", "bytes", 1 << 20, series{overview.Memory}, []string{"used"}})
}

func (s *chartSpec) format(v float64) string {
	switch {
	case s.unit == "seconds":
		return latencyText(v)
	case s.unit == "bytes":
		return strings.Replace(bytesText(int64(v)), ".0 ", " ", 1)
	case v < 10:
		return fmt.Sprintf("%.2g/s", v)
	}
	return strings.Replace(countText(int64(v)), ".0 ", " ", 1) + "/s"
}

func newTimeAxis(h *overview.Chart, r chartRange, now time.Time) *timeAxis {
	a := &timeAxis{Step: max(1, int64(h.Step))}
	a.Last = max(1, int64(r.span.Seconds())/a.Step-1)
	a.Start = (now.Unix()/a.Step - a.Last) * a.Step
	start := time.Unix(a.Start, 0)
	x := func(t time.Time) float64 { return math.Round(1e4*t.Sub(start).Seconds()/float64(a.Last*a.Step)) / 100 }
	for t := start.Truncate(r.tick); t.Before(now); t = t.Add(r.tick) {
		if x(t) > 3 && x(t) < 97 {
			a.Ticks = append(a.Ticks, chartMark{X: x(t), At: t, Text: t.UTC().Format("15:04")})
		}
	}
	for _, c := range h.Changes {
		if !c.At.Before(start) && c.Kind != topology.ChangeStart {
			a.Marks = append(a.Marks, chartMark{min(x(c.At), 100), c.At, c.Describe(), c.Kind})
		}
	}
	dropOverlappingLabels(a.Marks)
	return a
}

func peak(values []float32) float64 {
	highest := float32(-1)
	for _, v := range values {
		highest = max(highest, v)
	}
	return float64(highest)
}

func drawCharts(h *overview.Chart, r chartRange, now time.Time) (charts []chart) {
	axis := newTimeAxis(h, r, now)
	for _, spec := range chartSpecs(len(h.Times) == 0 || peak(h.Series[overview.ReadRate.String()]) >= 0) {
		top := spec.floor
		for _, s := range spec.series {
			top = max(top, peak(h.Series[s.String()]))
		}
		c := chart{Title: spec.title, Unit: spec.unit, Top: roundUp(top), timeAxis: axis}
		if spec.unit == "bytes" {
			c.Top = math.Exp2(math.Ceil(math.Log2(top)))
		}
		c.Axis = [3]string{spec.format(c.Top), spec.format(c.Top / 2), "0"}
		for i, s := range spec.series {
			line := c.drawLine(h.Times, h.Series[s.String()], spec.format)
			line.Name = spec.names[i]
			c.Lines = append(c.Lines, line)
		}
		charts = append(charts, c)
	}
	return charts
}

// maxSampleGap is the longest time, in seconds, between two samples of a responsive master. A line is interrupted
// at a longer gap.
const maxSampleGap = 20

func (c *chart) drawLine(times []int64, values []float32, format func(float64) string) chartLine {
	line := chartLine{Now: "–"}
	var path, area strings.Builder
	previous, gap := int64(0), max(1, maxSampleGap/c.Step)
	for i, v := range values {
		x := (times[i] - c.Start) / c.Step
		if v < 0 || x < 0 || x > c.Last {
			continue
		}
		point := fmt.Sprintf("%d %.3g", x, 100*float64(v)/c.Top)
		if path.Len() == 0 || x-previous > gap {
			if path.Len() > 0 {
				area.WriteString("V0")
			}
			path.WriteString("M" + point + "h0") // h0 shows a single sample as a dot
			fmt.Fprintf(&area, "M%d 0", x)
		} else {
			path.WriteString("L" + point)
		}
		area.WriteString("L" + point)
		if previous = x; c.Last-x <= gap {
			line.Now = format(float64(v))
		}
	}
	if path.Len() > 0 {
		line.Path, line.Area = path.String(), area.String()+"V0"
	}
	return line
}

// roundUp returns the next value of the sequence 1, 2, 5, 10, 20, … that is at least v.
func roundUp(v float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, factor := range []float64{1, 2, 5} {
		if v <= factor*unit {
			return factor * unit
		}
	}
	return 10 * unit
}

// latencyText formats seconds with the precision that a round trip needs.
func latencyText(seconds float64) string {
	switch {
	case seconds == 0:
		return "0 s"
	case seconds < 0.001:
		return fmt.Sprintf("%.0f µs", 1e6*seconds)
	case seconds < 0.01:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", 1000*seconds), ".0") + " ms"
	case seconds < 1:
		return fmt.Sprintf("%.0f ms", 1000*seconds)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", seconds), ".0") + " s"
}

// dropOverlappingLabels keeps one label for the marks that are close together, preferably that of a failover.
func dropOverlappingLabels(marks []chartMark) {
	const labelWidth = 16 // in percent
	for i := range marks {
		for j := range i {
			if a, b := &marks[i], &marks[j]; a.Label != "" && b.Label != "" && math.Abs(a.X-b.X) < labelWidth {
				if a.Label == topology.ChangeFailover {
					a = b
				}
				a.Label = ""
			}
		}
	}
}
