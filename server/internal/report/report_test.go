package report

import (
	"bytes"
	"testing"
)

func TestRender(t *testing.T) {
	empty := func(b []byte) []byte { return b }
	sections := []Section{{Title: "Usual", Append: empty}, {Title: "Extra", Append: empty, Extra: true}, {Title: "Hidden", Append: empty, Extra: true, Hidden: true}}
	for request, want := range map[string]string{
		"":               "# Usual\r\n",
		"all":            "# Usual\r\n\r\n# Extra\r\n",
		"HIDDEN default": "# Usual\r\n\r\n# Hidden\r\n",
		"extra extra":    "# Extra\r\n",
		"unknown":        "",
	} {
		if got := string(Render(sections, bytes.Fields([]byte(request)))); got != want {
			t.Errorf("INFO %s: %q, want %q", request, got, want)
		}
	}
}
