package report

import (
	_ "embed"
	"html/template"
	"io"
	"strings"

	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/resp"
)

//go:embed page.html
var pageText string

// Page writes a report as a self-contained HTML page without scripts. Untrusted strings are escaped.
func Page(w io.Writer, r *drill.Report) error {
	t, err := template.New("page").Funcs(template.FuncMap{
		"thousands": Thousands, "overview": overview, "zoomed": zoomed, "phases": phases,
		"text": displayText, "line": displayLine, "clientRows": clientRows, "noLossVerdict": noLossVerdict,
		"title": Title, "restored": restoredText, "restoreFigures": restoreFigures, "restoreNote": func() string { return restoreNote },
		"when":  func(r *drill.Report) string { return r.Began.Format("2 January 2006, 15:04:05 MST") },
		"short": func(s string) string { return strings.TrimSuffix(s, ".") },
		"some":  func(m drill.Millis) bool { return m != drill.None },
		"add":   func(a, b float64) float64 { return a + b },
		"int":   func(n int) float64 { return float64(n) },
	}).Parse(pageText)
	if err != nil {
		return err
	}
	var page strings.Builder
	if err := t.Execute(&page, r); err != nil {
		return err
	}
	_, err = io.WriteString(w, resp.PrintableLines(page.String()))
	return err
}
