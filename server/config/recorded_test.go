package config

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

func loadLines(text string) (*Config, error) {
	lines, err := conf.Parse("test.conf", text)
	if err != nil {
		return nil, err
	}
	return Load("", lines)
}

// recordings returns the contents of the recorded files that match a pattern.
func recordings(t *testing.T, pattern string) (texts []string) {
	paths, _ := filepath.Glob(redistest.NeedRecordings(t) + "/*/" + pattern)
	if len(paths) == 0 {
		t.Fatal("the recordings have no ", pattern)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(text))
	}
	return texts
}

func TestRecordedFilesLoad(t *testing.T) {
	for _, pattern := range []string{"rewritten.conf", "stock-lines.conf", "saved.acl"} {
		for _, text := range recordings(t, pattern) {
			if _, err := loadLines(text); err != nil {
				t.Errorf("%s: %v", pattern, err)
			}
		}
	}
}

// Every directive recorded from Redis or Valkey loads with its default, and every boolean also with the
// opposite value. Each must be in the directive table or be reported as a no-op.
func TestRecordedDirectivesLoad(t *testing.T) {
	for line := range strings.Lines(strings.Join(recordings(t, "config.tsv"), "")) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		values := []string{value}
		_, fixed := fixedDirectives()[name]
		if other := map[string]string{"yes": "no", "no": "yes"}[value]; other != "" && !fixed && name != "supervised" {
			values = append(values, other)
		}
		for _, v := range values {
			c, err := loadLines(name + " " + conf.Quote(v))
			if err != nil {
				t.Errorf("%s %q: %v", name, v, err)
			} else if c.byName[name] == nil && !fixed && len(c.Idle(name)) == 0 {
				t.Errorf("%s is ignored silently", name)
			}
		}
	}
}

// An ACL rule may name any Redis 8 or Valkey command, even one that Vedette does not implement.
func TestRecordedCommandsInRules(t *testing.T) {
	c := New()
	for line := range strings.Lines(strings.Join(recordings(t, "commands.jsonl"), "")) {
		var command struct{ Name string }
		if err := json.Unmarshal([]byte(line), &command); err != nil || command.Name == "" {
			t.Fatalf("%.100s: %v", line, err)
		}
		if err := c.checkUser(User{Name: "u", Rules: []string{"+" + command.Name, "-" + command.Name}}); err != nil {
			t.Error(err)
		}
	}
}

func TestNewerValues(t *testing.T) {
	for _, line := range []string{
		"maxmemory-policy allkeys-lrm", "maxmemory-policy volatile-lrm", "repl-diskless-load flushdb",
		"repl-diskless-load flush-before-load", "shutdown-on-sigterm safe failover", "availability-zone a", "server-cpulist 0-3",
		"tls-auth-clients-user CN", "tls-auth-clients-user URI",
	} {
		name, value, _ := strings.Cut(line, " ")
		if c, err := loadLines(line); err != nil || c.Get(name)[0].Value != value {
			t.Errorf("%s: %v", line, err)
		}
	}
	for _, line := range []string{"import-mode yes", "tls-auth-clients-user O", "cluster-databases 2", `availability-zone "a\nb"`} {
		if _, err := loadLines(line); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}
