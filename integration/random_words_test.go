package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The generator of TestRandomCommands knows what redis-server has. Here every command of ours, those
// of modules included, gets words that mean something to one of them: nothing ends the server, and a
// replica and a file have the same data afterwards.
func TestRandomWords(t *testing.T) {
	t.Parallel()
	seed := drawSeed(t)
	master := startVedette(t)
	replica := startVedette(t, "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
	eventually(t, func() error { return isReplica(replica) })
	p := dial(t, master)
	w := words{&generator{r: rand.New(rand.NewPCG(seed, 5))}, commandsOfWords(p)}
	for range *randomCommands {
		p.do(w.command()...)
	}
	if faults := p.info("stats", "contained_faults"); faults != "0" {
		t.Errorf("%s calls ended by a fault", faults)
	}
	digest := func(p *process) string { // again each time: keys expire meanwhile
		r, err := ask(p, "DEBUG", "DIGEST")
		return fmt.Sprint(r.text, err)
	}
	eventually(t, func() error {
		if want, got := digest(master), digest(replica); got != want {
			return fmt.Errorf("the replica has %s, its master %s", got, want)
		}
		return nil
	})
	eventually(t, func() error {
		want, reload, got := digest(master), p.do("DEBUG", "RELOAD").text, digest(master)
		if reload != "OK" || got != want {
			return fmt.Errorf("DEBUG RELOAD: %s, then %s, not %s", reload, got, want)
		}
		return nil
	})
}

// wordCommand is a row of COMMAND.
type wordCommand struct {
	name, family string
	arity, key   int
}

// commandsOfWords are all that leave the connection and the server as they are.
func commandsOfWords(p *peer) (all []wordCommand) {
	left := strings.Fields("acl auth bgrewriteaof bgsave client cluster config debug discard eval exec failover flushall flushdb function " +
		"hello latency migrate module monitor multi psync quit replconf replicaof reset save script select shutdown slaveof swapdb sync wait waitaof")
	for _, row := range p.do("COMMAND").elems {
		flags := row.elems[2].strings()
		if name := row.elems[0].text; !slices.Contains(left, name) && !slices.Contains(flags, "blocking") && !slices.Contains(flags, "pubsub") {
			family, _, ofModule := strings.Cut(name, ".")
			if !ofModule {
				family = "core"
			}
			arity, _ := strconv.Atoi(row.elems[1].text)
			key, _ := strconv.Atoi(row.elems[3].text)
			all = append(all, wordCommand{name, family, arity, key})
		}
	}
	return all
}

// words draws commands that some of their readers understand.
type words struct {
	*generator
	all []wordCommand
}

// begun are commands that make something for others to work on.
var begun = [][]string{
	{"FT.CREATE", "i", "PREFIX", "1", "ft", "SCHEMA", "t", "TEXT", "n", "NUMERIC", "g", "TAG"}, {"HSET", "ft0", "t", "hello world", "n", "5", "g", "a"},
	{"JSON.SET", "json0", "$", `{"a":[1,2,{"b":"c"}],"n":5}`}, {"VADD", "core0", "VALUES", "2", "1", "2", "e"}, {"TOPK.RESERVE", "topk0", "5"},
	{"CMS.INITBYDIM", "cms0", "10", "3"}, {"TDIGEST.CREATE", "tdigest0"}, {"TS.ADD", "ts0", "*", "1", "LABELS", "l", "v"}, {"TS.CREATE", "ts1"},
	{"TS.CREATERULE", "ts0", "ts1", "AGGREGATION", "avg", "10"},
}

// meaningful are words by family.
var meaningful = map[string][]string{
	"core": strings.Fields("EX NX XX COUNT WITHSCORES LIMIT MATCH GET BY ASC STORE + - * $ FIELDS VALUES ELE e FILTER .a>1 SETATTR REDUCE NOQUANT EF M"),
	"json": strings.Fields(`$ $..a . $.a $..* {"a":1} [1,2,{"a":"b"}] "x" null 1.5 $[0] $[?(@.a>0)] true INDENT FORMAT $.a.b`),
	"ts":   strings.Fields("- + * AGGREGATION avg twa LABELS l v FILTER l=v EMPTY COUNT GROUPBY REDUCE max RETENTION WITHLABELS ALIGN LATEST DUPLICATE_POLICY LAST"),
	"ft":   strings.Fields("i j SCHEMA t TEXT n NUMERIC g TAG * @t:hello SORTBY LIMIT LOAD @t GROUPBY REDUCE COUNT APPLY @n+1 AS x PREFIX DD FILTER ON HASH JSON"),
	"bf":   strings.Fields("ITEMS EXPANSION CAPACITY 0.01 NONSCALING ERROR"), "cf": {"ITEMS", "BUCKETSIZE"}, "cms": {"0.01", "WEIGHTS"},
	"topk": {"0.9", "WITHCOUNT"}, "tdigest": {"COMPRESSION", "OVERRIDE", "0.5"},
}

func (w words) command() []string {
	if w.oneIn(8) {
		return begun[w.r.IntN(len(begun))]
	}
	c := w.all[w.r.IntN(len(w.all))]
	n := max(c.arity, -c.arity)
	if c.arity < 0 && w.oneIn(2) {
		n += w.r.IntN(9)
	}
	args := []string{c.name}
	for i := 1; i < n; i++ {
		switch {
		case i == c.key || w.oneIn(8):
			args = append(args, c.family+strconv.Itoa(w.r.IntN(4)))
		case w.oneIn(2):
			args = append(args, w.pick(meaningful[c.family]...))
		case w.oneIn(2):
			args = append(args, strconv.Itoa(w.r.IntN(12)))
		default:
			args = append(args, w.value())
		}
	}
	return args
}
