package server

import (
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// shardedTest is a cluster of three masters with a password, and a single server with the same data.
type shardedTest struct {
	t      *testing.T
	nodes  []*testServer
	single *testServer
}

const slotsPerShard = 5462

func newShardedTest(t *testing.T, prepare func(i int, s *Server)) *shardedTest {
	s := &shardedTest{t: t, single: startServer(t, nil)}
	for i := range 3 {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		bus, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		busPort := bus.Addr().(*net.TCPAddr).Port
		n := serve(t, Options{Listeners: []net.Listener{ln}, Bus: []net.Listener{bus}}, new(net.Dialer).DialContext, func(c *config.Config) {
			c.ClusterEnabled, c.ClusterPort, c.Bind, c.RequirePass, c.MasterAuth = true, busPort, []string{"127.0.0.1"}, "secret", "secret"
		}, func(server *Server) {
			if prepare != nil {
				prepare(i, server)
			}
		})
		n.want("AUTH secret", "OK")
		eventually(t, "the node has started", func() bool { return n.do("PING") == "PONG" })
		n.want(fmt.Sprint("CLUSTER SET-CONFIG-EPOCH ", i+1), "OK")
		n.want(fmt.Sprint("CLUSTER ADDSLOTSRANGE ", i*slotsPerShard, " ", min((i+1)*slotsPerShard, slot.Count)-1), "OK")
		for _, other := range s.nodes {
			other.want(fmt.Sprint("CLUSTER MEET 127.0.0.1 ", ln.Addr().(*net.TCPAddr).Port, " ", busPort), "OK")
		}
		s.nodes = append(s.nodes, n)
	}
	for _, n := range s.nodes {
		eventually(t, "the cluster is up", func() bool { return strings.Contains(n.do("CLUSTER INFO"), "cluster_state:ok") })
	}
	return s
}

// write sends a command with a key to its shard and to the single server.
func (s *shardedTest) write(argv ...string) {
	s.t.Helper()
	for _, n := range []*testServer{s.single, s.nodes[slot.Of([]byte(argv[1]))/slotsPerShard]} {
		if v, ok := n.send(argv...); !ok {
			s.t.Fatalf("%q: %s", argv, v.Text())
		}
	}
}

func vectorOf(x, y float32) string {
	le := binary.LittleEndian
	return string(le.AppendUint32(le.AppendUint32(nil, math.Float32bits(x)), math.Float32bits(y)))
}

// fill creates an index through one node, 60 documents, and 9 series.
func (s *shardedTest) fill() {
	s.checkSameReply(s.nodes[1], "FT.CREATE i PREFIX 1 doc: SCHEMA t TEXT g TAG n NUMERIC s TEXT SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
	for i := range 60 {
		s.write("HSET", fmt.Sprint("doc:", i), "t", fmt.Sprint("hello word", i), "g", fmt.Sprint("g", i%7), "n", fmt.Sprint(i*37%61),
			"s", fmt.Sprint("s", i*11%61), "v", vectorOf(float32(i), 1))
	}
	for i := range 9 {
		key := fmt.Sprint("ts:", i)
		s.write("TS.ADD", key, fmt.Sprint(i%4), fmt.Sprint(float64(i)/10), "LABELS", "a", "1", "b", fmt.Sprint(i%2))
		s.write("TS.ADD", key, "10", fmt.Sprint(i))
	}
}

// formatTyped formats a reply including its RESP types.
func formatTyped(v resp.Value) string {
	text := fmt.Sprintf("%c%s", v.Kind, v.Str)
	for _, e := range v.Array {
		text += "(" + formatTyped(e) + ")"
	}
	return text
}

func queryArgs(line string) []string {
	argv := strings.Fields(line)
	for i := range argv {
		argv[i] = strings.ReplaceAll(strings.ReplaceAll(argv[i], "~", " "), "BLOB", vectorOf(20.3, 1))
	}
	return argv
}

// checkSameReply checks that a node and the single server give the same reply. In line, ~ stands for a
// space within an argument.
func (s *shardedTest) checkSameReply(n *testServer, line string) {
	s.t.Helper()
	want, _ := s.single.send(queryArgs(line)...)
	got, _ := n.send(queryArgs(line)...)
	for _, v := range []*resp.Value{&want, &got} {
		if at := slices.IndexFunc(v.Array, func(e resp.Value) bool { return e.Text() == "execution_time" }); at >= 0 {
			v.Array = v.Array[:at]
		}
		if strings.HasPrefix(line, "FT.PROFILE") && strings.Contains(flat(*v), "Total profile time") {
			v.Array = v.Array[:len(v.Array)-1]
		}
	}
	if formatTyped(got) != formatTyped(want) {
		s.t.Errorf("%s:\n got %.600q\nwant %.600q", line, formatTyped(got), formatTyped(want))
	}
}

func shardedQueries() []string {
	const knn, params = "*=>[KNN~7~@v~$q~AS~d]", " PARAMS 2 q BLOB DIALECT 2"
	return []string{
		"FT.SEARCH i * LIMIT 0 0", "FT.SEARCH i hello SORTBY n", "FT.SEARCH i * SORTBY n DESC LIMIT 55 10 NOCONTENT WITHSORTKEYS",
		"FT.SEARCH i @g:{g1|g2} SORTBY s LIMIT 3 5 RETURN 1 s", "FT.SEARCH i word7 NOCONTENT", "FT.SEARCH i nothing",
		"FT.SEARCH i " + knn + " RETURN 1 d" + params, "FT.SEARCH i " + knn + " SORTBY n LIMIT 1 3 RETURN 2 d n" + params,
		"FT.SEARCH i " + knn + " SORTBY d DESC LIMIT 0 2 NOCONTENT" + params, "FT.SEARCH none *", "FT.SEARCH i * LIMIT x",
		"FT.AGGREGATE i * GROUPBY 1 @g REDUCE COUNT 0 AS c REDUCE AVG 1 @n REDUCE QUANTILE 2 @n 0.5 REDUCE COUNT_DISTINCT 1 @s SORTBY 2 @g ASC",
		"FT.AGGREGATE i * LOAD 2 @n @__key APPLY @n*2 AS m FILTER @m>20 SORTBY 2 @m DESC LIMIT 2 4",
		"FT.AGGREGATE i * LOAD * SORTBY 2 @n ASC MAX 3", "FT.AGGREGATE i * LIMIT 5 20 GROUPBY 0 REDUCE COUNT 0",
		"FT.AGGREGATE i " + knn + " LOAD 1 @n FILTER @n>9 SORTBY 2 @d ASC" + params,
		"FT.HYBRID i SEARCH word3 VSIM @v $q KNN 2 K 4 COMBINE RRF 2 CONSTANT 10 LOAD 2 @n @__key SORTBY 2 @n ASC PARAMS 2 q BLOB",
		"FT.PROFILE i SEARCH QUERY hello SORTBY n NOCONTENT", "FT.PROFILE i AGGREGATE QUERY * GROUPBY 0 REDUCE COUNT 0",
		"FT.AGGREGATE i * APPLY @n+1 AS n SORTBY 2 @n ASC", "FT.AGGREGATE i * GROUPBY 1 @g REDUCE FIRST_VALUE 4 @s BY @n DESC SORTBY 2 @g ASC",
		"FT.SEARCH i @v:[VECTOR_RANGE~9~$q]=>{$yield_distance_as:d} SORTBY d LIMIT 1 3 RETURN 1 d" + params,
		"FT.TAGVALS i g", "FT.SPELLCHECK i word7", "TS.QUERYINDEX a=1", "TS.QUERYLABELS VALUES b", "TS.MGET WITHLABELS FILTER b=1",
		"TS.MRANGE - + FILTER a=1", "TS.MREVRANGE - + COUNT 2 WITHLABELS FILTER a=1 GROUPBY b REDUCE avg",
		"TS.MRANGE - + AGGREGATION sum 2 EMPTY FILTER a=1 GROUPBY a REDUCE std.p", "TS.MRANGE - + FILTER a=2 GROUPBY a REDUCE sum",
	}
}

// A cluster gives the same replies as a single server that has all the data.
func TestFanout(t *testing.T) {
	s := newShardedTest(t, nil)
	s.fill()
	for _, protocol := range []string{"3", "2"} {
		for _, n := range append(s.nodes, s.single) {
			n.do("HELLO " + protocol)
		}
		for i, line := range shardedQueries() {
			s.checkSameReply(s.nodes[i%3], line)
		}
		if info, _ := s.nodes[0].send("FT.INFO", "i"); !strings.Contains(flat(info), "num_docs 60 ") {
			t.Errorf("FT.INFO: %s", flat(info))
		}
		s.nodes[0].wantPrefix("FT.SPELLCHECK i hallo", map[string]string{"2": "[[TERM hallo [[1 hello]]]]", "3": "[results [hallo [[hello 1]]]]"}[protocol])
	}
	t.Run("cursor", func(t *testing.T) {
		v, _ := s.nodes[0].send(queryArgs("FT.AGGREGATE i * LOAD 1 @n WITHCURSOR COUNT 25")...)
		rows := len(v.Array[0].Array) - 1
		for v.Array[1].Int != 0 {
			v, _ = s.nodes[0].send("FT.CURSOR", "READ", "i", v.Array[1].Text())
			rows += len(v.Array[0].Array) - 1
		}
		if rows != 60 {
			t.Errorf("%d rows", rows)
		}
	})
	s.definitions()
	s.permissions()
	s.migration()
	s.failures()
}

func (s *shardedTest) local(i int) *testServer {
	n := s.nodes[i].newClient()
	n.want("AUTH secret", "OK")
	n.want("CLUSTER FANOUT LOCAL", "OK")
	return n
}

func (s *shardedTest) definitions() {
	local := s.local(2)
	for _, line := range []string{"FT.CREATE j PREFIX 1 j: SCHEMA t TEXT", "FT.CREATE j SCHEMA other TAG", "FT.ALTER j SCHEMA ADD n NUMERIC",
		"FT.ALIASADD a j", "FT.SYNUPDATE j g x y", "FT.DICTADD d x y", "FT.DICTDEL d x", "FT.ALIASDEL a", "FT.DROPINDEX j"} {
		for _, n := range s.nodes[:2] { // the second time nothing changes
			s.checkSameReply(n, line)
		}
		for _, query := range []string{"FT._LIST", "FT.EXPLAIN a @n:[1~2]", "FT.SYNDUMP j", "FT.DICTDUMP d"} {
			s.checkSameReply(local, query)
		}
	}
	// If only one shard has an index, repeating FT.CREATE creates it on the others.
	s.local(0).want("FT.CREATE half PREFIX 1 h: SCHEMA t TEXT", "OK")
	s.nodes[0].wantPrefix("FT.SEARCH half *", "half: no such index")
	s.nodes[0].want("FT.CREATE half PREFIX 1 h: SCHEMA t TEXT", "OK")
	s.nodes[0].wantPrefix("FT.SEARCH half *", "[0]")
}

func (s *shardedTest) permissions() {
	for _, n := range s.nodes[:2] {
		n.want("ACL SETUSER app on >pw ~* +@all", "OK")
	}
	app := s.nodes[0].newClient()
	app.want("AUTH app pw", "OK")
	for _, rules := range []string{"", "on ~other:* +@all", "allkeys -@search -@timeseries"} {
		if rules != "" {
			s.nodes[2].want("ACL SETUSER app "+rules, "OK")
		}
		app.wantPrefix("FT.SEARCH i *", "NOPERM")
		app.wantPrefix("TS.QUERYINDEX a=1", "NOPERM")
	}
	s.nodes[2].want("ACL SETUSER app +@all", "OK")
	s.checkSameReply(app, "FT.SEARCH i * LIMIT 0 0")
	// Naming another user adds no permissions.
	s.nodes[0].want("ACL SETUSER app resetkeys", "OK")
	app.want("CLUSTER FANOUT LOCAL", "OK")
	app.send("CLUSTER", "FANOUT", "BEGIN", "default", "")
	app.wantPrefix("FT.SEARCH i *", "NOPERM")
}

// migration runs queries during an atomic slot migration, and then with a slot in the MIGRATING state.
func (s *shardedTest) migration() {
	from, to := s.nodes[0], s.nodes[1]
	from.want("CLUSTER MIGRATESLOTS SLOTSRANGE 0 3000 NODE "+to.do("CLUSTER MYID"), "OK")
	eventually(s.t, "the slots have moved", func() bool {
		for line, want := range map[string]string{"FT.SEARCH i * LIMIT 0 0": "[60]", "FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0 AS n": "[1 [n 60]]",
			"TS.MRANGE 10 10 FILTER a=1 GROUPBY a REDUCE count": "[[a=1  [[10 9]]]]"} {
			if got := s.nodes[2].doFlat(line); got != want && !strings.HasPrefix(got, "TRYAGAIN") {
				s.t.Fatalf("%s: %s", line, got)
			}
		}
		return strings.Contains(s.nodes[2].do("CLUSTER NODES"), " 3001-5461")
	})
	s.checkSameReply(from, "FT.SEARCH i * SORTBY n LIMIT 0 100 NOCONTENT")
	from.want("CLUSTER SETSLOT 4000 MIGRATING "+to.do("CLUSTER MYID"), "OK")
	to.wantPrefix("FT.SEARCH i *", "TRYAGAIN")
	from.want("CLUSTER SETSLOT 4000 STABLE", "OK")
}

func (s *shardedTest) failures() {
	n := s.nodes[0]
	n.wantPrefix("EVAL return(redis.call('TS.QUERYINDEX','a=1')) 0", "ERR TS.QUERYINDEX involves all shards")
	s.nodes[2].do("CLIENT KILL TYPE normal") // idle connections are replaced
	s.checkSameReply(n, "FT.SEARCH i * LIMIT 0 0")
	s.nodes[2].want("CONFIG SET maxclients 1", "OK")
	s.nodes[2].do("CLIENT KILL TYPE normal")
	for _, line := range []string{"FT.SEARCH i *", "TS.MGET FILTER a=1", "FT.CREATE new SCHEMA t TEXT"} {
		if v, ok := n.send(queryArgs(line)...); ok {
			s.t.Errorf("%s succeeds without a shard: %s", line, flat(v))
		}
	}
	n.wantPrefix("FT._LIST", "[half i]")
	n.want("CONFIG SET cluster-fanout no", "OK")
	if got, want := n.doFlat("FT.SEARCH i * LIMIT 0 0"), s.local(0).doFlat("FT.SEARCH i * LIMIT 0 0"); got != want || got == "[60]" {
		s.t.Errorf("per node: %s, want %s", got, want)
	}
	n.want("CONFIG SET cluster-fanout yes", "OK")
	n.want("CLUSTER DELSLOTS 4000", "OK")
	n.wantPrefix("FT.SEARCH i *", "CLUSTERDOWN 1 hash slots are not served")
}

func TestFanoutToAnOlderNode(t *testing.T) {
	s := newShardedTest(t, func(i int, server *Server) {
		if i == 2 {
			server.table.Named([]byte("cluster|fanout")).Run = func(*command.Ctx) error {
				return resp.Errorf("ERR unknown subcommand 'FANOUT'. Try CLUSTER HELP.")
			}
		}
	})
	for _, line := range []string{"FT.CREATE i SCHEMA t TEXT", "TS.QUERYINDEX a=1"} {
		s.nodes[0].wantPrefix(line, "ERR Shard "+s.nodes[2].addr+" does not support cluster-wide commands")
	}
	if v, _ := s.nodes[0].send("FT._LIST"); len(v.Array) > 0 {
		t.Errorf("the index exists on some shards: %s", flat(v))
	}
}

// An import divides its commands by the slots that each shard had at its start.
func TestSlotsStayDuringAnImport(t *testing.T) {
	s := newShardedTest(t, nil)
	closed, otherID := s.nodes[0], s.nodes[1].do("CLUSTER MYID")
	closed.send("DATASET", "IMPORT", "", "a")
	migrate := "CLUSTER MIGRATESLOTS SLOTSRANGE 0 9 NODE " + otherID
	for _, line := range []string{migrate, "CLUSTER SETSLOT 10 MIGRATING " + otherID, "CLUSTER SETSLOT 11 NODE " + otherID,
		"CLUSTER SETSLOT 6000 IMPORTING " + otherID, "CLUSTER RECEIVESLOTS BEGIN " + otherID + " " + otherID + " 6001"} {
		if got := closed.do(line); !strings.Contains(got, "vedette migrate") {
			t.Errorf("%s: %s", line, got)
		}
	}
	closed.send("DATASET", "IMPORT", "a", "")
	closed.want(migrate, "OK")
}
