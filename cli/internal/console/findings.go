package console

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/audit"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Findings renders the results of `vedette check`.
func Findings(findings []audit.Finding, s Style) (lines []string) {
	counts := map[audit.Grade]int{}
	for _, f := range findings {
		counts[f.Grade]++
		if f.Running {
			lines = append(lines, s.warnings(&admin.Snapshot{At: time.Now()}, diagnosis.Fold([]admin.Warning{{Health: diagnosis.Health(f.Grade), Text: f.Text, Advice: f.Remedy}}))...)
			lines = append(lines, "")
			continue
		}
		where := f.File
		if f.Line > 0 {
			where = fmt.Sprintf("%s:%d", f.File, f.Line)
		}
		c := [...]color{dim, yellow, red}[f.Grade]
		label := [...]string{"hint", "warning", "error"}[f.Grade] // JSON calls an error "fault"
		title := s.paint(c, label) + "  " + s.paint(bold, admin.Printable(where))
		if f.Directive != "" {
			title += "  " + admin.Printable(f.Directive)
		}
		lines = append(lines, title)
		lines = append(lines, s.rows(gap, [][]cell{{{admin.Printable(f.Text), plain}}})...)
		if f.Remedy != "" {
			lines = append(lines, s.rows(gap, [][]cell{{{"->", dim}, {admin.Printable(f.Remedy), plain}}})...)
		}
		lines = append(lines, "")
	}
	if len(findings) == 0 {
		return []string{s.paint(green, "No problems found.")}
	}
	return append(lines, fmt.Sprintf("%d %s, %d %s, %d %s", counts[audit.Fault], plural.Form(counts[audit.Fault], "error", "errors"),
		counts[audit.Warning], plural.Form(counts[audit.Warning], "warning", "warnings"), counts[audit.Hint], plural.Form(counts[audit.Hint], "hint", "hints")))
}
