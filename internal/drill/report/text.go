package report

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// Plan formats a preflight result as lines of text.
func Plan(plan drill.Plan, p screen.Painter) []string {
	lines := Checks(plan.Checks, p)
	if !plan.Ready() {
		return append(lines, "", p.Red("  The drill cannot start."))
	}
	lines = append(lines, "", p.Bold("  What will happen"), "")
	for _, l := range plan.Will {
		lines = append(lines, "  "+displayText(l))
	}
	lines = append(lines, "", p.Bold("  What clients will notice"), "")
	for _, l := range plan.Cost {
		lines = append(lines, "  "+admin.Printable(l))
	}
	return lines
}

// PlanOf formats the plan of a report. A restore drill runs even if a check says STOP, and then fails.
func PlanOf(r *drill.Report, p screen.Painter) []string {
	if r.Restore != nil && !r.Plan.Ready() {
		return Checks(r.Plan.Checks, p)
	}
	return Plan(r.Plan, p)
}

// Checks formats graded checks as lines of text.
func Checks(checks []drill.Check, p screen.Painter) (lines []string) {
	mark := map[drill.Grade]string{drill.Good: p.Green("  ok    "), drill.Warning: p.Yellow("  warn  "), drill.Halt: p.Red("  STOP  ")}
	for _, c := range checks {
		lines = append(lines, mark[c.Grade]+displayText(c.Text))
		if c.Advice != "" {
			lines = append(lines, "        "+p.Dim(displayText(c.Advice)))
		}
	}
	return lines
}

// Verdict formats a drill's final summary: timings, problems and any manual recovery steps.
func Verdict(r *drill.Report, p screen.Painter) []string {
	lines := []string{""}
	if r.Restore != nil {
		lines = append(lines, restoreLines(r.Restore, p)...)
	} else if len(r.Rounds) == 1 {
		lines = append(lines, roundLines(&r.Rounds[0], p)...)
	} else if len(r.Rounds) > 1 {
		lines = append(lines, tableLines(r.Rounds, p)...)
	}
	lines = append(lines, clientLines(r.Rounds, p)...)
	lines = append(lines, pauseLines(r.LongestPause(), p)...)
	if text := noLossVerdict(r); text != "" {
		lines = append(lines, p.Green("  ok      ")+text)
	}
	for _, problem := range r.Problems {
		lines = append(lines, p.Red("  FAILED  ")+displayText(problem))
	}
	if r.Passed {
		lines = append(lines, p.Green("  PASSED  ")+verdictOf(r))
	}
	return append(lines, "")
}

// pauseLines compares the longest pause with the client timeout, unless that is among the problems.
func pauseLines(pause *drill.Pause, p screen.Painter) []string {
	switch {
	case pause == nil, pause.Exceeded && pause.Required:
		return nil
	case pause.Exceeded:
		return []string{p.Yellow("  warn    ") + pause.Words(), "          " + p.Dim("Name your applications' timeout with --client-timeout to make it an objective.")}
	}
	return []string{p.Green("  ok      ") + pause.Words()}
}

func verdictOf(r *drill.Report) string {
	if r.Restore != nil {
		return restoreVerdict(r)
	}
	checked := 0
	for _, round := range r.Rounds {
		n, _ := round.TotalWrites()
		checked += n
	}
	return fmt.Sprintf("%s acknowledged writes checked. The deployment is fully restored.", Thousands(checked))
}

func roundLines(r *drill.Round, p screen.Painter) []string {
	f := r.Figures
	head := p.Bold("  " + admin.Printable(r.Title))
	if r.New != "" && r.New != r.Old {
		head += admin.Printable(fmt.Sprintf(": %s → %s", r.Old, r.New))
	}
	lines := []string{head, ""}
	row := func(name string, m drill.Millis, text string) {
		if m != drill.None {
			lines = append(lines, fmt.Sprintf("  %-26s %8s ms  %s", name, m, p.Dim(text)))
		}
	}
	row("failure detected after", f.Detected, "the first sentinel marks the master down")
	row("failover started after", f.Agreed, "a failover leader is elected")
	row("new master announced after", f.Switched, "by the first sentinel")
	row("all sentinels agreed after", f.Named, "the last sentinel announces the new master")
	row("recovered after", f.Whole, "all nodes are healthy")
	row("write outage", f.Outage, "longest of any writer; the objective is "+r.Objectives.MaxOutage.Words())
	lost := fmt.Sprintf("of %s acknowledged; the objective is %d", Thousands(r.Writes.Checked), r.Objectives.MaxLost)
	if r.Objectives.IgnoresDirectLoss {
		lost = fmt.Sprintf("of %s acknowledged on direct connections", Thousands(r.Writes.Checked))
	}
	lines = append(lines, fmt.Sprintf("  %-26s %8s     %s", "writes lost", Thousands(r.Writes.Lost), p.Dim(lost)))
	return append(append(lines, missingLines(r.Writes, p)...), "")
}

