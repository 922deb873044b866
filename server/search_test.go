package server

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Indexes survive streaming replication, a full sync, and restarts from RDB and AOF.
func TestIndexesReplicateAndPersist(t *testing.T) {
	dir := t.TempDir()
	master, early, late := startServer(t, func(c *config.Config) { c.Dir = dir }), startServer(t, nil), startServer(t, nil)
	early.replicaOf(master)
	define := func(n *testServer) {
		n.doQuoted("FT.CREATE i SCHEMA t TEXT")
		n.doQuoted("FT.SYNUPDATE i colour red scarlet")
		n.doQuoted("FT.DICTADD d " + strings.Repeat("x", 2000) + " b " + strings.Repeat("y", 2000) + " a c")
		n.doQuoted("FT.DICTDEL d b")
	}
	define(master)
	for _, text := range []string{"red shoe", "blue shoe", "red hat"} {
		master.doQuoted(`HSET "` + text + `" t "` + text + `"`)
	}
	late.replicaOf(master)
	early.waitInSync(master)
	const want = `[2 "red shoe" "red hat"]`
	same := func(n *testServer, desc string) {
		t.Helper()
		eventually(t, desc, func() bool { return n.doQuoted("FT.SEARCH i scarlet NOCONTENT") == want })
		if dict := n.doQuoted("FT.DICTDUMP d"); !strings.HasPrefix(dict, `["a" "c" "x`) || strings.Count(dict, " ") != 3 {
			t.Errorf("%s: wrong dictionary %.100s", desc, dict)
		}
	}
	same(master, "search on the master")
	same(early, "search on the streaming replica")
	same(late, "search after a full sync")
	master.want("SAVE", "OK")
	same(startServer(t, func(c *config.Config) { c.Dir = dir }), "search after loading the RDB file")
	for _, preamble := range []bool{true, false} {
		aofDir := t.TempDir()
		open := func(c *config.Config) { c.Dir, c.AppendOnly, c.AOFUseRDBPreamble = aofDir, true, preamble }
		n := startServer(t, open)
		define(n)
		n.doQuoted(`HSET "red shoe" t "red shoe"`)
		n.doQuoted("BGREWRITEAOF")
		eventually(t, "rewritten", func() bool { return n.info("aof_rewrite_in_progress") == "0" && n.info("aof_rewrites") != "0" })
		n.doQuoted(`HSET "red hat" t "red hat"`)
		aofDir = redistest.CopyLiveDir(t, aofDir) // the first server has locked the original
		same(startServer(t, open), "search after loading the AOF")
	}
}

// An idle temporary index expires together with its documents, including on replicas.
func TestTemporaryIndexes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica := startServer(t, nil), startServer(t, nil)
		replica.replicaOf(master)
		master.doQuoted("FT.CREATE kept PREFIX 1 k: TEMPORARY 1000 SCHEMA t TAG")
		master.doQuoted("FT.CREATE short PREFIX 1 s: TEMPORARY 1 SCHEMA t TAG")
		for _, key := range []string{"k:1", "s:1", "s:2", "other"} {
			master.doQuoted("HSET " + key + " t a")
		}
		for _, n := range []*testServer{master, replica} {
			eventually(t, "the index expires", func() bool { return n.doQuoted("FT._LIST") == `["kept"]` })
			eventually(t, "the documents are deleted", func() bool { return n.doQuoted("EXISTS k:1 s:1 s:2 other") == "2" })
		}
	})
}

// A large search reply is built in chunks, and arrives complete and in order.
func TestLongReplies(t *testing.T) {
	n := startServer(t, nil)
	n.doQuoted("FT.CREATE i SCHEMA n NUMERIC")
	n.doQuoted(`EVAL "for i=1,30000 do redis.call('HSET', i, 'n', i) end" 0`)
	for command, each := range map[string]string{
		"FT.SEARCH i * SORTBY n DESC LIMIT 0 30000 TIMEOUT 600000":                 ` "%d" ["n" "%[1]d"]`,
		"FT.AGGREGATE i * LOAD 1 @n SORTBY 2 @n DESC LIMIT 0 30000 TIMEOUT 600000": ` ["n" "%d"]`,
	} {
		var want strings.Builder
		for i := 30000; i > 0; i-- {
			fmt.Fprintf(&want, each, i)
		}
		if got := n.doQuoted(command); got != "[30000"+want.String()+"]" {
			t.Errorf("%s: wrong reply (%d bytes, want %d): %.100s", command, len(got), want.Len()+7, got)
		}
	}
}

