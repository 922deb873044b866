package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// TestExamples runs the scripts in testdata/examples. Each line is a command, optionally followed by a
// line with "=" and the expected reply. "RESP3" and "RESP2" switch the protocol. An empty line deletes
// all keys.
func TestExamples(t *testing.T) {
	files, err := filepath.Glob("testdata/examples/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			runExamples(t, string(text))
		})
	}
}

func runExamples(t *testing.T, text string) {
	w := newCommandHarness(t)
	got, command := "", ""
	for i, line := range strings.Split(text, "\n") {
		switch {
		case line == "":
			w.ctx.Space.FlushAll(false)
		case line[0] == '#':
		case line == "RESP3", line == "RESP2":
			w.ctx.Out.RESP3 = line == "RESP3"
		case line[0] == '=':
			if want := strings.TrimSpace(line[1:]); got != want {
				t.Errorf("line %d: %s\n got  %s\n want %s", i+1, command, got, want)
			}
		default:
			words, err := conf.SplitArgs(line)
			if err != nil {
				t.Fatalf("line %d: %v", i+1, err)
			}
			args := make([][]byte, len(words))
			for k := range words {
				args[k] = []byte(words[k])
			}
			command = line
			got = formatReply(t, w.do(args...))
		}
	}
}

// formatReply formats a reply with redistest.InOneLine. Errors keep their leading "-".
func formatReply(t *testing.T, reply string) string {
	if reply == "" || reply[0] == '-' {
		return reply
	}
	v, err := resp.NewReader(strings.NewReader(reply), resp.DefaultReaderLimits()).Read()
	if err != nil {
		t.Fatalf("%q: %v", reply, err)
	}
	return redistest.InOneLine(v)
}
