package server

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

func withDebug(c *config.Config) { c.EnableDebugCommand = config.ActionYes }

// repeated returns n space-prefixed copies of format, with # replaced by the index.
func repeated(format string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(" " + strings.ReplaceAll(format, "#", strconv.Itoa(i)))
	}
	return b.String()
}

func (n *testServer) wantPrefix(line, want string) {
	n.t.Helper()
	if got := n.doFlat(line); !strings.HasPrefix(got, want) {
		n.t.Errorf("%.80s: %.200s, want %s", line, got, want)
	}
}

// Bloom filters and t-digests in extreme states survive a reload.
func TestExtremeSketchesLoad(t *testing.T) {
	n := startServer(t, withDebug)
	n.want("BF.RESERVE links 0.01 1 EXPANSION 1", "OK")
	n.do("BF.MADD links" + repeated("#", 4000))
	n.wantPrefix("BF.INFO links FILTERS", "[10")
	n.want("BF.RESERVE rate 5e-324 10", "OK")
	n.want("TDIGEST.CREATE wide COMPRESSION 1", "OK")
	n.want("TDIGEST.ADD wide"+repeated("1.7e308 -1.7e308", 100), "OK")
	n.want("TDIGEST.CREATE heavy", "OK")
	n.want("TDIGEST.ADD heavy 1 2 3", "OK")
	for range 60 {
		n.do("TDIGEST.MERGE heavy 1 heavy")
	}
	n.want("TDIGEST.MERGE heavy 1 heavy", "ERR T-Digest: overflow detected")
	if got := n.doFlat("TDIGEST.QUANTILE wide 0.2 0.4 0.5 0.6"); strings.Contains(got, "n") { // nan or inf
		t.Errorf("quantiles of finite numbers: %s", got)
	}
	want := n.state()
	if n.want("DEBUG RELOAD", "OK"); n.state() != want {
		t.Error("DEBUG RELOAD changes the data")
	}
}

// A write that can never fit is refused, evicts nothing, and does not reach the replica.
func TestOversizedWriteEvictsNothing(t *testing.T) {
	n := startServer(t, func(c *config.Config) { withDebug(c); c.MaxMemory, c.MaxMemoryPolicy = 8<<20, config.AllKeysLRU })
	replica := startServer(t, withDebug)
	replica.replicaOf(n)
	n.want("BF.RESERVE bloom 0.01 400 EXPANSION 32768", "OK")
	n.want("CF.RESERVE cuckoo 512 EXPANSION 32768", "OK")
	n.want("JSON.SET doc $ [0"+strings.Repeat(",0", 5000)+"]", "OK")
	for _, line := range []string{"BF.RESERVE k 0.01 100000000", "BF.INSERT k CAPACITY 100000000 ITEMS a", "CF.RESERVE k 100000000",
		"CF.INSERT k CAPACITY 100000000 ITEMS a", "CMS.INITBYDIM k 10000000 5", "CMS.INITBYPROB k 0.0000001 0.1",
		"TOPK.RESERVE k 5 1000000 5 0.9", `JSON.SET doc $[*] "` + strings.Repeat("x", 2000) + `"`} {
		n.wantPrefix(line, "OOM ")
	}
	n.do("BF.MADD bloom" + repeated("#", 500))
	n.do("CF.INSERT cuckoo ITEMS" + repeated("#", 600))
	n.wantPrefix("BF.ADD bloom more", "OOM ")
	n.want("DBSIZE", "3")
	if replica.waitInSync(n); replica.state() != n.state() {
		t.Error("the replica differs")
	}
}

