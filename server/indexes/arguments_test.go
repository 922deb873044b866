package indexes_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/indexes"
)

// fixture creates the index and the documents that the examples refer to.
var fixture = []string{
	"FLUSHALL",
	"FT.CREATE i PREFIX 1 x: SCHEMA t TEXT INDEXEMPTY g TAG INDEXMISSING INDEXEMPTY n NUMERIC p GEO s GEOSHAPE FLAT " +
		"v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
	`HSET x:1 t "red running shoes" g a,b n 1 p 1,2 s "POINT (1 1)" v AB`,
	`HSET x:2 t "blue shoe" g b n 2.5 v AC`,
	`HSET x:3 t ""`,
	"FT.ALIASADD alias i",
	"FT.DICTADD d shoo",
	"FT.SUGADD sug shoe 1",
}

// examples has valid calls of every command. Together they use every option.
var examples = []string{
	`FT.CREATE j ON HASH PREFIX 1 x: FILTER @n>0 LANGUAGE german LANGUAGE_FIELD g SCORE 1 SCORE_FIELD n PAYLOAD_FIELD t TEMPORARY 100 ` +
		`STOPWORDS 1 a SCHEMA t AS u TEXT WEIGHT 2 SORTABLE g TAG SEPARATOR , v VECTOR HNSW 10 TYPE INT8 DIM 2 DISTANCE_METRIC COSINE M 2 EF_CONSTRUCTION 4`,
	"FT._CREATEIFNX j ON JSON SCHEMA $.t TEXT",
	"FT.ALTER i SKIPINITIALSCAN SCHEMA ADD t AS u TAG", "FT._ALTERIFNX i SCHEMA ADD m NUMERIC",
	"FT.DROPINDEX i DD", "FT._DROPINDEXIFX i DD", "FT.DROP i KEEPDOCS", "FT._DROPIFX i",
	"FT.ALIASADD b i", "FT._ALIASADDIFNX b i", "FT.ALIASUPDATE alias i", "FT.ALIASDEL alias", "FT._ALIASDELIFX alias", "FT.ALIASLIST i",
	"FT._LIST", "FT.INFO i", "FT.TAGVALS i g", "FT.CONFIG GET TIMEOUT", "FT.CURSOR READ i 1 COUNT 1",
	"FT.SYNUPDATE i group SKIPINITIALSCAN red blue", "FT.SYNDUMP i", "FT.DICTADD d a", "FT.DICTDEL d shoo", "FT.DICTDUMP d",
	"FT.SUGGET sug sh FUZZY WITHSCORES WITHPAYLOADS MAX 2",
	"FT.SPELLCHECK i shoa DISTANCE 2 TERMS INCLUDE d TERMS EXCLUDE d DIALECT 2",
	"FT.EXPLAIN i red DIALECT 2", "FT.EXPLAINCLI i red",
	"FT.SEARCH i shoe WITHSCORES WITHPAYLOADS WITHSORTKEYS EXPLAINSCORE FILTER n 0 5 GEOFILTER p 1 2 5 km INKEYS 1 x:1 INFIELDS 1 t " +
		"RETURN 3 t AS u SUMMARIZE FIELDS 1 t FRAGS 1 LEN 2 SEPARATOR . HIGHLIGHT TAGS a b SLOP 1 INORDER LANGUAGE english SCORER BM25 LIMIT 0 2",
	`FT.SEARCH i "shoe=>[KNN 2 @v $v AS d]" SORTBY d DESC PARAMS 2 v AB TIMEOUT 0 DIALECT 2`,
	`FT.AGGREGATE i shoe ADDSCORES LOAD 2 @t @n APPLY "substr(@t,1,2)" AS u FILTER @n>0 GROUPBY 1 @g REDUCE QUANTILE 2 @n 0.5 AS q ` +
		"REDUCE RANDOM_SAMPLE 2 @n 1 REDUCE FIRST_VALUE 4 @t BY @n DESC REDUCE TOLIST 1 @u REDUCE COUNT 0 SORTBY 2 @q DESC MAX 2 LIMIT 0 2",
	"FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1 MAXIDLE 1",
	"FT.HYBRID i SEARCH shoe SCORER BM25 YIELD_SCORE_AS a VSIM @v $v KNN 4 K 2 EF_RUNTIME 3 FILTER * COMBINE RRF 4 CONSTANT 1 WINDOW 2 " +
		"LOAD 1 @t LIMIT 0 2 PARAMS 2 v AB",
	"FT.HYBRID i SEARCH * VSIM @v $v RANGE 4 RADIUS 9 EPSILON 1 COMBINE LINEAR 4 ALPHA 1 BETA 1 PARAMS 2 v AB",
	"FT.PROFILE i SEARCH LIMITED QUERY red|blue NOCONTENT", "FT.PROFILE i AGGREGATE QUERY * LOAD 1 @t",
}

var edgeCaseArguments = []string{"", "0", "-1", "0.5", "1.5", "3", "nan", "inf", "2147483647", "9223372036854775807", "1e308", "@", "*", "\xff"}

func split(t *testing.T, line string) []string {
	t.Helper()
	argv, err := conf.SplitArgs(line)
	if err != nil {
		t.Fatal(err)
	}
	return argv
}

// mustNotPanic sends a command and fails the test if the server panics.
func (n *server) mustNotPanic(argv ...string) {
	n.t.Helper()
	args := make([]any, len(argv))
	for i, w := range argv {
		args[i] = w
	}
	if _, err := n.c.Do(n.t.Context(), args...); err != nil && strings.Contains(err.Error(), "internal error") {
		n.t.Errorf("%.300q: %v", argv, err)
	}
}

func (n *server) run(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		if got := n.do(line); strings.HasPrefix(got, "-") {
			n.t.Fatalf("%.200s: %s", line, got)
		}
	}
}

