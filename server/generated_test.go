package server

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

var generatedSeeds = flag.Int("generated.seeds", 1, "how many seeds TestGeneratedCommands runs")

// fixtures create a key of every type. The key is named after the group of its commands.
func fixtures() []string {
	return []string{
		"SET string 10", "RPUSH list a b 1", "SADD set a b 1", "ZADD sorted-set 1 a 2 b", "HSET hash a 1 b x",
		"XADD stream 1-1 a 1", "XGROUP CREATE stream a 0", "SETBIT bitmap 9 1", "PFADD hyperloglog a", "GEOADD geo 1 1 a 2 2 b",
		`JSON.SET json $ {"a":[1,2.5,"x",[3],{"a":true}],"b":"s","n":7,"t":false}`,
		"BF.RESERVE bf 0.01 1 EXPANSION 1", "CF.RESERVE cf 4", "CMS.INITBYDIM cms 5 2", "TOPK.RESERVE topk 2",
		"TDIGEST.CREATE tdigest COMPRESSION 1", "TDIGEST.ADD tdigest 1 2 3",
		"TS.CREATE timeseries RETENTION 1000 CHUNK_SIZE 48 DUPLICATE_POLICY last LABELS a 1", "TS.CREATE other LABELS a 1",
		"TS.CREATERULE timeseries other AGGREGATION twa 3", "TS.MADD timeseries 1 1 timeseries 5 2 timeseries 9 3",
		"VADD vector_set VALUES 2 1 2 a", "VADD vector_set VALUES 2 2 1 b", "FT.SUGADD suggestion a 1",
		"XADD stream 2 a 2", "XADD stream 3 a 3", "XADD stream 10 a 4", "XREADGROUP GROUP a b COUNT 3 STREAMS stream >",
		"ARRING array 3 a 1 2 b", "ARSET array 10 1",
	}
}

// Argument values. Ordinary values get a command through enough validation to reach an extreme one.
var (
	ordinaryValues = map[string][]string{
		"integer": {"1", "1", "2", "2", "3", "10", "0"},
		"double":  {"0.5", "1", "2", "0.01"},
		"string":  {"a", "b", "1", "2", "$", "$.a", "$..*", "$.b", `"x"`, "a=1", "-", "+", "sum", "twa", "EXPAND"},
	}
	extremeValues = []string{"", "0", "-1", "-0", "255", "32768", "65535", "1048576", "1073741824", "2147483648", "4294967296",
		"9007199254740993", "9223372036854775807", "9223372036854775806", "-9223372036854775808", "18446744073709551615",
		"0.9999999999999999", "5e-324", "1e-320", "1e-40", "3e38", "-3e38", "1.7e308", "-1.7e308", "inf", "-inf", "nan", "*", "\x00\xff",
		"$[-9223372036854775808:9223372036854775807:9223372036854775807]", "$..[?(@>1e308)]", "[[", "null", "{}", "[1e308]"}
)

// argument is an argument specification from COMMAND DOCS.
type argument struct {
	Name, Type, Token  string
	Optional, Multiple bool
	Arguments          []argument
}

// generator builds random commands from their argument specifications.
type generator struct {
	*rand.Rand
	group string
}

func (g *generator) pick(from []string) string { return from[g.IntN(len(from))] }

func (g *generator) args(all []argument) (argv []string) {
	for _, a := range all {
		n := 1
		if a.Optional && g.IntN(3) > 0 {
			continue
		} else if a.Multiple {
			n += g.IntN(2) * g.IntN(4)
		}
		if a.Token != "" {
			argv = append(argv, a.Token)
		}
		for range n {
			argv = append(argv, g.value(a)...)
		}
	}
	return argv
}

func (g *generator) value(a argument) []string {
	switch {
	case a.Type == "pure-token":
		return nil
	case a.Type == "block":
		return g.args(a.Arguments)
	case a.Type == "oneof":
		return g.args(a.Arguments[g.IntN(len(a.Arguments)):][:1])
	case a.Type == "key":
		return []string{g.pick([]string{g.group, g.group, g.group, "other", fmt.Sprint(g.group, g.IntN(8))})}
	case g.IntN(4) == 0:
		return []string{g.pick(extremeValues)}
	case ordinaryValues[a.Type] != nil:
		return []string{g.pick(ordinaryValues[a.Type])}
	}
	return []string{g.pick(ordinaryValues["string"])}
}

