package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// What the increments bring at a start is not in the RDB file: save points count it.
func TestReplayedWritesAreChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New("/data")
		f := startFrail(t, disk, func(*config.Config) {})
		f.dial().wants(t, []string{"SET a 1", "RPUSH l 1 2"}, "+OK", ":2")
		f.end()
		f = startFrail(t, disk.Kill(), func(*config.Config) {})
		if got := f.dial().field(t, "rdb_changes_since_last_save"); got != "3" {
			t.Errorf("rdb_changes_since_last_save:%s, want 3", got)
		}
		f.end()
	})
}

// The first base is written as every later one: as commands if there is to be no RDB preamble,
// also of what an RDB file held.
func TestFirstBase(t *testing.T) {
	dir := t.TempDir()
	n := ours(t, func(c *config.Config) { c.Dir = dir })
	n.want("SET a 1", "OK")
	n.want("SAVE", "OK")
	n = ours(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.AOFUseRDBPreamble, c.AOFTimestampEnabled = dir, true, false, true
	})
	n.want("GET a", "1")
	base, err := os.ReadFile(filepath.Join(dir, "appendonlydir", "appendonly.aof.1.base.aof"))
	if err != nil || !strings.HasPrefix(string(base), "#TS:") || !strings.Contains(string(base), "\r\nSET\r\n") {
		t.Errorf("%v, the base is %q", err, base)
	}
}

// Redis 7 puts the single file of Redis 6 into a manifest first and then moves it. Who dies in
// between finds it at the next start.
func TestInterruptedUpgrade(t *testing.T) {
	dir := t.TempDir()
	folder := filepath.Join(dir, "appendonlydir")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		filepath.Join(folder, "appendonly.aof.manifest"): "file appendonly.aof seq 1 type b\n",
		filepath.Join(dir, "appendonly.aof"):             "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := ours(t, func(c *config.Config) { c.Dir, c.AppendOnly = dir, true })
	n.want("GET a", "1")
	if _, err := os.Stat(filepath.Join(folder, "appendonly.aof")); err != nil {
		t.Error(err)
	}
}

// DEBUG LOADAOF loads what BGREWRITEAOF has left without appendonly.
func TestLoadWhatARewriteLeft(t *testing.T) {
	n := ours(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	n.want("SET a 1", "OK")
	n.want("DEBUG LOADAOF", "ERR Error trying to load the AOF files, check server logs.")
	n.want("BGREWRITEAOF", "Background append only file rewriting started")
	eventually(t, "the files are there", func() bool { return n.info("aof_rewrite_in_progress") == "0" })
	n.want("SET a 2", "OK")
	n.want("DEBUG LOADAOF", "OK")
	n.want("GET a", "1")
}
