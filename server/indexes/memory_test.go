package indexes_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// infoInt returns an integer field from INFO.
func (n *server) infoInt(field string) int {
	n.t.Helper()
	v, err := n.c.Do(n.t.Context(), "INFO", "default", "search")
	if err != nil {
		n.t.Fatal(err)
	}
	value, err := strconv.Atoi(info.Map(v.Text())[field])
	if err != nil {
		n.t.Fatalf("%s: %v", field, err)
	}
	return value
}

// uniqueWords returns a text whose postings take several times its size.
func uniqueWords(doc int) string { return manyUniqueWords(doc, 500) }

func manyUniqueWords(doc, words int) string {
	var b strings.Builder
	for i := range words {
		fmt.Fprintf(&b, "d%dw%d ", doc, i)
	}
	return b.String()
}

// Evicting or deleting a document frees its part of the index.
func TestIndexMemoryIsReturned(t *testing.T) {
	const headroom = 2 << 20
	n := start(t, "maxmemory-policy allkeys-lru")
	n.run("FT.CREATE i SCHEMA t TEXT NOSTEM", "HSET 0 t first")
	limit := n.infoInt("used_memory") + headroom
	n.run(fmt.Sprint("CONFIG SET maxmemory ", limit))
	full := 0
	for i := range 300 {
		n.run(fmt.Sprintf("HSET %d t %q", i, uniqueWords(i)))
		if full > 0 && i == full+10 { // a cursor retains the old version of each document that is updated
			n.run("FT.AGGREGATE i * WITHCURSOR COUNT 1")
			for j := range i {
				n.run(fmt.Sprintf("HSET %d t %q", i-j, uniqueWords(-j)))
			}
		}
		if full == 0 && n.infoInt("evicted_keys") > 0 {
			full = i
		}
	}
	if keys, _ := strconv.Atoi(n.do("DBSIZE")); full == 0 || keys < full/2 || n.infoInt("used_memory") > limit+headroom/4 {
		t.Errorf("%d keys remain, %d fit before eviction began; used_memory %d, maxmemory %d", keys, full, n.infoInt("used_memory"), limit)
	}
	n.run("CONFIG SET maxmemory 0")
	for i := range 300 {
		n.run(fmt.Sprint("DEL ", i))
	}
	redistest.Eventually(t, "the index memory is freed", func() bool { return n.infoInt("mem_search_indexes") < headroom/8 })
}

// pipeline sends all commands before it reads their replies, and returns those as text.
func (n *server) pipeline(commands [][]any) (replies []string) {
	n.t.Helper()
	var err error
	for _, args := range commands {
		err = errors.Join(err, n.c.Send(args...))
	}
	err = errors.Join(err, n.c.Flush(n.t.Context()))
	for range commands {
		reply, failed := n.c.Receive(n.t.Context())
		replies, err = append(replies, reply.Text()), errors.Join(err, failed)
	}
	if err != nil {
		n.t.Error(err)
	}
	return replies
}

// writeLargeDocuments writes 50 documents, with about 1 MB of postings each, to the given number of keys.
// It uses one pipeline, which leaves the server no idle time. It returns the highest used_memory in MB.
func (n *server) writeLargeDocuments(keys int) (peak int) {
	n.t.Helper()
	const writes, words = 50, 20_000
	var commands [][]any
	for i := range writes {
		commands = append(commands, []any{"HSET", i % keys, "t", manyUniqueWords(i, words)}, []any{"INFO", "memory"})
	}
	for _, reply := range n.pipeline(commands) {
		used, _ := strconv.Atoi(info.Map(reply)["used_memory"])
		peak = max(peak, used>>20)
	}
	return peak
}

// Garbage stays bounded even if one document takes longer to index than any time slice of garbage collection.
func TestWritersCannotOutpaceGC(t *testing.T) {
	for name, c := range map[string]struct {
		directives     []string
		field          string
		smallDocuments int
		keys, maxMB    int
	}{
		"eviction at maxmemory":        {[]string{"maxmemory 10mb", "maxmemory-policy allkeys-lru"}, "TEXT NOSTEM", 0, 50, 20},
		"overwrites without maxmemory": {nil, "TEXT NOSTEM", 0, 4, 32},
		"tags among small documents":   {nil, `TAG SEPARATOR " "`, 300, 4, 32},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, c.directives...)
			n.run("FT.CREATE i SCHEMA t " + c.field)
			for i := range c.smallDocuments {
				n.run(fmt.Sprintf("HSET small%d t word", i))
			}
			if peak := n.writeLargeDocuments(c.keys); peak == 0 || peak > c.maxMB {
				t.Errorf("used_memory reached %d MB, want at most %d MB", peak, c.maxMB)
			}
			if keys, _ := strconv.Atoi(n.do("DBSIZE")); keys < 4 {
				t.Errorf("only %d keys remain", keys)
			}
			if wait := regexp.MustCompile(`replica_usec=[1-9]\d*`).FindString(n.do("INFO everything")); wait != "" {
				t.Errorf("a server without replicas reports %s", wait)
			}
		})
	}
}

// startWithHugeDocument starts a server that indexes the key doc. A small change to it exceeds the allowance for
// garbage, and takes several time slices to collect.
func startWithHugeDocument(t *testing.T) *server {
	n := start(t, "maxmemory 48mb")
	n.run("FT.CREATE i PREFIX 1 doc SCHEMA t TEXT NOSTEM n NUMERIC")
	n.pipeline([][]any{{"HSET", "doc", "t", manyUniqueWords(0, 400_000)}})
	return n
}

