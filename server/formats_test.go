package server

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/compat"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

func debuggable(c *config.Config) {
	c.EnableDebugCommand, c.AppendFsync = config.ActionYes, config.FsyncNo
}

// newerValues maps command sequences to the RDB version that key k needs afterwards.
func newerValues() map[string]int {
	return map[string]int{
		"XADD k 1-1 f v;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >":                                  10,
		"HSET k a 1 b 2;HEXPIRE k 1000 FIELDS 1 a":                                                             12,
		"HSET k a 1;HEXPIRE k 1000 FIELDS 1 a;HPERSIST k FIELDS 1 a":                                           10,
		"XADD k 1-1 f v;XADD k IDMP p i * f v":                                                                 13,
		"XADD k 1-1 f v;XCFGSET k IDMP-MAXSIZE 5":                                                              13,
		"XADD k 1-1 f v;XADD k 2-1 f v;XGROUP CREATE k g 0;XNACK k g FAIL IDS 2 2-1 1-1 FORCE;XDEL k 1-1":      14,
		"XADD k 1-1 f v;XGROUP CREATE k g 0;XNACK k g FAIL IDS 1 1-1 FORCE;XACK k g 1-1":                       10,
		"ARSET old 5 a 1.0 -7;ARINSERT old x;ARSET old 18446744073709551614 z;RENAME old k;PEXPIRE k 99999999": 14,
		"ARSEEK k 0;ARSET k 0 a;ARSEEK k 18446744073709551614;EVAL redis.pcall('ARINSERT','k','last') 0":       14,
	}
}

// RDB files use the oldest version that can hold the data, and values survive DUMP, replication and
// reloads.
func TestOldestVersionIsWritten(t *testing.T) {
	for lines, version := range newerValues() {
		n, replica := startServer(t, debuggable), startServer(t, debuggable)
		saved := func(want int) {
			t.Helper()
			n.want("SAVE", "OK")
			if got := fileText(t, n.dir+"/dump.rdb")[:rdb.HeaderLen]; got != fmt.Sprintf("REDIS%04d", want) {
				t.Errorf("%s: saved as %s, want version %d", lines, got, want)
			}
		}
		for line := range strings.SplitSeq(lines, ";") {
			n.tree(splitArgs(line)...)
		}
		saved(version)
		replica.replicaOf(n)
		payload := n.tree("DUMP", "k").(string)
		if got := rdb.DumpVersion([]byte(payload)); got != version && (got != rdb.Version || version != rdb.VersionFieldTTL) {
			t.Errorf("%s: payload of version %d", lines, got)
		}
		n.tree("RESTORE", "copy", 0, payload)
		if got := n.list("DEBUG", "DIGEST-VALUE", "copy"); n.do("PTTL k") == "-1" && got[0] != n.list("DEBUG", "DIGEST-VALUE", "k")[0] {
			t.Errorf("%s: RESTORE changed the value", lines)
		}
		replica.waitInSync(n)
		replica.want("DEBUG DIGEST", n.do("DEBUG DIGEST"))
		n.checkReloads(func() { saved(version) })
		n.want("DEL k copy", "2")
		saved(rdb.Version)
	}
}

func splitArgs(line string) (args []any) {
	for w := range strings.FieldsSeq(line) {
		args = append(args, w)
	}
	return args
}

// replicateFake makes v a replica of a fake master that always sends the given snapshot and stream.
func (v *virtualServer) replicateFake(snapshot, stream string) (client *wireClient, syncs func() int32) {
	ln, err := v.host.Listen("10.0.0.2:7")
	check(v.t, err)
	client = v.newClient()
	syncs = fakeMaster(v.t, ln, snapshot, stream).Load
	client.do("REPLICAOF 10.0.0.2 7")
	return client, syncs
}

// If the snapshot cannot be loaded, the replica retries with backoff, keeps its data, and reports the
// cause in INFO.
func TestUnreadableSnapshotBacksOff(t *testing.T) {
	for snapshot, cause := range map[string]string{
		"REDIS0016\x21\x03oak\xff" + emptySnapshot[10:]:            `the value of key "oak" in database 0 has the unknown type 33`,
		"VALKEY081\x17\x03oak\xff" + emptySnapshot[10:]:            `the value of key "oak" in database 0 has the unknown type 23`,
		"OTHER0001\xff" + emptySnapshot[10:]:                       "Wrong signature",
		"REDIS0010\xff12345678":                                    "checksum mismatch",
		"REDIS0010\xfe\x20\x00\x01k\x01v\xff" + emptySnapshot[10:]: "is in database 32",
	} {
		withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
			v.newClient().do("SET mine 1")
			client, syncs := v.replicateFake(snapshot, "")
			time.Sleep(2 * time.Minute)
			if n := syncs(); n < 3 || n > 8 || client.infoInt("master_sync_failures") != int(n) {
				t.Errorf("%s: %d snapshots in two minutes, master_sync_failures:%s", cause, n, client.info("master_sync_failures"))
			}
			if got := client.info("master_link_error"); !strings.HasPrefix(got, "the master's snapshot cannot be loaded") || !strings.Contains(got, cause) {
				t.Errorf("master_link_error:%s, want %s", got, cause)
			}
			if got := client.do("DBSIZE"); got != ":1" {
				t.Errorf("DBSIZE %s", got)
			}
		})
	}
}

