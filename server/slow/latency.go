package slow

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// Monitor is the latency monitor. It records latency spikes by event.
type Monitor struct {
	cfg    *config.Config
	table  func() *command.Table
	events map[string]*event
}

// maxSpikes is the number of samples kept per event.
const maxSpikes = 160

type event struct {
	spikes []spike // oldest first
	max    int64   // ms
}

// spike is the highest latency recorded within one second.
type spike struct{ at, ms int64 } // time in Unix seconds; latency in ms

// NewMonitor returns an empty Monitor that follows later changes to cfg. table returns the command
// table, for LATENCY HISTOGRAM.
func NewMonitor(cfg *config.Config, table func() *command.Table) *Monitor {
	return &Monitor{cfg: cfg, table: table, events: make(map[string]*event)}
}

// Wants reports whether took reaches latency-monitor-threshold.
func (m *Monitor) Wants(took time.Duration) bool {
	limit := m.cfg.LatencyMonitorThreshold
	return limit > 0 && took >= time.Duration(limit)*time.Millisecond
}

// EventOf returns the latency event name for cmd.
func EventOf(cmd *command.Command) string {
	if cmd.Has(command.Fast) {
		return "fast-command"
	}
	return "command"
}

// Add records a latency sample, keeping only the highest per second. now is in Unix ms.
func (m *Monitor) Add(name string, now int64, took time.Duration) {
	at, ms := now/1000, took.Milliseconds()
	e := m.events[name]
	if e == nil {
		e = &event{}
		m.events[name] = e
	}
	e.max = max(e.max, ms)
	if n := len(e.spikes); n > 0 && e.spikes[n-1].at == at {
		e.spikes[n-1].ms = max(e.spikes[n-1].ms, ms)
		return
	}
	if len(e.spikes) == maxSpikes {
		e.spikes = append(e.spikes[:0], e.spikes[1:]...)
	}
	e.spikes = append(e.spikes, spike{at, ms})
}

// Commands returns the LATENCY subcommands. See https://redis.io/docs/latest/commands/latency/
func (m *Monitor) Commands() []command.Row {
	return []command.Row{
		{Name: "LATENCY LATEST", Run: m.cmdLatest},
		{Name: "LATENCY HISTORY", Run: m.cmdHistory},
		{Name: "LATENCY RESET", Run: m.cmdReset},
		{Name: "LATENCY GRAPH", Run: m.cmdGraph},
		{Name: "LATENCY DOCTOR", Run: m.cmdDoctor},
		{Name: "LATENCY HISTOGRAM", Run: m.cmdHistogram},
		{Name: "LATENCY HELP", Run: cmdMonitorHelp},
	}
}

