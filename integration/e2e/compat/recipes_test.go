package compat

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// TestRecipes feeds the examples in docs/recipes to redis-cli and compares the output with the page, on
// both Vedette and redis-server.
func TestRecipes(t *testing.T) {
	harness.Parallel(t)
	cli := harness.Need(t, "redis-cli")
	pages, err := filepath.Glob(harness.RepoPath("docs/how-to/recipes/*.md"))
	if err != nil || len(pages) < 2 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	for name, server := range map[string]*harness.Process{"vedette": harness.StartVedette(t), "redis": harness.StartRedis(t)} {
		for _, page := range pages {
			if name == "redis" && usesModuleCommands(t, page) {
				continue
			}
			t.Run(name+"/"+strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
				runRecipe(t, cli, server, page)
			})
		}
	}
}

// The examples in docs/reference/search.md work as written.
func TestSearchPage(t *testing.T) {
	harness.Parallel(t)
	runRecipe(t, harness.Need(t, "redis-cli"), harness.StartVedette(t), harness.RepoPath("docs/reference/search.md"))
}

// The examples in docs/how-to/modules.md work as written.
func TestModulesPage(t *testing.T) {
	harness.Parallel(t)
	server, dir := harness.StartVedette(t), t.TempDir()
	harness.Must(t, os.WriteFile(dir+"/limiter.lua", []byte(harness.CodeOf(t, "how-to/modules.md", "Example: a rate limiter", "lua")[0]), 0o600))
	harness.Equal(t, runShell(t, server, dir, harness.CodeOf(t, "how-to/modules.md", "Example: a rate limiter", "sh")[0]), "limiter\n")
	runRecipe(t, harness.Need(t, "redis-cli"), server, harness.RepoPath("docs/how-to/modules.md"))
}

