package console

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// Live is the state displayed by `vedette top`.
type Live struct {
	Snapshot *admin.Snapshot
	Focus    int     // index of the master shown in detail
	Rates    []int64 // commands per second of that master, oldest first
	Events   []Event // sentinel events, newest first
	Height   int     // terminal height in lines
	Paused   bool    // display updates are paused
}

// Event is an event published by one or more sentinels.
type Event struct {
	At   time.Time
	Name string // for example "+sdown"
	Text string
	By   int // number of sentinels that published it
}

// Lines renders one full screen: problems, the focused replica set and its throughput, as many events
// as fit, and the key bindings.
func (v *Live) Lines(s Style) []string {
	p := v.Snapshot
	lines := s.headline(p)
	if alarms, _ := p.Cards(); len(alarms) > 0 {
		lines = append(append(lines, v.warningLines(s, alarms)...), "")
	}
	if len(p.Masters) > 1 {
		lines = append(append(lines, s.setTable(p)...), "")
	}
	if v.Focus < len(p.Masters) {
		m := &p.Masters[v.Focus]
		backup := slices.DeleteFunc(s.facts(p.At, m), func(f fact) bool { return f.label != factBackup })
		lines = slices.Concat(lines, v.replicaSetLines(s, m), s.serviceLines(p.At, m), s.factLines("", backup))
	}
	lines = append(append(lines, ""), s.rows("", [][]cell{{{"sentinels", bold}, {sentinelNames(p), plain}}})...)
	lines = append(lines, "")
	if space := v.Height - len(lines) - 1; space > 0 {
		lines = append(lines, v.events(s, space)...)
	}
	lines = lines[:min(len(lines), max(0, v.Height-1))]
	for len(lines) < v.Height-1 {
		lines = append(lines, "")
	}
	return append(lines, s.paint(dim, v.keyHelp()))
}

func (v *Live) keyHelp() string {
	keys := "q quit   space pause"
	if v.Paused {
		keys = "q quit   space resume (display paused)"
	}
	if len(v.Snapshot.Masters) > 1 {
		keys += "   tab next master"
	}
	if v.Command() != "" {
		keys += "   c copy command"
	}
	return keys
}

// Command returns the command of the most important finding that has one, or "".
func (v *Live) Command() string {
	if p := v.Snapshot; p != nil {
		alarms, _ := p.Cards()
		for _, w := range alarms {
			if w.Command != "" {
				return admin.Printable(w.Command)
			}
		}
	}
	return ""
}

// serviceLines renders how a replica set serves applications: the verdicts, the latency and the proxies.
func (s Style) serviceLines(now time.Time, m *admin.Master) []string {
	var facts [][]cell
	if w, g := m.Writes, m.Guarantee; w.Label != "" {
		facts = [][]cell{{{"writes", dim}, {w.Label + ": " + w.Detail, healthColor(w.Health)}}, {{"guarantee", dim}, {g.Label + ": " + g.Detail, healthColor(g.Health)}}}
	}
	if r, w := &m.Traffic.Reads, &m.Traffic.Writes; m.Traffic.Measured && m.Up {
		facts = append(facts, []cell{{"p99", dim}, {fmt.Sprintf("reads %.1f ms, writes %.1f ms; %.1f errors/s",
			1000*r.P99.Seconds(), 1000*w.P99.Seconds(), r.ErrorsPerSecond+w.ErrorsPerSecond), plain}})
	}
	return append(s.rows("", facts), s.rows("", condenseNormal("proxies", proxyRows(now, m)))...)
}

// Warnings may take up at most a third of the screen.
const warningsHeightDivisor = 3

func (v *Live) warningLines(s Style, list []diagnosis.Card) []string {
	lines := s.warnings(v.Snapshot, list)
	limit := max(2, v.Height/warningsHeightDivisor)
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit-1], s.paint(dim, "   … vedette status shows the rest"))
}

