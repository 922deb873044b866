package server

import (
	// the name is taken in this package

	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/config"
)

// During a load, only commands flagged as loading-safe run. The rest get -LOADING.
func TestLoading(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		dir := t.TempDir()
		writeRDB(t, filepath.Join(dir, "dump.rdb"), func(w *rdb.Writer) {
			w.Aux("used-mem", "12345")
			w.SelectDB(0)
			w.ResizeDB(900, 0)
			for i := range 900 {
				w.StringKey(rdb.NoMeta(), fmt.Appendf(nil, "key%d", i), []byte("value"))
			}
		})
		n := startServer(t, func(c *config.Config) { c.Dir, c.KeyLoadDelay = dir, 1_000 })
		const loading = "LOADING Redis is loading the dataset in memory"
		n.want("GET key1", loading)
		n.want("PING", loading)
		n.want("SET x y", loading)
		n.want("BGSAVE", loading)
		n.want("REPLICAOF no one", loading)
		n.want("MULTI", "OK")
		n.want("DISCARD", "OK")
		eventually(t, "keys arrive", func() bool { return n.info("loading_rdb_used_mem") == "12345" })
		for field, want := range map[string]string{"loading": "1", "async_loading": "0"} {
			if got := n.info(field); got != want {
				t.Errorf("%s = %q, want %q", field, got, want)
			}
		}
		for _, field := range []string{"loading_start_time", "loading_total_bytes", "loading_loaded_bytes", "loading_loaded_perc", "loading_eta_seconds"} {
			if got := n.info(field); got == "" || got == "0" {
				t.Errorf("%s = %q", field, got)
			}
		}
		eventually(t, "loading finishes", func() bool { return n.info("loading") == "0" })
		n.want("DBSIZE", "900")
		n.want("PING", "PONG")
		if n.info("loading_start_time") != "" {
			t.Error("INFO still has loading fields after the load")
		}
	})
}

// With repl-diskless-load swapdb, a replica keeps its old dataset until the load completes. It serves
// reads from it if the replication ID is unchanged.
func TestLoadSwapDB(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master := startServer(t, func(c *config.Config) { c.ReplBacklogSize = config.MinBacklogBytes })
		for i := range 400 {
			master.want(fmt.Sprintf("SET key%d value", i), "OK")
		}
		replica := startServer(t, func(c *config.Config) { c.ReplDisklessLoad, c.KeyLoadDelay = config.DisklessLoadSwapDB, 1000 })
		replica.want("SET old data", "OK")
		watcher := replica.newClient()
		watcher.want("WATCH key1", "OK")
		host, port, _ := net.SplitHostPort(master.addr)
		replica.want("REPLICAOF "+host+" "+port, "OK")
		eventually(t, "loading starts", func() bool { return replica.info("loading") == "1" })
		if got := replica.info("async_loading"); got != "0" {
			t.Errorf("async_loading:%s", got)
		}
		replica.want("GET old", "LOADING Redis is loading the dataset in memory")
		replica.waitInSync(master)
		replica.want("EXISTS old", "0")
		replica.want("DBSIZE", "400")
		watcher.want("MULTI", "OK")
		watcher.want("PING", "QUEUED")
		watcher.want("EXEC", "(nil)")

		replica.want("REPLICAOF 127.0.0.1 1", "OK") // an unreachable master
		master.want("SET key0 "+strings.Repeat("v", 100_000), "OK")
		replica.want("REPLICAOF "+host+" "+port, "OK")
		eventually(t, "async loading starts", func() bool { return replica.info("async_loading") == "1" })
		if got := replica.info("loading"); got != "0" {
			t.Errorf("loading:%s", got)
		}
		replica.want("GET key0", "value")
		replica.want("PING", "PONG")
		replica.want("SAVE", "LOADING Redis is loading the dataset in memory")
		replica.waitInSync(master)
		replica.want("STRLEN key0", "100000")
	})
}

// A replica's AOF has its master's messages. Old hello messages would bring removed sentinels back.
func TestLoadingDeliversNoMessages(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "appendonly.aof"), append(request("SET", "k", "v"), request("PUBLISH", "news", "old")...), 0o600); err != nil {
			t.Fatal(err)
		}
		n := startServer(t, func(c *config.Config) { c.Dir, c.AppendOnly, c.EnableDebugCommand = dir, true, config.ActionYes })
		eventually(t, "the AOF is loaded", func() bool { return n.info("loading") == "0" })
		subscriber := n.newClient()
		subscriber.do("SUBSCRIBE news")
		n.want("DEBUG LOADAOF", "OK")
		if got := subscriber.doFlat("PING"); !strings.Contains(got, "pong") {
			t.Errorf("the subscriber got %s", got)
		}
	})
}
