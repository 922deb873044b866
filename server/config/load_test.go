package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A trailing comment produces an error with a hint, for every kind of directive.
func TestTrailingComments(t *testing.T) {
	for text, want := range map[string]string{
		"port 6379 # the usual":         "wrong number of arguments",
		"maxmemory 100mb #limit":        "wrong number of arguments",
		"save 900 1 # a quarter":        "Invalid save parameters",
		"bind 127.0.0.1 # this machine": "Invalid bind address",
	} {
		want = "redis.conf:1: " + want + " (comments must be on their own line)"
		if _, err := loadText(t, text); err == nil || err.Error() != want {
			t.Errorf("%s: %v\nwant %s", text, err, want)
		}
	}
}

// CONFIG REWRITE leaves the lines for Redis 8 and Valkey where they are.
func TestRewriteKeepsNewerDirectives(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	lines := []string{"cluster-slot-stats-enabled yes", "loadmodule /modules/rejson.so", "import-mode no", "log-format logfmt"}
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ds, err := conf.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Load(path, ds)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Rewrite(); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(path)
	if err != nil || !strings.HasPrefix(string(after), strings.Join(lines, "\n")+"\n") {
		t.Errorf("%v\n%s", err, after)
	}
}
