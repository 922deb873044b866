package transcript

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
)

func TestEchoPrintsEachCommandBeforeItsOutput(t *testing.T) {
	const block = "A='one'   # a comment\necho $A\n\nfor n in 1 2; do\n  echo $n\ndone\n"
	const want = "$ A='one'\n$ echo $A\none\n$ for n in 1 2; do\n>   echo $n\n> done\n1\n2\n"
	out, err := exec.Command("sh", "-ec", Echo(block)).CombinedOutput()
	if err != nil || string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestRecordIsWrittenAfterTheTest(t *testing.T) {
	results := t.TempDir()
	t.Setenv(checkout.ResultsVariable, results)
	t.Run("records", func(t *testing.T) {
		Record(t, "list", Of("ls /tmp/1", "file\n"), "/tmp/1", "/var")
		if _, err := os.Stat(Path(results, "list")); err == nil {
			t.Error("the record exists before the test has passed")
		}
	})
	if text, err := os.ReadFile(Path(results, "list")); string(text) != "$ ls /var\nfile\n" {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestFillChangesOnlyItsMark(t *testing.T) {
	const first = "<!-- output a -->\n```console\n$ old\n```\n<!-- end a -->\n\nText.\n\n"
	const page = first + "<!-- output b -->\n```console\n```\n<!-- end b -->\n"
	const want = first + "<!-- output b -->\n```console\n$ new\nOK\n```\n<!-- end b -->\n"
	if got := Fill(page, Marks(page)[1], "$ new\nOK  \n\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShorten(t *testing.T) {
	const step, line = "   1. step\n", "line\n"
	repeat := strings.Repeat
	for name, c := range map[string]struct{ record, want string }{
		"a short plan": {"Plan:\n" + repeat(step, 14), "Plan:\n" + repeat(step, 14)},
		"a long plan":  {"Plan:\n" + repeat(step, 15), "Plan:\n" + repeat(step, 7) + "…\n" + repeat(step, 3)},
		"progress":     {"[1/3] a\n  x\n[2/3] b\n  y\n[3/3] c\n  z\nDone.\n", "[1/3] a\n…\n[3/3] c\n  z\nDone.\n"},
		"long output":  {"$ a\n" + repeat(line, 37) + "$ b\n", "$ a\n" + repeat(line, 22) + "…\n" + repeat(line, 10) + "$ b\n"},
	} {
		if got := shorten(c.record); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
