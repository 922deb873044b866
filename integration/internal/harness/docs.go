package harness

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
)

// CodeOf returns the fenced code blocks of the given language under a heading of a docs page. An empty
// language selects shell commands. An empty heading selects the text before the first heading.
func CodeOf(t *testing.T, page, heading, language string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(RepoPath("docs"), page))
	if err != nil {
		t.Fatal(err)
	}
	section, found := string(text), true
	if heading != "" {
		_, section, found = strings.Cut(section, "\n## "+heading+"\n")
	}
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks []string
	for _, m := range CodeBlocks.FindAllStringSubmatch(section, -1) {
		if m[1] == language {
			blocks = append(blocks, m[2])
		}
	}
	if !found || len(blocks) == 0 {
		t.Fatalf("%s has no code in %q below %q", page, language, heading)
	}
	t.Cleanup(func() { recordBlocks(t, page, blocks) })
	return blocks
}

// recordBlocks leaves a file for each block that a passing test has used, if the test runner keeps results.
func recordBlocks(t *testing.T, page string, blocks []string) {
	if t.Failed() || t.Skipped() {
		return
	}
	for _, block := range blocks {
		if path, kept := BlockRecord(page, block); kept {
			Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
			Must(t, os.WriteFile(path, []byte(t.Name()+"\n"), 0o644))
		}
	}
}

// BlockRecord returns the path of a file that exists once a test has passed with exactly this block of a
// page. kept is false unless the test runner has started this process.
func BlockRecord(page, block string) (path string, kept bool) {
	results := os.Getenv(checkout.ResultsVariable)
	return filepath.Join(results, "blocks", fmt.Sprintf("%x", sha256.Sum256([]byte(page+"\n"+block)))), results != ""
}

var CodeBlocks = regexp.MustCompile("(?ms)^```([^\n]*)\n(.*?)^```$")

// DocumentedUser returns a redis.conf user line with the permissions that docs/how-to/without-bundles.md lists for
// role.
func DocumentedUser(t *testing.T, name, role string) string {
	t.Helper()
	text, err := os.ReadFile(RepoPath("docs/how-to/without-bundles.md"))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile("(?m)^\\| " + role + "[^\n]* \\| `([^`]+)` \\|$").FindSubmatch(text)
	if m == nil {
		t.Fatalf("docs/how-to/without-bundles.md lists no permissions for %s", role)
	}
	return "user " + name + " on >pw " + strings.ReplaceAll(string(m[1]), `\|`, "|") + "\n"
}

// DocumentedSentinelUser returns the sentinel.conf line for the named ACL user from docs/how-to/without-bundles.md.
func DocumentedSentinelUser(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(RepoPath("docs/how-to/without-bundles.md"))
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^user ` + name + ` on >… .*\n`).Find(text)
	if line == nil {
		t.Fatalf("docs/how-to/without-bundles.md has no line for %s", name)
	}
	return strings.Replace(string(line), ">…", ">pw", 1)
}
