package repository

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// userPages returns the README and the pages of the manual, except those for contributors.
func userPages(t *testing.T) []string {
	pages := []string{"README.md", "deploy/compose/README.md"}
	for _, file := range allFiles(t) {
		isManual := strings.HasPrefix(file, "docs/") && !strings.HasPrefix(file, "docs/internals/")
		if isManual && path.Ext(file) == ".md" {
			pages = append(pages, file)
		}
	}
	return pages
}

// Users have the manual but not the source, so a fact that they need must be in the manual.
func TestUserPagesDoNotLinkToTheSource(t *testing.T) {
	sourceLink := regexp.MustCompile(`\]\([^)#]*(DESIGN\.md|\.go)(#[^)]*)?\)`)
	for _, page := range userPages(t) {
		for _, link := range sourceLink.FindAllString(readFile(t, page), -1) {
			t.Errorf("%s links to %s; state the fact in the manual, or drop the link", page, link[1:])
		}
	}
}

// Users search the manual for the text of an error. In a table whose first column is "Message", each part of a
// quoted message between ellipses must therefore be in the source.
func TestQuotedMessagesExist(t *testing.T) {
	var source strings.Builder
	for _, file := range allFiles(t) {
		if path.Ext(file) == ".go" && !strings.HasSuffix(file, "_test.go") {
			source.WriteString(readFile(t, file))
		}
	}
	table := regexp.MustCompile(`(?m)^\| Message \|.*\n(\|.*\n)+`)
	message := regexp.MustCompile("(?m)^\\| `([^`]+)`")
	for _, page := range userPages(t) {
		rows := strings.Join(table.FindAllString(readFile(t, page), -1), "")
		for _, m := range message.FindAllStringSubmatch(rows, -1) {
			for part := range strings.SplitSeq(m[1], "…") {
				if !strings.Contains(source.String(), strings.TrimSpace(part)) {
					t.Errorf("%s quotes %q, but no source file has %q", page, m[1], part)
				}
			}
		}
	}
}