// missingLines lists the lost writes recorded in w.
func missingLines(w drill.Writes, p screen.Painter) (lines []string) {
	for _, m := range w.Missing {
		lines = append(lines, p.Dim(admin.Printable(fmt.Sprintf("    %s, acknowledged by %s at %s ms", m.Key, m.Node, m.MS))))
	}
	return lines
}

// tableLines formats several rounds as a table, one row each.
func tableLines(rounds []drill.Round, p screen.Painter) []string {
	row := func(cells ...any) string { return fmt.Sprintf("  %-25s%8s%8s%8s%8s%10s%9s%6s", cells...) }
	lines := []string{p.Bold(row("ms since the fault", "detect", "elect", "notify", "recover", "outage", "writes", "lost"))}
	for i := range rounds {
		r := &rounds[i]
		f := r.Figures
		lines = append(lines, row(withVariant(r.Scenario, r), f.Detected, f.Agreed, f.Switched, f.Whole, f.Outage,
			Thousands(r.Writes.Checked), Thousands(r.Writes.Lost)))
		lines = append(lines, missingLines(r.Writes, p)...)
	}
	return append(lines, "",
		p.Dim("  detect: the first sentinel marks the master down. elect: a failover leader is"),
		p.Dim("  elected. notify: the new master is first announced. recover: all nodes are back."),
		p.Dim("  outage: the longest gap of any writer. writes: acknowledged writes, each of which"),
		p.Dim("  was checked afterward."), "")
}

// Title names the kind of drill and its subject.
func Title(r *drill.Report) string {
	if r.Restore != nil {
		return "Restore drill: " + admin.Printable(cmp.Or(r.Master, r.Restore.Location))
	}
	return "Failover drill: " + admin.Printable(r.Master)
}

// Text formats the whole report as plain text.
func Text(r *drill.Report) string {
	by := ""
	if r.By != "" {
		by = ", by " + admin.Printable(r.By)
	}
	lines := []string{
		Title(r),
		fmt.Sprintf("%s%s, Vedette %s", r.Began.Format("2006-01-02 15:04:05 MST"), by, admin.Printable(r.Version)), "",
		"Before the drill", ""}
	for _, m := range r.Set {
		lines = append(lines, admin.Printable(strings.TrimRight(fmt.Sprintf("  %-9s %-21s  %s", m.Role, m.Addr, m.Version), " ")))
	}
	if r.Restore == nil {
		lines = append(lines, "")
	}
	lines = append(lines, PlanOf(r, false)...)
	lines = append(lines, "")
	for i := range r.Rounds {
		round := &r.Rounds[i]
		lines = append(lines, "Timeline: "+withVariant(round.Title, round), "")
		for _, l := range round.Timeline {
			lines = append(lines, Line(l, false))
		}
		lines = append(lines, "")
	}
	lines = append(lines, "Result")
	return strings.Join(append(lines, Verdict(r, false)...), "\n")
}

// whoWidth is the width of the source column, which fits an IPv4 address and port.
const whoWidth = 21

// Line formats one timeline event.
func Line(l drill.Line, p screen.Painter) string {
	l = displayLine(l)
	who, what, text := fmt.Sprintf("%-*s", whoWidth, l.Who), fmt.Sprintf("%-18s", l.What), l.Text
	switch l.Role {
	case "sentinel":
		who = p.Cyan(who)
	case "writer":
		who = p.Green(who)
	default:
		who = p.Yellow(who)
	}
	switch {
	case l.Role == "drill" && l.Text != "":
		what, text = p.Red(text), ""
	case l.What == "+switch-master" || l.What == "+elected-leader" || l.Role == "writer" || l.Role == "drill":
		what = p.Bold(what)
	case l.What == "+vote-for-leader":
		what = p.Dim(what)
	}
	return strings.TrimRight(fmt.Sprintf("%8s ms  %s  %s  %s", l.MS, who, what, text), " ")
}

// Thousands groups the digits of n with spaces.
func Thousands(n int) string {
	s := strconv.Itoa(n)
	var parts []string
	for len(s) > 3 {
		parts = append([]string{s[len(s)-3:]}, parts...)
		s = s[:len(s)-3]
	}
	return strings.Join(append([]string{s}, parts...), " ")
}
