package server

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Indexes are on replicas, from the beginning and in the middle, and there after a start from either
// form of the files.
func TestIndexesEverywhere(t *testing.T) {
	dir := t.TempDir()
	master, early, late := ours(t, func(c *config.Config) { c.Dir = dir }), ours(t, nil), ours(t, nil)
	early.follow(master)
	define := func(n *testServer) {
		n.ask("FT.CREATE i SCHEMA t TEXT")
		n.ask("FT.SYNUPDATE i colour red scarlet")
		n.ask("FT.DICTADD d " + strings.Repeat("x", 2000) + " b " + strings.Repeat("y", 2000) + " a c")
		n.ask("FT.DICTDEL d b")
	}
	define(master)
	for _, text := range []string{"red shoe", "blue shoe", "red hat"} {
		master.ask(`HSET "` + text + `" t "` + text + `"`)
	}
	late.follow(master)
	early.inStep(master)
	const want = `[2 "red shoe" "red hat"]`
	same := func(n *testServer, watchers string) {
		t.Helper()
		eventually(t, watchers, func() bool { return n.ask("FT.SEARCH i scarlet NOCONTENT") == want })
		if argv := n.ask("FT.DICTDUMP d"); !strings.HasPrefix(argv, `["a" "c" "x`) || strings.Count(argv, " ") != 3 {
			t.Errorf("%s the dictionary %.100s", watchers, argv)
		}
	}
	same(master, "the master finds")
	same(early, "the replica from the beginning finds")
	same(late, "the replica that came later finds")
	master.want("SAVE", "OK")
	same(ours(t, func(c *config.Config) { c.Dir = dir }), "a server that loads the RDB file finds")
	for _, preamble := range []bool{true, false} {
		folder := t.TempDir()
		open := func(c *config.Config) { c.Dir, c.AppendOnly, c.AOFUseRDBPreamble = folder, true, preamble }
		n := ours(t, open)
		define(n)
		n.ask(`HSET "red shoe" t "red shoe"`)
		n.ask("BGREWRITEAOF")
		eventually(t, "rewritten", func() bool { return n.info("aof_rewrite_in_progress") == "0" && n.info("aof_rewrites") != "0" })
		n.ask(`HSET "red hat" t "red hat"`)
		folder = asACrashLeaves(t, folder) // the first server has locked its own
		same(ours(t, open), "a server that loads the append-only file finds")
	}
}

// A temporary index goes with its documents, on replicas, too, when nobody has used it for its time.
func TestTemporaryIndexes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master, replica := ours(t, nil), ours(t, nil)
		replica.follow(master)
		master.ask("FT.CREATE kept PREFIX 1 k: TEMPORARY 1000 SCHEMA t TAG")
		master.ask("FT.CREATE short PREFIX 1 s: TEMPORARY 1 SCHEMA t TAG")
		for _, key := range []string{"k:1", "s:1", "s:2", "other"} {
			master.ask("HSET " + key + " t a")
		}
		for _, n := range []*testServer{master, replica} {
			eventually(t, "the index has gone", func() bool { return n.ask("FT._LIST") == `["kept"]` })
			eventually(t, "its documents have gone", func() bool { return n.ask("EXISTS k:1 s:1 s:2 other") == "2" })
		}
	})
}

// A reply of many documents is written in pieces, and is complete and in order.
func TestLongReplies(t *testing.T) {
	n := ours(t, nil)
	n.ask("FT.CREATE i SCHEMA n NUMERIC")
	n.ask(`EVAL "for i=1,30000 do redis.call('HSET', i, 'n', i) end" 0`)
	for command, each := range map[string]string{
		"FT.SEARCH i * SORTBY n DESC LIMIT 0 30000 TIMEOUT 600000":                 ` "%d" ["n" "%[1]d"]`,
		"FT.AGGREGATE i * LOAD 1 @n SORTBY 2 @n DESC LIMIT 0 30000 TIMEOUT 600000": ` ["n" "%d"]`,
	} {
		var want strings.Builder
		for i := 30000; i > 0; i-- {
			fmt.Fprintf(&want, each, i)
		}
		if got := n.ask(command); got != "[30000"+want.String()+"]" {
			t.Errorf("%s: %d bytes, want %d, or they are others: %.100s", command, len(got), want.Len()+7, got)
		}
	}
}

