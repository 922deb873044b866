package console

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Live is the content of the screen of `vedette top`.
type Live struct {
	Picture *admin.Picture
	Focus   int     // the master that is shown with its replicas
	Rates   []int64 // commands a second of that master, the newest last
	Events  []Event // of the sentinels, the newest first
	Height  int     // lines there are
	Held    bool    // the screen stands still
}

// Event is something that sentinels said.
type Event struct {
	At   time.Time
	Name string // +sdown
	Text string
	By   int // how many sentinels said it
}

// Lines fills the screen: what is wrong, the set in focus, its throughput, then events in the
// room that is left, and the keys.
func (v *Live) Lines(s Style) []string {
	p := v.Picture
	lines := []string{s.headline(p), ""}
	if n := prominent(p); n > 0 {
		lines = append(append(lines, v.troubles(s, p.Warnings[:n])...), "")
	}
	for i := range p.Masters {
		if i != v.Focus {
			lines = append(lines, s.rows("", [][]cell{briefly(&p.Masters[i], healthOf(p, &p.Masters[i]))})...)
		}
	}
	if v.Focus < len(p.Masters) {
		lines = append(lines, v.set(s, &p.Masters[v.Focus])...)
	}
	lines = append(append(lines, ""), s.rows("", [][]cell{{{"sentinels", bold}, {sentinelNames(p), plain}}})...)
	lines = append(lines, "")
	if room := v.Height - len(lines) - 1; room > 0 {
		lines = append(lines, v.events(s, room)...)
	}
	lines = lines[:min(len(lines), max(0, v.Height-1))]
	for len(lines) < v.Height-1 {
		lines = append(lines, "")
	}
	return append(lines, s.paint(dim, v.keys()))
}

func (v *Live) keys() string {
	keys := "q quit   space hold"
	if v.Held {
		keys = "q quit   space go on (the screen is held)"
	}
	if len(v.Picture.Masters) > 1 {
		keys += "   tab next master"
	}
	return keys
}

// troublesShare is the part of the screen that warnings may take: a third.
const troublesShare = 3

func (v *Live) troubles(s Style, list []admin.Warning) []string {
	lines := s.warnings(v.Picture, list)
	most := max(2, v.Height/troublesShare)
	if len(lines) <= most {
		return lines
	}
	return append(lines[:most-1], s.paint(dim, "   … vedette status shows the rest"))
}

// set is a master with its replicas, as numbers.
func (v *Live) set(s Style, m *admin.Master) []string {
	table := [][]string{{admin.Printable(m.Name), "", "behind", "commands/s", "clients", "memory", "network/s"}}
	states := []cell{{}}
	add := func(n *admin.Node, role string, state cell, lag string) {
		row := []string{role + " " + n.Addr, state.text, lag, "", "", "", ""}
		if n.Answered {
			const kb = 1024
			row = append(row[:3], number(n.Ops), number(n.Clients), diagnosis.FormatSize(n.Memory), diagnosis.FormatSize(int64((n.InKBps+n.OutKBps)*kb)))
		}
		table, states = append(table, row), append(states, state)
	}
	if m.Up {
		add(&m.Node, "master ", masterState(m), "")
	} else {
		add(&m.Node, "master ", cell{"down", red}, downSpan(&m.Node))
	}
	for i := range m.Replicas {
		r := &m.Replicas[i]
		lag := ""
		switch {
		case !r.Up:
			lag = downSpan(&r.Node)
		case r.Lag >= 0:
			lag = diagnosis.FormatSize(r.Lag)
		}
		add(&r.Node, "replica", liveState(r), lag)
	}
	lines := s.numbers(table, states)
	if chart := sparks(v.Rates, s.width()-len("commands/s  ")-len("  at most 9999k")); chart != "" {
		most := int64(0)
		for _, n := range v.Rates {
			most = max(most, n)
		}
		lines = append(lines, s.paint(dim, "commands/s  ")+chart+s.paint(dim, "  at most "+number(most)))
	}
	return lines
}

// downSpan returns how long a node has been down, for the column that shows how many bytes others are
// behind.
func downSpan(n *admin.Node) string {
	if n.DownFor <= 0 {
		return ""
	}
	return n.DownFor.String()
}

// liveState leaves out how far a replica is behind, which has a column.
func liveState(r *admin.Replica) cell {
	if !r.Up {
		return cell{"down", red}
	}
	state := replicaState(r)
	if r.LinkUp && !r.Syncing && !r.Loading && !r.Diverged {
		state.text = "in sync"
	}
	if r.Unfit != "" {
		state = cell{"unfit", yellow}
	}
	return state
}

// numbers is a table whose columns, but for the first two, are flush right.
func (s Style) numbers(table [][]string, states []cell) (lines []string) {
	widths := make([]int, len(table[0]))
	widths[1] = len("in sync") // the columns stay in place when a state changes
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

// sparks draws numbers as blocks of eight heights, the newest on the right.
func sparks(values []int64, width int) string {
	values = values[max(0, len(values)-max(width, 0)):]
	most := int64(1)
	for _, n := range values {
		most = max(most, n)
	}
	blocks := []rune("▁▂▃▄▅▆▇█")
	line := make([]rune, len(values))
	for i, n := range values {
		line[i] = blocks[max(0, n)*int64(len(blocks)-1)/most]
	}
	return string(line)
}

// sentinelNames returns all sentinels on one line, with remarks such as which one leads.
func sentinelNames(p *admin.Picture) string {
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

func (v *Live) events(s Style, room int) []string {
	title := s.paint(bold, "events")
	if len(v.Events) == 0 {
		return []string{title + "  none since this began"}
	}
	lines := []string{title}
	for _, e := range v.Events {
		if len(lines) >= room {
			break
		}
		text := admin.Printable(e.Name + " " + e.Text)
		if e.By > 1 {
			text += fmt.Sprintf(" (%d sentinels)", e.By)
		}
		line := s.when(v.Picture.At, e.At) + gap + text
		if r := []rune(line); len(r) > s.width() {
			line = string(r[:s.width()-1]) + "…"
		}
		lines = append(lines, line)
	}
	return lines
}
