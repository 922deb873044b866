package sh

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// program writes what it is called with, as redis-cli would its answer.
func program(t *testing.T, name, text string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// Health checks as Compose files have them.
func TestHealthChecks(t *testing.T) {
	program(t, "redis-cli", `[ "$1" = ping ] && echo PONG || exit 1`)
	for script, want := range map[string]int{
		"redis-cli ping | grep PONG":                0,
		"redis-cli ping | grep -q PANG":             1,
		"redis-cli ping || exit 1":                  0,
		"redis-cli nothing || exit 3":               3,
		`[ "$(redis-cli ping)" = "PONG" ]`:          0,
		`test "$$(redis-cli ping)" = PONG`:          1, // of a file that is no Compose file
		"redis-cli ping | grep -E '^(PONG|OK)$'":    0,
		`redis-cli ping | grep "\(PONG\|OK\)"`:      0,
		"redis-cli ping | grep -ic pong >/dev/null": 0,
		"nothing-of-that-name":                      127,
		`sleep ""`:                                  1,
		"sleep 0.01 && sleep 0ms":                   0,
		"if":                                        2,
	} {
		said, err := os.Create(filepath.Join(t.TempDir(), "said")) // the parts of a pipe write at the same time
		if err != nil {
			t.Fatal(err)
		}
		defer said.Close()
		s := Shell{In: strings.NewReader(""), Out: said, Err: said}
		if got := s.Run(t.Context(), []string{"-c", script}); got != want {
			text, _ := os.ReadFile(said.Name())
			t.Errorf("%s: %d, want %d: %s", script, got, want, text)
		}
	}
}

// The last command of a script gets the signals of the container: it takes the place of the shell.
func TestLastCommandTakesOver(t *testing.T) {
	program(t, "redis-server", "")
	t.Setenv("PASSWORD", "two words")
	taken := errors.New("taken over")
	for script, want := range map[string]string{
		`redis-server --requirepass "$PASSWORD"`:         "redis-server|--requirepass|two words",
		`mkdir -p /tmp && exec redis-server --port "$1"`: "redis-server|--port|7000",
		"x=1; redis-server":                              "redis-server",
		"redis-server & wait":                            "",
		"redis-server | cat":                             "",
		"echo redis-server":                              "",
		"exec redis-server >/dev/null":                   "",
	} {
		var got string
		s := Shell{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}
		s.Exec = func(path string, args, env []string) error {
			got = strings.Join(args, "|")
			if !strings.Contains(strings.Join(env, "\n"), "PASSWORD=two words") {
				t.Errorf("%s has %q", path, env)
			}
			return taken
		}
		s.Run(t.Context(), []string{"-ec", script, "sh", "7000"})
		if got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}