// No command panics when it is truncated, or when any argument is removed or replaced by an edge-case
// value.
func TestMalformedArgumentsDoNotPanic(t *testing.T) {
	for _, row := range new(indexes.Set).Commands() {
		if !slices.ContainsFunc(examples, func(e string) bool { return strings.HasPrefix(e+" ", row.Name+" ") }) {
			t.Errorf("%s has no example", row.Name)
		}
	}
	n := start(t)
	for _, example := range examples {
		argv := split(t, example)
		writes := strings.Contains(n.do("COMMAND INFO "+argv[0]), "write")
		n.run(fixture...)
		try := func(argv []string) {
			n.mustNotPanic(argv...)
			if writes && !strings.Contains(argv[0], "CREATE") {
				n.mustNotPanic("FT.SEARCH", "i", "*")
				n.run(fixture...)
			} else if writes {
				n.mustNotPanic("FT.SEARCH", "j", "*")
				n.mustNotPanic("FT.DROPINDEX", "j")
			}
		}
		for i := 1; i < len(argv); i++ {
			try(argv[:i])
			try(slices.Delete(slices.Clone(argv), i, i+1))
			for _, value := range edgeCaseArguments {
				changed := slices.Replace(slices.Clone(argv), i, i+1, value)
				try(changed)
				if i+2 < len(argv) {
					try(changed[:i+2])
				}
			}
		}
	}
}

// Queries and expressions built from random token sequences never cause a panic.
func TestGeneratedQueries(t *testing.T) {
	query := strings.Split(`red shoe the a | | ( ) - ~ * " ' % sho* *oe w'?e*' @t: @g:{ } @g:{a} @n:[0_3] @n>1 @p:[1_2_5_km] @z: @t|g: $v $e \ "" `+
		`@s:[WITHIN_$s] @v:[VECTOR_RANGE_9_$v] ismissing(@g) =>[KNN_1_@v_$v] =>{$slop:1} =>{$inorder:true} =>{$weight:nan} =>{$ef_runtime:-1}`, " ")
	expression := strings.Split(`@t @n @g 1 -1 1e308 nan '' '%s' ( ) ) , , + % ^ == && ! substr( split( format( timefmt( parsetime( geodistance( case( month(`, " ")
	options := [][]string{{"WITHSCORES"}, {"SORTBY", "n"}, {"SLOP", "0"}, {"HIGHLIGHT", "SUMMARIZE"}, {"INFIELDS", "0"}}
	random := rand.New(rand.NewPCG(1, 2))
	text := func(tokens []string) (s string) {
		for range 1 + random.IntN(5) {
			s += tokens[random.IntN(len(tokens))] + " "[random.IntN(2):]
		}
		return strings.NewReplacer("VECTOR_R", "VECTOR_R", "ef_", "ef_", "_", " ").Replace(s)
	}
	n := start(t)
	n.run(fixture...)
	cases := 2000
	if tier.Includes(t, tier.Full) {
		cases *= 40
	}
	for i := range cases {
		q, dialect := text(query), []string{"DIALECT", strconv.Itoa(1 + i%2)}
		params := slices.Concat(dialect, []string{"PARAMS", "6", "v", "AB", "e", "", "s", "POLYGON ((0 0, 0 2, 2 2, 2 0, 0 0))"})
		n.mustNotPanic(slices.Concat([]string{"FT.SEARCH", "i", q}, options[i%len(options)], params)...)
		n.mustNotPanic(slices.Concat([][]string{{"FT.EXPLAIN", "i", q}, {"FT.PROFILE", "i", "SEARCH", "QUERY", q},
			{"FT.AGGREGATE", "i", q, "ADDSCORES"}, {"FT.HYBRID", "i", "SEARCH", q, "VSIM", "@v", "$v", "FILTER", text(query)},
			{"FT.AGGREGATE", "i", "*", "APPLY", text(expression)}}[i/2%5], params)...)
		n.mustNotPanic(slices.Concat([]string{"FT.SPELLCHECK", "i", q}, dialect)...)
	}
}

// A very large document is either indexed or counted as an indexing failure, before and after a reload.
func TestOversizedDocuments(t *testing.T) {
	list := func(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	n := start(t, "enable-debug-command yes")
	for _, test := range []struct {
		field, value string
		indexed      int
	}{
		{"$.f[*] VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2", list("[1]", 8191), 1},
		{"$.f[*] VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2", list("[1]", 8192), 0},
		{"$.f VECTOR HNSW 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2", list("[1]", 20000), 0},
		{"$.f NUMERIC", list("1", 9000), 0},
		{"$.f GEO", list(`"1,2"`, 9000), 0},
		{"$.f GEOSHAPE", list(`"POINT (1 1)"`, 2), 0},
		{"$.f TEXT", list(`"word"`, 70000), 1},
		{"$.f TEXT", `"` + strings.Repeat("x", 70000) + `"`, 1},
		{"$.f TAG", `"` + strings.Repeat("x", 70000) + `"`, 1},
	} {
		n.run("FLUSHALL", "FT.CREATE i ON JSON SCHEMA "+test.field, `JSON.SET `+strings.Repeat("k", 70000)+` $ '{"f":`+test.value+`}'`)
		for range 2 {
			if got, want := n.do("FT.SEARCH i * LIMIT 0 0"), fmt.Sprintf("[%d]", test.indexed); got != want {
				t.Errorf("%s: %s, want %s", test.field, got, want)
			}
			if got := n.do("FT.INFO i"); !strings.Contains(got, fmt.Sprint(`"hash_indexing_failures" `, 1-test.indexed)) {
				t.Errorf("%s: %.900s", test.field, got)
			}
			n.run("DEBUG RELOAD")
		}
	}
}
