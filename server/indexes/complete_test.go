package indexes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const (
	schema        = "SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"
	buildingReply = "-LOADING The search index is being built"
	timeoutReply  = "-Timeout limit was reached"
)

// fill writes the documents x:1 to x:count. Only x:1 has the word "unique" and the vector AA.
func (n *server) fill(count int) {
	n.t.Helper()
	n.run(fmt.Sprintf(`EVAL "for i=1,%d do redis.call('HSET', 'x:'..i, 't', 'red shoe '..i, 'g', i%%2, 'n', i, 'm', i, 'v', 'ZZ') end" 0`, count),
		`HSET x:1 t "red unique" g only v AA`)
}

// atomically runs commands in a transaction, and returns the last reply.
func (n *server) atomically(lines ...string) string {
	n.t.Helper()
	n.run("MULTI")
	n.run(lines...)
	v, err := n.c.Do(n.t.Context(), "EXEC")
	if err != nil {
		n.t.Fatal(err)
	}
	last := v.Array[len(v.Array)-1]
	if err := last.Err(); err != nil {
		return "-" + err.Error()
	}
	return redistest.InOneLine(last)
}

// queryAfterBuild retries a query until it stops returning -LOADING, and returns the reply.
func (n *server) queryAfterBuild(query string) (got string) {
	n.t.Helper()
	redistest.Eventually(n.t, "the index is built", func() bool { got = n.do(query); return got != buildingReply })
	return got
}

// During an index build, every query type returns either the complete result or -LOADING.
func TestNoPartialResultsDuringBuild(t *testing.T) {
	n := start(t, "enable-debug-command yes", "search-timeout 0")
	n.fill(3000)
	n.run("FT.CREATE i " + schema)
	queries := []string{
		"FT.SEARCH i red LIMIT 0 0",
		`FT.SEARCH i "*=>[KNN 1 @v $v]" NOCONTENT PARAMS 2 v AA DIALECT 2`,
		"FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum",
		"FT.HYBRID i SEARCH unique VSIM @v $v LIMIT 0 1 PARAMS 2 v AA",
		"FT.TAGVALS i g",
		"FT.SPELLCHECK i shoa",
	}
	stripTiming := func(reply string) string { before, _, _ := strings.Cut(reply, `"execution_time"`); return before }
	for _, query := range queries {
		want := stripTiming(n.queryAfterBuild(query))
		for _, cause := range [][]string{{"DEBUG RELOAD"}, {"SWAPDB 0 1", "SWAPDB 0 1"}, {"FT.DROPINDEX i", "FT.CREATE i " + schema}} {
			if got := stripTiming(n.atomically(append(cause, query)...)); got != want && got != buildingReply {
				t.Errorf("%s in one transaction with %s: %s, want %s", query, cause, got, want)
			}
			if got := stripTiming(n.queryAfterBuild(query)); got != want {
				t.Errorf("%s after %s: %s, want %s", query, cause, got, want)
			}
		}
	}
}

// A rebuild marks the server as not ready, but FT.CREATE and FT.ALTER do not. INFO reports all builds
// to sentinels.
func TestBuildIsReported(t *testing.T) {
	n := start(t, "enable-debug-command yes")
	n.fill(10)
	for _, test := range []struct {
		cause   string
		unready bool
	}{{"FT.CREATE i " + schema, false}, {"DEBUG RELOAD", true}, {"FT.ALTER i SCHEMA ADD m NUMERIC", false}} {
		got := n.atomically(test.cause, "INFO replication")
		if !strings.Contains(got, "vedette_indexes_building:1") || strings.Contains(got, "not_ready:rebuilding search indexes") != test.unready {
			t.Errorf("after %s: %s", test.cause, got)
		}
		n.queryAfterBuild("FT.TAGVALS i g")
		if got := n.do("INFO replication"); strings.Contains(got, "building") {
			t.Errorf("after the build: %s", got)
		}
	}
}