// mutate replaces or duplicates an argument, or truncates the command.
func (g *generator) mutate(argv []string) []string {
	argv, at := slices.Clone(argv), 1+g.IntN(len(argv)-1)
	switch g.IntN(8) {
	case 0:
		return argv[:at]
	case 1:
		return slices.Insert(argv, at, argv[at])
	}
	argv[at] = g.pick(extremeValues)
	return argv
}

// typeCommands are the commands of all data types that neither block nor set expiry times, by group.
func typeCommands() map[string][]frontend.Doc {
	groups := make(map[string][]frontend.Doc)
	for _, d := range frontend.RoleServer.Docs() {
		onKeys := slices.Contains(d.Flags, "WRITE") || slices.Contains(d.Flags, "READONLY")
		waits := slices.Contains(d.Flags, "BLOCKING") || strings.Contains(string(d.Arguments), `"BLOCK"`)
		// Commands such as SRANDMEMBER are excluded, because a negative count makes the reply
		// arbitrarily large.
		random := strings.Contains(d.Name, "RAND")
		expires := strings.Contains(string(d.Arguments), "seconds\"")
		if onKeys && !waits && !random && !expires && !slices.Contains([]string{"generic", "server", "scripting", "search"}, d.Group) {
			groups[d.Group] = append(groups[d.Group], d)
		}
	}
	return groups
}

func (n *testServer) send(argv ...string) (resp.Value, bool) {
	n.t.Helper()
	args := make([]any, len(argv))
	for i := range argv {
		args[i] = argv[i]
	}
	v, err := n.c.Do(n.t.Context(), args...)
	var refused *resp.Error
	if err != nil && (!errors.As(err, &refused) || strings.Contains(err.Error(), "internal error")) {
		n.t.Fatalf("%.100q: %v", argv, err)
	}
	return v, err == nil
}

// try sends a command. If that succeeds, its key must survive DUMP and RESTORE.
func (n *testServer) try(argv []string) {
	n.t.Helper()
	if _, ok := n.send(argv...); !ok || len(argv) < 2 {
		return
	}
	if size, _ := n.send("MEMORY", "USAGE", argv[1]); size.Int > 256<<10 {
		n.send("DEL", argv[1]) // it would slow down the test
	}
	dump, _ := n.send("DUMP", argv[1])
	if dump.Null {
		return
	}
	ttl := "0"
	if left, _ := n.send("PTTL", argv[1]); left.Int > 0 {
		ttl = "100000000" // the digest covers whether a key has a TTL, but not its value
	}
	_, restored := n.send("RESTORE", "restored", ttl, dump.Text(), "REPLACE")
	digests, _ := n.send("DEBUG", "DIGEST-VALUE", argv[1], "restored")
	if !restored || digests.Array[0].Text() != digests.Array[1].Text() {
		n.t.Errorf("after %.100q the key does not survive DUMP and RESTORE (accepted: %v)", argv, restored)
		n.send("DEL", argv[1])
	}
}

// state is the digest of the data, and the compaction rules, which the digest omits.
func (n *testServer) state() string {
	n.t.Helper()
	state := n.do("DEBUG DIGEST")
	keys, _ := n.send("SCAN", "0", "COUNT", "100000", "TYPE", "TSDB-TYPE")
	var rules []string
	for _, key := range keys.Array[1].Array {
		info, _ := n.send("TS.INFO", key.Text())
		rules = append(rules, key.Text()+flat(info.Array[21])+flat(info.Array[23]))
	}
	slices.Sort(rules)
	return fmt.Sprint(state, rules)
}