// Interrupted transfers also back off, because each attempt makes a Redis master fork.
func TestBrokenTransferBacksOff(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		ln, err := v.host.Listen("10.0.0.2:7")
		check(t, err)
		defer ln.Close()
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				serveUntilPSync(conn)
				fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n", strings.Repeat("c", 40))
				conn.Close()
			}
		}()
		client := v.newClient()
		client.do("REPLICAOF 10.0.0.2 7")
		time.Sleep(2 * time.Minute)
		if n := client.infoInt("master_sync_failures"); n < 3 || n > 8 {
			t.Errorf("%d attempts in two minutes", n)
		}
	})
}

// Replication halts at a failing command if later commands would otherwise modify the wrong database.
func TestStreamHalts(t *testing.T) {
	inDB40 := "REDIS0010\xfa\x0erepl-stream-db\x0240\x00\x04kept\x011\xff" + emptySnapshot[10:]
	for _, c := range []struct{ snapshot, lines string }{
		{emptySnapshot, "SET kept 1;SELECT 16;SET wrong 1;FLUSHDB"},
		{emptySnapshot, "SET kept 1;SELECT;FLUSHDB"},
		{emptySnapshot, "SET kept 1;MULTI;SET half 1;SELECT 16;FLUSHDB;EXEC;FLUSHDB"},
		{emptySnapshot, "SET kept 1;SWAPDB 0 16;FLUSHDB"},
		{inDB40, "PING;FLUSHDB"},
		{inDB40, "SELECT 0;DEL kept;SET kept 1;SELECT -1;FLUSHDB"},
	} {
		withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
			client, syncs := v.replicateFake(c.snapshot, streamOfLines(strings.Split(c.lines, ";")...))
			time.Sleep(time.Minute)
			got := fmt.Sprint(client.do("EXISTS kept"), client.do("DBSIZE"), client.info("master_link_status"), " ", syncs())
			if reason := client.info("master_link_error"); got != ":1:1down 4" || !strings.HasPrefix(reason, "the master's stream cannot be applied") {
				t.Errorf("%s: kept, keys, link and synchronizations: %s (%s)", c.lines, got, reason)
			}
		})
	}
}

// Slot migration commands are accepted from the master and from the AOF, but not from clients.
func TestSlotCommandsOfAMaster(t *testing.T) {
	x, y := slot.Of([]byte("x")), slot.Of([]byte("y"))
	n := startServer(t, func(c *config.Config) { debuggable(c); c.AppendOnly = true })
	n.want("TRIMSLOTS RANGES 1 0 16383", compat.ErrOnlyReplicated.Error())
	n.replicate(emptySnapshot, streamOfLines("MSET {x}a 1 {x}b 1 {y}a 1 {z}a 1", "CLUSTER SYNCSLOTS ACK",
		"CLUSTER SETSLOT 1 MIGRATING id TIMEOUT 100", "CLUSTER FAILOVER FORCE REPLICAID id", fmt.Sprint("CLUSTER FLUSHSLOT ", y, " ASYNC"),
		"MULTI", fmt.Sprint("TRIMSLOTS RANGES 2 0 0 ", x, " ", x), "CLUSTER SYNCSLOTS CONF a b", "EXEC"))
	for range 2 {
		if got := n.doQuoted("KEYS *"); !strings.Contains(got, "{z}a") || n.do("DBSIZE") != "1" {
			t.Errorf("keys %s", got)
		}
		n.want("REPLICAOF NO ONE", "OK")
		eventually(t, "the rewrite has ended", func() bool { return n.info("aof_rewrite_in_progress")+n.info("aof_rewrite_scheduled") == "00" })
		n.want("DEBUG LOADAOF", "OK")
	}
}

