package server

import (
	_ "embed"
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// Module data types survive streaming replication, a full sync and an RDB reload.
func TestModuleTypesReplicateAndPersist(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, early, late := startServer(t, debug), startServer(t, debug), startServer(t, debug)
	early.replicaOf(master)
	for i, name := range examplePages() {
		if i == 1 {
			late.replicaOf(master)
		}
		master.runExamples(name)
	}
	early.waitInSync(master)
	late.waitInSync(master)
	want := master.do("DEBUG DIGEST")
	for key, kind := range map[string]string{"jsond": "ReJSON-RL", "sketchesb": "MBbloom--", "sketchesc": "MBbloomCF",
		"sketchesm": "CMSk-TYPE", "sketchest": "TopK-TYPE", "sketchesa": "TDIS-TYPE", "timeseriesa": "TSDB-TYPE", "vectorss": "vectorset", "suggestionss": "trietype0"} {
		master.want("TYPE "+key, kind)
	}
	if got := early.do("DEBUG DIGEST"); got != want {
		t.Error("the replica attached before the writes differs")
	}
	if got := late.do("DEBUG DIGEST"); got != want {
		t.Error("the replica attached during the writes differs")
	}
	master.do("DEBUG RELOAD")
	if got := master.do("DEBUG DIGEST"); got != want {
		t.Error("after DEBUG RELOAD the master differs")
	}
}

func examplePages() []string {
	return []string{"json", "sketches", "timeseries", "vectors", "suggestions"}
}

// runExamples runs the commands in an examples file, prefixing each key with name.
func (n *testServer) runExamples(name string) {
	text, err := os.ReadFile("command/testdata/examples/" + name + ".txt")
	if err != nil {
		n.t.Fatal(err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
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

// Every type can be serialized as commands, as needed for slot migration and for an AOF without an RDB
// preamble.
func TestModuleTypesAsCommands(t *testing.T) {
	n := startServer(t, func(c *config.Config) {
		c.EnableDebugCommand, c.AppendOnly, c.AOFUseRDBPreamble = config.ActionYes, true, false
	})
	for _, name := range examplePages() {
		n.runExamples(name)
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

// A user can be limited to one type's ACL category, and no category is empty.
func TestModuleCategories(t *testing.T) {
	s := startServer(t, func(*config.Config) {})
	s.want("ACL SETUSER documents on nopass ~* -@all +@json", "OK")
	s.want("ACL DRYRUN documents JSON.GET d", "OK")
	for _, category := range acl.Categories() {
		if names, err := s.c.Do(t.Context(), "ACL", "CAT", category); err != nil || len(names.Array) == 0 {
			t.Errorf("no commands in %s: %v", category, err)
		}
	}
}

// Empty TOPK slots stay empty after a reload, so adding an item expels nothing.
func TestTopKEmptySlotsSurviveReload(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	n.want("TOPK.RESERVE top 3", "OK")
	n.want("DEBUG RELOAD", "OK")
	if v, err := n.c.Do(t.Context(), "TOPK.ADD", "top", "a"); err != nil || !v.Array[0].Null {
		t.Errorf("TOPK.ADD = %+v, %v", v, err)
	}
}

// counters is a function library that defines custom commands and a custom type.
//
//go:embed extensions/testdata/counters.lua
var counters string

func (n *testServer) load(library string) {
	n.t.Helper()
	if v, err := n.c.Do(n.t.Context(), "FUNCTION", "LOAD", "REPLACE", library); err != nil {
		n.t.Fatalf("FUNCTION LOAD: %v %v", v, err)
	}
}
