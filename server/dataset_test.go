package server_test

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

func withDebug(c *config.Config)      { c.EnableDebugCommand = config.ActionYes }
func withSavePoints(c *config.Config) { c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1}} }

// withSlowFiles makes saving and loading take 1 ms per key.
func withSlowFiles(c *config.Config) { c.RDBKeySaveDelay, c.KeyLoadDelay = 1000, 1000 }

func allOf(changes ...func(*config.Config)) func(*config.Config) {
	return func(c *config.Config) {
		for _, change := range changes {
			change(c)
		}
	}
}

func library(name string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return '%[1]s' end)", name)
}

// fill gives n the given number of keys, a function and a search index, all named after name.
func fill(n *servertest.Server, name string, keys int) {
	pairs := []any{}
	for i := range keys - 1 {
		pairs = append(pairs, fmt.Sprint(name, i), i)
	}
	n.Do("MSET", pairs...)
	n.Do("HSET doc title " + name)
	n.Do("FT.CREATE " + name + " SCHEMA title TEXT")
	n.Do("FUNCTION LOAD", library(name))
}

// wantFilled checks that n has what fill gave it, and no other function or index.
func wantFilled(t *testing.T, n *servertest.Server, name string) {
	t.Helper()
	n.Want("HGET doc title", name)
	n.Want("FCALL_RO missing 0", "ERR Function not found")
	redistest.Eventually(t, "the index is built", func() bool { return strings.Contains(n.Do("FT.SEARCH "+name+" "+name), "doc") })
	if got := n.Do("FT._LIST") + n.Do("FUNCTION LIST"); strings.Contains(got, "old") != (name == "old") || strings.Contains(got, "new") != (name == "new") {
		t.Errorf("indexes and functions: %s, want only %q", got, name)
	}
}

// rdbOf returns n's dataset as an RDB file.
func rdbOf(t *testing.T, n *servertest.Server) []byte {
	n.Want("SAVE", "OK")
	file, err := os.ReadFile(filepath.Join(n.Dir, "dump.rdb"))
	noError(t, err)
	return file
}

func newDataset(t *testing.T, start startFunc, keys int) []byte {
	source := start(nil)
	fill(source, "new", keys)
	return rdbOf(t, source)
}

// withCommands appends commands to an RDB file.
func withCommands(file []byte, lines ...string) []byte {
	file = slices.Clone(file)
	for _, line := range lines {
		file = resp.AppendCommandString(file, strings.Fields(line)...)
	}
	return file
}

// upload sends file and returns the COMMIT command for it.
func upload(n *servertest.Server, file []byte) string {
	n.Want("DATASET BEGIN", "OK")
	for chunk := range slices.Chunk(file, 1<<20) {
		n.Do("DATASET APPEND", chunk)
	}
	return fmt.Sprint("DATASET COMMIT ", len(file), " ", crc32.Checksum(file, crc32.MakeTable(crc32.Castagnoli)))
}

// startRestore commits file on a new connection without waiting for the reply.
func startRestore(t *testing.T, n *servertest.Server, file []byte) *servertest.Server {
	c := n.NewClient()
	_, err := c.Conn.NetConn().Write([]byte(upload(c, file) + "\r\n"))
	noError(t, err)
	return c
}

func awaitRestoreState(t *testing.T, n *servertest.Server, state string) {
	t.Helper()
	redistest.Eventually(t, "restore state "+state, func() bool { return n.Info("vedette_restore_state") == state })
}

func wantContains(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}

func rescueFiles(n *servertest.Server) []string {
	files, _ := filepath.Glob(filepath.Join(n.Dir, "dump.rdb.alone-*"))
	return files
}