// In cluster mode, CLUSTER FLUSHSLOT deletes keys using the per-slot index.
func TestSlotCommandsInACluster(t *testing.T) {
	n := newShardedTest(t, nil).nodes[slot.Of([]byte("x"))/slotsPerShard]
	n.want("MSET {x}a 1 {x}b 1", "OK")
	n.want("SET {y}a 1", "OK")
	n.want(fmt.Sprint("CLUSTER FLUSHSLOT ", slot.Of([]byte("x"))), "OK")
	n.want("DBSIZE", "1")
	n.want("CLUSTER FLUSHSLOT 16384", compat.ErrInvalidSlot.Error())
}

// A replica in cluster mode stops replicating at a SELECT of a database other than 0, which a master in
// a Valkey cluster may send.
func TestClusterReplicaHaltsAtSelect(t *testing.T) {
	var first *Server
	n := newShardedTest(t, func(i int, s *Server) { first = cmp.Or(first, s) }).nodes[0]
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	fakeMaster(t, ln, emptySnapshot, streamOfLines("SET {b}kept 1", "SELECT 1", "SET {b}wrong 1", "FLUSHDB"))
	check(t, first.loop.Do(func() error {
		_, err := first.repl.Replicaof(bytes.Split([]byte(ln.Addr().String()), []byte(":")), false, "", first.loop.Now())
		first.replicator.Apply()
		return err
	}))
	eventually(t, "INFO reports the cause", func() bool { return strings.Contains(n.info("master_link_error"), "cluster-databases") })
	n.want("DBSIZE", "1")
}

// summarizeRDB returns a snapshot's header, followed by its keys and their field expiry times.
func summarizeRDB(t *testing.T, snapshot string) string {
	t.Helper()
	got := snapshot[:rdb.HeaderLen]
	for r := rdb.NewReader(strings.NewReader(snapshot), rdb.ReaderOptions{}); ; {
		ev, err := r.Next()
		if err == io.EOF {
			return got
		}
		check(t, err)
		if rec, ok := ev.(*rdb.Record); ok {
			got += fmt.Sprintf(" %s%v", rec.Key, rec.Value.Times)
		}
	}
}

// valkeyHash is the layout of a hash whose field a expires at 4102444800000, as Valkey 9 has it.
const valkeyHash = "\x01\x01a\x01v\x00\xd8\xc3\x2c\xbb\x03\x00\x00"

// A Valkey 9 replica gets field TTLs in Valkey's RDB format, while other replicas get the Redis format.
// It is rejected if the dataset has a type it does not support.
func TestValkeyReplica(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.ReplDisklessSyncDelay = 1 }, func(t *testing.T, v *virtualServer) {
		client, valkey, other := v.newClient(), v.newClient(), v.newClient()
		client.do("HSETEX h PXAT 4102444800000 FIELDS 1 a v")
		for w, about := range map[*wireClient]string{valkey: "version 9.1.0", other: "capa field-ttl capa rdb-14"} {
			w.do("REPLCONF listening-port 1 capa eof capa psync2 %s", about)
			w.send("PSYNC ? -1\r\n")
		}
		for w, want := range map[*wireClient]string{valkey: "VALKEY080", other: "REDIS0012"} {
			got := w.snapshot()
			if summarizeRDB(t, got) != want+" h[4102444800000]" || strings.Contains(got, "\x16\x01h"+valkeyHash) != (w == valkey) {
				t.Errorf("snapshot %q, want %s", got, want)
			}
		}
		client.send(string(request("RESTORE", "r", "0", string(rdb.AppendDumpRaw(nil, rdb.TypeValkeyHash, []byte(valkeyHash), 80)))))
		client.expect("+OK\r\n")
		plain := rdb.AppendDumpRaw(nil, rdb.TypeHash, []byte("\x01\x01a\x01v"), rdb.Version)
		for _, want := range []string{"MULTI", "SELECT 0", "RESTORE r 0 " + string(plain), "HPEXPIREAT r 4102444800000 FIELDS 1 a", "EXEC"} {
			if got := valkey.nextCommand(); got != want {
				t.Errorf("propagated %q, want %q", got, want)
			}
		}
		client.do("ARSET list 0 x")
		valkey.expectClosed()
		again := v.newClient()
		again.do("REPLCONF version 9.1.0")
		if got := again.do("PSYNC ? -1"); !strings.Contains(got, `key "list" in database 0 is an array`) || client.info("connected_slaves") != "1" {
			t.Errorf("PSYNC: %s; %s replicas", got, client.info("connected_slaves"))
		}
	})
}

// snapshot reads the reply to PSYNC up to the stream, and returns the snapshot.
func (w *wireClient) snapshot() string {
	mark, found := "", false
	for !found {
		mark, found = strings.CutPrefix(w.line(), "$EOF:")
	}
	var got []byte
	for !bytes.HasSuffix(got, []byte(mark)) {
		b, err := w.br.ReadByte()
		check(w.t, err)
		got = append(got, b)
	}
	w.send("REPLCONF ACK 0\r\n")
	return strings.TrimSuffix(string(got), mark)
}