func TestLabelMemoryAccounting(t *testing.T) {
	n := startServer(t, nil)
	used := func() int { size, _ := strconv.Atoi(n.info("mem_objects_bytes")); return size }
	for i := range 10 {
		n.want(fmt.Sprint("TS.CREATE k", i, " LABELS", repeated(fmt.Sprint("l# v", i), 100)), "OK")
	}
	if got := used(); got < 1000*300 {
		t.Errorf("1000 distinct labels count as %d bytes", got)
	}
	n.want("TS.ALTER k1 LABELS a b", "OK")
	n.want("RENAME k2 k3", "OK")
	n.want("EXPIRE k4 100", "1")
	n.want("DEL"+repeated("k#", 10), "9")
	if got := used(); got != 0 {
		t.Errorf("%d bytes still counted after deletion", got)
	}
}

// Writes that would cause excessive work for their size are rejected.
func TestAmplifiedWritesAreRefused(t *testing.T) {
	n := startServer(t, nil)
	n.want(`JSON.SET j $ [{"s":[]}`+strings.Repeat(`,{"s":[]}`, 20_000)+"]", "OK")
	for _, name := range []string{"SET", "MERGE", "MSET", "ARRAPPEND"} {
		n.wantPrefix("JSON."+name+` j $[*].s "`+strings.Repeat("x", 5000)+`"`, "ERR copying the value to 20001 matches")
	}
	n.want("CMS.INITBYDIM c 100000 2", "OK")
	n.do("CMS.INCRBY c" + repeated("# 1", 200))
	n.wantPrefix("CMS.MERGE c 2000"+repeated("c", 2000), "CMS: too many counters")
	n.want("TDIGEST.CREATE d COMPRESSION 1000", "OK")
	n.want("TDIGEST.ADD d"+repeated("#", 5000), "OK")
	n.wantPrefix("TDIGEST.MERGE d 1000"+repeated("d", 1000), "ERR T-Digest: too many nodes")
}

// A long range query runs in the background and gives the same result as it does inline in a
// transaction.
func TestLongRangesRunInTheBackground(t *testing.T) {
	var server *Server
	n := startServerWith(t, func(s *Server) { server = s })
	other := n.newClient()
	for _, key := range []string{"a", "b"} {
		n.do("TS.ADD " + key + " 0 1 LABELS l 1")
		n.do("TS.ADD " + key + " 20000 2")
	}
	for _, line := range []string{"TS.RANGE a - + AGGREGATION sum 1 EMPTY", "TS.NRANGE 2 a b - + AGGREGATION sum max 1 EMPTY",
		"TS.MRANGE - + AGGREGATION sum 1 EMPTY FILTER l=1", "TS.MREVRANGE - + AGGREGATION sum 1 EMPTY FILTER l=1 GROUPBY l REDUCE sum"} {
		for range cap(server.workerSem) { // no background work can start
			server.workerSem <- struct{}{}
		}
		reply := make(chan string, 1)
		go func() { reply <- n.doFlat(line) }()
		eventually(t, "the query waits", func() bool { return other.info("blocked_clients") == "1" })
		other.do("MULTI")
		other.do(line)
		want := other.doFlat("EXEC")
		other.do("TS.INCRBY a 1 TIMESTAMP 20000")
		for range cap(server.workerSem) {
			<-server.workerSem
		}
		if got := <-reply; "["+got+"]" != want {
			t.Errorf("%s: %.100s, want %.100s", line, got, want)
		}
	}
}

