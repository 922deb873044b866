package appendonly_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// The first AOF base honors aof-use-rdb-preamble no, even when its data was loaded from an RDB file.
func TestInitialAOFBase(t *testing.T) {
	dir := t.TempDir()
	n := servertest.Start(t, func(c *config.Config) { c.Dir = dir })
	n.Want("SET a 1", "OK")
	n.Want("SAVE", "OK")
	n = servertest.Start(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.AOFUseRDBPreamble, c.AOFTimestampEnabled = dir, true, false, true
	})
	n.Want("GET a", "1")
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
	n := servertest.Start(t, func(c *config.Config) { c.Dir, c.AppendOnly = dir, true })
	n.Want("GET a", "1")
	if _, err := os.Stat(filepath.Join(aofDir, "appendonly.aof")); err != nil {
		t.Error(err)
	}
}

// DEBUG LOADAOF loads the output of BGREWRITEAOF even with appendonly off.
func TestLoadAOFWithoutAppendOnly(t *testing.T) {
	n := servertest.Start(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	n.Want("SET a 1", "OK")
	n.Want("DEBUG LOADAOF", "ERR Error trying to load the AOF files, check server logs.")
	n.Want("BGREWRITEAOF", "Background append only file rewriting started")
	redistest.Eventually(t, "the AOF rewrite finishes", func() bool { return n.Info("aof_rewrite_in_progress") == "0" })
	n.Want("SET a 2", "OK")
	n.Want("DEBUG LOADAOF", "OK")
	n.Want("GET a", "1")
}

// A partial last command is removed at startup, so that later writes can be loaded.
func TestTruncatedTailIsRemoved(t *testing.T) {
	const truncated = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n*3\r\n$3\r\nSE"
	for name, files := range map[string]fstest.MapFS{
		"single file": {"appendonly.aof": {Data: []byte(truncated)}},
		"multi-part": {
			"appendonlydir/appendonly.aof.manifest":   {Data: []byte("file appendonly.aof.1.incr.aof seq 1 type i\n")},
			"appendonlydir/appendonly.aof.1.incr.aof": {Data: []byte(truncated)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := servertest.Start(t, func(c *config.Config) {
				c.AppendOnly, c.EnableDebugCommand = true, config.ActionYes
				if err := os.CopyFS(c.Dir, files); err != nil {
					t.Fatal(err)
				}
			})
			n.Want("SET b 2", "OK")
			n.Want("DEBUG LOADAOF", "OK")
			n.Want("MGET a b", "[1 2]")
			if kept, _ := filepath.Glob(n.Dir + "/appendonlydir/replaced-*/*.from-27"); name == "multi-part" && len(kept) != 1 {
				t.Errorf("the removed bytes are in %q", kept)
			}
		})
	}
}