// replicaSetLines renders the statistics of a master and its replicas, and a throughput sparkline.
func (v *Live) replicaSetLines(s Style, m *admin.Master) []string {
	table := [][]string{{admin.Printable(m.Name), "", "lag", "commands/s", "clients", "memory", "network/s"}}
	states := []cell{{}}
	add := func(n *admin.Node, role string, state cell, lag string) {
		row := []string{role + " " + n.Addr, state.text, lag, "", "", "", ""}
		if n.Answered {
			const kb = 1024
			row = append(row[:3], formatCount(n.Ops), formatCount(n.Clients), human.Size(n.Memory), human.Size(int64((n.InKBps+n.OutKBps)*kb)))
		}
		table, states = append(table, row), append(states, state)
	}
	if m.Up {
		add(&m.Node, "master ", masterState(m), "")
	} else {
		add(&m.Node, "master ", cell{"down", red}, downtime(&m.Node))
	}
	for i := range m.Replicas {
		r := &m.Replicas[i]
		lag := ""
		switch {
		case !r.Up:
			lag = downtime(&r.Node)
		case r.Lag >= 0:
			lag = human.Size(r.Lag)
		}
		add(&r.Node, "replica", liveState(r), lag)
	}
	lines := s.numericTable(table, states)
	if chart := sparkline(v.Rates, s.width()-len("commands/s  ")-len("  peak 9999k")); chart != "" {
		peak := int64(0)
		for _, n := range v.Rates {
			peak = max(peak, n)
		}
		lines = append(lines, s.paint(dim, "commands/s  ")+chart+s.paint(dim, "  peak "+formatCount(peak)))
	}
	return lines
}

// downtime returns how long a node has been down. It is shown in the lag column.
func downtime(n *admin.Node) string {
	if n.DownFor <= 0 {
		return ""
	}
	return n.DownFor.String()
}

// liveState is like replicaState but omits the lag, which has its own column.
func liveState(r *admin.Replica) cell {
	if !r.Up {
		return cell{"down", red}
	}
	state := replicaState(r)
	if r.LinkUp && !r.Syncing && !r.Loading && !r.Diverged {
		state.text = linkedText(r)
	}
	if r.Unfit != "" {
		state = cell{"ineligible", yellow}
	}
	return state
}

// numericTable renders a table with all columns except the first two right-aligned.
func (s Style) numericTable(table [][]string, states []cell) (lines []string) {
	widths := make([]int, len(table[0]))
	widths[1] = len("in sync") // minimum width, so that columns do not jump between refreshes
	for _, row := range table {
		for i, text := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(text))
		}
	}
	for i, row := range table {
		var b strings.Builder
		at := 0
		for j, text := range row {
			pad := strings.Repeat(" ", widths[j]-utf8.RuneCountInString(text))
			if at += widths[j] + len(gap); at-len(gap) > s.width() {
				break // a narrow screen shows fewer columns
			}
			switch {
			case j == 0 && i == 0:
				b.WriteString(s.paint(bold, text) + pad)
			case j == 0:
				b.WriteString(text + pad)
			case j == 1:
				b.WriteString(gap + s.paint(states[i].color, text) + pad)
			case i == 0:
				b.WriteString(gap + pad + s.paint(dim, text))
			default:
				b.WriteString(gap + pad + text)
			}
		}
		lines = append(lines, strings.TrimRight(b.String(), " "))
	}
	return lines
}

// sparkline draws the last width values as block characters of eight heights.
func sparkline(values []int64, width int) string {
	values = values[max(0, len(values)-max(width, 0)):]
	peak := int64(1)
	for _, n := range values {
		peak = max(peak, n)
	}
	blocks := []rune("▁▂▃▄▅▆▇█")
	line := make([]rune, len(values))
	for i, n := range values {
		line[i] = blocks[max(0, n)*int64(len(blocks)-1)/peak]
	}
	return string(line)
}

// sentinelNames lists the sentinels on one line, marking the Raft leader and any abnormal state.
func sentinelNames(p *admin.Snapshot) string {
	var names []string
	for i := range p.Sentinels {
		x := &p.Sentinels[i]
		name := sentinelAddr(x)
		switch state := sentinelState(x).text; {
		case state != "up":
			name += " (" + state + ")"
		case x.Leader:
			name += " (leader)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

func (v *Live) events(s Style, space int) []string {
	title := s.paint(bold, "events")
	if len(v.Events) == 0 {
		return []string{title + "  none yet"}
	}
	lines := []string{title}
	for _, e := range v.Events {
		if len(lines) >= space {
			break
		}
		text := admin.Printable(e.Name + " " + e.Text)
		if e.By > 1 {
			text += fmt.Sprintf(" (%d sentinels)", e.By)
		}
		line := s.formatTime(v.Snapshot.At, e.At) + gap + text
		if r := []rune(line); len(r) > s.width() {
			line = string(r[:s.width()-1]) + "…"
		}
		lines = append(lines, line)
	}
	return lines
}