// A restore is a write that replicas get by a full sync, without refusing it or saving a rescue file.
func TestRestoreReplacesTheDataset(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		file := withCommands(newDataset(t, start, 10), "SELECT 2", "MULTI", "SET gone 1 PXAT 1", "APPEND gone 2", "RENAME gone kept",
			"PERSIST kept", "SET expired 1 PXAT 1", "PING resume1:x", "EXEC", "PUBLISH news old", "REPLCONF GETACK *",
			"SET {a} 1", "CLUSTER FLUSHSLOT 15495", "SET {b} 1", "TRIMSLOTS RANGES 1 3300 3300")
		m, a, b := start(withDebug), start(withDebug), start(withDebug)
		fill(m, "old", 5)
		for _, r := range []*servertest.Server{a, b} {
			r.ReplicaOf(m)
			r.Want("REPLICAOF GUARD HOLD", "OK")
		}
		m.Want("REPLICAOF GUARD "+m.Info("master_replid"), "OK")
		m.Want("CONFIG SET repl-diskless-sync-delay 5", "OK")
		watcher, blocked := m.NewClient(), m.NewClient()
		watcher.Want("WATCH old0", "OK")
		session, _ := writerAndReader(t, m)
		go blocked.Do("BLPOP list 0")
		before, began := lineage.Parse(m.Info(lineage.InfoField)), time.Now()

		reply := m.Do(upload(m, withCommands(file, "SELECT 0", "RPUSH list x y")))
		wantContains(t, reply, fmt.Sprintf("keys 13 rescue-file %s replid %s offset %d", rescueFiles(m)[0], m.Info("master_replid"), before.Offset+1))
		if got := lineage.Compare(lineage.Parse(m.Info(lineage.InfoField)), before); got != lineage.Ahead || m.Info("vedette_restored") != "1" {
			t.Errorf("the restored dataset is %s", got)
		}
		m.Want("WAIT 2 0", "2")
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the replicas synced after %s", took)
		}
		session.wantStored(m, "$-1 :1")
		watcher.Do("MULTI")
		watcher.Want("EXEC", "")
		for _, n := range []*servertest.Server{m, a, b} {
			if n != m {
				n.WaitInSync(m)
				if len(rescueFiles(n)) > 0 || n.Info("vedette_discarded_lineage") != "" {
					t.Error("a replica considers its data lost")
				}
			}
			wantFilled(t, n, "new")
			n.Want("LLEN list", "1")
			n.Want("DBSIZE", "11")
			n.Do("SELECT 2")
			n.Want("GET kept", "12")
			n.Want("EXISTS expired {a} {b}", "0")
		}
		wantFilled(t, start(func(c *config.Config) { c.Dir, c.DBFilename = filepath.Split(rescueFiles(m)[0]) }), "old")
	})
}

// A failed restore leaves the dataset, the replication stream and the files as they were.
func TestFailedRestoreChangesNothing(t *testing.T) {
	module, err := os.ReadFile("extensions/testdata/bad.wasm")
	noError(t, err)
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		file := newDataset(t, start, 10)
		m, r := start(allOf(withDebug, withSyncedAOF, func(c *config.Config) { c.MaxMemory = 8 << 20 })), start(withDebug)
		fill(m, "old", 5)
		r.ReplicaOf(m)
		session, _ := writerAndReader(t, m)
		state := func() string {
			return m.Do("DEBUG DIGEST") + m.Info("master_replid") + m.Info("vedette_written_offset") + m.Info("sync_full") +
				m.Info("rdb_changes_since_last_save") + m.Info("vedette_restored") + fmt.Sprint(rescueFiles(m))
		}
		want := state()
		for _, c := range []struct {
			upload []byte
			reason string
		}{
			{nil, "does not start with an RDB"},
			{file[:len(file)-20], "unchanged"},
			{append(slices.Clone(file), "*1\r\n$4\r\nPI"...), "ends within a command"},
			{withCommands(file, "MULTI", "SET a 1"), "ends within a transaction"},
			{withCommands(file, "FLUSHALL", "SELECT 16"), "SELECT failed"},
			{withCommands(file, "INCR doc"), "INCR failed: WRONGTYPE"},
			{withCommands(file, "NOSUCH"), "unknown command"},
			{withCommands(file, "CONFIG SET maxmemory 0"), "CONFIG SET is not allowed"},
			{withCommands(file, "REPLICAOF NO ONE"), "REPLICAOF is not allowed"},
			{withCommands(file, "EVAL return 0"), "EVAL is not allowed"},
			{withCommands(file, "MIGRATE 127.0.0.1 0 missing 0 1"), "MIGRATE is not allowed"},
			{withCommands(file, "SETRANGE large 9000000 x"), "maxmemory"},
			{resp.AppendCommandString(slices.Clone(file), "MODULE", "RESTORE", string(module), "m"), "enable-module-command"},
		} {
			wantContains(t, m.Do(upload(m, c.upload)), c.reason)
			m.Want("DATASET ABORT", "OK")
			if got := state(); got != want {
				t.Errorf("%s: state %s, want %s", c.reason, got, want)
			}
			wantFilled(t, m, "old")
		}
		session.wantStored(m, "$-1 :1")
		m.Want("SET later 1", "OK")
		r.WaitInSync(m)
		for _, n := range []*servertest.Server{r, start(allOf(withDebug, copyOf(t, m, true)))} {
			n.Want("DEBUG DIGEST", m.Do("DEBUG DIGEST"))
		}
	})
}

