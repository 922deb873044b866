package diagnosis

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every event that a sentinel publishes has a description.
func TestEventsHaveDescriptions(t *testing.T) {
	event := regexp.MustCompile(`"([+-][a-z]{3,}(?:-[a-z]+)*)"`)
	seen := 0
	for _, pattern := range []string{"../../failover/*.go", "../../failover/internal/*/*.go", "../../sentinel/*.go"} {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range event.FindAllStringSubmatch(string(text), -1) {
				if strings.HasSuffix(file, "_test.go") || slices.Contains([]string{"-file", "-env", "-script"}, m[1]) { // directive suffixes, not events
					continue
				}
				if seen++; DescribeEvent(m[1]) == "" && !strings.HasPrefix(m[1], "-failover-abort-") {
					t.Errorf("%s: %s has no description", file, m[1])
				}
			}
		}
	}
	if seen < 60 {
		t.Errorf("only %d events were found", seen)
	}
}
