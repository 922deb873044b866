package extensions_test

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// counters is a function library that defines custom commands and a custom type: named counters with a
// total.
//
//go:embed testdata/counters.lua
var counters string

func loadLibrary(t *testing.T, n *servertest.Server, library string) {
	t.Helper()
	if v, err := n.Conn.Do(t.Context(), "FUNCTION", "LOAD", "REPLACE", library); err != nil {
		t.Fatalf("FUNCTION LOAD: %v %v", v, err)
	}
}

// Values of custom types survive streaming replication, a full sync, and RDB and AOF reloads, even when
// a script fails midway.
func TestCustomValuesReplicateAndPersist(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, early, late := servertest.Start(t, func(c *config.Config) { debug(c); c.AppendOnly = true }), servertest.Start(t, debug), servertest.Start(t, debug)
	early.ReplicaOf(master)
	loadLibrary(t, master, counters)
	master.Want("COUNTER.HIT small a b a", "3")
	master.Want("counter.hit small c", "4")
	master.Want("TYPE small", "counters1")
	for i := range 40 { // outgrows the inline encoding
		master.Do(fmt.Sprintf("COUNTER.HIT large %s%d x%d", strings.Repeat("long", 5), i, i%7))
	}
	late.ReplicaOf(master)
	for i := range 45 {
		master.Do(fmt.Sprintf("COUNTER.DROP large %s%d", strings.Repeat("long", 5), i))
	}
	master.Want("COUNTER.HIT gone a", "1")
	master.Want("COUNTER.DROP gone a", "1")
	master.Want("COUNTER.DROP gone total", "1")
	master.Want("EXISTS gone", "0")
	master.Want("COPY small copy", "1")
	master.Want("PEXPIREAT copy 99999999999999", "1")
	master.Want("COUNTER.HIT copy d", "5")

	master.Want("COUNTER.HIT small fail", "ERR no such counter")
	if got := master.Do("COUNTER.HIT small call"); !strings.Contains(got, "too late") {
		t.Errorf("call that fails after a write returned %s", got)
	}
	master.Want("GET small:called", "5") // changes buffered before the SET are applied too
	if got := master.Do("FCALL cheat 1 small"); !strings.Contains(got, "not allowed from read-only") {
		t.Errorf("no-writes function returned %s", got)
	}
	master.Do("SET text 1")
	if got := master.Do("COUNTER.HIT text a"); !strings.HasPrefix(got, "WRONGTYPE") {
		t.Errorf("COUNTER.HIT on a string = %s", got)
	}

	early.WaitInSync(master)
	late.WaitInSync(master)
	want := master.Do("DEBUG DIGEST")
	for _, n := range []*servertest.Server{master, early, late} {
		if got := n.Do("COUNTER.TOTAL small"); got != "[5 5 5 1]" {
			t.Errorf("the counters are %s", got)
		}
		if got := n.Do("COUNTER.TOTAL large"); got != "[80 40 8 1]" {
			t.Errorf("the large counters are %s", got)
		}
		if got := n.Do("DEBUG DIGEST"); got != want {
			t.Error("a replica differs")
		}
	}
	for _, line := range []string{"DEBUG RELOAD", "DEBUG LOADAOF", "BGREWRITEAOF", "DEBUG LOADAOF"} {
		master.Do(line)
		redistest.Eventually(t, "the file is rewritten", func() bool { return master.Info("aof_rewrite_in_progress") == "0" })
		if got := master.Do("DEBUG DIGEST"); got != want {
			t.Errorf("after %s the master differs", line)
		}
	}
	if got := master.Do("COUNTER.TOTAL large"); got != "[80 40 8 1]" {
		t.Errorf("after reloading, the counters are %s", got)
	}
}

// A call can make more changes than fit in one MODULE APPLY, and the key keeps its TTL.
func TestCustomValueBulkReplace(t *testing.T) {
	n := servertest.Start(t, nil)
	loadLibrary(t, n, `#!lua name=replaced
redis.register_function{function_name='fill', command={name='replaced.fill', arity=4, first_key=1}, callback=function(keys, args)
  local v = vedette.open(keys[1], 'replaced-')
  local cursor, found = 0
  repeat
    cursor, found = v:scan(cursor)
    for i = 1, #found, 2 do v:del(found[i]) end
  until cursor == '0'
  for i = 1, tonumber(args[2]) do v:put(args[1] .. i, i) end
  return v:len()
end}`)
	n.Want("REPLACED.FILL k a 9000", "9000")
	n.Want("PEXPIREAT k 99999999999999", "1")
	n.Want("REPLACED.FILL k b 9000", "9000")
	n.Want("PEXPIRETIME k", "99999999999999")
	n.Want("REPLACED.FILL k c 0", "0")
	n.Want("EXISTS k", "0")
}