// Extreme and malformed arguments, generated from the command table and from the examples, cause no
// panic. Every state that they reach can be loaded, and is the same on a replica and in the AOF.
func TestGeneratedCommands(t *testing.T) {
	change := func(c *config.Config) {
		c.EnableDebugCommand, c.AppendOnly, c.MaxMemory, c.ProtoMaxBulkLen = config.ActionYes, true, 8<<20, 1<<20
	}
	master, replica := startServer(t, change), startServer(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	replica.replicaOf(master)
	resp3 := master.newClient()
	resp3.do("HELLO 3")
	compare := func(what string) {
		t.Helper()
		replica.waitInSync(master)
		if got, want := replica.state(), master.state(); got != want {
			t.Fatalf("%s: the replica has %s, the master %s", what, got, want)
		}
	}
	for seed := range uint64(*generatedSeeds) {
		for group, docs := range typeCommands() {
			g := generator{rand.New(rand.NewPCG(seed, uint64(len(docs)))), group}
			master.do("FLUSHALL")
			for _, line := range fixtures() {
				master.do(line)
			}
			for i := range 24 * len(docs) {
				d := docs[g.IntN(len(docs))]
				var args []argument
				_ = json.Unmarshal(d.Arguments, &args) // some commands have no arguments
				[]*testServer{master, resp3}[i%2].try(append(strings.Fields(d.Name), g.args(args)...))
			}
			compare(fmt.Sprint("seed ", seed, ", ", group))
		}
		for _, page := range append(examplePages(), "conditions", "streams", "arrays") {
			g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			for i, argv := range exampleCommands(t, page) {
				n := []*testServer{master, resp3}[(i+int(seed))%2]
				n.try(g.mutate(argv))
				n.send(argv...)
			}
			compare(fmt.Sprint("seed ", seed, ", examples of ", page))
		}
	}
	if got := master.info("contained_faults") + replica.info("slave_skipped_commands"); got != "00" {
		t.Errorf("contained_faults and slave_skipped_commands: %s", got)
	}
	want := master.state()
	for _, load := range []string{"DEBUG LOADAOF", "DEBUG RELOAD"} {
		if master.want(load, "OK"); master.state() != want {
			t.Errorf("%s changes the data", load)
		}
	}
}

// exampleCommands returns the non-blocking commands with arguments from an examples file.
func exampleCommands(t *testing.T, page string) (all [][]string) {
	text, err := os.ReadFile("command/testdata/examples/" + page + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		argv, _ := conf.SplitArgs(line)
		if len(argv) > 1 && !strings.ContainsAny(line[:1], "#=") && !slices.Contains(argv, "BLOCK") &&
			!slices.Contains([]string{"HELLO", "CONFIG", "EXPIRE", "PEXPIRE", "VRANDMEMBER"}, argv[0]) {
			all = append(all, argv)
		}
	}
	return all
}

// Generic commands work on a key of every type, and the fixtures have all types.
func TestGenericCommandsKnowEveryType(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	for _, line := range fixtures() {
		n.do(line)
	}
	n.load(counters)
	n.do("COUNTER.HIT own a")
	keys, _ := n.send("KEYS", "*")
	types := make(map[string]bool)
	for _, v := range keys.Array {
		key := v.Text()
		name, digest := n.do("TYPE "+key), n.doFlat("DEBUG DIGEST-VALUE "+key)
		types[name] = true
		for _, spelling := range []string{name, strings.ToLower(name), strings.ToUpper(name)} {
			if got := n.doFlat("SCAN 0 COUNT 1000 MATCH " + key + " TYPE " + spelling); got != "[0 ["+key+"]]" {
				t.Errorf("SCAN TYPE %s = %s", spelling, got)
			}
		}
		for _, line := range []string{"MEMORY USAGE %s", "OBJECT ENCODING %s", "OBJECT IDLETIME %s", "OBJECT REFCOUNT %s",
			"DEBUG OBJECT %s", "COPY %s copy", "EXPIRE copy 100", "RENAME copy renamed", "PERSIST renamed", "MOVE renamed 1"} {
			if v, ok := n.send(strings.Fields(strings.Replace(line, "%s", key, 1))...); !ok || v.Null || v.Text() == "unknown" {
				t.Errorf("%s fails for %s", line, name)
			}
		}
		n.do("SELECT 1")
		if n.doFlat("DEBUG DIGEST-VALUE renamed") != digest {
			t.Errorf("the copy of a %s differs", name)
		}
		n.want("UNLINK renamed", "1")
		n.do("SELECT 0")
	}
	for kind := keyspace.String; kind.String() != "none"; kind++ {
		if !types[kind.String()] && kind != keyspace.Own {
			t.Errorf("no fixture has the type %s", kind)
		}
	}
}
