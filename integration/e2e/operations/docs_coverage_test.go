package operations

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// exemption excuses the tagged blocks of a page that match a pattern from being run.
type exemption struct{ page, pattern, reason string }

func exemptions() []exemption {
	return []exemption{
		{"how-to/kubernetes.md", `kubectl |helm |make `, "needs Kubernetes"},
		{"how-to/modules.md", `^clang `, "needs clang and lld"},
		{"how-to/modules.md", `^rustup `, "needs the Rust toolchain for WebAssembly"},
		{"internals/testing.md", `make |go (test|run) `, "runs the test suite"},
		{"reference/cli.md", `vedette |redis-cli `, "synopses and examples generated from --help"},
	}
}

// docBlock is the block that harness.CodeOf(t, page, heading, language)[index] returns.
type docBlock struct {
	page, heading, language string
	index                   int
	text                    string
}

// commandLine matches a line that starts with a program or an administrative Redis command.
var commandLine = regexp.MustCompile(`(?m)^(\$ |\./)?(vedette|redis-\w+|sudo|ssh|systemctl|journalctl|curl|apt|docker|kubectl|helm|make|go|` +
	`SENTINEL|CLUSTER|CONFIG|ACL|NOLOSS) `)

// hasCommands is false for a console block, which is the transcript of a test.
func (b docBlock) hasCommands() bool {
	isShell := slices.Contains([]string{"", "sh", "bash", "shell"}, b.language)
	return isShell || (b.language == "text" && commandLine.MatchString(b.text))
}

// selector returns the source text by which a test selects b. Untagged blocks are run by section.
func (b docBlock) selector() string {
	call := fmt.Sprintf("CodeOf(t, %q, %q, %q)", b.page, b.heading, b.language)
	if b.language == "" {
		return strings.TrimPrefix(call, "CodeOf(t, ")
	}
	return fmt.Sprintf("%s[%d]", call, b.index)
}

// commandBlocks returns the blocks in docs/ that contain commands.
func commandBlocks(t *testing.T) (blocks []docBlock) {
	docs := os.DirFS(harness.RepoPath("docs"))
	harness.Must(t, fs.WalkDir(docs, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(docs, page)
		for section := range strings.SplitSeq("\n"+string(text), "\n## ") {
			heading, _, _ := strings.Cut(section, "\n")
			seen := map[string]int{} // by language
			for _, m := range harness.CodeBlocks.FindAllStringSubmatch(section, -1) {
				if b := (docBlock{page, heading, m[1], seen[m[1]], m[2]}); b.hasCommands() {
					blocks = append(blocks, b)
				}
				seen[m[1]]++
			}
		}
		return err
	}))
	return blocks
}

func (b docBlock) inRunbook() bool { return strings.HasPrefix(b.page, "runbooks/") }

// blocksToRun returns the blocks of commands that have no exemption. It omits those of the runbooks, which
// TestLongRunbookCommands finds by itself.
func blocksToRun(t *testing.T) []docBlock {
	blocks := slices.DeleteFunc(commandBlocks(t), docBlock.inRunbook)
	for _, e := range exemptions() {
		before, pattern := len(blocks), regexp.MustCompile(e.pattern)
		blocks = slices.DeleteFunc(blocks, func(b docBlock) bool { return b.page == e.page && b.language != "" && pattern.MatchString(b.text) })
		if len(blocks) == before {
			t.Errorf("%s: the exemption %q is not needed", e.page, e.reason)
		}
	}
	return blocks
}

// The source of some test selects each block.
func TestEveryBlockIsSelected(t *testing.T) {
	harness.Parallel(t)
	files, err := filepath.Glob(harness.RepoPath("integration/e2e/*/*_test.go"))
	harness.Must(t, err)
	var tests strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		harness.Must(t, err)
		tests.Write(text)
	}
	for _, b := range blocksToRun(t) {
		if !strings.Contains(tests.String(), b.selector()) {
			t.Errorf("no test runs this block; select it with %s:\n%s", b.selector(), b.text)
		}
	}
}

// A test has passed with each block, as it reads now. A test that was skipped or has failed does not count.
func TestEveryBlockIsRun(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, b := range blocksToRun(t) {
		record, kept := harness.BlockRecord(b.page, b.text)
		if !kept {
			skip.Manual(t, "make test-all")
		}
		if _, err := os.Stat(record); err != nil {
			t.Errorf("no test has passed with %s:\n%s", b.selector(), b.text)
		}
	}
}

// The runbooks' vedette commands succeed on the reference deployment. This omits other programs, such as
// journalctl, and the commands for a Redis Cluster.
func TestLongRunbookCommands(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t)
	done := map[string]bool{}
	for _, b := range commandBlocks(t) {
		for line := range strings.Lines(b.text) {
			if !b.inRunbook() || done[line] || !strings.HasPrefix(line, "vedette ") || strings.Contains(line, " --cluster ") {
				continue
			}
			done[line] = true
			command, want, _ := strings.Cut(strings.TrimSpace(line), " | grep ")
			// With -e, an error reply sets the exit status.
			args := harness.Commands(t, command, "cli ", "cli -e ", "HOST", "127.0.0.1", "PORT", fmt.Sprint(s.Servers[0].Port))[0]
			harness.Eventually(t, func() error {
				out, status := s.RunTool(args...)
				// A busy host can make status report a degraded deployment.
				if status != 0 && !strings.HasPrefix(out, "DEGRADED") || !strings.Contains(out, want) {
					return fmt.Errorf("%s: %s: exit status %d:\n%s", b.page, command, status, out)
				}
				return nil
			})
		}
	}
}
