package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// withModules lets clients load modules.
func withModules(c *config.Config) {
	c.EnableModuleCommand, c.EnableDebugCommand = config.ActionYes, config.ActionYes
}

// example returns the path of an example module.
func example(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs("../module/examples/" + name + ".wasm")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// The example modules behave as documented.
func TestModuleExamples(t *testing.T) {
	n := startServer(t, withModules)
	for _, name := range []string{"limiter", "delif", "roaring"} {
		n.want("MODULE LOAD "+example(t, name)+" some argument", "OK")
	}
	for _, step := range [][2]string{
		{"LIMITER.HIT user 2 1000000000", "[1 1 0]"},
		{"LIMITER.HIT user 2 1000000000", "[1 0 0]"},
		{"TYPE user", "vdlimiter"},
		{"LIMITER.HIT user x 1000", "ERR limit and window must be numbers up to 1000000000"},
		{"LIMITER.HIT user", "ERR wrong number of arguments for 'limiter.hit' command"},
		{"SET lock me", "OK"},
		{"LIMITER.HIT lock 2 1000", "WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"KEY.DELIF lock you", "0"},
		{"KEY.DELIF lock me", "1"},
		{"KEY.DELIF lock me", "0"},
		{"KEY.DELIF user me", "WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"ROARING.ADD set 1 7 70000 7 4294967295", "4"},
		{"ROARING.HAS set 70000", "1"},
		{"ROARING.HAS set 70001", "0"},
		{"ROARING.DEL set 1 2", "1"},
		{"ROARING.COUNT set", "3"},
		{"ROARING.ADD set 4294967296", "ERR a number must be from 0 to 4294967295"},
		{"COMMAND GETKEYS ROARING.ADD set 1", "[set]"},
		{"MODULE UNLOAD roaring", "OK"},
		{"TYPE set", "vdroaring"},
		{"MODULE UNLOAD roaring", "ERR Error unloading module: no such module with that name"},
	} {
		if got := n.doFlat(step[0]); got != step[1] {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
	if got := n.do("ROARING.HAS set 7"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("unloaded command returned %s", got)
	}
	if got := n.doFlat("LIMITER.HIT user 2 1000000000"); !strings.HasPrefix(got, "[0 0 ") {
		t.Errorf("LIMITER.HIT over the limit = %s", got)
	}
	if got := n.do("PTTL user"); len(got) < 9 {
		t.Errorf("the limiter's key expires in %s ms", got)
	}
}

// doFlat is like do, but also formats array replies.
func (n *testServer) doFlat(line string) string {
	n.t.Helper()
	var args []any
	for _, w := range strings.Fields(line) {
		args = append(args, w)
	}
	v, err := n.c.Do(n.t.Context(), args...)
	if err != nil {
		return err.Error()
	}
	return flat(v)
}

// A roaring container converts between array and bitmap form at around 4096 values.
func TestRoaringExampleIsASet(t *testing.T) {
	n := startServer(t, withModules)
	n.want("MODULE LOAD "+example(t, "roaring"), "OK")
	dense := "ROARING.ADD dense"
	for i := range 4096 { // at this size an array is as large as a bitmap
		dense += fmt.Sprint(" ", i)
	}
	n.want(dense, "4096")
	n.want("ROARING.COUNT dense", "4096")
	n.want("DEL dense", "1")
	line := func(command string, from, to int) string {
		var b strings.Builder
		b.WriteString(command + " set")
		for i := from; i < to; i++ {
			fmt.Fprint(&b, " ", i*3)
		}
		return b.String()
	}
	for i := 0; i < 6000; i += 1000 {
		n.want(line("ROARING.ADD", i, i+1000), "1000")
	}
	n.want(line("ROARING.ADD", 3500, 4500), "0")
	n.want("ROARING.COUNT set", "6000")
	for i := 0; i < 5000; i += 1000 {
		n.want(line("ROARING.DEL", i, i+1000), "1000")
	}
	n.want("ROARING.COUNT set", "1000")
	n.want("ROARING.HAS set 15000", "1")
	n.want("ROARING.HAS set 14997", "0")
}

// Module code and values are replicated, and survive RDB and AOF reloads.
func TestModulesReplicateAndPersist(t *testing.T) {
	master, early, late := startServer(t, func(c *config.Config) { withModules(c); c.AppendOnly = true }), startServer(t, withModules), startServer(t, withModules)
	early.replicaOf(master)
	master.want("MODULE LOAD "+example(t, "roaring"), "OK")
	master.want("ROARING.ADD set 1 2 3 400000", "4")
	late.want("MODULE LOAD "+example(t, "delif"), "OK") // the master does not have this module
	late.replicaOf(master)
	master.want("ROARING.DEL set 3", "1")
	early.waitInSync(master)
	late.waitInSync(master)
	for _, n := range []*testServer{early, late} {
		n.want("ROARING.COUNT set", "3")
		n.want("MODULE LOAD "+example(t, "delif"), "READONLY You can't write against a read only replica.")
		if got := n.do("KEY.DELIF a b"); !strings.HasPrefix(got, "ERR unknown command") {
			t.Errorf("command of a module that the master lacks returned %s", got)
		}
		if got := n.do("DEBUG DIGEST"); got != master.do("DEBUG DIGEST") {
			t.Error("a replica differs")
		}
	}
	for _, line := range []string{"DEBUG RELOAD", "DEBUG LOADAOF", "BGREWRITEAOF", "DEBUG LOADAOF"} {
		master.do(line)
		eventually(t, "the file is rewritten", func() bool { return master.info("aof_rewrite_in_progress") == "0" })
		master.want("ROARING.COUNT set", "3")
	}
	master.want("MODULE UNLOAD roaring", "OK")
	early.waitInSync(master)
	if got := early.do("ROARING.COUNT set"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("command unloaded on the master returned %s", got)
	}
	early.want("TYPE set", "vdroaring")
}

// No acknowledged write is lost when a module is replaced and a failover happens under load.
func TestModuleFailsOverAndIsReplaced(t *testing.T) {
	master, replica := startServer(t, withModules), startServer(t, withModules)
	replica.replicaOf(master)
	path := example(t, "roaring")
	master.want("MODULE LOAD "+path, "OK")
	writer := master.newClient()
	started, last := make(chan bool), make(chan int)
	go func() {
		for n := 0; ; n++ {
			ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
			_, err := writer.c.Do(ctx, "ROARING.ADD", "k", fmt.Sprint(n))
			cancel()
			if err != nil {
				last <- n
				return
			}
			if n == 50 {
				close(started)
			}
		}
	}()
	<-started
	master.want("MODULE LOAD "+path+" another time", "OK")
	master.want("FAILOVER TIMEOUT 10000", "OK")
	acked := <-last
	master.waitInSync(replica)
	replica.want("ROARING.COUNT k", fmt.Sprint(acked))
	replica.want("ROARING.ADD k 4000000", "1")
	if !strings.Contains(replica.doFlat("MODULE LIST"), "[another time]") {
		t.Error("the new master has the old version of the module")
	}
}

// An invalid module is rejected with a reason and does not prevent startup.
func TestModulesThatCannotBeLoaded(t *testing.T) {
	dir := t.TempDir()
	native := filepath.Join(dir, "rejson.so")
	if err := os.WriteFile(native, []byte("\x7fELF JSON.SET\x00JSON.GET\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := startServer(t, func(c *config.Config) {
		withModules(c)
		c.LoadModules = []config.Module{{Path: filepath.Join(dir, "missing.wasm")}, {Path: example(t, "delif"), Args: []string{"x"}}}
	})
	n.want("KEY.DELIF a b", "0")
	for line, want := range map[string]string{
		"MODULE LOAD " + native:       "JSON.* (2)",
		"MODULE LOAD " + dir:          "is not a regular file",
		"MODULE LOAD /nowhere/x.wasm": "no such file",
		"MODULE RESTORE abc x":        "not a WebAssembly module, at byte 0",
		"MODULE LOADEX x CONFIG a b":  "ARGS a=b",
	} {
		if got := n.do(line); !strings.HasPrefix(got, "ERR Error loading the extension: ") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	closed := startServer(t, nil)
	if got := closed.do("MODULE LOAD x"); !strings.HasPrefix(got, "ERR MODULE command not allowed") {
		t.Errorf("without enable-module-command: %s", got)
	}
}
