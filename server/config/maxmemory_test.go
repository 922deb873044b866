package config

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMaxmemoryAutoLastsUntilASizeIsSet(t *testing.T) {
	for _, value := range []string{"auto", "auto:", "auto:0", "auto:-1", "auto:3gb"} {
		if _, err := loadLines("maxmemory " + value); err == nil {
			t.Errorf("%s was accepted", value)
		}
	}
	path := filepath.Join(t.TempDir(), "server.conf")
	if err := os.WriteFile(path, []byte("maxmemory auto:3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		set  []Pair
		auto int
	}{
		{nil, 3},
		{[]Pair{{"maxmemory", "1gb"}, {"hz", "invalid"}}, 3},
		{[]Pair{{"maxmemory", "0"}}, 0},
		{[]Pair{{"maxmemory", "auto:3"}}, 0},
	} {
		c := loadFile(t, path)
		_ = c.Set(step.set, SetContext{})
		if err := c.Rewrite(); err != nil {
			t.Fatal(err)
		}
		if c = loadFile(t, path); c.MaxMemoryAuto != step.auto || c.Get("maxmemory")[0].Value != "0" {
			t.Errorf("after %v: auto %d, %v", step.set, c.MaxMemoryAuto, c.Get("maxmemory"))
		}
	}
}
