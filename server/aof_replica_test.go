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

// Local writes on a writable replica go to its AOF, ordered correctly among the master's writes. They
// are not sent to sub-replicas.
func TestReplicaAOFHasLocalWrites(t *testing.T) {
	for _, fsync := range []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec} {
		t.Run(fmt.Sprint(fsync == config.FsyncAlways), func(t *testing.T) {
			master := startServer(t, nil)
			host, port, _ := net.SplitHostPort(master.addr)
			dir := t.TempDir()
			replica := startServer(t, func(c *config.Config) {
				c.Dir, c.AppendOnly, c.AppendFsync, c.ReplicaReadOnly = dir, true, fsync, false
				c.EnableDebugCommand = config.ActionYes
				c.ReplicaOf = config.Endpoint{Host: host, Port: atoi(port)}
			})
			replica.waitInSync(master)
			eventually(t, "the AOF rewrite finishes", func() bool { return replica.info("aof_rewrite_in_progress") == "0" })
			subReplica := startServer(t, nil)
			subReplica.replicaOf(replica)

			waiting := replica.newClient()
			waiting.want("SELECT 3", "OK")
			popped := make(chan struct{})
			go func() { waiting.do("BLPOP queue 0"); close(popped) }()
			eventually(t, "the client blocks", func() bool { return replica.info("blocked_clients") == "1" })
			for _, line := range []string{"SELECT 3", "SET master's 1", "RPUSH queue a b"} {
				master.do(line)
			}
			master.want("SET both master", "OK")
			replica.waitInSync(master)
			<-popped
			replica.want("SELECT 3", "OK")
			replica.want("LLEN queue", "1")
			replica.want("SET both replica", "OK")
			replica.want("SELECT 5", "OK")
			replica.want("MULTI", "OK")
			replica.want("SET own 1", "QUEUED")
			replica.want("EXPIRE own 1000", "QUEUED")
			replica.do("EXEC")
			master.want("SET later 1", "OK") // the master's stream still has database 3 selected
			replica.waitInSync(master)
			replica.want("RPUSH other 1", "1")
			replica.want("SELECT 0", "OK")
			if fsync == config.FsyncAlways {
				replica.want("INCR counter", "1")
			}
			want := replica.do("DEBUG DIGEST")

			subReplica.waitInSync(replica)
			subReplica.want("SELECT 3", "OK")
			subReplica.want("GET both", "master")
			subReplica.want("DBSIZE", "4")
			if got := replica.info("master_repl_offset"); got != master.info("master_repl_offset") {
				t.Errorf("offset %s, the master's is %s", got, master.info("master_repl_offset"))
			}

			checkCrashRecovery(t, dir, master, want)
		})
	}
}

// copyLiveDir copies a running server's directory to simulate a crash. It retries if a file is renamed
// or deleted during the copy.
func copyLiveDir(t *testing.T, dir string) (copied string) {
	t.Helper()
	eventually(t, "the directory is copied", func() bool {
		copied = t.TempDir()
		return os.CopyFS(copied, os.DirFS(dir)) == nil
	})
	return copied
}

// checkCrashRecovery starts a replica on a copy of dir. It must resync partially and have the digest
// want.
func checkCrashRecovery(t *testing.T, dir string, master *testServer, want string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.addr)
	copied := copyLiveDir(t, dir)
	full := master.info("sync_full")
	restarted := startServer(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.EnableDebugCommand = copied, true, config.ActionYes
		c.ReplicaOf = config.Endpoint{Host: host, Port: atoi(port)}
	})
	restarted.waitInSync(master)
	if got := master.info("sync_full"); got != full {
		t.Errorf("the replica needed a full sync after the crash")
	}
	if got := restarted.do("DEBUG DIGEST"); got != want {
		text, _ := filepath.Glob(filepath.Join(copied, "appendonlydir", "*.incr.aof"))
		file, _ := os.ReadFile(text[len(text)-1])
		t.Errorf("after a crash: %s, want %s\n%s", got, want, strings.ReplaceAll(string(file), "\r\n", " "))
	}
}

// The AOF can be enabled after a replica loads the snapshot and before the replication stream starts.
func TestAppendOnlyDuringAFullSync(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master := startServer(t, func(c *config.Config) { c.ReplDisklessSyncDelay = 0 })
		replica := startServer(t, func(c *config.Config) { c.KeyLoadDelay = 20_000 })
		master.do("MSET a 1 b 2 c 3")
		replica.do("REPLICAOF " + strings.Replace(master.addr, ":", " ", 1))
		time.Sleep(10 * time.Millisecond) // the command waits for this short load, and runs right after it
		replica.want("CONFIG SET appendonly yes", "OK")
		replica.waitInSync(master)
		eventually(t, "the AOF rewrite finishes", func() bool {
			return replica.info("aof_rewrites") == "1" && replica.info("aof_rewrite_in_progress") == "0"
		})
	})
}