// usesModuleCommands reports whether a page uses commands that plain redis-server lacks.
func usesModuleCommands(t *testing.T, page string) bool {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^(JSON\.|TS\.|BF\.|FT\.|VADD )`).Match(text)
}

// codeBlock is a fenced code block. A "redis" block is input, a "text" block is expected output, and a
// "lua" block is a function library to load. A terminal name may follow the language; the terminal
// named -3 uses RESP3.
type codeBlock struct {
	line     int // line number of the opening fence
	isInput  bool
	library  bool
	ignored  bool // any other language
	terminal string
	lines    []string
}

func readCodeBlocks(t *testing.T, page string) (blocks []codeBlock) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var b *codeBlock
	for i, line := range strings.Split(string(text), "\n") {
		info, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && b == nil:
			kind, terminal, _ := strings.Cut(info, " ")
			if !slices.Contains([]string{"redis", "text", "lua", "sh", "c", "rust", "go", "json"}, kind) {
				t.Fatalf("%s:%d: a block of kind %q", page, i+1, kind)
			}
			b = &codeBlock{line: i + 1, isInput: kind == "redis", library: kind == "lua", ignored: kind != "redis" && kind != "text" && kind != "lua", terminal: terminal}
		case fence:
			if !b.ignored {
				blocks = append(blocks, *b)
			}
			b = nil
		case b != nil:
			b.lines = append(b.lines, line)
		}
	}
	return blocks
}

func runRecipe(t *testing.T, cli string, server *harness.Process, page string) {
	control := harness.Dial(t, server)
	control.Do("FLUSHALL")
	terminals := map[string]*terminal{}
	blocks := readCodeBlocks(t, page)
	for i, b := range blocks {
		if b.library {
			if r := control.Do("FUNCTION", "LOAD", "REPLACE", strings.Join(b.lines, "\n")); r.Kind == '-' {
				t.Fatalf("%s:%d: %s", page, b.line, r.Text)
			}
			continue
		}
		term := terminals[b.terminal]
		if term == nil {
			term = openTerminal(t, cli, server, b.terminal == "-3")
			terminals[b.terminal] = term
		}
		if b.isInput {
			term.enter(b.lines)
			if i+1 < len(blocks) && blocks[i+1].terminal != b.terminal {
				waitBlocked(control)
			}
			continue
		}
		for i, want := range b.lines {
			got := term.read()
			timed := i > 0 && strings.HasSuffix(b.lines[i-1], `"execution_time"`)
			if !timed && !linesMatch(got, want) {
				t.Fatalf("%s:%d: redis-cli prints\n  %s\nand the page says\n  %s", page, b.line+1+i, got, want)
			}
		}
	}
	for name, term := range terminals {
		if rest := term.end(); rest != "" {
			t.Errorf("%s, %q: redis-cli prints more than the page: %s", page, name, rest)
		}
	}
}

// waitBlocked waits until the server has a blocked client.
func waitBlocked(p *harness.Client) {
	p.T.Helper()
	for deadline := time.Now().Add(harness.WaitTimeout); p.Info("clients", "blocked_clients") == "0"; {
		if time.Now().After(deadline) {
			p.T.Fatal("no client is blocked")
		}
		time.Sleep(5 * time.Millisecond)
	}
}

var (
	longNumber  = regexp.MustCompile(`\d{10,}`) // timestamps and stream IDs
	shortNumber = regexp.MustCompile(`^\(integer\) (\d+)$`)
)

// linesMatch compares output lines, ignoring timestamps and a few seconds of TTL drift.
func linesMatch(got, want string) bool {
	if longNumber.ReplaceAllString(got, "N") == longNumber.ReplaceAllString(want, "N") {
		return true
	}
	a, b := shortNumber.FindStringSubmatch(got), shortNumber.FindStringSubmatch(want)
	if a == nil || b == nil {
		return false
	}
	x, _ := strconv.Atoi(a[1])
	y, _ := strconv.Atoi(b[1])
	// Tolerated TTL drift in seconds. In the examples, only TTLs exceed 2*maxDrift.
	const maxDrift = 10
	return y > 2*maxDrift && x <= y && y-x < maxDrift
}

// terminal is a redis-cli process driven through stdin.
type terminal struct {
	t          *testing.T
	in         io.WriteCloser
	lines      chan string // closed at EOF
	subscribed bool        // in Pub/Sub mode
}

// openTerminal starts redis-cli. If resp3 is set, it uses RESP3 and prints push messages.
func openTerminal(t *testing.T, cli string, server *harness.Process, resp3 bool) *terminal {
	cmd := exec.Command(cli, "--no-raw", "-p", strconv.Itoa(server.Port))
	if resp3 {
		cmd.Args = append(cmd.Args, "-3", "--show-pushes", "yes")
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	term := &terminal{t: t, in: in, lines: make(chan string, 1000)}
	go func() {
		defer close(term.lines)
		for sc := bufio.NewScanner(out); sc.Scan(); {
			if !elapsedLine.MatchString(sc.Text()) && sc.Text() != "" {
				term.lines <- sc.Text()
			}
		}
	}()
	return term
}

// elapsedLine matches the duration that redis-cli prints after a slow command.
var elapsedLine = regexp.MustCompile(`^\([0-9.]+s\)$`)

// enter writes lines to redis-cli's stdin.
func (m *terminal) enter(lines []string) {
	m.t.Helper()
	if _, err := io.WriteString(m.in, strings.Join(lines, "\n")+"\n"); err != nil {
		m.t.Fatal(err)
	}
}

// read returns the next output line, or "" at EOF.
func (m *terminal) read() string {
	m.t.Helper()
	select {
	case line := <-m.lines:
		m.subscribed = m.subscribed || strings.HasPrefix(line, "Reading messages")
		return line
	case <-time.After(hang.Timeout):
		m.t.Fatal("redis-cli prints nothing")
		return ""
	}
}

// end closes stdin and returns the first unread output line, if any. It does not wait for a subscribed
// redis-cli, which never exits on its own.
func (m *terminal) end() string {
	m.t.Helper()
	m.in.Close()
	if m.subscribed {
		return ""
	}
	return m.read()
}
