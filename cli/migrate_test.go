package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/vedettetest"
)

func TestMigrateExitStatus(t *testing.T) {
	a, b := vedettetest.Start(t).Addr(), vedettetest.Start(t).Addr()
	vedette := func(line string) (int, string) {
		var out bytes.Buffer
		status := Run(t.Context(), strings.Fields("vedette "+line), Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		return status, out.String()
	}
	for _, c := range []struct {
		line   string
		status int
		output string
	}{
		{"migrate verify " + a + " " + b, 0, "0 different"},
		{"cli -u redis://" + a + " arset k 0 v", 0, "1"},
		{"migrate check " + a + " --to redis-8.8", 0, "0 blockers"},
		{"migrate check " + a + " --to valkey-9 --json", 1, `"blocker"`},
		{"migrate verify " + a + " " + b + " --settle 10ms", 1, "missing in B"},
		{"migrate verify " + a + " " + a, 2, "same server"},
		{"migrate check " + a + " --to redis-5", 2, "unknown target"},
		{"migrate check --bogus", 2, "--help"},
		{"migrate verify " + a, 2, "usage"},
	} {
		if status, out := vedette(c.line); status != c.status || !strings.Contains(out, c.output) {
			t.Errorf("%s: status %d, want %d and %q:\n%s", c.line, status, c.status, c.output, out)
		}
	}
}

// An address does not say whether it is a server's or a sentinel's, so the check tries each login that it was given.
func TestMigrateCheckLogins(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"right": "secret", "other": "other", "profile": "server 127.0.0.1:1\npassword-file right\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	addr := vedettetest.Start(t, "requirepass secret").Addr()
	const hint = "(pass credentials with --user and --password-file)"
	for options, want := range map[string]string{
		"--password-file right":                            "0 blockers",
		"--password-file right --data-password-file other": "0 blockers",
		"--password-file other --data-password-file right": "0 blockers",
		"--password-file other --data-password-file other": hint,
		"--profile none":    hint,
		"--profile profile": hint,
	} {
		var out bytes.Buffer
		Run(t.Context(), strings.Fields("vedette migrate check "+addr+" "+options), Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		// Adding a source to the target's profile would send it the target's password.
		if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, "adds it") {
			t.Errorf("%s: want %q:\n%s", options, want, got)
		}
	}
}