// MIGRATE uses Valkey's format for a Valkey 9 target. If a target rejects the key, the error explains
// why and the key is kept.
func TestMigrateFieldTTLs(t *testing.T) {
	n := startServer(t, nil)
	for _, c := range []struct{ info, hello, want string }{
		{"+valkey_version:9.1.0", "-ERR", "OK"},
		{"-NOPERM", "*4\r\n+server\r\n+valkey\r\n+version\r\n+9.0.1", "OK"},
		{"+redis_version:7.0.15", "-ERR", `ERR Target instance replied with error: ERR Bad data format. Key "h" is ` + rdb.Requirement(12)},
	} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer ln.Close()
		go redistest.Serve(ln, func(args []string) string {
			switch {
			case args[0] == "INFO":
				return c.info + "\r\n"
			case args[0] == "HELLO":
				return c.hello + "\r\n"
			case args[0] == "RESTORE" && args[3] != string(rdb.AppendDumpRaw(nil, rdb.TypeValkeyHash, []byte(valkeyHash), 80)):
				return "-ERR Bad data format\r\n"
			}
			return "+OK\r\n"
		})
		n.want("HSETEX h PXAT 4102444800000 FIELDS 1 a v", "1")
		n.want("MIGRATE "+strings.Replace(ln.Addr().String(), ":", " ", 1)+" h 0 5000 AUTH secret", c.want)
		if stays := n.do("EXISTS h") == "1"; stays == (c.want == "OK") {
			t.Errorf("%s: key still exists = %v", c.info, stays)
		}
	}
}

func TestConvertForAnotherServer(t *testing.T) {
	n := startServer(t, nil)
	n.want("HSETEX h PXAT 4102444800000 FIELDS 1 a v", "1")
	n.want("SAVE", "OK")
	from, to := n.dir+"/dump.rdb", t.TempDir()+"/new.rdb"
	if _, err := inspect.Convert(from, to, "redis-7.0"); err == nil || !strings.Contains(err.Error(), `key "h" in database 0 is a hash with field TTLs`) {
		t.Errorf("for Redis 7.0: %v", err)
	}
	_, err := inspect.Convert(from, to, "valkey-9") // also checks that the failure left no file
	check(t, err)
	if got := fileText(t, to); summarizeRDB(t, got) != "VALKEY080 h[4102444800000]" || !strings.Contains(got, "\x16\x01h"+valkeyHash) {
		t.Errorf("converted to %q", got)
	}
	if _, err := inspect.Convert(from, from, "valkey-9"); err == nil {
		t.Error("an existing file was overwritten")
	}
	check(t, os.Rename(to, from))
	startServer(t, func(c *config.Config) { c.Dir = copyDump(t, n) }).want("HGET h a", "v")
}

func TestConvertRefusesWhatTheTargetCannotLoad(t *testing.T) {
	for want, argv := range map[string][]string{
		"table 'server'": {"FUNCTION", "LOAD", "#!lua name=l\nserver.register_function('f', function() end)"},
		"vector set":     {"VADD", "v", "VALUES", "1", "1", "a"},
	} {
		dir := t.TempDir()
		n := startServer(t, func(c *config.Config) { c.Dir = dir })
		n.send(argv...)
		n.want("SAVE", "OK")
		if _, err := inspect.Convert(filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "new.rdb"), "redis-7.0"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", argv[0], err)
		}
	}
}

// A cluster replica tells its master its node ID, by which Valkey's SHUTDOWN FAILOVER names a successor.
func TestClusterReplicaAnnouncesNodeID(t *testing.T) {
	var first *Server
	n := newShardedTest(t, func(i int, s *Server) { first = cmp.Or(first, s) }).nodes[0]
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer ln.Close()
	var announced atomic.Value
	go redistest.Serve(ln, func(args []string) string {
		if len(args) == 3 && args[0] == "REPLCONF" && args[1] == "SET-CLUSTER-NODE-ID" {
			announced.Store(args[2])
		}
		if args[0] == "PSYNC" {
			return "-NOMASTERLINK\r\n"
		}
		return "+OK\r\n"
	})
	check(t, first.loop.Do(func() error {
		_, err := first.repl.Replicaof(bytes.Split([]byte(ln.Addr().String()), []byte(":")), false, "", first.loop.Now())
		first.replicator.Apply()
		return err
	}))
	eventually(t, "the node ID is announced", func() bool { return announced.Load() != nil })
	if got, want := announced.Load(), n.do("CLUSTER MYID"); got != want {
		t.Errorf("announced %v, want %s", got, want)
	}
}
