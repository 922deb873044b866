package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// What clients of a writable replica write is in its append-only file, in its place between
// the writes of the master, and in nobody else's stream.
func TestReplicaKeepsItsOwnWrites(t *testing.T) {
	for _, fsync := range []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec} {
		t.Run(fmt.Sprint(fsync == config.FsyncAlways), func(t *testing.T) {
			master := ours(t, nil)
			host, port, _ := net.SplitHostPort(master.addr)
			dir := t.TempDir()
			replica := ours(t, func(c *config.Config) {
				c.Dir, c.AppendOnly, c.AppendFsync, c.ReplicaReadOnly = dir, true, fsync, false
				c.EnableDebugCommand = config.ActionYes
				c.ReplicaOf = config.Endpoint{Host: host, Port: atoi(port)}
			})
			replica.inStep(master)
			eventually(t, "the files for the new data are there", func() bool { return replica.info("aof_rewrite_in_progress") == "0" })
			below := ours(t, nil)
			below.follow(replica)

			waiting := replica.another()
			waiting.want("SELECT 3", "OK")
			popped := make(chan struct{})
			go func() { waiting.do("BLPOP queue 0"); close(popped) }()
			eventually(t, "the client waits", func() bool { return replica.info("blocked_clients") == "1" })
			for _, line := range []string{"SELECT 3", "SET master's 1", "RPUSH queue a b"} {
				master.do(line)
			}
			master.want("SET both master", "OK")
			replica.inStep(master)
			<-popped
			replica.want("SELECT 3", "OK")
			replica.want("LLEN queue", "1")
			replica.want("SET both replica", "OK")
			replica.want("SELECT 5", "OK")
			replica.want("MULTI", "OK")
			replica.want("SET own 1", "QUEUED")
			replica.want("EXPIRE own 1000", "QUEUED")
			replica.do("EXEC")
			master.want("SET later 1", "OK") // still in its database
			replica.inStep(master)
			replica.want("RPUSH other 1", "1")
			replica.want("SELECT 0", "OK")
			if fsync == config.FsyncAlways {
				replica.want("INCR counter", "1")
			}
			want := replica.do("DEBUG DIGEST")

			below.inStep(replica)
			below.want("SELECT 3", "OK")
			below.want("GET both", "master")
			below.want("DBSIZE", "4")
			if got := replica.info("master_repl_offset"); got != master.info("master_repl_offset") {
				t.Errorf("offset %s, the master's is %s", got, master.info("master_repl_offset"))
			}

			survivesACrash(t, dir, master, want)
		})
	}
}

// asACrashLeaves copies the folder of a running server. That renames and deletes files in the background:
// a copy counts if none went meanwhile.
func asACrashLeaves(t *testing.T, dir string) (copied string) {
	t.Helper()
	eventually(t, "the folder is copied", func() bool {
		copied = t.TempDir()
		return os.CopyFS(copied, os.DirFS(dir)) == nil
	})
	return copied
}

// survivesACrash starts a replica of master on a copy of dir. It must go on where it was, with the digest want.
func survivesACrash(t *testing.T, dir string, master *testServer, want string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.addr)
	copied := asACrashLeaves(t, dir)
	full := master.info("sync_full")
	again := ours(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.EnableDebugCommand = copied, true, config.ActionYes
		c.ReplicaOf = config.Endpoint{Host: host, Port: atoi(port)}
	})
	again.inStep(master)
	if got := master.info("sync_full"); got != full {
		t.Errorf("after a crash it took a full synchronization")
	}
	if got := again.do("DEBUG DIGEST"); got != want {
		text, _ := filepath.Glob(filepath.Join(copied, "appendonlydir", "*.incr.aof"))
		file, _ := os.ReadFile(text[len(text)-1])
		t.Errorf("after a crash: %s, want %s\n%s", got, want, strings.ReplaceAll(string(file), "\r\n", " "))
	}
}

// The append-only file can be switched on between the load of a snapshot and the start of its stream.
func TestAppendOnlyDuringAFullSync(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master := ours(t, func(c *config.Config) { c.ReplDisklessSyncDelay = 0 })
		replica := ours(t, func(c *config.Config) { c.KeyLoadDelay = 20_000 })
		master.do("MSET a 1 b 2 c 3")
		replica.do("REPLICAOF " + strings.Replace(master.addr, ":", " ", 1))
		time.Sleep(10 * time.Millisecond) // the command waits for this short load, and runs right after it
		replica.want("CONFIG SET appendonly yes", "OK")
		replica.inStep(master)
		eventually(t, "a complete file", func() bool {
			return replica.info("aof_rewrites") == "1" && replica.info("aof_rewrite_in_progress") == "0"
		})
	})
}
