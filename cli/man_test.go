package cli

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// The manual page covers commands and flags, and groff formats it without warnings.
func TestManualPage(t *testing.T) {
	status, page, errs := run(t, "vedette", "man")
	if status != 0 || errs != "" {
		t.Fatalf("%d: %s", status, errs)
	}
	for _, want := range []string{".SS vedette server\n", ".SS vedette drill run\n", "\n.B \\-\\-max\\-outage TIME\n", "vedette check\\-aof \\-\\-fix appendonlydir"} {
		if !strings.Contains(page, want) {
			t.Errorf("the manual page has no %q", want)
		}
	}
	groff, installed := skip.OptionalProgram(t, "groff")
	if !installed {
		return
	}
	cmd := exec.Command(groff, "-man", "-Tutf8", "-ww", "-z")
	cmd.Stdin = strings.NewReader(page)
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: %v\n%s", err, out)
	}
}

func TestRoffEscaping(t *testing.T) {
	if got, want := roff(".a 'b'\n.c\\d -e"), `\&.a \(aqb\(aq`+"\n"+`\&.c\ed \-e`; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