func TestUploadRules(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		file := withCommands(newDataset(t, start, 2), "SET large "+strings.Repeat("x", 10<<20))
		m, r := start(nil), start(nil)
		other := m.NewClient()
		r.ReplicaOf(m)
		wantContains(t, r.Do("DATASET BEGIN"), "this server is a replica")
		wantContains(t, m.Do("DATASET APPEND x"), "no upload")
		m.Want("DATASET BEGIN", "OK")
		wantContains(t, other.Do("DATASET BEGIN"), "already in progress")
		wantContains(t, other.Do("DATASET COMMIT 0 0"), "no upload")
		time.Sleep(3 * time.Minute)
		other.Want("DATASET BEGIN", "OK")
		wantContains(t, m.Do("DATASET APPEND x"), "no upload")
		other.Conn.Close()
		awaitRestoreState(t, m, "")

		commit := upload(m, file)
		if entries, _ := os.ReadDir(m.Dir); len(entries) > 0 || m.Info("vedette_restore_state") != "uploading" {
			t.Errorf("files during an upload: %v", entries)
		}
		wantContains(t, m.Do("DATASET COMMIT 1 1"), "bytes, not 1")
		wantContains(t, m.Do(fmt.Sprint("DATASET COMMIT ", len(file), " 1")), "checksum")
		wantContains(t, m.Do(commit+" SLOTS 1"), "cluster support disabled")
		m.Want("CLIENT PAUSE 1000 WRITE", "OK")
		wantContains(t, m.Do(commit), "writes are paused")
		m.Want("CLIENT UNPAUSE", "OK")
		wantContains(t, m.Do(commit), "keys 3 rescue-file  replid")
		m.Want("CONFIG SET rescue-files 0", "OK")
		if m.Do(upload(m, file)); len(rescueFiles(m)) > 0 {
			t.Errorf("rescue files: %v", rescueFiles(m))
		}
	})
}

