package server

import (
	stdbytes "bytes" // aliased because this package declares its own "bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist"
)

// contentsOf reads an RDB file into a map from "db/key" to value.
func contentsOf(t *testing.T, path string) map[string]string {
	t.Helper()
	keys := make(map[string]string)
	err := persist.Load(path, rdb.ReaderOptions{}, func(ev rdb.Event) error {
		if r, ok := ev.(*rdb.Record); ok {
			keys[fmt.Sprintf("%d/%s", r.DB, r.Key)] = string(r.Value.String)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// writeRDB writes an RDB file whose body is produced by fill.
func writeRDB(t *testing.T, path string, fill func(w *rdb.Writer)) {
	t.Helper()
	var b stdbytes.Buffer
	w := rdb.NewWriter(&b, rdb.Options{})
	w.Header()
	fill(w)
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// pipeline sends cmds in a single write, so that they run back to back, and waits for the replies.
func (n *testServer) pipeline(cmds ...string) {
	n.t.Helper()
	conn, err := n.dial(n.t.Context(), "tcp", n.addr)
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.Close()
	var out []byte
	for _, line := range append(cmds, "ECHO through") {
		out = resp.AppendCommandString(out, strings.Fields(line)...)
	}
	go conn.Write(out)
	var got []byte
	for buf := make([]byte, 1<<16); !stdbytes.HasSuffix(got, []byte("through\r\n")); {
		_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
		c, err := conn.Read(buf)
		if err != nil {
			n.t.Fatal(err)
		}
		got = append(got, buf[:c]...)
	}
}

// waitSaved waits until no background save is running.
func (n *testServer) waitSaved() {
	n.t.Helper()
	eventually(n.t, "the save has ended", func() bool { return n.info("rdb_bgsave_in_progress") == "0" })
}

// BGSAVE writes a point-in-time snapshot, despite concurrent writes, deletions and flushes.
func TestSnapshotIsPointInTime(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n := startServer(t, func(c *config.Config) { c.RDBKeySaveDelay = 50 }) // µs, so that the save outlasts the changes
		const keys = 9000
		want := make(map[string]string)
		var fill, change []string
		for i := range keys {
			db := i % 3
			fill = append(fill, fmt.Sprintf("SELECT %d", db), fmt.Sprintf("SET k%d old%d", i, i))
			want[fmt.Sprintf("%d/k%d", db, i)] = fmt.Sprintf("old%d", i)
			switch i % 5 {
			case 0:
				change = append(change, fmt.Sprintf("SELECT %d", db), fmt.Sprintf("SET k%d changed", i))
			case 1:
				change = append(change, fmt.Sprintf("SELECT %d", db), fmt.Sprintf("DEL k%d", i))
			case 2:
				change = append(change, fmt.Sprintf("SELECT %d", db), fmt.Sprintf("PEXPIRE k%d 1", i))
			case 3:
				change = append(change, fmt.Sprintf("APPEND new%d x", i))
			}
		}
		big := strings.Repeat("b", 100<<10)
		fill = append(fill, "SELECT 4", "SET big "+big)
		want["4/big"] = big
		change = append(change, "SWAPDB 0 1", "SELECT 2", "FLUSHDB", "SELECT 4", "APPEND big more", "SELECT 1", "FLUSHDB")
		n.pipeline(fill...)
		n.pipeline(append([]string{"BGSAVE"}, change...)...)
		if n.info("rdb_bgsave_in_progress") != "1" {
			t.Error("the save was over before the changes: nothing was tested")
		}
		n.waitSaved()
		n.want("LASTSAVE", n.info("rdb_last_save_time"))
		got := contentsOf(t, filepath.Join(n.dir, "dump.rdb"))
		if len(got) != len(want) {
			t.Errorf("%d keys saved, want %d", len(got), len(want))
		}
		wrong := 0
		for k, v := range want {
			if got[k] != v {
				wrong++
			}
		}
		if wrong > 0 {
			t.Errorf("%d keys differ from their values at BGSAVE time", wrong)
		}
	})
}

// Saved keys are loaded again, except those that have since expired.
func TestSaveAndLoad(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		dir := t.TempDir()
		n := startServer(t, func(c *config.Config) { c.Dir, c.SavePoints = dir, []config.SavePoint{{Seconds: 3600, Changes: 1}} })
		n.want("SET a 1", "OK")
		n.want("SET later x PXAT 99999999999999", "OK")
		n.want("SET soon x PX 1", "OK")
		n.want("SELECT 9", "OK")
		n.want("SET c 0000000000000000000000000000000000000000000000000000000000000000000000000", "OK")
		n.want("SAVE", "OK")
		if got := n.info("rdb_changes_since_last_save"); got != "0" {
			t.Errorf("changes: %s", got)
		}
		time.Sleep(2 * time.Millisecond)
		m := startServer(t, func(c *config.Config) { c.Dir, c.EnableDebugCommand = dir, config.ActionYes })
		eventually(t, "loading finishes", func() bool { return m.info("loading") == "0" })
		m.want("GET a", "1")
		m.want("OBJECT ENCODING a", "int")
		m.want("PEXPIRETIME later", "99999999999999")
		m.want("EXISTS soon", "0")
		m.want("DBSIZE", "2")
		m.want("SELECT 9", "OK")
		m.want("STRLEN c", "73")
		if k, e := m.info("rdb_last_load_keys_loaded"), m.info("rdb_last_load_keys_expired"); k != "3" || e != "1" {
			t.Errorf("%s keys loaded, %s expired", k, e)
		}
		m.want("DEBUG RELOAD", "OK")
		m.want("STRLEN c", "73")
		m.want("SET c new", "OK")
		m.want("DEBUG RELOAD NOSAVE", "OK")
		m.want("STRLEN c", "73")
		m.want("SET c new", "OK")
		m.want("DEBUG RELOAD NOSAVE NOFLUSH MERGE", "OK")
		m.want("STRLEN c", "73")
		m.want("DEBUG RELOAD BOGUS", "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
	})
}

// A corrupt or unsupported RDB file fails startup and is left unmodified.
func TestBadFileIsRefused(t *testing.T) {
	good := filepath.Join(t.TempDir(), "good.rdb")
	writeRDB(t, good, func(w *rdb.Writer) {
		w.SelectDB(0)
		for i := range 100 {
			w.StringKey(rdb.NoMeta(), fmt.Appendf(nil, "key%d", i), []byte("some value"))
		}
	})
	valid, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	build := func(fill func(w *rdb.Writer)) []byte {
		writeRDB(t, good, fill)
		b, _ := os.ReadFile(good)
		return b
	}
	flipped := stdbytes.Clone(valid)
	flipped[len(flipped)/2] ^= 1
	tests := []struct {
		name     string
		contents []byte
		reason   string // expected in the log
	}{
		{"truncated", valid[:len(valid)/2], "at offset"},
		{"a bit flipped", flipped, "at offset"},
		{"empty", nil, "at offset 0: Unexpected EOF reading RDB file"},
		{"future version", []byte("REDIS0099"), "Can't handle RDB format version"},
		{"duplicate hash field", build(func(w *rdb.Writer) {
			w.SelectDB(3)
			elements := [][]byte{[]byte("x"), []byte("1"), []byte("x"), []byte("2")}
			w.Key(rdb.NoMeta(), []byte("myhash"), rdb.Value{Kind: rdb.KindHash, Type: rdb.TypeHash, Elements: elements})
		}), `key \"myhash\" in database 3: the value contains a duplicate element`},
		{"duplicate member in a large set", build(func(w *rdb.Writer) {
			w.SelectDB(0)
			elements := [][]byte{[]byte("member 7")}
			for i := range 1000 {
				elements = append(elements, fmt.Append(nil, "member ", i))
			}
			w.Key(rdb.NoMeta(), []byte("myset"), rdb.Value{Kind: rdb.KindSet, Type: rdb.TypeSet, Elements: elements})
			for i := range 10_000 {
				w.StringKey(rdb.NoMeta(), fmt.Append(nil, "key", i), make([]byte, 100))
			}
		}), `key \"myset\" in database 0: the value contains a duplicate element`},
		{"database out of range", build(func(w *rdb.Writer) {
			w.SelectDB(16)
			w.StringKey(rdb.NoMeta(), []byte("k"), []byte("v"))
		}), "there are only 16"},
		{"duplicate key", build(func(w *rdb.Writer) {
			w.SelectDB(0)
			w.StringKey(rdb.NoMeta(), []byte("k"), []byte("v"))
			w.StringKey(rdb.NoMeta(), []byte("k"), []byte("w"))
		}), "duplicate key"},
		{"a function", build(func(w *rdb.Writer) { w.Function([]byte("#!lua name=x")) }), "function"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			cfg := config.New()
			cfg.Dir, cfg.Port = t.TempDir(), 0
			path := filepath.Join(cfg.Dir, cfg.DBFilename)
			if err := os.WriteFile(path, tt.contents, 0o644); err != nil {
				t.Fatal(err)
			}
			var log stdbytes.Buffer
			ready := false
			s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.SyncWriter(&log)), Listeners: []net.Listener{}, Ready: func() { ready = true }})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Run(t.Context()); !errors.Is(err, errFatalLoad) || ready {
				t.Errorf("Run = %v, ready %v", err, ready)
			}
			if !strings.Contains(log.String(), tt.reason) {
				t.Errorf("the log does not contain %q:\n%s", tt.reason, log.String())
			}
			if after, _ := os.ReadFile(path); !stdbytes.Equal(after, tt.contents) {
				t.Error("the file was changed")
			}
		})
	}
}

