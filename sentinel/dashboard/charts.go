package dashboard

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/sentinel/overview"
)

// historySource is optionally implemented by a [Source] to add charts; see proxySource.
type historySource interface {
	History(ctx context.Context, name string) ([]overview.Point, error)
}

// The size of a chart in SVG units, which parts.html repeats in its viewBox. The browser stretches it.
const (
	chartWidth  = 240
	chartHeight = 100
)

// chart is one plot of the last hour.
type chart struct {
	Title string
	Top   string // the value at the top of the vertical axis
	Lines []chartLine
	Marks []chartMark
}

type chartLine struct {
	Name       string // empty if it is the only line
	Path       string // SVG path data; empty without samples
	Last, Peak string
}

// chartMark is a failover.
type chartMark struct {
	X    float64
	Text string
}

// chartSpec describes a chart. floor is its smallest scale, which keeps noise from filling it.
type chartSpec struct {
	title  string
	series []overview.Series
	names  []string
	floor  float64
	format func(float64) string
	round  func(float64) float64
}

func chartSpecs() []chartSpec {
	perSecond := func(v float64) string { return countText(int64(v)) + " ops/s" }
	size := func(v float64) string { return bytesText(int64(v)) }
	powerOfTwo := func(v float64) float64 { return math.Exp2(math.Ceil(math.Log2(v))) }
	return []chartSpec{
		{"Throughput", []overview.Series{overview.Throughput}, []string{""}, 10, perSecond, roundUp},
		{"Latency", []overview.Series{overview.Latency, overview.ConnectTime}, []string{"PING", "new connection"}, 0.01, latencyText, roundUp},
		{"Replication lag", []overview.Series{overview.Lag}, []string{""}, 5, latencyText, roundUp},
		{"Memory", []overview.Series{overview.Memory}, []string{""}, 1 << 20, size, powerOfTwo},
	}
}

// charts returns the charts of a replica set, or nil if the source keeps no history.
func (d *dashboard) charts(ctx context.Context, name string, now time.Time) ([]chart, error) {
	source, ok := d.Source.(historySource)
	if !ok {
		return nil, nil
	}
	points, err := source.History(ctx, name)
	if err != nil {
		return nil, err
	}
	failovers, err := d.Failovers(ctx, name, chartWidth)
	return drawCharts(points, failovers, now), err
}

func drawCharts(points []overview.Point, failovers []overview.Failover, now time.Time) (charts []chart) {
	start := now.Truncate(overview.HistoryStep).Add(overview.HistoryStep - overview.HistorySpan)
	x := func(t time.Time) float64 {
		return math.Round(10*chartWidth*t.Sub(start).Seconds()/overview.HistorySpan.Seconds()) / 10
	}
	var marks []chartMark
	for _, f := range failovers {
		if f.Switched.After(start) && f.New != "" && f.New != f.Old {
			marks = append(marks, chartMark{min(x(f.Switched), chartWidth), fmt.Sprintf("Failover from %s to %s at %s", f.Old, f.New, f.Switched.UTC().Format("15:04:05 UTC"))})
		}
	}
	for _, spec := range chartSpecs() {
		top := spec.floor
		for _, p := range points {
			for _, s := range spec.series {
				top = max(top, float64(p.Values[s]))
			}
		}
		top = spec.round(top)
		c := chart{Title: spec.title, Top: spec.format(top), Marks: marks}
		for i, s := range spec.series {
			line := drawLine(points, s, x, top, spec.format)
			line.Name = spec.names[i]
			c.Lines = append(c.Lines, line)
		}
		charts = append(charts, c)
	}
	return charts
}

// drawLine draws one level per step. A gap without samples stays empty, unless it is a single step,
// which the check interval of a large deployment can skip.
func drawLine(points []overview.Point, s overview.Series, x func(time.Time) float64, top float64, format func(float64) string) chartLine {
	points = slices.DeleteFunc(slices.Clone(points), func(p overview.Point) bool { return p.Values[s] < 0 })
	if len(points) == 0 {
		return chartLine{}
	}
	var path strings.Builder
	peak := 0.0
	for i, p := range points {
		v := float64(p.Values[s])
		peak = max(peak, v)
		if y := chartHeight * (1 - v/top); i == 0 || p.At.Sub(points[i-1].At) > 2*overview.HistoryStep {
			fmt.Fprintf(&path, "M%g %.1f", x(p.At), y)
		} else {
			fmt.Fprintf(&path, "V%.1f", y)
		}
		fmt.Fprintf(&path, "H%g", x(p.At.Add(overview.HistoryStep)))
	}
	return chartLine{Path: path.String(), Last: format(float64(points[len(points)-1].Values[s])), Peak: format(peak)}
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
	case seconds < 0.01:
		return fmt.Sprintf("%.1f ms", 1000*seconds)
	case seconds < 1:
		return fmt.Sprintf("%.0f ms", 1000*seconds)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", seconds), ".0") + " s"
}
