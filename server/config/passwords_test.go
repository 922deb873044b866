package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A password from a file or the environment is applied, cannot be changed by CONFIG SET, and is not
// written to the config file.
func TestExternalPassword(t *testing.T) {
	dir := t.TempDir()
	secret, file := filepath.Join(dir, "pass"), filepath.Join(dir, "redis.conf")
	for path, text := range map[string]string{
		secret: "marker\n", file: "requirepass-file " + secret + "\nmasterauth-env VEDETTE_TEST_PASS\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("VEDETTE_TEST_PASS", "marked")
	c := loadFile(t, file)
	if c.RequirePass != "marker" || c.MasterAuth != "marked" {
		t.Fatalf("requirepass %q, masterauth %q", c.RequirePass, c.MasterAuth)
	}
	for name, want := range map[string]string{"requirepass": secret, "masterauth": "masterauth-env"} {
		if err := c.Set([]Pair{{name, "x"}}, SetContext{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("CONFIG SET %s: %v", name, err)
		}
	}
	if err := c.Set([]Pair{{"maxmemory", "1gb"}}, SetContext{}); err != nil {
		t.Error(err)
	}
	if err := c.Rewrite(); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(file)
	if s := string(text); strings.Contains(s, "mark") || !strings.Contains(s, "requirepass-file \""+secret) && !strings.Contains(s, "requirepass-file "+secret) {
		t.Errorf("rewritten:\n%s", text)
	}
	if err := c.RenewPasswords(map[string]string{"requirepass": "new", "masterauth": "newer"}); err != nil {
		t.Error(err)
	}
	if c.RequirePass != "new" || c.MasterAuth != "newer" || c.MasterAuthFormer != "marked" {
		t.Errorf("renewed: %q, %q after %q", c.RequirePass, c.MasterAuth, c.MasterAuthFormer)
	}
}

// An unusable password file fails startup with an error that gives the path and the config line.
func TestPasswordFileErrors(t *testing.T) {
	dir := t.TempDir()
	empty, open := filepath.Join(dir, "empty"), filepath.Join(dir, "open")
	for path, mode := range map[string]os.FileMode{empty: 0o600, open: 0o644} {
		if err := os.WriteFile(path, []byte(strings.Repeat("x", int(mode&4))), mode); err != nil {
			t.Fatal(err)
		}
	}
	for path, want := range map[string]string{filepath.Join(dir, "none"): "no such file", empty: "empty", open: "can read it"} {
		ds, err := conf.Parse("redis.conf", "port 1\nrequirepass-file "+path)
		if err != nil {
			t.Fatal(err)
		}
		_, err = Load("", ds)
		if err == nil || !strings.HasPrefix(err.Error(), "redis.conf:2: ") || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
