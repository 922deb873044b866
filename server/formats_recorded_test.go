package server

import (
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

const emptySnapshot = "REDIS0010\xff\x00\x00\x00\x00\x00\x00\x00\x00"

// fakeMaster replies to each PSYNC on ln with the given snapshot and stream. It returns a counter of
// the syncs.
func fakeMaster(t *testing.T, ln net.Listener, snapshot, stream string) (syncs *atomic.Int32) {
	syncs = new(atomic.Int32)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			if asked := serveUntilPSync(conn); strings.Contains(asked, " ") {
				syncs.Add(1)
				go fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n$%d\r\n%s%s", strings.Repeat("c", 40), len(snapshot), snapshot, stream)
				_, _ = io.Copy(io.Discard, conn)
			}
			conn.Close()
		}
	}()
	return syncs
}

// replicate makes n the replica of a master that sends these bytes, and waits until it has applied them.
func (n *testServer) replicate(snapshot, stream string) {
	n.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	fakeMaster(n.t, ln, snapshot, stream)
	n.want("REPLICAOF "+strings.Replace(ln.Addr().String(), ":", " ", 1), "OK")
	eventually(n.t, "the stream is applied", func() bool {
		return n.info("master_link_status") == "up" && n.info("slave_repl_offset") == fmt.Sprint(len(stream))
	})
	if got := n.info("slave_skipped_commands"); got != "0" {
		n.t.Errorf("%s commands were skipped", got)
	}
}

func streamOfLines(lines ...string) string {
	var b []byte
	for _, line := range lines {
		b = resp.AppendCommandString(b, strings.Fields(line)...)
	}
	return string(b)
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Every recorded DUMP payload can be restored, is replicated, and survives another DUMP and RESTORE.
func TestRecordedPayloads(t *testing.T) {
	eachRecordedWriter(t, func(t *testing.T, dir string) {
		master, replica := startServer(t, nil), startServer(t, nil)
		replica.replicaOf(master)
		dumps := jsonValues(t, dir+"/dumps.jsonl")
		for i, d := range dumps {
			payload, _ := hex.DecodeString(d["payload"].(string))
			master.tree("RESTORE", i, 0, payload)
			master.tree("RESTORE", fmt.Sprint("again", i), 0, master.tree("DUMP", i))
		}
		replica.waitInSync(master)
		for i, d := range dumps {
			for _, n := range []*testServer{master, replica} {
				n.checkValue(fmt.Sprint(i), d["type"], d["value"])
				n.checkValue(fmt.Sprint("again", i), d["type"], d["value"])
			}
		}
	})
}

// Every file passes the checks, loads, and survives a rewrite as RDB and as commands. A snapshot also
// works in a full synchronization.
func TestRecordedFiles(t *testing.T) {
	eachRecordedWriter(t, func(t *testing.T, dir string) {
		found, _ := filepath.Glob(dir + "/files/*.json")
		for _, path := range found {
			name := strings.TrimSuffix(path, ".json")
			t.Run(filepath.Base(name), func(t *testing.T) {
				want, data := jsonValues(t, path)[0], t.TempDir()
				isAOF := strings.HasPrefix(filepath.Base(name), "aof-")
				if isAOF {
					check(t, os.CopyFS(data+"/appendonlydir", os.DirFS(name)))
					check(t, inspect.CheckAOF(io.Discard, data+"/appendonlydir", inspect.AOFOptions{}))
				} else {
					check(t, os.WriteFile(data+"/dump.rdb", []byte(fileText(t, name+".rdb")), 0o600))
					check(t, inspect.CheckRDB(io.Discard, name+".rdb", nil))
					check(t, inspect.Scan(name+".rdb", nil, inspect.NewJSON(io.Discard).Add))
				}
				n := startServer(t, func(c *config.Config) {
					c.Dir, c.AppendOnly, c.AppendFsync, c.EnableDebugCommand = data, isAOF, config.FsyncNo, config.ActionYes
				})
				n.checkDataset(want)
				n.checkReloads(func() { n.checkDataset(want) })
				if !isAOF {
					n.replicate(fileText(t, name+".rdb"), "")
					n.checkDataset(want)
				}
			})
		}
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkReloads round-trips the dataset through an RDB file and a command-only AOF. The digest must not
// change.
func (n *testServer) checkReloads(verify func()) {
	n.t.Helper()
	digest := n.do("DEBUG DIGEST")
	rewritten := func() bool { return n.info("aof_rewrite_in_progress")+n.info("aof_rewrite_scheduled") == "00" }
	for _, lines := range [][]string{{"DEBUG RELOAD"}, {"CONFIG SET aof-use-rdb-preamble no appendonly yes", "BGREWRITEAOF", "DEBUG LOADAOF"}} {
		for _, line := range lines {
			if got := n.do(line); got != "OK" && !strings.HasPrefix(got, "Background") {
				n.t.Fatalf("%s: %s", line, got)
			}
			eventually(n.t, "the rewrite has ended", rewritten)
		}
		n.want("DEBUG DIGEST", digest)
		verify()
	}
}

func TestRecordedStreams(t *testing.T) {
	eachRecordedWriter(t, func(t *testing.T, dir string) {
		for _, c := range jsonValues(t, dir+"/streams.jsonl") {
			t.Run(c["case"].(string), func(t *testing.T) {
				n := startServer(t, nil)
				n.replicate(fileText(t, dir+"/empty-snapshot.rdb"), c["stream"].(string))
				n.checkDataset(c["contents"].(map[string]any))
			})
		}
	})
}

// After recorded slot migrations between two masters, each key that was not flushed exists on exactly
// one of their replicas.
func TestRecordedClusterStreams(t *testing.T) {
	eachRecordedWriter(t, func(t *testing.T, dir string) {
		owners, streams := map[string]string{}, map[string][]byte{}
		for _, line := range jsonValues(t, dir+"/cluster.jsonl") {
			for _, side := range []string{"a", "b"} {
				for _, c := range line["stream_"+side].([]any) {
					var argv []string
					each(c, func(w any) any { argv = append(argv, w.(string)); return nil })
					streams[side] = resp.AppendCommandString(streams[side], argv...)
					trackOwner(owners, side, argv)
				}
			}
		}
		for side, stream := range streams {
			n, keys := startServer(t, nil), 0
			n.replicate(emptySnapshot, string(stream))
			for key, owner := range owners {
				if owner == side {
					keys++
					n.want("EXISTS "+key, "1")
				}
			}
			n.want("DBSIZE", fmt.Sprint(keys))
		}
	})
}

// trackOwner records which side wrote a key last.
func trackOwner(owners map[string]string, side string, argv []string) {
	switch argv[0] {
	case "SET", "HSET", "HMSET", "RESTORE", "RESTORE-ASKING":
		owners[argv[1]] = side
	case "CLUSTER":
		for key := range owners {
			if argv[1] == "FLUSHSLOT" && argv[2] == fmt.Sprint(slot.Of([]byte(key))) {
				delete(owners, key)
			}
		}
	}
}
