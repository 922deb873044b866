package redistest

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Script is a test script from integration/e2e/compat/testdata/differential, without the sections that need
// several connections. The replies recorded from redis-server are stored next to it in NAME.replies.
type Script struct {
	Lines []Line
	path  string // without .txt
	sum   string // SHA-256 of the script, to detect stale recordings
}

// Line is a command in a Script. A Line without Args starts a new section, which resets the server
// state.
type Line struct {
	Number int
	Args   []string
	mode   string // how replies are compared: "", "~", "?", "!", or the name of a known difference
	text   string
}

var otherConnection = regexp.MustCompile(`^[0-9]+(>>|>|<|=|x)`)

// ReadScript reads a script. See integration/e2e/compat/differential_test.go for the line prefixes.
func ReadScript(t testing.TB, dir, name string) *Script {
	t.Helper()
	s := &Script{path: filepath.Join(dir, name)}
	text, err := os.ReadFile(s.path + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	s.sum = fmt.Sprintf("%x", sha256.Sum256(text))
	begin, skip := 0, false
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "":
			begin, skip = len(s.Lines), false
			s.Lines = append(s.Lines, Line{})
		case strings.HasPrefix(line, "#") || skip:
		case otherConnection.MatchString(line):
			s.Lines, skip = s.Lines[:begin], true
		default:
			s.Lines = append(s.Lines, parseLine(i+1, line))
		}
	}
	return s
}

func parseLine(number int, line string) Line {
	l := Line{Number: number, text: line}
	if strings.ContainsRune("~?!", rune(line[0])) {
		l.mode, line = line[:1], line[1:]
	} else if line[0] == '[' {
		l.mode, line, _ = strings.Cut(line[1:], "]")
	}
	l.Args, _ = conf.SplitArgs(line)
	return l
}

// longReply is the size in bytes above which only a reply's hash is recorded.
const longReply = 2000

// recordedForm returns reply as it is stored in a recording.
func (l *Line) recordedForm(reply string) string {
	if len(reply) > longReply && l.mode == "" {
		return fmt.Sprintf("%c, %d bytes: %x", reply[0], len(reply), sha256.Sum256([]byte(reply)))
	}
	return reply
}

const nondeterministic = "?" // marks a nondeterministic reply; only its type byte is recorded

// Record saves redis-server's replies, keyed by line number. first and second come from separate runs,
// to detect nondeterministic replies.
func (s *Script) Record(t testing.TB, first, second map[int]string) {
	t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "# What redis-server 7.0 answers to %s.txt: go test ./server -run Recorded -record\n%s\n", filepath.Base(s.path), s.sum)
	lines := make(map[int]*Line)
	for i := range s.Lines {
		lines[s.Lines[i].Number] = &s.Lines[i]
	}
	for _, n := range slices.Sorted(maps.Keys(first)) {
		reply := strconv.Quote(lines[n].recordedForm(first[n]))
		if first[n] != second[n] {
			reply = nondeterministic + first[n][:1]
		}
		fmt.Fprintln(&b, n, reply)
	}
	if err := os.WriteFile(s.path+".replies", []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Compare checks Vedette's replies, keyed by line number, against the recorded ones.
func (s *Script) Compare(t testing.TB, ours map[int]string) {
	t.Helper()
	theirs := s.recorded(t)
	for _, l := range s.Lines {
		got, ok := ours[l.Number]
		if !ok || l.Args == nil || l.mode == "!" {
			continue
		}
		got = l.recordedForm(got)
		if want := theirs[l.Number]; !l.equal(got, want) {
			t.Errorf("%s.txt:%d: %s\n  vedette %.500q\n  redis   %.500q", filepath.Base(s.path), l.Number, l.text, got, want)
		}
	}
}

func (l *Line) equal(got, want string) bool {
	switch {
	case got == "" || want == "":
		return false
	case l.mode == "?" || strings.HasPrefix(want, nondeterministic):
		return got[0] == strings.TrimPrefix(want, nondeterministic)[0]
	case l.mode == "~":
		return sortLines(got) == sortLines(want)
	case l.mode == "":
		return got == want
	}
	return got != want
}

// sortLines sorts the lines of a raw reply, for order-insensitive comparison.
func sortLines(raw string) string {
	words := strings.Split(raw, "\r\n")
	slices.Sort(words)
	return strings.Join(words, "\r\n")
}

func (s *Script) recorded(t testing.TB) map[int]string {
	t.Helper()
	text, err := os.ReadFile(s.path + ".replies")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if len(lines) < 2 || lines[1] != s.sum {
		t.Fatalf("%s.txt has changed: go test ./server -run Recorded -record (with redis-server 7.0)", s.path)
	}
	replies := make(map[int]string)
	for _, line := range lines[2:] {
		number, reply, _ := strings.Cut(line, " ")
		n, _ := strconv.Atoi(number)
		if !strings.HasPrefix(reply, nondeterministic) {
			if reply, err = strconv.Unquote(reply); err != nil {
				t.Fatalf("%s.replies: %q: %v", s.path, line, err)
			}
		}
		replies[n] = reply
	}
	return replies
}
