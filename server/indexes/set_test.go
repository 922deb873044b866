package indexes_test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/vedettetest"
)

// server is a server under test, with a connection for commands.
type server struct {
	t    *testing.T
	addr string
	c    *client.Conn
}

func start(t *testing.T, directives ...string) *server {
	t.Helper()
	return connect(t, vedettetest.Start(t, directives...).Addr())
}

func connect(t *testing.T, addr string) *server {
	t.Helper()
	c, err := client.Dial(t.Context(), "tcp", addr, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &server{t, addr, c}
}

// do runs a command and returns the reply formatted on one line.
func (n *server) do(line string) string {
	n.t.Helper()
	return redistest.Ask(n.t, n.c.Do, line)
}

var writeSearch = flag.Bool("write-search", false, "update the expected replies in the TestSearchScripts testdata")

// TestSearchScripts runs the scripts in testdata. Each command line is followed by its expected reply,
// prefixed with "=". An empty line deletes all keys and indexes.
func TestSearchScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) { runSearchScript(t, file) })
	}
}

// executionTimeRE matches the nondeterministic timing in a reply.
var executionTimeRE = regexp.MustCompile(`("execution_time") [^]}]+`)

func runSearchScript(t *testing.T, file string) {
	n := start(t)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	command, got := "", ""
	for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		switch {
		case line == "":
			n.do("FLUSHALL")
		case line[0] == '=':
			if want := strings.TrimSpace(line[1:]); got != want && !*writeSearch {
				t.Errorf("%s:%d: %s\n got  %s\n want %s", file, i+1, command, got, want)
			}
			continue
		case line[0] != '#':
			command, got = line, executionTimeRE.ReplaceAllString(strings.TrimSpace(n.do(line)), "$1 0")
			if !strings.HasPrefix(line, "HELLO") {
				line += "\n= " + got
			}
		}
		out = append(out, line)
	}
	if *writeSearch {
		if err := os.WriteFile(file, []byte(strings.Join(out, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// An index reflects every kind of key change: writes, renames, expiry, SWAPDB and reloads.
func TestIndexTracksKeyChanges(t *testing.T) {
	n := start(t, "enable-debug-command yes")
	expectResult := func(after, want string) {
		t.Helper()
		if got := n.do("FT.SEARCH i @t:{a} NOCONTENT"); got != want {
			t.Errorf("after %s: %s, want %s", after, got, want)
		}
	}
	n.do("HSET x:0 t a")
	n.do("FT.CREATE i PREFIX 1 x: SCHEMA t TAG n NUMERIC")
	redistest.Eventually(t, "the initial scan finishes", func() bool { return strings.Contains(n.do("FT.INFO i"), `"indexing" 0`) })
	expectResult("FT.CREATE", `[1 "x:0"]`)
	for _, step := range [][2]string{
		{"DEL x:0", "[0]"},
		{"HSET x:1 t a,b n 1", `[1 "x:1"]`},
		{"HSET x:1 n no-number", "[0]"},
		{"HSET x:1 n 2", `[1 "x:1"]`},
		{"RENAME x:1 y:1", "[0]"},
		{"RENAME y:1 x:2", `[1 "x:2"]`},
		{"COPY x:2 x:3", `[2 "x:2" "x:3"]`},
		{"SET x:2 1", `[1 "x:3"]`},
		{"HDEL x:3 t n", "[0]"},
		{"HSET x:4 t a", `[1 "x:4"]`},
		{"PEXPIRE x:4 1", "[0]"},
		{"HSET x:5 t a z 1", `[1 "x:5"]`},
		{"HPEXPIRE x:5 1 FIELDS 1 t", "[0]"},
		{"EVAL \"redis.call('HSET', 'x:6', 't', 'a') redis.call('HSET', 'x:7', 't', 'a') redis.call('DEL', 'x:6')\" 0", `[1 "x:7"]`},
		{"SWAPDB 0 1", "[0]"},
		{"SWAPDB 0 1", `[1 "x:7"]`},
		{"DEBUG RELOAD", `[1 "x:7"]`},
		{"MOVE x:7 1", "[0]"},
	} {
		if got := n.do(step[0]); got[0] == '-' {
			t.Errorf("%s: %s", step[0], got)
		}
		if strings.Contains(step[0], "EXPIRE") || strings.Contains(step[0], "SWAP") || strings.Contains(step[0], "RELOAD") {
			redistest.Eventually(t, step[0], func() bool { return n.do("FT.SEARCH i @t:{a} NOCONTENT") == step[1] })
		}
		expectResult(step[0], step[1])
	}
	n.do("FLUSHALL")
	if got := n.do("FT._LIST"); got != "[]" {
		t.Errorf("FT._LIST after FLUSHALL = %s, want []", got)
	}
}

// The FT.CREATE FILTER selects the indexed documents and is re-evaluated on every update.
func TestIndexFilter(t *testing.T) {
	n := start(t)
	for _, step := range [][2]string{
		{`FT.CREATE bad FILTER "@a >" SCHEMA t TAG`, "-Syntax error at offset 4 near "},
		{`FT.CREATE h FILTER "@price > 10 && @__key != 'x:0'" SCHEMA t TAG p AS price NUMERIC`, "OK"},
		{`FT.CREATE j ON JSON FILTER "@state == 'open'" SCHEMA $.state AS state TAG`, "OK"},
		{"HSET x:0 t a p 11", "2"}, {"HSET x:1 t a p 11", "2"}, {"HSET x:2 t a p 9", "2"}, {"HSET x:3 t a", "1"},
		{"FT.SEARCH h * NOCONTENT", `[1 "x:1"]`},
		{"HINCRBY x:2 p 5", "14"}, {"HSET x:1 p 10", "0"},
		{"FT.SEARCH h * NOCONTENT", `[1 "x:2"]`},
		{`JSON.SET d:1 $ '{"state":"open"}'`, "OK"}, {`JSON.SET d:2 $ '{"state":"shut"}'`, "OK"},
		{"FT.SEARCH j * NOCONTENT", `[1 "d:1"]`},
		{`JSON.SET d:1 $.state '"shut"'`, "OK"},
		{"FT.SEARCH j * NOCONTENT", "[0]"},
	} {
		if got := n.do(step[0]); got != step[1] {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
}

// Searching an index requires read permission for all of its keys.
func TestSearchRequiresKeyPermissions(t *testing.T) {
	n := start(t)
	n.do("FT.CREATE i PREFIX 1 app:a: SCHEMA t TAG")
	for rule, ok := range map[string]bool{"~*": true, "~app:*": true, "~app:a:*": true, "%R~app:a:*": true, "~app:a:1*": false, "~app:b:*": false,
		"%W~*": false, "~*a:*": false, "": false} {
		n.do("ACL SETUSER u reset on nopass +@all " + rule)
		other := connect(t, n.addr)
		other.do("AUTH u x")
		if got := other.do("FT.SEARCH i *"); (got == "[0]") != ok {
			t.Errorf("ACL rule %q: unexpected reply %s", rule, got)
		}
	}
}

// A running query still gets a reply if its index is removed.
func TestIndexDroppedDuringQuery(t *testing.T) {
	n := start(t)
	other := connect(t, n.addr)
	for range 3 {
		n.do("FT.CREATE i SCHEMA t TEXT n NUMERIC")
		n.do(`EVAL "for i=1,20000 do redis.call('HSET', i, 't', 'red shoe ' .. i, 'n', i) end" 0`)
		done := make(chan string)
		go func() { done <- other.do("FT.SEARCH i red SORTBY t LIMIT 0 1 NOCONTENT") }()
		redistest.Eventually(t, "the server receives the query", func() bool { return strings.Contains(n.do("CLIENT LIST"), "cmd=ft.search") })
		n.do("FLUSHALL")
		<-done
	}
}

// A read-only user cannot delete documents by dropping their index, and changing an alias requires read
// access to its target.
func TestDropAndAliasPermissions(t *testing.T) {
	n := start(t)
	n.do("HSET x:1 t a")
	n.do("FT.CREATE i PREFIX 1 x: SCHEMA t TAG")
	n.do("FT.ALIASADD name i")
	n.do("ACL SETUSER reader on nopass +@all %R~x:*")
	n.do("ACL SETUSER stranger on nopass +@all ~y:*")
	n.do("FT.CREATE own PREFIX 1 y: SCHEMA t TAG")
	const refused = "-NOPERM User does not have the required permissions to query the index"
	for _, test := range [][3]string{
		{"reader", "FT.SEARCH i * NOCONTENT", `[1 "x:1"]`},
		{"reader", "FT.DROPINDEX i DD", refused},
		{"reader", "FT._DROPINDEXIFX i DD", refused},
		{"reader", "FT.DROP i", refused},
		{"stranger", "FT.DROPINDEX i", refused},
		{"stranger", "FT.ALIASADD other i", refused},
		{"stranger", "FT.ALIASUPDATE name own", refused},
		{"stranger", "FT.ALIASDEL name", refused},
		{"stranger", "FT.ALIASADD other own", "OK"},
		{"reader", "FT.ALIASDEL name", "OK"},
		{"default", "FT.SEARCH i * NOCONTENT", `[1 "x:1"]`},
	} {
		n.do("AUTH " + test[0] + " x")
		if got := n.do(test[1]); got != test[2] {
			t.Errorf("user %s: %s returned %s, want %s", test[0], test[1], got, test[2])
		}
	}
}

// FT.PROFILE returns the query results and a call count for each query node.
func TestProfiles(t *testing.T) {
	n := start(t)
	n.do("FT.CREATE i SCHEMA t TEXT n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2")
	n.do("HSET a t red n 1 v A")
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		n.do(hello)
		for command, want := range map[string][]string{
			`FT.PROFILE i SEARCH QUERY "red @n:[0 2]" NOCONTENT`:           {`"a"`, `"Total profile time"`, `"Parsing time"`, `"INTERSECT" "Counter" 2 "Size" 1 "Child iterators"`, `"Term" "red"`},
			`FT.PROFILE i SEARCH LIMITED QUERY "red|blue"`:                 {`"UNION" "Counter" 2 "Size" 1`},
			`FT.PROFILE i AGGREGATE QUERY * LOAD 1 @t`:                     {`"red"`, `"WILDCARD"`},
			`FT.PROFILE i HYBRID QUERY SEARCH red VSIM @v $v PARAMS 2 v A`: {`"__key" "a"`, `"Vector iterators profile"`, `"the 10 nearest"`},
		} {
			got := n.do(command)
			for _, part := range want {
				if !strings.Contains(got, part) {
					t.Errorf("%s, %s: reply %s does not contain %s", hello, command, got, part)
				}
			}
			if limited := strings.Contains(command, "LIMITED"); limited == strings.Contains(got, `"Term"`) && strings.Contains(command, "SEARCH") {
				t.Errorf("%s, %s: %s", hello, command, got)
			}
		}
	}
}

// Covers operations that span many time slices. FT.TAGVALS lists each tag once, and FT.DROPINDEX DD
// finishes after its client disconnects but keeps a key rewritten in the meantime.
func TestManyDocuments(t *testing.T) {
	const many = 50_000
	n := start(t)
	n.do("FT.CREATE i PREFIX 1 x: SCHEMA t TAG")
	n.do(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('HSET', 'x:' .. i, 't', i) end" 0`, many))
	n.do("FT.SEARCH i * LIMIT 0 0") // waits for indexing to finish
	tags, err := n.c.Do(t.Context(), "FT.TAGVALS", "i", "t")
	distinct := map[string]bool{}
	for _, tag := range tags.Array {
		distinct[tag.Text()] = true
	}
	if err != nil || len(tags.Array) != many || len(distinct) != many {
		t.Errorf("got %d tags, %d distinct: %v", len(tags.Array), len(distinct), err)
	}
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(conn, "FT.DROPINDEX i DD\r\n")
	conn.Close()
	redistest.Eventually(t, "the index is gone", func() bool { return n.do("FT._LIST") == "[]" })
	last := fmt.Sprint("x:", many)
	n.do("HSET " + last + " t new")
	redistest.Eventually(t, "the documents are gone", func() bool { return n.do("DBSIZE") == "1" })
	if got := n.do("HGET " + last + " t"); got != `"new"` {
		t.Errorf("value written after the drop = %s, want new", got)
	}
}
