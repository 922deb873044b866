package server

import (
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// Documents, sketches and time series are the same on a replica that came before the writes, on
// one that came in their middle, and after a start from either form of the files.
func TestModuleTypesEverywhere(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, early, late := ours(t, debug), ours(t, debug), ours(t, debug)
	early.follow(master)
	for i, name := range examplePages() {
		if i == 1 {
			late.follow(master)
		}
		master.playExamples(name)
	}
	early.inStep(master)
	late.inStep(master)
	want := master.do("DEBUG DIGEST")
	for key, kind := range map[string]string{"jsond": "ReJSON-RL", "sketchesb": "MBbloom--", "sketchesc": "MBbloomCF",
		"sketchesm": "CMSk-TYPE", "sketchest": "TopK-TYPE", "sketchesa": "TDIS-TYPE", "timeseriesa": "TSDB-TYPE", "vectorss": "vectorset", "suggestionss": "trietype0"} {
		master.want("TYPE "+key, kind)
	}
	if got := early.do("DEBUG DIGEST"); got != want {
		t.Error("the replica from the beginning differs")
	}
	if got := late.do("DEBUG DIGEST"); got != want {
		t.Error("the replica that came later differs")
	}
	master.do("DEBUG RELOAD")
	if got := master.do("DEBUG DIGEST"); got != want {
		t.Error("after DEBUG RELOAD the master differs")
	}
}

func examplePages() []string {
	return []string{"json", "sketches", "timeseries", "vectors", "suggestions"}
}

// playExamples sends the commands of a page of examples. Their keys begin with its name.
func (n *testServer) playExamples(name string) {
	text, err := os.ReadFile("command/testdata/examples/" + name + ".txt")
	if err != nil {
		n.t.Fatal(err)
	}
	for _, line := range strings.Split(string(text), "\n") {
		argv, _ := conf.SplitArgs(line)
		if len(argv) > 1 && !strings.ContainsAny(line[:1], "#=") {
			argv[1] = name + argv[1]
			args := make([]any, len(argv))
			for i := range argv {
				args[i] = argv[i]
			}
			_, _ = n.c.Do(n.t.Context(), args...) // errors do not matter
		}
	}
}

// Values of all types can be written as commands: so they go into an append-only file without RDB, and to
// the target of a move.
func TestModuleTypesAsCommands(t *testing.T) {
	n := ours(t, func(c *config.Config) {
		c.EnableDebugCommand, c.AppendOnly, c.AOFUseRDBPreamble = config.ActionYes, true, false
	})
	for _, name := range examplePages() {
		n.playExamples(name)
	}
	n.load(counters)
	n.want("COUNTER.HIT own a b a", "3")
	want, keys := n.do("DEBUG DIGEST"), n.do("DBSIZE")
	n.do("BGREWRITEAOF")
	eventually(t, "rewritten", func() bool { return n.info("aof_rewrite_in_progress") == "0" && n.info("aof_rewrites") != "0" })
	n.want("DEBUG LOADAOF", "OK")
	n.want("DBSIZE", keys)
	n.want("DEBUG DIGEST", want)
}

// A user may have the commands of one type only: each category has commands.
func TestModuleCategories(t *testing.T) {
	s := ours(t, func(*config.Config) {})
	s.want("ACL SETUSER documents on nopass ~* -@all +@json", "OK")
	s.want("ACL DRYRUN documents JSON.GET d", "OK")
	for _, category := range acl.Categories() {
		if names, err := s.c.Do(t.Context(), "ACL", "CAT", category); err != nil || len(names.Array) == 0 {
			t.Errorf("no commands in %s: %v", category, err)
		}
	}
}

// A place of a TOPK list that was free is so after loading, too: nothing is driven out of it.
func TestFreePlacesOfTopLists(t *testing.T) {
	n := ours(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	n.want("TOPK.RESERVE top 3", "OK")
	n.want("DEBUG RELOAD", "OK")
	if v, err := n.c.Do(t.Context(), "TOPK.ADD", "top", "a"); err != nil || !v.Array[0].Null {
		t.Errorf("TOPK.ADD = %+v, %v", v, err)
	}
}