// After FT.ALTER, only the queries that use a new field wait for it to be indexed.
func TestAlterKeepsTheIndex(t *testing.T) {
	n := start(t, "search-timeout 0")
	n.run("FT.CREATE i " + schema)
	n.fill(10000)
	n.queryAfterBuild("FT.TAGVALS i g")
	if got := n.atomically("FT.ALTER i SCHEMA ADD m NUMERIC", "FT.SEARCH i red LIMIT 0 0"); got != "[10000]" {
		t.Errorf("a query for an old field: %s", got)
	}
	for _, test := range [][3]string{
		{"PING", "FT.SEARCH i * LIMIT 0 0", "[10000]"},
		{"PING", `FT.SEARCH i "@m:[1 +inf]" LIMIT 0 0`, "[10000]"},
		{"FT.ALTER i SCHEMA ADD g AS h TEXT", "FT.SEARCH i only|1 LIMIT 0 0", "[5000]"},
		{"FT.ALTER i SCHEMA ADD z TAG INDEXMISSING", "FT.SEARCH i ismissing(@z) LIMIT 0 0 DIALECT 2", "[10000]"},
	} {
		n.run(test[0])
		if got := n.queryAfterBuild(test[1]); got != test[2] {
			t.Errorf("%s after %s: %s, want %s", test[1], test[0], got, test[2])
		}
	}
}

// FT.DROPINDEX DD during a build deletes exactly the keys that the finished index would contain.
func TestDropDuringBuild(t *testing.T) {
	n := start(t)
	n.fill(3000)
	n.run("HSET x:invalid n text", "HSET x:filtered n -1", "SET x:string 1", "HSET y:1 n 1")
	n.atomically(`FT.CREATE i PREFIX 1 x: FILTER "@n != -1" `+schema, "HSET x:new n 1", "FT.DROPINDEX i DD")
	if got := n.do("DBSIZE") + " " + n.do("EXISTS x:invalid x:filtered x:string y:1"); got != "4 4" {
		t.Errorf("DBSIZE and count of expected surviving keys = %s, want 4 4", got)
	}
}

// A query that times out fails, unless the reply can carry a warning and ON_TIMEOUT allows partial
// results.
func TestQueryTimeout(t *testing.T) {
	n := start(t)
	n.run("FT.CREATE i " + schema)
	n.fill(10000)
	n.queryAfterBuild("FT.SEARCH i * TIMEOUT 0")
	slow := `"` + strings.Repeat("%%%12345%%%|", 10) + `red"`
	for _, protocol := range []string{"2", "3"} {
		for _, policy := range []string{"return", "fail"} {
			n.run("HELLO "+protocol, "FT.CONFIG SET ON_TIMEOUT "+policy)
			for query, warns := range map[string]bool{
				"FT.SEARCH i " + slow:                                        protocol == "3",
				"FT.AGGREGATE i " + slow:                                     protocol == "3",
				"FT.AGGREGATE i " + slow + " WITHCURSOR":                     protocol == "3",
				`FT.SEARCH i "(` + slow[1:len(slow)-1] + `)=>[KNN 1 @v $v]"`: false,
				"FT.HYBRID i SEARCH " + slow + " VSIM @v $v":                 true,
			} {
				got := n.do(query + " PARAMS 2 v AA DIALECT 2 TIMEOUT 1")
				if !strings.Contains(got, timeoutReply[1:]) || (got != timeoutReply) != (warns && policy == "return") {
					t.Errorf("RESP%s, %s, %.14s...%s: %.200s", protocol, policy, query, query[len(query)-14:], got)
				}
			}
		}
	}
	if got := n.do("FT.SEARCH i 12* NOCONTENT") + n.do("FT.SEARCH i *12* NOCONTENT TIMEOUT 0"); strings.Count(got, "Max prefix expansions") != 1 {
		t.Errorf("want one warning, as only the second pattern expands to over 200 terms: %s", got)
	}
}

// A cursor returns every document exactly once, even if all are updated between reads.
func TestUpdatesDuringQuery(t *testing.T) {
	n := start(t, "search-timeout 0")
	n.run("FT.CREATE i " + schema)
	n.fill(300)
	seen := map[string]int{}
	v, err := n.c.Do(t.Context(), "FT.AGGREGATE", "i", "red", "LOAD", 1, "@__key", "WITHCURSOR", "COUNT", 70)
	for ; err == nil; v, err = n.c.Do(t.Context(), "FT.CURSOR", "READ", "i", v.Array[1].Int) {
		for _, row := range v.Array[0].Array[1:] {
			seen[lastOf(row).Text()]++
		}
		if v.Array[1].Int == 0 {
			break
		}
		n.fill(300)
		if got := n.do("FT.SEARCH i * LIMIT 0 0"); got != "[300]" {
			t.Fatalf("a new query returned %s, want [300]", got)
		}
	}
	for i := 1; i <= 300; i++ {
		if key := fmt.Sprint("x:", i); seen[key] != 1 {
			t.Fatalf("%s was returned %d times: %v", key, seen[key], err)
		}
	}
}

func lastOf(v resp.Value) resp.Value { return v.Array[len(v.Array)-1] }
