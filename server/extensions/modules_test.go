package extensions_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// withModules lets clients load modules.
func withModules(c *config.Config) {
	c.EnableModuleCommand, c.EnableDebugCommand = config.ActionYes, config.ActionYes
}

// example returns the path of an example module.
func example(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs("../../module/examples/" + name + ".wasm")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// The example modules behave as documented.
func TestModuleExamples(t *testing.T) {
	n := servertest.Start(t, withModules)
	for _, name := range []string{"limiter", "delif", "roaring"} {
		n.Want("MODULE LOAD "+example(t, name)+" some argument", "OK")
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
		if got := n.Do(step[0]); got != step[1] {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
	if got := n.Do("ROARING.HAS set 7"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("unloaded command returned %s", got)
	}
	if got := n.Do("LIMITER.HIT user 2 1000000000"); !strings.HasPrefix(got, "[0 0 ") {
		t.Errorf("LIMITER.HIT over the limit = %s", got)
	}
	if got := n.Do("PTTL user"); len(got) < 9 {
		t.Errorf("the limiter's key expires in %s ms", got)
	}
}

// A roaring container converts between array and bitmap form at around 4096 values.
func TestRoaringExampleIsASet(t *testing.T) {
	n := servertest.Start(t, withModules)
	n.Want("MODULE LOAD "+example(t, "roaring"), "OK")
	dense := "ROARING.ADD dense"
	for i := range 4096 { // at this size an array is as large as a bitmap
		dense += fmt.Sprint(" ", i)
	}
	n.Want(dense, "4096")
	n.Want("ROARING.COUNT dense", "4096")
	n.Want("DEL dense", "1")
	line := func(command string, from, to int) string {
		var b strings.Builder
		b.WriteString(command + " set")
		for i := from; i < to; i++ {
			fmt.Fprint(&b, " ", i*3)
		}
		return b.String()
	}
	for i := 0; i < 6000; i += 1000 {
		n.Want(line("ROARING.ADD", i, i+1000), "1000")
	}
	n.Want(line("ROARING.ADD", 3500, 4500), "0")
	n.Want("ROARING.COUNT set", "6000")
	for i := 0; i < 5000; i += 1000 {
		n.Want(line("ROARING.DEL", i, i+1000), "1000")
	}
	n.Want("ROARING.COUNT set", "1000")
	n.Want("ROARING.HAS set 15000", "1")
	n.Want("ROARING.HAS set 14997", "0")
}

// Module code and values are replicated, and survive RDB and AOF reloads.
func TestModulesReplicateAndPersist(t *testing.T) {
	master, early, late := servertest.Start(t, func(c *config.Config) { withModules(c); c.AppendOnly = true }), servertest.Start(t, withModules), servertest.Start(t, withModules)
	early.ReplicaOf(master)
	master.Want("MODULE LOAD "+example(t, "roaring"), "OK")
	master.Want("ROARING.ADD set 1 2 3 400000", "4")
	late.Want("MODULE LOAD "+example(t, "delif"), "OK") // the master does not have this module
	late.ReplicaOf(master)
	master.Want("ROARING.DEL set 3", "1")
	early.WaitInSync(master)
	late.WaitInSync(master)
	for _, n := range []*servertest.Server{early, late} {
		n.Want("ROARING.COUNT set", "3")
		n.Want("MODULE LOAD "+example(t, "delif"), "READONLY You can't write against a read only replica.")
		if got := n.Do("KEY.DELIF a b"); !strings.HasPrefix(got, "ERR unknown command") {
			t.Errorf("command of a module that the master lacks returned %s", got)
		}
		if got := n.Do("DEBUG DIGEST"); got != master.Do("DEBUG DIGEST") {
			t.Error("a replica differs")
		}
	}
	for _, line := range []string{"DEBUG RELOAD", "DEBUG LOADAOF", "BGREWRITEAOF", "DEBUG LOADAOF"} {
		master.Do(line)
		redistest.Eventually(t, "the file is rewritten", func() bool { return master.Info("aof_rewrite_in_progress") == "0" })
		master.Want("ROARING.COUNT set", "3")
	}
	master.Want("MODULE UNLOAD roaring", "OK")
	early.WaitInSync(master)
	if got := early.Do("ROARING.COUNT set"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("command unloaded on the master returned %s", got)
	}
	early.Want("TYPE set", "vdroaring")
}

// No acknowledged write is lost when a module is replaced and a failover happens under load.
func TestModuleFailsOverAndIsReplaced(t *testing.T) {
	master, replica := servertest.Start(t, withModules), servertest.Start(t, withModules)
	replica.ReplicaOf(master)
	path := example(t, "roaring")
	master.Want("MODULE LOAD "+path, "OK")
	writer := master.NewClient()
	started, last := make(chan bool), make(chan int)
	go func() {
		for n := 0; ; n++ {
			ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
			_, err := writer.Conn.Do(ctx, "ROARING.ADD", "k", fmt.Sprint(n))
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
	master.Want("MODULE LOAD "+path+" another time", "OK")
	master.Want(fmt.Sprint("FAILOVER TIMEOUT ", hang.Timeout.Milliseconds()), "OK")
	acked := <-last
	master.WaitInSync(replica)
	replica.Want("ROARING.COUNT k", fmt.Sprint(acked))
	replica.Want("ROARING.ADD k 4000000", "1")
	if !strings.Contains(replica.Do("MODULE LIST"), "[another time]") {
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
	n := servertest.Start(t, func(c *config.Config) {
		withModules(c)
		c.LoadModules = []config.Module{{Path: filepath.Join(dir, "missing.wasm")}, {Path: example(t, "delif"), Args: []string{"x"}}}
	})
	n.Want("KEY.DELIF a b", "0")
	for line, want := range map[string]string{
		"MODULE LOAD " + native:       "JSON.* (2)",
		"MODULE LOAD " + dir:          "is not a regular file",
		"MODULE LOAD /nowhere/x.wasm": "no such file",
		"MODULE RESTORE abc x":        "not a WebAssembly module, at byte 0",
		"MODULE LOADEX x CONFIG a b":  "ARGS a=b",
	} {
		if got := n.Do(line); !strings.HasPrefix(got, "ERR Error loading the extension: ") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	closed := servertest.Start(t, nil)
	if got := closed.Do("MODULE LOAD x"); !strings.HasPrefix(got, "ERR MODULE command not allowed") {
		t.Errorf("without enable-module-command: %s", got)
	}
}

// badVersion writes the test module with a version from 1 to 9, and returns its path.
func badVersion(t *testing.T, version string) string {
	file, err := os.ReadFile("testdata/bad.wasm")
	path := filepath.Join(t.TempDir(), "bad.wasm")
	if err == nil {
		err = os.WriteFile(path, bytes.Replace(file, []byte(`"bad","version":1`), []byte(`"bad","version":`+version), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// At startup the higher module version wins, whether it comes from the dataset or from loadmodule.
func TestLoadModuleKeepsAnUpgrade(t *testing.T) {
	first := servertest.Start(t, withModules)
	first.Want("MODULE LOAD "+badVersion(t, "2"), "OK")
	first.Want("SAVE", "OK")
	for configured, want := range map[string]string{"1": "2", "3": "3"} {
		n := servertest.Start(t, func(c *config.Config) {
			c.Dir, c.LoadModules = first.Dir, []config.Module{{Path: badVersion(t, configured)}}
		})
		if info := n.Do("INFO modules"); !strings.Contains(info, "name=bad,ver="+want) {
			t.Errorf("loadmodule has version %s: %s", configured, info)
		}
	}
}
