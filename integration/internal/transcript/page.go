package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Mark is a place for a transcript in a page:
//
//	<!-- output NAME -->
//	```console
//	$ vedette status
//	```
//	<!-- end NAME -->
type Mark struct {
	Name string
	Text string // between the fences; empty until the first record is written
}

var markPattern = regexp.MustCompile("(?ms)^<!-- output ([a-z-]+) -->\n```console\n(.*?)^```\n<!-- end [a-z-]+ -->$")

// Marks returns the marks of a page, in order.
func Marks(page string) (marks []Mark) {
	for _, m := range markPattern.FindAllStringSubmatch(page, -1) {
		marks = append(marks, Mark{Name: m[1], Text: m[2]})
	}
	return marks
}

func (m Mark) String() string {
	return fmt.Sprintf("<!-- output %s -->\n```console\n%s```\n<!-- end %[1]s -->", m.Name, m.Text)
}

// Fill returns page with the shortened record in the place of m's text.
func Fill(page string, m Mark, record string) string {
	filled := Mark{Name: m.Name, Text: shorten(record)}
	return strings.Replace(page, m.String(), filled.String(), 1)
}

// An elision replaces the middle of each long run of matching lines with an ellipsis.
type elision struct {
	run        *regexp.Regexp
	maxLines   int // a run up to this length stays whole
	head, tail int // the lines that stay of a longer one
}

// elisions returns the rules that keep a transcript to about a screen, in the order in which they apply.
func elisions() []elision {
	return []elision{
		// The numbered steps of a plan.
		{run: regexp.MustCompile(`(?m)(^ +\d+\. .*\n)+`), maxLines: 14, head: 7, tail: 3},
		// The progress from the first step to the last, which repeats the plan.
		{run: regexp.MustCompile(`(?m)(^\[\d+/\d+\] .*\n( +.*\n)*)+^\[\d+/\d+\] .*\n`), maxLines: 4, head: 1, tail: 1},
		// Whatever is left of one command's output.
		{run: regexp.MustCompile(`(?m)(^([^$>\n].*)?\n)+`), maxLines: 36, head: 22, tail: 10},
	}
}

func (e elision) apply(run string) string {
	lines := slices.Collect(strings.Lines(run))
	if len(lines) <= e.maxLines {
		return run
	}
	return strings.Join(lines[:e.head], "") + "…\n" + strings.Join(lines[len(lines)-e.tail:], "")
}

var (
	trailingSpace = regexp.MustCompile(`(?m)[ \t\r]+$`)
	emptyLines    = regexp.MustCompile(`\n{3,}`)
)

// shorten removes trailing white space and repeated empty lines, and applies the elisions.
func shorten(record string) string {
	text := trailingSpace.ReplaceAllString(strings.TrimSpace(record), "") + "\n"
	text = emptyLines.ReplaceAllString(text, "\n\n")
	for _, e := range elisions() {
		text = e.run.ReplaceAllStringFunc(text, e.apply)
	}
	return text
}