// A failover during custom command writes loses no acknowledged write, and the new master has the
// command.
func TestCustomValuesFailOver(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := servertest.Start(t, debug), servertest.Start(t, debug)
	replica.ReplicaOf(master)
	loadLibrary(t, master, counters)
	acked := 0
	for range 3 {
		writer := master.NewClient()
		started, last := make(chan bool), make(chan int)
		go func(n int) {
			for first := n; ; n++ {
				ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
				_, err := writer.Conn.Do(ctx, "COUNTER.HIT", "k", fmt.Sprint("f", n%100))
				cancel()
				if err != nil {
					last <- n
					return
				}
				if n == first+50 {
					close(started)
				}
			}
		}(acked)
		<-started
		master.Want(fmt.Sprint("FAILOVER TIMEOUT ", hang.Timeout.Milliseconds()), "OK")
		acked = <-last
		master.WaitInSync(replica)
		master, replica = replica, master
		if got := master.Do("DEBUG DIGEST"); got != replica.Do("DEBUG DIGEST") {
			t.Fatal("the replica differs")
		}
		want := fmt.Sprintf("[%d %d %d 1]", acked, acked, min(acked, 100)+1)
		if got := master.Do("COUNTER.TOTAL k"); got != want {
			t.Fatalf("the counters are %s, want %s", got, want)
		}
	}
}

// COMMAND introspection and ACLs cover custom commands.
func TestCustomCommands(t *testing.T) {
	n := servertest.Start(t, nil)
	n.Want("ACL SETUSER early on nopass ~* -@all +counter.hit", "ERR Error in ACL SETUSER modifier '+counter.hit': Unknown command or category name in ACL")
	n.Want("ACL SETUSER reader on nopass ~a* -@all +@read", "OK")
	if got := n.Do("COUNTER.HIT a b"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("without the library: %s", got)
	}
	count := n.Do("COMMAND COUNT")
	loadLibrary(t, n, counters)
	ask := func(args ...any) string {
		v, err := n.Conn.Do(t.Context(), args...)
		if err != nil {
			return err.Error()
		}
		return servertest.Flat(v)
	}
	for _, c := range []struct{ line, want string }{
		{"COMMAND INFO counter.total", "[[counter.total 2 [readonly module noscript skip_monitor] 1 1 1 [@read @string @slow]  [[flags [RO access] begin_search [type index spec [index 1]] find_keys [type range spec [lastkey 0 keystep 1 limit 0]]]] ]]"},
		{"COMMAND GETKEYS COUNTER.HIT k a b", "[k]"},
		{"COMMAND LIST FILTERBY MODULE counters", "[counter.drop counter.hit counter.total]"},
		{"COMMAND DOCS counter.hit", "[counter.hit [group module module counters]]"},
		{"ACL DRYRUN reader counter.total a", "OK"},
		{"ACL DRYRUN reader counter.total b", "User reader has no permissions to access the 'b' key"},
		{"ACL DRYRUN reader counter.hit a x", "User reader has no permissions to run the 'counter.hit' command"},
		{"ACL SETUSER reader -counter.total", "OK"},
		{"ACL DRYRUN reader counter.total a", "User reader has no permissions to run the 'counter.total' command"},
		{"COUNTER.TOTAL", "ERR wrong number of arguments for 'counter.total' command"},
		{"MODULE APPLY k counters1 1 1 f d 0", "ERR MODULE command not allowed. If the enable-module-command option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server."},
	} {
		var args []any
		for word := range strings.FieldsSeq(c.line) {
			args = append(args, word)
		}
		if got := ask(args...); got != c.want {
			t.Errorf("%s returned\n%s, want\n%s", c.line, got, c.want)
		}
	}
	if got := ask("FUNCTION", "LOAD", strings.ReplaceAll(strings.ReplaceAll(counters, "name=counters", "name=other"), "counter.hit", "json.set")); !strings.Contains(got, "Command 'JSON.SET' already exists") {
		t.Errorf("duplicate command name: %s", got)
	}
	n.Want("MULTI", "OK")
	n.Want("COUNTER.HIT a b", "QUEUED")
	n.Want("FUNCTION DELETE counters", "QUEUED")
	n.Want("COUNTER.HIT a b", "QUEUED")
	if got := ask("EXEC"); !strings.HasPrefix(got, "[1 OK ") || !strings.Contains(got, "unknown command") {
		t.Errorf("EXEC = %s", got)
	}
	n.Want("COMMAND COUNT", count)
	if got := n.Do("COUNTER.HIT a b"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("once the library is gone: %s", got)
	}
	n.Want("TYPE a", "counters1")
}