// An upload adds only the code that its client could load with other commands.
func TestRestorePermissions(t *testing.T) {
	module, err := os.ReadFile("extensions/testdata/bad.wasm")
	noError(t, err)
	allowModules := func(c *config.Config) { c.EnableModuleCommand = config.ActionYes }
	source, m := servertest.Start(t, allowModules), servertest.Start(t, allowModules)
	empty := rdbOf(t, source)
	fill(source, "new", 2)
	withFunction := rdbOf(t, source)
	source.Do("MODULE RESTORE", module, "bad.wasm")
	withModule := rdbOf(t, source)
	user := func(rules string) *servertest.Server {
		m.Want("ACL SETUSER u reset on nopass +dataset "+rules, "OK")
		c := m.NewClient()
		c.Want("AUTH u x", "OK")
		return c
	}
	wantContains(t, user("~a* %R~*").Do("DATASET BEGIN"), "NOPERM")
	wantContains(t, user("~* +@all -@dangerous").Do("DATASET BEGIN"), "NOPERM")
	for _, c := range []struct {
		rules  string
		upload []byte
		want   string
	}{
		{"~*", withFunction, "may not run FUNCTION LOAD"},
		{"~*", resp.AppendCommandString(slices.Clone(empty), "FUNCTION", "LOAD", library("f")), "may not run FUNCTION LOAD"},
		{"~* +function|load", withModule, "may not run MODULE RESTORE"},
		{"~* +function|load +module|restore", withCommands(withModule, "INCR doc"), "INCR failed"},
		{"~* +function|load", withModule, "may not run MODULE RESTORE"}, // the rollback unloaded it
		{"~* +function|load +module|restore", withModule, "keys 2"},
		{"~*", withModule, "keys 2"},
		{"~*", empty, "keys 0"},
	} {
		n := user(c.rules)
		wantContains(t, n.Do(upload(n, c.upload)), c.want)
	}
	wantContains(t, m.Do("MODULE LIST"), "bad.wasm")
}

func TestRestoreInClusterMode(t *testing.T) {
	source, n := servertest.Start(t, nil), servertest.Start(t, func(c *config.Config) { c.ClusterEnabled = true })
	source.Want("SET {b} 1", "OK") // slot 3300
	file := rdbOf(t, source)
	n.Want("CLUSTER ADDSLOTSRANGE 0 9999", "OK")
	commit := upload(n, withCommands(file, "SET {a} 1")) // slot 15495
	wantContains(t, n.Do(commit), "requires SLOTS")
	wantContains(t, n.Do(commit+" SLOTS 0-16383"), `has the slots "0-9999"`)
	wantContains(t, n.Do(commit+" SLOTS 0-9999"), "keys of slot 15495")
	n.Want("DBSIZE", "0")
	wantContains(t, n.Do(upload(n, file)+" SLOTS 0-9999"), "keys 1")
	n.Want("CLUSTER COUNTKEYSINSLOT 3300", "1")
}

// A restore outlives its client. Meanwhile writes wait, the role cannot change, and replicas serve the
// old data.
func TestServerDuringRestore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		file := newDataset(t, start, 500)
		m, r := start(allOf(withSlowFiles, withSavePoints, withDebug)), start(nil)
		fill(m, "old", 500)
		r.ReplicaOf(m)
		m.Want("BGSAVE", "Background saving started")
		c := startRestore(t, m, file)
		awaitRestoreState(t, m, "rescuing")
		c.Conn.Close()
		writer, written := m.NewClient(), make(chan string, 1)
		go func() { written <- writer.Do("INCR new7") }()
		for _, phase := range [][2]string{{"rescuing", "old"}, {"loading", "LOADING"}, {"saving", "new"}} {
			awaitRestoreState(t, m, phase[0])
			wantContains(t, m.Do("HGET doc title"), phase[1])
			for _, line := range []string{"SAVE", "BGSAVE CANCEL", "BGREWRITEAOF", "FAILOVER", "REPLICAOF 10.0.0.2 6379", "DEBUG RELOAD", "CONFIG SET appendonly yes"} {
				wantContains(t, m.Do(line), "LOADING")
			}
			if r.Want("HGET doc title", "old"); len(written) > 0 {
				t.Fatalf("a write ran while %s", phase[0])
			}
		}
		if got := <-written; got != "8" {
			t.Errorf("INCR: %s", got)
		}
		ended := time.Now()
		if r.WaitInSync(m); time.Since(ended) > 400*time.Millisecond {
			t.Error("the replica did not share the restore's snapshot")
		}
		r.Want("GET new7", "8")
	})
}