// A compacted series equals the aggregation of all samples, whatever the retention of its source, the
// order of arrival, and reloads.
func TestCompactionMatchesAggregation(t *testing.T) {
	n, replica := startServer(t, withDebug), startServer(t, withDebug)
	replica.replicaOf(n)
	names, r := series.AggregatorNames[1:], rand.New(rand.NewPCG(1, 2))
	n.want("TS.CREATE all DUPLICATE_POLICY last", "OK")
	n.want("TS.CREATE short RETENTION 60 CHUNK_SIZE 48 DUPLICATE_POLICY last", "OK")
	for _, name := range names {
		n.want("TS.CREATE "+name, "OK")
		n.want("TS.CREATERULE short "+name+" AGGREGATION "+name+" 200", "OK")
	}
	for now := 50; now < 1050; now += 5 {
		line := fmt.Sprint("TS.MADD KEY ", now, " ", r.IntN(100))
		for range r.IntN(4) {
			line += fmt.Sprint(" KEY ", now-r.IntN(50), " ", r.IntN(100))
		}
		if r.IntN(10) == 0 {
			line = fmt.Sprint("TS.DEL KEY ", now-20, " ", now-10)
		}
		n.do(strings.ReplaceAll(line, "KEY", "all"))
		if n.do(strings.ReplaceAll(line, "KEY", "short")); now%130 == 0 {
			replica.waitInSync(n)
			replica.want("DEBUG RELOAD", "OK")
		}
	}
	for _, name := range names {
		want, _ := n.send("TS.RANGE", "all", "-", "+", "AGGREGATION", name, "200", "COUNT", "5")
		got, _ := n.send("TS.RANGE", name, "-", "+")
		if name == "count" { // the aggregator has the same name as the COUNT option
			want.Array = want.Array[:5]
		}
		for i, p := range want.Array {
			w, _ := strconv.ParseFloat(p.Array[1].Text(), 64)
			if g, _ := strconv.ParseFloat(got.Array[i].Array[1].Text(), 64); !(math.Abs(g-w) < 1e-9) {
				t.Errorf("%s, bucket %d: %v, want %v", name, i, g, w)
			}
		}
	}
	if info, _ := n.send("TS.INFO", "short"); info.Array[1].Int > 150 {
		t.Errorf("the source keeps %d samples", info.Array[1].Int)
	}
	if replica.waitInSync(n); replica.state() != n.state() {
		t.Error("the replica differs")
	}
}

// A compaction rule is deleted when its source or destination key is removed in any way.
func TestCompactionRuleIsDeletedWithKey(t *testing.T) {
	n := startServer(t, nil)
	for _, remove := range []string{"DEL KEY", "UNLINK KEY", "PEXPIREAT KEY 1", "MOVE KEY 1", "SET KEY x", "RENAME spare KEY", "COPY spare KEY REPLACE"} {
		for gone, left := range map[string]string{"src": "dst", "dst": "src"} {
			for _, line := range []string{"FLUSHALL", "TS.CREATE src", "TS.CREATE dst", "TS.CREATE spare",
				"TS.CREATERULE src dst AGGREGATION sum 10", "TS.ADD src 1 1", strings.ReplaceAll(remove, "KEY", gone)} {
				n.do(line)
			}
			if info := n.doFlat("TS.INFO " + left); strings.Contains(info, gone) {
				t.Errorf("%s of %s: %s", remove, gone, info)
			}
			n.do("DEL " + gone)
			n.want("TS.CREATE "+gone, "OK")
			n.want("TS.CREATERULE src dst AGGREGATION count 10", "OK")
			n.do("TS.MADD src 11 7 src 21 7")
			if got := n.doFlat("TS.RANGE dst - +"); got != "[[10 1]]" {
				t.Errorf("%s of %s: the new rule writes %s", remove, gone, got)
			}
		}
	}
}

func TestIncrementsAreIgnored(t *testing.T) {
	n := startServer(t, nil)
	n.want("TS.INCRBY k 1 TIMESTAMP 100 IGNORE 5 5 DUPLICATE_POLICY last", "100")
	n.want("TS.INCRBY k 1 TIMESTAMP 101", "100")
	n.want("TS.DECRBY k 6 TIMESTAMP 102", "102")
	n.wantPrefix("TS.RANGE k - +", "[[100 1] [102 -5]]")
}

func TestArrPopWithFormatIsReplicated(t *testing.T) {
	n, replica := startServer(t, nil), startServer(t, nil)
	replica.replicaOf(n)
	resp3 := n.newClient()
	for _, line := range []string{"HELLO 3", "JSON.SET j $ [1,2]", "JSON.ARRPOP j FORMAT EXPAND $"} {
		resp3.do(line)
	}
	replica.waitInSync(n)
	replica.want("JSON.GET j", "[1]")
}
