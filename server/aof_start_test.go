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

// Writes replayed from the incremental AOF are not in the RDB file, so they count toward save points.
func TestReplayedWritesCountAsDirty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New("/data")
		f := startCrashServer(t, disk, func(*config.Config) {})
		f.dial().expectReplies(t, []string{"SET a 1", "RPUSH l 1 2"}, "+OK", ":2")
		f.shutdown()
		f = startCrashServer(t, disk.Kill(), func(*config.Config) {})
		if got := f.dial().field(t, "rdb_changes_since_last_save"); got != "3" {
			t.Errorf("rdb_changes_since_last_save:%s, want 3", got)
		}
		f.shutdown()
	})
}

// The first AOF base honors aof-use-rdb-preamble no, even when its data was loaded from an RDB file.
func TestInitialAOFBase(t *testing.T) {
	dir := t.TempDir()
	n := startServer(t, func(c *config.Config) { c.Dir = dir })
	n.want("SET a 1", "OK")
	n.want("SAVE", "OK")
	n = startServer(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.AOFUseRDBPreamble, c.AOFTimestampEnabled = dir, true, false, true
	})
	n.want("GET a", "1")
	base, err := os.ReadFile(filepath.Join(dir, "appendonlydir", "appendonly.aof.1.base.aof"))
	if err != nil || !strings.HasPrefix(string(base), "#TS:") || !strings.Contains(string(base), "\r\nSET\r\n") {
		t.Errorf("%v, the base is %q", err, base)
	}
}

// Redis 7 upgrades a Redis 6 AOF by writing the manifest and then moving the file. Startup recovers
// from a crash between those steps.
func TestInterruptedUpgrade(t *testing.T) {
	dir := t.TempDir()
	aofDir := filepath.Join(dir, "appendonlydir")
	if err := os.Mkdir(aofDir, 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		filepath.Join(aofDir, "appendonly.aof.manifest"): "file appendonly.aof seq 1 type b\n",
		filepath.Join(dir, "appendonly.aof"):             "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := startServer(t, func(c *config.Config) { c.Dir, c.AppendOnly = dir, true })
	n.want("GET a", "1")
	if _, err := os.Stat(filepath.Join(aofDir, "appendonly.aof")); err != nil {
		t.Error(err)
	}
}

// DEBUG LOADAOF loads the output of BGREWRITEAOF even with appendonly off.
func TestLoadAOFWithoutAppendOnly(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	n.want("SET a 1", "OK")
	n.want("DEBUG LOADAOF", "ERR Error trying to load the AOF files, check server logs.")
	n.want("BGREWRITEAOF", "Background append only file rewriting started")
	eventually(t, "the AOF rewrite finishes", func() bool { return n.info("aof_rewrite_in_progress") == "0" })
	n.want("SET a 2", "OK")
	n.want("DEBUG LOADAOF", "OK")
	n.want("GET a", "1")
}
