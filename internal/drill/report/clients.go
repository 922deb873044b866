package report

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// clientRows returns the cells of the client comparison, starting with the header.
func clientRows(c *drill.Clients) [][]any {
	row := func(name string, s drill.ClientStats) []any {
		lost := Thousands(s.Writes.Lost)
		if s.Writes.Error != "" {
			lost = "unknown"
		}
		return []any{name, Thousands(s.Writes.Checked), Thousands(s.Errors), Thousands(s.Disconnects), Thousands(s.Duplicates), lost, s.Pause.String() + " ms"}
	}
	return [][]any{{"clients", "writes", "errors", "disconnects", "duplicates", "lost", "longest pause"},
		row("Sentinel-aware", c.Sentinel), row("behind the proxy", c.Proxy)}
}

// noLossVerdict states that the drill has verified no-loss mode over Redis, or returns "".
func noLossVerdict(r *drill.Report) string {
	verified, lost := r.VerifiedWrites(), 0
	if verified == 0 {
		return ""
	}
	for i := range r.Rounds {
		lost += r.Rounds[i].Writes.Lost
	}
	return fmt.Sprintf("No-loss mode: none of %s acknowledged writes behind the proxy was lost. Direct connections have no guarantee, and lost %s.",
		Thousands(verified), Thousands(lost))
}

// clientLines compares the two kinds of clients in each round. It returns nil if no proxy was used.
func clientLines(rounds []drill.Round, p screen.Painter) (lines []string) {
	const format = "  %-18s%8s%8s%13s%12s%8s%15s"
	for i := range rounds {
		c := rounds[i].Clients
		if c == nil {
			continue
		}
		rows := clientRows(c)
		if lines == nil {
			lines = append(lines, p.Bold(fmt.Sprintf(format, rows[0]...)))
		}
		if len(rounds) > 1 {
			lines = append(lines, "  "+withVariant(rounds[i].Title, &rounds[i]))
		}
		for _, row := range rows[1:] {
			row[0] = fmt.Sprint("  ", row[0])
			lines = append(lines, fmt.Sprintf(format, row...))
		}
		lines = append(lines, missingLines(c.Proxy.Writes, p)...)
	}
	if lines == nil {
		return nil
	}
	return append(lines, "",
		p.Dim("  The clients behind the proxy know only its address. No client retries a write."),
		p.Dim("  errors: failed attempts. duplicates: writes executed twice. lost: acknowledged,"),
		p.Dim("  but missing afterward. The previous table covers the Sentinel-aware clients."), "")
}
