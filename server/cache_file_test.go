package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

func supervisedIn(dir string, directives ...string) func(*config.Config) {
	return func(c *config.Config) {
		c.Dir, c.StartupGate = dir, config.GateYes
		for i := 0; i < len(directives); i += 2 {
			if err := c.Set([]config.Pair{{Name: directives[i], Value: directives[i+1]}}, config.SetContext{}); err != nil {
				panic(err)
			}
		}
	}
}

func fileExists(path ...string) bool {
	_, err := os.Lstat(filepath.Join(path...))
	return err == nil
}

func TestWhichServersKeepTheFileOfAFullSync(t *testing.T) {
	for _, c := range []struct {
		name               string
		directives         []string
		plain, saved, kept bool
	}{
		{name: "plain", plain: true, kept: true},
		{name: "plain with eviction", directives: []string{"maxmemory-policy", "allkeys-lru"}, plain: true, kept: true},
		{name: "rdb-del-sync-files", directives: []string{"rdb-del-sync-files", "yes"}, plain: true, saved: true},
		{name: "rdb-del-sync-files with the AOF", directives: []string{"rdb-del-sync-files", "yes", "appendonly", "yes"}, plain: true, kept: true},
		{name: "cache", directives: []string{"maxmemory-policy", "allkeys-lru"}, saved: true},
		{name: "cache with another policy", directives: []string{"maxmemory-policy", "volatile-ttl"}},
		{name: "saved by hand", saved: true, kept: true},
		{name: "AOF", directives: []string{"appendonly", "yes"}},
		{name: "save points", directives: []string{"save", "3600 1"}, kept: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			start := func() *testServer {
				n := startServer(t, func(cfg *config.Config) {
					supervisedIn(cfg.Dir, c.directives...)(cfg)
					cfg.ReplDisklessSync = false
					if c.plain {
						cfg.StartupGate = config.New().StartupGate
					}
				})
				n.want("REPLICAOF NO ONE", "OK")
				if c.saved {
					n.want("SAVE", "OK")
					eventually(t, "the save is recorded", func() bool { return fileExists(n.dir, "vedette-data") })
				}
				return n
			}
			master, replica := start(), start()
			master.want("SET k 1", "OK")
			replica.replicaOf(master)
			replica.want("GET k", "1")
			for role, n := range map[string]*testServer{"master": master, "replica": replica} {
				if got := fileExists(n.dir, "dump.rdb"); got != c.kept {
					t.Errorf("the %s has dump.rdb: %t", role, got)
				}
				if left, _ := filepath.Glob(filepath.Join(n.dir, "temp-*")); left != nil {
					t.Errorf("the %s has left %q", role, left)
				}
			}
		})
	}
}

func TestCacheIsNeverOlderThanEmpty(t *testing.T) {
	crash := func(dir string) error { // a crash leaves no record of the stop
		return os.WriteFile(filepath.Join(dir, "dump.rdb.monitored"), nil, 0o644)
	}
	for _, c := range []struct {
		name, policy string
		commands     []string // follow SET k 1 and SAVE
		stopped      func(dir string) error
		want         string
	}{
		{"deleted since", "allkeys-lru", []string{"DEL k"}, nil, "(nil)"},
		{"changed since", "allkeys-lfu", []string{"SET k 2"}, nil, "(nil)"},
		{"crashed", "allkeys-lru", []string{"DEL k"}, crash, "(nil)"},
		{"stopped by an older version", "allkeys-lru", []string{"DEL k"},
			func(dir string) error { return os.Remove(filepath.Join(dir, "vedette-data.stale")) }, "(nil)"},
		{"saved last", "allkeys-lru", []string{"SET k 2", "SAVE"}, nil, "2"},
		{"restored by an operator", "allkeys-lru", []string{"DEL k"}, func(dir string) error {
			rdb := filepath.Join(dir, "dump.rdb")
			data, _ := os.ReadFile(rdb)
			mustSucceed(t, os.Rename(rdb, rdb+".old"))
			return os.WriteFile(rdb, data, 0o644)
		}, "1"},
		{"a store that is saved by hand", "noeviction", []string{"DEL k"}, nil, "1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			configure := supervisedIn(dir, "maxmemory-policy", c.policy)
			t.Run("first run", func(t *testing.T) {
				n := startServer(t, configure)
				for _, command := range append([]string{"REPLICAOF NO ONE", "SET k 1", "SAVE"}, c.commands...) {
					n.do(command)
				}
			})
			if c.stopped != nil {
				mustSucceed(t, c.stopped(dir))
			}
			n := startServer(t, configure)
			n.want("GET k", c.want)
			if kept, _ := filepath.Glob(filepath.Join(dir, "dump.rdb.replaced-*")); (kept != nil) != (c.want == "(nil)") {
				t.Errorf("kept %q", kept)
			}
			if missing := n.info("vedette_started_without"); missing != "" {
				t.Errorf("vedette_started_without:%s", missing)
			}
		})
	}
}