// Transactions and scripts wait for garbage collection like a plain write, even if a script declares no key.
func TestEveryWriterOfDocumentsWaitsForGC(t *testing.T) {
	for name, commands := range map[string][][]any{
		"transaction":           {{"MULTI"}, {"SET", "k", "v"}, {"HINCRBY", "doc", "n", 1}, {"EXEC"}},
		"script":                {{"EVAL", "return redis.call('HINCRBY', 'doc', 'n', 1)", 0}},
		"from another database": {{"SELECT", 1}, {"COPY", "draft", "doc", "DB", 0, "REPLACE"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := startWithHugeDocument(t)
			n.run("COPY doc draft DB 1")
			n.pipeline(slices.Repeat(commands, 4))
			if n.infoInt("repl_throttled_writes") == 0 {
				t.Error("no write has waited")
			}
		})
	}
}

// The allowance for garbage is shared, so that many indexes cannot multiply it.
func TestIndexesShareTheGarbageAllowance(t *testing.T) {
	const indexes, maxMB = 10, 26
	n := start(t, "maxmemory 48mb")
	for i := range indexes {
		n.run(fmt.Sprintf("FT.CREATE i%d PREFIX 1 %[1]d SCHEMA t TEXT NOSTEM", i))
	}
	if peak := n.writeLargeDocuments(indexes); peak == 0 || peak > maxMB {
		t.Errorf("used_memory reached %d MB, want at most %d MB", peak, maxMB)
	}
}

// While a writer of documents waits for garbage collection, writes that cannot add garbage pass it.
func TestOnlyWritersOfDocumentsWaitForGC(t *testing.T) {
	n := startWithHugeDocument(t)
	other := connect(t, n.addr)
	untried := []string{"SET k v", "HSET h t word", "PUBLISH c m", "MULTI; SET k v; EXEC", "FT.DICTADD d word"}
	for range 20 { // each wait is short, so a slow client can miss many
		ctx, stop := context.WithCancel(t.Context())
		var others sync.WaitGroup
		others.Go(func() {
			for len(untried) > 0 && ctx.Err() == nil {
				if other.passesWaitingWriter(untried[0]) {
					untried = untried[1:]
				}
			}
		})
		n.pipeline(slices.Repeat([][]any{{"HINCRBY", "doc", "n", 1}}, 4))
		stop()
		others.Wait()
		if len(untried) == 0 {
			return
		}
	}
	t.Errorf("%s never passed the waiting writer", untried[0])
}

// passesWaitingWriter runs commands, separated by semicolons. It reports whether one other client waited
// throughout, and no further write had to.
func (n *server) passesWaitingWriter(commands string) bool {
	var pipeline [][]any
	for line := range strings.SplitSeq("INFO replication;"+commands+";INFO replication", ";") {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		pipeline = append(pipeline, args)
	}
	replies := n.pipeline(pipeline)
	before, after := info.Map(replies[0]), info.Map(replies[len(replies)-1])
	return before["repl_throttled_clients"] == "1" && after["repl_throttled_writes"] == before["repl_throttled_writes"]
}

// A replica's clients do not wait for garbage collection, because only its master creates the garbage.
func TestReplicaDoesNotThrottleForGC(t *testing.T) {
	master := start(t, "repl-diskless-sync-delay 0")
	replica := start(t, "replicaof "+strings.Replace(master.addr, ":", " ", 1), "maxmemory 8mb")
	master.run("FT.CREATE i SCHEMA t TEXT NOSTEM", "SET ready 1")
	redistest.Eventually(t, "the replica is in sync", func() bool { return replica.do("EXISTS ready") == "1" })
	for i := range 15 {
		master.run(fmt.Sprintf("HSET 0 t %q", manyUniqueWords(i, 20_000)), fmt.Sprint("SET ready ", i))
		redistest.Eventually(t, "the replica has the write", func() bool {
			return replica.do(`EVAL "return tonumber(redis.call('get', 'ready'))" 0`) == fmt.Sprint(i)
		})
	}
	if got := replica.infoInt("repl_throttled_writes"); got != 0 {
		t.Errorf("the replica has delayed %d scripts", got)
	}
}

// Cursor memory counts toward maxmemory. Streaming cursors use little; those that buffer too many rows
// get -OOM.
func TestCursorMemory(t *testing.T) {
	n := start(t, "search-timeout 0")
	n.run("FT.CREATE i " + schema)
	n.fill(3000)
	n.queryAfterBuild("FT.TAGVALS i g")
	const headroom = 4 << 20
	n.run(fmt.Sprint("CONFIG SET maxmemory ", n.infoInt("used_memory")+headroom))
	for range 16 {
		n.run("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1")
	}
	if got := n.infoInt("search_used_memory_queries"); got == 0 || got > 16<<10 {
		t.Errorf("16 cursors without SORTBY take %d bytes", got)
	}
	got := ""
	for i := 0; i < 16 && !strings.HasPrefix(got, "-"); i++ {
		got = n.do("FT.AGGREGATE i * LOAD * SORTBY 1 @n MAX 3000 WITHCURSOR COUNT 1")
	}
	if used := n.infoInt("search_used_memory_queries"); !strings.HasPrefix(got, "-OOM") || used < headroom/4 || used > headroom {
		t.Errorf("cursors with SORTBY take %d bytes, and the last reply is %.100s", used, got)
	}
	if got := n.do("FT.INFO i"); strings.Contains(got, `"global_idle" 0`) || strings.Contains(got, `"global_total" 0`) {
		t.Errorf("FT.INFO reports no cursors: %s", got)
	}
	n.run("FT.DROPINDEX i")
	if got := n.infoInt("search_used_memory_queries") + n.infoInt("search_global_total"); got != 0 {
		t.Errorf("cursors outlive their index: %d", got)
	}
}
