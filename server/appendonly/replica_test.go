package appendonly_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// Local writes on a writable replica go to its AOF, ordered correctly among the master's writes. They
// are not sent to sub-replicas.
func TestReplicaAOFHasLocalWrites(t *testing.T) {
	for _, fsync := range []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec} {
		t.Run(fmt.Sprint(fsync == config.FsyncAlways), func(t *testing.T) {
			master := servertest.Start(t, nil)
			dir := t.TempDir()
			replica := servertest.Start(t, func(c *config.Config) {
				c.Dir, c.AppendOnly, c.AppendFsync, c.ReplicaReadOnly = dir, true, fsync, false
				c.EnableDebugCommand = config.ActionYes
				c.ReplicaOf = endpoint(master)
			})
			replica.WaitInSync(master)
			redistest.Eventually(t, "the AOF rewrite finishes", func() bool { return replica.Info("aof_rewrite_in_progress") == "0" })
			subReplica := servertest.Start(t, nil)
			subReplica.ReplicaOf(replica)

			waiting := replica.NewClient()
			waiting.Want("SELECT 3", "OK")
			popped := make(chan struct{})
			go func() { waiting.Do("BLPOP queue 0"); close(popped) }()
			redistest.Eventually(t, "the client blocks", func() bool { return replica.Info("blocked_clients") == "1" })
			for _, line := range []string{"SELECT 3", "SET master's 1", "RPUSH queue a b"} {
				master.Do(line)
			}
			master.Want("SET both master", "OK")
			replica.WaitInSync(master)
			<-popped
			replica.Want("SELECT 3", "OK")
			replica.Want("LLEN queue", "1")
			replica.Want("SET both replica", "OK")
			replica.Want("SELECT 5", "OK")
			replica.Want("MULTI", "OK")
			replica.Want("SET own 1", "QUEUED")
			replica.Want("EXPIRE own 1000", "QUEUED")
			replica.Do("EXEC")
			master.Want("SET later 1", "OK") // the master's stream still has database 3 selected
			replica.WaitInSync(master)
			replica.Want("RPUSH other 1", "1")
			replica.Want("SELECT 0", "OK")
			if fsync == config.FsyncAlways {
				replica.Want("INCR counter", "1")
			}
			want := replica.Do("DEBUG DIGEST")

			subReplica.WaitInSync(replica)
			subReplica.Want("SELECT 3", "OK")
			subReplica.Want("GET both", "master")
			subReplica.Want("DBSIZE", "4")
			if got := replica.Info("master_repl_offset"); got != master.Info("master_repl_offset") {
				t.Errorf("offset %s, the master's is %s", got, master.Info("master_repl_offset"))
			}

			checkCrashRecovery(t, dir, master, want)
		})
	}
}

// checkCrashRecovery starts a replica on a copy of dir. It must resync partially and have the digest
// want.
func checkCrashRecovery(t *testing.T, dir string, master *servertest.Server, want string) {
	t.Helper()
	copied := redistest.CopyLiveDir(t, dir)
	full := master.Info("sync_full")
	restarted := servertest.Start(t, func(c *config.Config) {
		c.Dir, c.AppendOnly, c.EnableDebugCommand = copied, true, config.ActionYes
		c.ReplicaOf = endpoint(master)
	})
	restarted.WaitInSync(master)
	if got := master.Info("sync_full"); got != full {
		t.Errorf("the replica needed a full sync after the crash")
	}
	if got := restarted.Do("DEBUG DIGEST"); got != want {
		text, _ := filepath.Glob(filepath.Join(copied, "appendonlydir", "*.incr.aof"))
		file, _ := os.ReadFile(text[len(text)-1])
		t.Errorf("after a crash: %s, want %s\n%s", got, want, strings.ReplaceAll(string(file), "\r\n", " "))
	}
}

// The AOF can be enabled after a replica loads the snapshot and before the replication stream starts.
func TestAppendOnlyDuringAFullSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		master := servertest.StartOn(t, network.Host("10.0.0.1"), func(c *config.Config) { c.ReplDisklessSyncDelay = 0 })
		replica := servertest.StartOn(t, network.Host("10.0.0.2"), func(c *config.Config) { c.KeyLoadDelay = 20_000 })
		master.Do("MSET a 1 b 2 c 3")
		replica.Do("REPLICAOF " + strings.Replace(master.Addr, ":", " ", 1))
		time.Sleep(10 * time.Millisecond) // the command waits for this short load, and runs right after it
		replica.Want("CONFIG SET appendonly yes", "OK")
		replica.WaitInSync(master)
		redistest.Eventually(t, "the AOF rewrite finishes", func() bool {
			return replica.Info("aof_rewrites") == "1" && replica.Info("aof_rewrite_in_progress") == "0"
		})
	})
}

// The received RDB becomes the base file and counts as such, so that no early rewrite follows.
func TestFullSyncWritesTheDatasetOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		master := servertest.StartOn(t, network.Host("10.0.0.1"), func(c *config.Config) { c.RDBCompression = false })
		replica := servertest.StartOn(t, network.Host("10.0.0.2"), func(c *config.Config) { c.AppendOnly, c.AutoAOFRewriteMinSize = true, 1000 })
		master.Do("SET a", strings.Repeat("x", 100_000))
		replica.ReplicaOf(master)
		time.Sleep(time.Second)
		master.Do("SET b", strings.Repeat("x", 2000))
		time.Sleep(time.Second)
		received, _ := os.Stat(filepath.Join(replica.Dir, "dump.rdb"))
		base, err := os.Stat(filepath.Join(replica.Dir, "appendonlydir", "appendonly.aof.2.base.rdb"))
		if !os.SameFile(received, base) {
			t.Errorf("the base file is not the received one (%v) after %s rewrites", err, replica.Info("aof_rewrites"))
		}
	})
}

func endpoint(n *servertest.Server) config.Endpoint {
	addr := netip.MustParseAddrPort(n.Addr)
	return config.Endpoint{Host: addr.Addr().String(), Port: int(addr.Port())}
}