// rdb-del-sync-files deletes an RDB file that was created only for replication.
func TestSyncFileIsDropped(t *testing.T) {
	for _, drop := range []bool{false, true} {
		t.Run(fmt.Sprint(drop), func(t *testing.T) {
			master := startServer(t, func(c *config.Config) { c.ReplDisklessSync, c.RDBDelSyncFiles = false, drop })
			master.want("SET a 1", "OK")
			replica := startServer(t, nil)
			replica.replicaOf(master)
			replica.want("GET a", "1")
			_, err := os.Stat(filepath.Join(master.dir, "dump.rdb"))
			if gone := err != nil; gone != drop {
				t.Errorf("the master's file: %v", err)
			}
		})
	}
}

// The snapshot of a disk-based sync is canceled when the last replica disconnects, unless save points
// are configured.
func TestUnneededSnapshotIsCanceled(t *testing.T) {
	for _, points := range [][]config.SavePoint{nil, {{Seconds: 3600, Changes: 1000}}} {
		t.Run(fmt.Sprint(points), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, startServer starter) {
				master := startServer(t, func(c *config.Config) {
					c.ReplDisklessSync, c.RDBKeySaveDelay, c.SavePoints = false, 30_000, points
				})
				for i := range 20 {
					master.want(fmt.Sprintf("SET key%d value", i), "OK")
				}
				replica := startServer(t, nil)
				host, port, _ := net.SplitHostPort(master.addr)
				replica.want("REPLICAOF "+host+" "+port, "OK")
				eventually(t, "the snapshot begins", func() bool { return master.info("rdb_bgsave_in_progress") == "1" })
				replica.want("REPLICAOF NO ONE", "OK")
				eventually(t, "the replica is gone", func() bool { return master.info("connected_slaves") == "0" })
				eventually(t, "the snapshot ends", func() bool { return master.info("rdb_bgsave_in_progress") == "0" })
				_, err := os.Stat(filepath.Join(master.dir, "dump.rdb"))
				if ok := err == nil; ok != (points != nil) {
					t.Errorf("file exists = %v", ok)
				}
				if got := master.info("rdb_last_bgsave_status"); got != "ok" {
					t.Errorf("rdb_last_bgsave_status:%s", got)
				}
			})
		})
	}
}