// A long pipeline of fast searches is spread over many event-loop iterations, so that other clients are
// served.
func TestPipelinedSearchesYield(t *testing.T) {
	n := startServer(t, nil)
	n.doQuoted("FT.CREATE i SCHEMA t TEXT")
	n.doQuoted(`EVAL "for i=1,20000 do redis.call('HSET', i, 't', 'red shoe') end" 0`)
	iterations := func() int {
		count, err := strconv.Atoi(n.info("eventloop_cycles"))
		if err != nil {
			t.Fatal(err)
		}
		return count
	}
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	before := iterations()
	const searches = 300
	w := newWire(t, conn)
	w.send(strings.Repeat("FT.SEARCH i red LIMIT 0 0 TIMEOUT 600000\r\n", searches))
	w.expect(strings.Repeat("*1\r\n:20000\r\n", searches))
	if after := iterations(); after-before < searches/10 {
		t.Errorf("%d searches ran in only %d iterations", searches, after-before)
	}
}

// A replica does not see the queries of its master, so the idle time of an index restarts at its promotion.
func TestTemporaryIndexSurvivesFailover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica := startServer(t, nil), startServer(t, nil)
		replica.replicaOf(master)
		master.doQuoted("FT.CREATE i TEMPORARY 10 SCHEMA t TAG")
		master.doQuoted("HSET k t a")
		for range 19 {
			time.Sleep(time.Second)
			master.doQuoted("FT.SEARCH i *")
		}
		replica.want("REPLICAOF NO ONE", "OK")
		time.Sleep(9 * time.Second)
		if got := replica.doQuoted("EXISTS k"); got != "1" {
			t.Errorf("9 s after the promotion EXISTS replies %s", got)
		}
		eventually(t, "the index has expired", func() bool { return replica.doQuoted("EXISTS k") == "0" })
	})
}

// FT.DROPINDEX DD deletes no documents during a write pause.
func TestDropRespectsPause(t *testing.T) {
	n := startServer(t, nil)
	n.doQuoted("FT.CREATE i SCHEMA t TAG")
	n.doQuoted(`EVAL "for i=1,20000 do redis.call('HSET', i, 't', 'a') end" 0`)
	n.doQuoted("FT.SEARCH i * TIMEOUT 0")
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	newWire(t, conn).send("FT.DROPINDEX i DD\r\n")
	eventually(t, "the index is gone", func() bool { return n.doQuoted("FT._LIST") == "[]" })
	n.want("CLIENT PAUSE 600000 WRITE", "OK")
	left := n.doQuoted("DBSIZE")
	for range 20 {
		if got := n.doQuoted("DBSIZE"); got != left {
			t.Fatalf("DBSIZE changed from %s to %s during the pause", left, got)
		}
	}
	n.want("CLIENT UNPAUSE", "OK")
	eventually(t, "the documents are gone", func() bool { return n.doQuoted("DBSIZE") == "0" })
}

// Keys in an importing slot are indexed, but cannot be found or deleted until the slot becomes visible.
func TestIndexesAndStagedSlots(t *testing.T) {
	var s *Server
	n := startServerWith(t, func(server *Server) { s = server })
	onLoop := func(do func()) {
		if _, err := loop.Ask(t.Context(), &s.loop, func() bool { do(); return true }); err != nil {
			t.Fatal(err)
		}
	}
	n.doQuoted("HSET own t a")
	n.doQuoted("HSET staged t a")
	onLoop(func() { s.space.DB(0).StageSlot(slot.Of([]byte("staged"))) })
	n.doQuoted("FT.CREATE i SCHEMA t TAG")
	n.doQuoted("FT.CREATE j SCHEMA t TAG")
	if got := n.doQuoted("FT.SEARCH i * NOCONTENT"); got != `[1 "own"]` {
		t.Errorf("during the import: %s", got)
	}
	n.want("FT.DROPINDEX j DD", "OK")
	onLoop(func() {
		s.space.DB(0).ShowSlot(slot.Of([]byte("staged")))
		if s.footprint().ChunkBytes <= s.space.Stats().ChunkBytes {
			t.Error("footprint does not include the index memory")
		}
	})
	if got := n.doQuoted("FT.SEARCH i * NOCONTENT"); got != `[1 "staged"]` {
		t.Errorf("after the import: %s", got)
	}
}