// At every moment of a restore, the files hold the old dataset with the old replication history, or the
// new dataset with the new one. Once the restore is acknowledged, they hold the new one.
func TestCrashDuringRestore(t *testing.T) {
	for name, persistence := range map[string]func(*config.Config){
		"rdb": withSavePoints, "aof": withSyncedAOF, "both": allOf(withSavePoints, withSyncedAOF),
		"commands": allOf(withSavePoints, withSyncedAOF, func(c *config.Config) { c.AOFUseRDBPreamble = false }),
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, start startFunc) {
				file := newDataset(t, start, 150)
				m := start(allOf(withSlowFiles, persistence))
				m.Want("REPLICAOF GUARD "+m.Info("master_replid"), "OK")
				fill(m, "old", 60)
				m.Want("SAVE", "OK")
				old := lineage.Parse(m.Info(lineage.InfoField))
				restart := func() (n *servertest.Server, name string) {
					synctest.Wait()
					n = start(copyOf(t, m, m.Info("aof_enabled") == "1"))
					redistest.Eventually(t, "loaded", func() bool { return n.Info("loading") == "0" })
					name = n.Do("HGET doc title")
					got := fmt.Sprint(name, " ", n.Do("DBSIZE"), " ", lineage.Compare(lineage.Parse(n.Info(lineage.InfoField)), old))
					if got != "old 60 same" && got != "new 150 ahead" {
						t.Errorf("after a crash: %s", got)
					}
					return n, name
				}
				c := startRestore(t, m, file)
				for awaitRestoreState(t, m, "rescuing"); m.Info("vedette_restore_state") != ""; time.Sleep(45 * time.Millisecond) {
					restart()
				}
				_, err := c.Conn.Receive(t.Context())
				noError(t, err)
				if _, name := restart(); name != "new" {
					t.Error("an acknowledged restore is not on disk")
				}
				m.Want("INCR new7", "8")
				if n, _ := restart(); name != "rdb" {
					n.Want("GET new7", "8")
				}
			})
		})
	}
}

// A graceful shutdown saves a complete dataset with the latest writes, in every phase.
func TestShutdownDuringRestore(t *testing.T) {
	for phase, want := range map[string]string{"rescuing": "old", "loading": "old", "saving": "new"} {
		for _, aof := range []bool{false, true} {
			inVirtualTime(t, func(t *testing.T, start startFunc) {
				m := start(allOf(withSlowFiles, withSavePoints, func(c *config.Config) { c.AppendOnly = aof }))
				fill(m, "old", 300)
				startRestore(t, m, newDataset(t, start, 300))
				awaitRestoreState(t, m, phase)
				_, _ = m.Conn.Do(t.Context(), "SHUTDOWN")
				n := start(copyOf(t, m, aof))
				wantFilled(t, n, want)
				n.Want("DBSIZE", "300")
			})
		}
	}
}

func TestRestoreNeedsItsRescueFile(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(nil)
		fill(m, "old", 5)
		commit := upload(m, newDataset(t, start, 5))
		noError(t, os.Remove(m.Dir))
		wantContains(t, m.Do(commit), "unchanged: write the rescue file")
		wantFilled(t, m, "old")
		m.Want("SET a 1", "OK")
	})
}

func TestRestoreThatCannotBeSaved(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		file := newDataset(t, start, 300)
		m := start(allOf(withSlowFiles, withSyncedAOF))
		fill(m, "old", 5)
		c := startRestore(t, m, file)
		awaitRestoreState(t, m, "loading")
		obstacle := filepath.Join(m.Dir, "appendonlydir", "temp-appendonly.aof.base")
		noError(t, os.MkdirAll(filepath.Join(obstacle, "x"), 0o700))
		v, err := c.Conn.Receive(t.Context())
		wantContains(t, fmt.Sprint(v.Err(), err), "restored, but could not be saved")
		wantContains(t, m.Do("SET a 1"), "MISCONF")
		noError(t, os.RemoveAll(obstacle))
		redistest.Eventually(t, "writes resume", func() bool { return m.Do("SET a 1") == "OK" })
		wantFilled(t, start(copyOf(t, m, true)), "new")
	})
}