// After a failed save, writes and PING are rejected until a save succeeds.
func TestFailedSaveStopsWrites(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1}} })
	path := filepath.Join(n.dir, "dump.rdb")
	if err := os.Mkdir(path, 0o755); err != nil {
		t.Fatal(err)
	}
	n.want("SET a 1", "OK")
	n.want("BGSAVE", "Background saving started")
	n.waitSaved()
	if got := n.info("rdb_last_bgsave_status"); got != "err" {
		t.Errorf("status %s", got)
	}
	for _, line := range []string{"SET a 2", "PING"} {
		if got := n.do(line); !strings.HasPrefix(got, "MISCONF ") {
			t.Errorf("%s: %s", line, got)
		}
	}
	n.want("GET a", "1")
	n.want("CONFIG SET stop-writes-on-bgsave-error no", "OK")
	n.want("SET a 2", "OK")
	n.want("CONFIG SET stop-writes-on-bgsave-error yes", "OK")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	n.want("BGSAVE", "Background saving started")
	n.waitSaved()
	n.want("SET a 3", "OK")
}

// FLUSHALL aborts a running save. With save points, it also saves the empty dataset before replying,
// even from a script or during an AOF rewrite.
func TestFlushAllSaves(t *testing.T) {
	for _, tt := range []struct {
		before, flush, reply string
		points               bool
	}{
		{"BGSAVE", "FLUSHALL", "OK", false},
		{"BGSAVE", "FLUSHALL", "OK", true},
		{"BGSAVE", "FLUSHALL ASYNC", "OK", true},
		{"BGSAVE", "EVAL redis.call('flushall') 0", "(nil)", true},
		{"BGREWRITEAOF", "FLUSHALL", "OK", true},
	} {
		t.Run(fmt.Sprintf("%s %s points %v", tt.before, tt.flush, tt.points), func(t *testing.T) {
			n := startServer(t, func(c *config.Config) {
				c.RDBKeySaveDelay = 60_000_000
				if tt.points {
					c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1000}}
				}
			})
			n.want("SET a 1", "OK")
			n.do(tt.before)
			n.want(tt.flush, tt.reply)
			path := filepath.Join(n.dir, "dump.rdb")
			if _, err := os.Stat(path); (err == nil) != tt.points {
				t.Fatalf("the file after the reply: %v", err)
			}
			if tt.points && len(contentsOf(t, path)) > 0 {
				t.Error("the file contains flushed keys")
			}
			if got := n.info("rdb_changes_since_last_save"); (got == "0") != tt.points {
				t.Errorf("%s changes since the last save", got)
			}
			n.want("SAVE", "OK")
			if got := n.info("rdb_last_bgsave_status"); got != "ok" {
				t.Errorf("status %s", got)
			}
		})
	}
}

