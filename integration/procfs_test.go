//go:build linux

package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// procFile returns the contents of /proc/PID/name, with NULs and newlines trimmed.
func procFile(t *testing.T, p *process, name string) string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID(), name))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Trim(string(b), "\x00\n")
}

// The process title matches Redis by default, with a custom template, and when it is longer than the
// original command line.
func TestProcessTitle(t *testing.T) {
	t.Parallel()
	ours := startVedette(t, "--unixsocket", "sock")
	theirs := startRedis(t, "--unixsocket", "sock")
	title := func(p *process) string {
		s, _, _ := strings.Cut(procFile(t, p, "cmdline"), "\x00") // Redis leaves a dot after the NUL padding
		return strings.ReplaceAll(strings.ReplaceAll(s, p.Program, "PROGRAM"), strconv.Itoa(p.Port), "PORT")
	}
	if got, want := title(ours), title(theirs); got != want || want != "PROGRAM 127.0.0.1:PORT" {
		t.Errorf("title %q, Redis %q", got, want)
	}
	w := newServerPair(t, ours, theirs, "2")
	for _, template := range []string{
		"T {title} {listen-addr} {port} {tls-port} {unixsocket} {config-file} {server-mode}",
		"{nosuch}",
		"x{port}x",
		"long " + strings.Repeat("=", 300),
	} {
		a, b := w.do(w.conn("1"), "CONFIG", "SET", "proc-title-template", template)
		if a.raw != b.raw {
			t.Errorf("%s: %q, Redis %q", template, a.raw, b.raw)
		}
		if got, want := title(ours), title(theirs); got != want {
			t.Errorf("%s: title %q, Redis %q", template, got, want)
		}
	}
	if got := procFile(t, startVedette(t, "--set-proc-title", "no"), "cmdline"); !strings.Contains(got, "\x00--set-proc-title\x00no") {
		t.Errorf("without a title: %q", got)
	}
}

// Setting a long process title does not corrupt the arguments and environment passed to exec.
func TestTitleKeepsEnvironment(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--logfile", filepath.Join(t.TempDir(), "log"))
	c := dial(t, p)
	c.do("CONFIG", "SET", "proc-title-template", strings.Repeat("=", 4000))
	c.send("DEBUG", "RESTART") // re-executes with the original arguments and environment
	readOrEOF(c)
	eventually(t, func() error {
		out, err := exec.Command("redis-cli", "-p", strconv.Itoa(p.Port), "CONFIG", "GET", "port").CombinedOutput()
		if err != nil || !strings.Contains(string(out), strconv.Itoa(p.Port)) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}

// oom-score-adj behaves as in Redis, including the rollback when the kernel rejects a value.
func TestOOMScore(t *testing.T) {
	t.Parallel()
	ours, theirs := startVedette(t), startRedis(t)
	w := newServerPair(t, ours, theirs, "2")
	for _, args := range [][]string{
		{"CONFIG", "SET", "oom-score-adj", "yes"},
		{"CONFIG", "SET", "oom-score-adj-values", "10 20 30"},
		{"REPLICAOF", "127.0.0.1", "1"},
		{"REPLICAOF", "NO", "ONE"},
		{"CONFIG", "SET", "oom-score-adj", "no"},
		{"CONFIG", "SET", "oom-score-adj", "absolute"},
		{"CONFIG", "SET", "oom-score-adj-values", "-1000 20 30"},
		{"CONFIG", "SET", "oom-score-adj-values", "1900 20 30", "oom-score-adj", "no", "maxmemory", "x"},
		{"CONFIG", "SET", "oom-score-adj-values", "1900 20 30", "oom-score-adj", "relative"},
		{"CONFIG", "SET", "oom-score-adj-values", "5 4 3"},
		{"CONFIG", "SET", "oom-score-adj-values", "-3000 4 3"},
	} {
		a, b := w.do(w.conn("1"), args...)
		if a.raw != b.raw {
			t.Errorf("%q: %q, Redis %q", args, a.raw, b.raw)
		}
		if got, want := procFile(t, ours, "oom_score_adj"), procFile(t, theirs, "oom_score_adj"); got != want {
			t.Errorf("%q: score %s, Redis %s", args, got, want)
		}
		for _, name := range []string{"oom-score-adj", "oom-score-adj-values"} {
			if a, b := w.do(w.conn("1"), "CONFIG", "GET", name); a.sorted() != b.sorted() {
				t.Errorf("%q: CONFIG GET %s: %q, Redis %q", args, name, a.raw, b.raw)
			}
		}
	}
}
