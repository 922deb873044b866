package report

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/screen"
)

// Compare puts the scenarios that two reports have in common next to each other.
func Compare(a, b *drill.Report, p screen.Painter) []string {
	const day = "2006-01-02 15:04"
	lines := []string{"", fmt.Sprintf("  %-24s %18s %18s", "", a.Began.Format(day), b.Began.Format(day)),
		fmt.Sprintf("  %-24s %18s %18s", "master", short(a.Master), short(b.Master)),
		fmt.Sprintf("  %-24s %18s %18s", "verdict", passed(a), passed(b))}
	common := 0
	for i := range a.Rounds {
		for j := range b.Rounds {
			if a.Rounds[i].Scenario == b.Rounds[j].Scenario {
				common++
				lines = append(lines, "", p.Bold("  "+admin.Printable(a.Rounds[i].Title)))
				lines = append(lines, compareRounds(&a.Rounds[i], &b.Rounds[j], p)...)
			}
		}
	}
	if common == 0 {
		lines = append(lines, "", "  They have no scenario in common.")
	}
	return append(lines, "")
}

func short(name string) string {
	const most = 16
	if r := []rune(admin.Printable(name)); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return admin.Printable(name)
}

func passed(r *drill.Report) string {
	if r.Passed {
		return "passed"
	}
	return "failed"
}

func compareRounds(a, b *drill.Round, p screen.Painter) (lines []string) {
	row := func(name string, x, y drill.Millis) {
		if x == drill.None && y == drill.None {
			return
		}
		lines = append(lines, strings.TrimRight(fmt.Sprintf("  %-24s %18s %18s  %s", name, inMillis(x), inMillis(y), change(x, y, p)), " "))
	}
	row("noticed after", a.Figures.Detected, b.Figures.Detected)
	row("failover begun after", a.Figures.Agreed, b.Figures.Agreed)
	row("clients told after", a.Figures.Switched, b.Figures.Switched)
	row("everything back after", a.Figures.Whole, b.Figures.Whole)
	row("no write for", a.Figures.Outage, b.Figures.Outage)
	lost := fmt.Sprintf("  %-24s %15d    %15d", "writes lost", a.Writes.Lost, b.Writes.Lost)
	if b.Writes.Lost > a.Writes.Lost {
		lost += "     " + p.Red("more")
	}
	return append(lines, lost)
}

// inMillis keeps the points of a column below each other.
func inMillis(m drill.Millis) string {
	if m == drill.None {
		return "-   "
	}
	return m.String() + " ms"
}

// notable is the part by which a time must differ to be called another one: drills on the same
// deployment differ by less.
const notable = 0.1

// change says how much longer or shorter y is than x.
func change(x, y drill.Millis, p screen.Painter) string {
	if x == drill.None || y == drill.None || x <= 0 {
		return ""
	}
	part := float64(y-x) / float64(x)
	text := fmt.Sprintf("%+.0f %%", part*100)
	switch {
	case part > notable:
		return p.Red(text)
	case part < -notable:
		return p.Green(text)
	}
	return p.Dim("about the same")
}