// A PSYNC in the same event-loop iteration as a BGSAVE shares its snapshot, byte for byte.
func TestSharedSnapshot(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.ReplDisklessSync = true })
	for i := range 100 {
		n.want(fmt.Sprintf("SET key%d value", i), "OK")
	}
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "CLIENT REPLY OFF\r\nREPLCONF capa eof capa psync2\r\nBGSAVE\r\nPSYNC ? -1\r\n")
	_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
	var got []byte
	var mark []byte
	for buf := make([]byte, 4096); mark == nil || stdbytes.Count(got, mark) < 2; {
		c, err := conn.Read(buf)
		if err != nil {
			t.Fatalf("%v after %q", err, got)
		}
		got = append(got, buf[:c]...)
		if at := stdbytes.Index(got, []byte("$EOF:")); at >= 0 && len(got) > at+47 {
			mark = got[at+5 : at+45]
		}
	}
	start := stdbytes.Index(got, []byte("REDIS0"))
	end := stdbytes.LastIndex(got, mark)
	n.waitSaved()
	file, err := os.ReadFile(filepath.Join(n.dir, "dump.rdb"))
	if err != nil || !stdbytes.Equal(file, got[start:end]) {
		t.Errorf("%v: %d bytes saved, %d sent", err, len(file), end-start)
	}
	if !stdbytes.Contains(file, []byte("repl-id")) {
		t.Error("the file has no replication ID")
	}
}

// A replica restarted from its RDB file resyncs partially.
func TestReplicaRestartResyncsPartially(t *testing.T) {
	dir := t.TempDir()
	master := startServer(t, nil)
	host, port, _ := net.SplitHostPort(master.addr)
	start := func(c *config.Config) {
		c.Dir = dir
		c.ReplicaOf = config.Endpoint{Host: host, Port: atoi(port)}
	}
	replica := startServer(t, start)
	replica.waitInSync(master)
	master.want("SET a 1 PX 1", "OK")
	master.want("SET b 2", "OK")
	replica.waitInSync(master)
	replica.shutdownWith("SHUTDOWN SAVE")
	master.want("SET c 3", "OK")
	again := startServer(t, start)
	again.waitInSync(master)
	again.want("GET c", "3")
	again.want("EXISTS a", "0")
	if f, p := master.info("sync_full"), master.info("sync_partial_ok"); f != "1" || p != "1" {
		t.Errorf("%s full and %s partial synchronizations", f, p)
	}
}

// A restarted master accepts partial resyncs, and propagates deletions for keys that expired while it
// was down.
func TestMasterRestartResyncsPartially(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		dir := t.TempDir()
		master := startServer(t, func(c *config.Config) { c.Dir = dir })
		replica := startServer(t, nil)
		replica.replicaOf(master)
		master.want("SET stays 1", "OK")
		master.want("SET soon 1 PX 300", "OK")
		replica.waitInSync(master)
		master.shutdownWith("SHUTDOWN SAVE NOW")
		eventually(t, "the key has expired", func() bool { return replica.do("EXISTS soon") == "0" })
		replica.want("DBSIZE", "2")
		again := startServer(t, func(c *config.Config) { c.Dir = dir })
		replica.replicaOf(again)
		eventually(t, "the key is deleted", func() bool { return replica.do("DBSIZE") == "1" })
		if f, p := again.info("sync_full"), again.info("sync_partial_ok"); f != "0" || p != "1" {
			t.Errorf("%s full and %s partial synchronizations", f, p)
		}
	})
}

func atoi(s string) (n int) {
	_, _ = fmt.Sscan(s, &n)
	return n
}