// Others are served between many searches, even if all came at once and each takes little time.
func TestManySearchesShareTheirTurns(t *testing.T) {
	n := ours(t, nil)
	n.ask("FT.CREATE i SCHEMA t TEXT")
	n.ask(`EVAL "for i=1,20000 do redis.call('HSET', i, 't', 'red shoe') end" 0`)
	turns := func() int {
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
	before := turns()
	const searches = 300
	w := newWire(t, conn)
	w.says(strings.Repeat("FT.SEARCH i red LIMIT 0 0 TIMEOUT 600000\r\n", searches))
	w.hears(strings.Repeat("*1\r\n:20000\r\n", searches))
	if after := turns(); after-before < searches/10 {
		t.Errorf("%d searches took %d turns", searches, after-before)
	}
}

// A replica does not see the queries of its master, so the idle time of an index restarts at its promotion.
func TestTemporaryIndexSurvivesFailover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master, replica := ours(t, nil), ours(t, nil)
		replica.follow(master)
		master.ask("FT.CREATE i TEMPORARY 10 SCHEMA t TAG")
		master.ask("HSET k t a")
		for range 19 {
			time.Sleep(time.Second)
			master.ask("FT.SEARCH i *")
		}
		replica.want("REPLICAOF NO ONE", "OK")
		time.Sleep(9 * time.Second)
		if got := replica.ask("EXISTS k"); got != "1" {
			t.Errorf("9 s after the promotion EXISTS replies %s", got)
		}
		eventually(t, "the index has expired", func() bool { return replica.ask("EXISTS k") == "0" })
	})
}

// The deletion of DD stands still during a pause.
func TestDropRespectsPause(t *testing.T) {
	n := ours(t, nil)
	n.ask("FT.CREATE i SCHEMA t TAG")
	n.ask(`EVAL "for i=1,20000 do redis.call('HSET', i, 't', 'a') end" 0`)
	n.ask("FT.SEARCH i * TIMEOUT 0")
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	newWire(t, conn).says("FT.DROPINDEX i DD\r\n")
	eventually(t, "the index is gone", func() bool { return n.ask("FT._LIST") == "[]" })
	n.want("CLIENT PAUSE 600000 WRITE", "OK")
	left := n.ask("DBSIZE")
	for range 20 {
		if got := n.ask("DBSIZE"); got != left {
			t.Fatalf("during the pause %s keys have become %s", left, got)
		}
	}
	n.want("CLIENT UNPAUSE", "OK")
	eventually(t, "the documents are gone", func() bool { return n.ask("DBSIZE") == "0" })
}

// Keys of a slot that is being imported are indexed, but neither found nor deleted until the slot is shown.
func TestIndexesAndStagedSlots(t *testing.T) {
	var s *Server
	n := oursWith(t, func(server *Server) { s = server })
	onLoop := func(do func()) {
		if _, err := loop.Ask(t.Context(), &s.loop, func() bool { do(); return true }); err != nil {
			t.Fatal(err)
		}
	}
	n.ask("HSET own t a")
	n.ask("HSET staged t a")
	onLoop(func() { s.space.DB(0).StageSlot(slot.Of([]byte("staged"))) })
	n.ask("FT.CREATE i SCHEMA t TAG")
	n.ask("FT.CREATE j SCHEMA t TAG")
	if got := n.ask("FT.SEARCH i * NOCONTENT"); got != `[1 "own"]` {
		t.Errorf("during the import: %s", got)
	}
	n.want("FT.DROPINDEX j DD", "OK")
	onLoop(func() {
		s.space.DB(0).ShowSlot(slot.Of([]byte("staged")))
		if s.footprint().ChunkBytes <= s.space.Stats().ChunkBytes {
			t.Error("the heap limit does not know of the pages of the index")
		}
	})
	if got := n.ask("FT.SEARCH i * NOCONTENT"); got != `[1 "staged"]` {
		t.Errorf("after the import: %s", got)
	}
}
