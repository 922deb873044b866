package server

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/rescue"
	"github.com/vedette-ha/vedette/server/internal/restore"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// If neither the upload nor the rescue file can be loaded, the server exits and leaves its files alone.
func TestFailedRollbackExitsWithoutSaving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := startCrashServer(t, aof.Disk{}, func(c *config.Config) {
			c.Dir, c.KeyLoadDelay, c.SavePoints = dir, 1_000_000, []config.SavePoint{{Seconds: 1, Changes: 1}}
		})
		path := filepath.Join(t.TempDir(), "upload")
		writeRDB(t, path, func(*rdb.Writer) {})
		file, _ := os.ReadFile(path)
		file = resp.AppendCommandString(resp.AppendCommandString(file, "SET", "new", "x"), "INCR", "new")
		c := f.dial()
		c.expectReplies(t, []string{"SET old 1", "DATASET BEGIN"}, "+OK", "+OK")
		_, _ = c.conn.Write(fmt.Appendf(resp.AppendCommandString(nil, "DATASET", "APPEND", string(file)),
			"DATASET COMMIT %d %d\r\n", len(file), crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli))))
		time.Sleep(500 * time.Millisecond)
		rescued, _ := filepath.Glob(filepath.Join(dir, "*"+rescue.Infix+"*"))
		if len(rescued) != 1 || os.Remove(rescued[0]) != nil {
			t.Fatalf("rescue files: %v\n%s", rescued, f.log)
		}
		<-f.done
		saved := fmt.Sprint(contentsOf(t, filepath.Join(dir, "dump.rdb")))
		if f.srv.stopErr != restore.ErrRescueLoad || !strings.Contains(saved, "old") || strings.Contains(saved, "new") {
			t.Errorf("exited with %v, and saved %s", f.srv.stopErr, saved)
		}
	})
}
