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
	const exempt = "docs/concepts/detection.md" // it still links to the design of the failover core
	sourceLink := regexp.MustCompile(`\]\([^)#]*(DESIGN\.md|\.go)(#[^)]*)?\)`)
	for _, page := range userPages(t) {
		if page == exempt {
			continue
		}
		for _, link := range sourceLink.FindAllString(readFile(t, page), -1) {
			t.Errorf("%s links to %s; state the fact in the manual, or drop the link", page, link[1:])
		}
	}
}
