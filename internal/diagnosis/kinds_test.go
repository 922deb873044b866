package diagnosis

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table of kinds into docs/troubleshooting.md")

// The table in docs/troubleshooting.md must match Kinds.
func TestKindsAreListed(t *testing.T) {
	const page, head = "../../docs/troubleshooting.md", "| kind | means |\n| --- | --- |\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), head)
	if !ok {
		t.Fatalf("%s has no table of kinds", page)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	var table strings.Builder
	for _, r := range Kinds() {
		table.WriteString("| `" + r.Kind + "` | " + r.Description + " |\n")
	}
	want := before + head + table.String()
	if after != "" {
		want += "\n" + after
	}
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatal("docs/troubleshooting.md is out of date; run: go test ./internal/diagnosis -run Listed -args -update")
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}
