// Package transcript carries the real output of commands from the tests into the manual.
//
// A test builds a transcript with [Echo] or [Of], and passes it to [Record]. make outputs later writes each
// record into the page that has a mark of the same name, with [Fill]. No test changes a page, or compares
// its output with one. docs/internals/testing.md shows how to add a mark.
package transcript

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// prompt precedes each command of a transcript.
const prompt = "$ "

// Of returns the transcript of one command. It omits a comment after the command.
func Of(command, output string) string {
	return heading(command) + "\n" + output
}

var comment = regexp.MustCompile(`(?m) +# .*$`)

// heading returns a command as a terminal shows it, with the shell's second prompt on further lines.
func heading(command string) string {
	command = comment.ReplaceAllString(strings.TrimSpace(command), "")
	return prompt + strings.ReplaceAll(command, "\n", "\n> ")
}

// shellCommand matches a line, and the indented lines and the "done" that continue it.
var shellCommand = regexp.MustCompile(`(?m)^\S.*(\n([ \t].*|done\b.*))*`)

// Echo returns a script that runs a block of shell commands, and prints each before it. Its output is
// therefore a transcript.
func Echo(block string) string {
	return shellCommand.ReplaceAllStringFunc(block, func(command string) string {
		return `printf '%s\n' ` + shellquote.Quote(heading(command)) + "\n" + command
	})
}

// Path returns the file of a record in the test runner's directory of results.
func Path(results, name string) string {
	return filepath.Join(results, "outputs", name+".txt")
}

// Record saves a transcript once t has passed, if the test runner keeps results. oldnew are pairs as for
// [strings.NewReplacer], which turn the test's temporary paths and addresses into those of the page.
func Record(t *testing.T, name, text string, oldnew ...string) {
	results := os.Getenv(checkout.ResultsVariable)
	t.Cleanup(func() {
		if results == "" || t.Failed() || t.Skipped() {
			return
		}
		path := Path(results, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.NewReplacer(oldnew...).Replace(text)), 0o644); err != nil {
			t.Fatal(err)
		}
	})
}