// names returns the sorted event names.
func (m *Monitor) names() []string {
	var names []string
	for name := range m.events {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// LATENCY LATEST
func (m *Monitor) cmdLatest(ctx *command.Ctx) error {
	names := m.names()
	ctx.Out.Array(len(names))
	for _, name := range names {
		e := m.events[name]
		last := e.spikes[len(e.spikes)-1]
		ctx.Out.Array(4)
		ctx.Out.BulkString(name)
		ctx.Out.Int(last.at)
		ctx.Out.Int(last.ms)
		ctx.Out.Int(e.max)
	}
	return nil
}

// LATENCY HISTORY event
func (m *Monitor) cmdHistory(ctx *command.Ctx) error {
	e := m.events[string(ctx.Args[2])]
	if e == nil {
		ctx.Out.Array(0)
		return nil
	}
	ctx.Out.Array(len(e.spikes))
	for _, p := range e.spikes {
		ctx.Out.Array(2)
		ctx.Out.Int(p.at)
		ctx.Out.Int(p.ms)
	}
	return nil
}

// LATENCY RESET [event [event ...]]
func (m *Monitor) cmdReset(ctx *command.Ctx) error {
	n := 0
	names := m.names()
	if len(ctx.Args) > 2 {
		names = nil
		for _, a := range ctx.Args[2:] {
			names = append(names, string(a))
		}
	}
	for _, name := range names {
		if m.events[name] != nil {
			delete(m.events, name)
			n++
		}
	}
	ctx.Out.Int(int64(n))
	return nil
}

// LATENCY GRAPH event
func (m *Monitor) cmdGraph(ctx *command.Ctx) error {
	name := string(ctx.Args[2])
	e := m.events[name]
	if e == nil {
		return resp.Errorf("ERR No samples available for event '%s'", name)
	}
	ctx.Out.Verbatim("txt", e.graph(name, ctx.Now/1000))
	return nil
}

// graphRows is the height of LATENCY GRAPH.
const graphRows = 4

// graph draws the spikes as columns, oldest left, each with its age below.
func (e *event) graph(name string, now int64) string {
	low, high := int64(math.MaxInt64), int64(0)
	for _, p := range e.spikes {
		low, high = min(low, p.ms), max(high, p.ms)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n%s\n", name, high, low, e.max, strings.Repeat("-", 80))
	for row := graphRows; row > 0; row-- {
		for _, p := range e.spikes {
			b.WriteByte(graphCell(p.ms-low, high-low, row))
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	ages := make([]string, len(e.spikes))
	longest := 0
	for i, p := range e.spikes {
		ages[i] = shortAge(now - p.at)
		longest = max(longest, len(ages[i]))
	}
	for row := range longest {
		for _, a := range ages {
			if row < len(a) {
				b.WriteByte(a[row])
			} else {
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// graphCell returns the character at row (1 is the bottom) of a bar with value v, on a scale from 0 to
// top.
func graphCell(v, top int64, row int) byte {
	level := 1
	if top > 0 {
		level = 1 + int(v*(2*graphRows-1)/top)
	}
	switch {
	case level >= 2*row:
		return '#'
	case level == 2*row-1:
		return '_'
	}
	return ' '
}

func shortAge(secs int64) string {
	switch {
	case secs < 60:
		return fmt.Sprintf("%ds", secs)
	case secs < 3600:
		return fmt.Sprintf("%dm", secs/60)
	case secs < 86400:
		return fmt.Sprintf("%dh", secs/3600)
	}
	return fmt.Sprintf("%dd", secs/86400)
}

// LATENCY DOCTOR
func (m *Monitor) cmdDoctor(ctx *command.Ctx) error {
	var b strings.Builder
	names := m.names()
	switch {
	case m.cfg.LatencyMonitorThreshold == 0:
		b.WriteString("Latency monitoring is off. \"CONFIG SET latency-monitor-threshold <milliseconds>\" turns it on; a value a little above what your application tolerates is a good start.\n")
	case len(names) == 0:
		b.WriteString("No latency spike was seen since the start or the last LATENCY RESET.\n")
	default:
		fmt.Fprintf(&b, "%d kinds of events were slower than %d ms:\n\n", len(names), m.cfg.LatencyMonitorThreshold)
		for _, name := range names {
			e := m.events[name]
			var sum int64
			for _, p := range e.spikes {
				sum += p.ms
			}
			fmt.Fprintf(&b, "%s: %d spikes, %d ms on average, %d ms at worst. %s\n",
				name, len(e.spikes), sum/int64(len(e.spikes)), e.max, advice(name))
		}
	}
	ctx.Out.Verbatim("txt", b.String())
	return nil
}

// advice returns the LATENCY DOCTOR hint for an event.
func advice(event string) string {
	switch event {
	case "command":
		return "SLOWLOG GET shows the slow commands; commands that process many elements block all clients."
	case "fast-command":
		return "Commands that should be fast were slow: check for other load on this host."
	case "expire-cycle":
		return "Many keys expire at the same time: add jitter to their TTLs."
	}
	return ""
}

// LATENCY HISTOGRAM [command [command ...]]
func (m *Monitor) cmdHistogram(ctx *command.Ctx) error {
	var cmds []*command.Command
	add := func(cmd *command.Command) {
		if cmd.Stats.Tracked() {
			cmds = append(cmds, cmd)
		}
	}
	if len(ctx.Args) == 2 {
		m.table().Each(add)
	}
	for _, name := range ctx.Args[2:] {
		cmd := m.table().Named(name)
		if cmd == nil {
			continue
		}
		add(cmd)
		for _, sub := range cmd.Subs {
			add(sub)
		}
	}
	ctx.Out.Map(len(cmds))
	for _, cmd := range cmds {
		writeHistogram(ctx.Out, cmd)
	}
	return nil
}

func writeHistogram(o *resp.Writer, cmd *command.Command) {
	var bounds, counts []int64
	cmd.Stats.Cumulative(func(usec, count uint64) {
		bounds, counts = append(bounds, int64(usec)), append(counts, int64(count))
	})
	o.BulkString(cmd.Full)
	o.Map(2)
	o.BulkString("calls")
	o.Int(int64(cmd.Stats.Calls))
	o.BulkString("histogram_usec")
	o.Map(len(bounds))
	for i := range bounds {
		o.Int(bounds[i])
		o.Int(counts[i])
	}
}

// LATENCY HELP
func cmdMonitorHelp(ctx *command.Ctx) error {
	ctx.Help(
		"DOCTOR",
		"    Return a human-readable latency report.",
		"GRAPH <event>",
		"    Draw an ASCII latency graph for <event>.",
		"HISTORY <event>",
		"    List the timestamped latency samples for <event>.",
		"LATEST",
		"    Show the latest and the highest latency of each event.",
		"RESET [<event> ...]",
		"    Reset the samples of the given events (default: all).",
		"HISTOGRAM [COMMAND ...]",
		"    Show cumulative latency histograms of the given commands (default: all).",
	)
	return nil
}
