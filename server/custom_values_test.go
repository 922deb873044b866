package server

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// counters is a function library that defines custom commands and a custom type: named counters with a
// total.
const counters = `#!lua name=counters
local function open(key) return vedette.open(key, 'counters1', 1) end
redis.register_function{function_name='hit', command={name='counter.hit', arity=-3, first_key=1},
  callback=function(keys, args)
    local v = open(keys[1])
    for _, name in ipairs(args) do v:put(name, (v:get(name) or 0) + 1) end
    v:put('total', (v:get('total') or 0) + #args)
    if args[1] == 'fail' then return redis.error_reply('ERR no such counter') end
    if args[1] == 'call' then redis.call('SET', keys[1] .. ':called', v:get('total')) error('too late') end
    return tonumber(v:get('total'))
  end}
redis.register_function{function_name='drop', command={name='counter.drop', arity=3, first_key=1},
  callback=function(keys, args) return open(keys[1]):del(args[1]) end}
redis.register_function{function_name='total', flags={'no-writes'}, command={name='counter.total', arity=2, first_key=1, categories={'string'}},
  callback=function(keys)
    local v, cursor, sum = open(keys[1]), 0, 0
    repeat
      local found
      cursor, found = v:scan(cursor)
      for i = 1, #found, 2 do if found[i] ~= 'total' then sum = sum + found[i + 1] end end
    until cursor == '0'
    return {tonumber(v:get('total')), sum, v:len(), v:version()}
  end}
redis.register_function{function_name='cheat', flags={'no-writes'}, callback=function(keys) open(keys[1]):put('total', 0) end}
`

func (n *testServer) load(library string) {
	n.t.Helper()
	if v, err := n.c.Do(n.t.Context(), "FUNCTION", "LOAD", "REPLACE", library); err != nil {
		n.t.Fatalf("FUNCTION LOAD: %v %v", v, err)
	}
}

// counterTotals returns the reply of COUNTER.TOTAL.
func (n *testServer) counterTotals(key string) string {
	v, err := n.c.Do(n.t.Context(), "COUNTER.TOTAL", key)
	if err != nil {
		return err.Error()
	}
	return flat(v)
}

// Values of custom types survive streaming replication, a full sync, and RDB and AOF reloads, even when
// a script fails midway.
func TestCustomValuesReplicateAndPersist(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, early, late := startServer(t, func(c *config.Config) { debug(c); c.AppendOnly = true }), startServer(t, debug), startServer(t, debug)
	early.replicaOf(master)
	master.load(counters)
	master.want("COUNTER.HIT small a b a", "3")
	master.want("counter.hit small c", "4")
	master.want("TYPE small", "counters1")
	for i := range 40 { // outgrows the inline encoding
		master.do(fmt.Sprintf("COUNTER.HIT large %s%d x%d", strings.Repeat("long", 5), i, i%7))
	}
	late.replicaOf(master)
	for i := range 45 {
		master.do(fmt.Sprintf("COUNTER.DROP large %s%d", strings.Repeat("long", 5), i))
	}
	master.want("COUNTER.HIT gone a", "1")
	master.want("COUNTER.DROP gone a", "1")
	master.want("COUNTER.DROP gone total", "1")
	master.want("EXISTS gone", "0")
	master.want("COPY small copy", "1")
	master.want("PEXPIREAT copy 99999999999999", "1")
	master.want("COUNTER.HIT copy d", "5")

	master.want("COUNTER.HIT small fail", "ERR no such counter")
	if got := master.do("COUNTER.HIT small call"); !strings.Contains(got, "too late") {
		t.Errorf("call that fails after a write returned %s", got)
	}
	master.want("GET small:called", "5") // changes buffered before the SET are applied too
	if got := master.do("FCALL cheat 1 small"); !strings.Contains(got, "not allowed from read-only") {
		t.Errorf("no-writes function returned %s", got)
	}
	master.do("SET text 1")
	if got := master.do("COUNTER.HIT text a"); !strings.HasPrefix(got, "WRONGTYPE") {
		t.Errorf("COUNTER.HIT on a string = %s", got)
	}

	early.waitInSync(master)
	late.waitInSync(master)
	want := master.do("DEBUG DIGEST")
	for _, n := range []*testServer{master, early, late} {
		if got := n.counterTotals("small"); got != "[5 5 5 1]" {
			t.Errorf("the counters are %s", got)
		}
		if got := n.counterTotals("large"); got != "[80 40 8 1]" {
			t.Errorf("the large counters are %s", got)
		}
		if got := n.do("DEBUG DIGEST"); got != want {
			t.Error("a replica differs")
		}
	}
	for _, line := range []string{"DEBUG RELOAD", "DEBUG LOADAOF", "BGREWRITEAOF", "DEBUG LOADAOF"} {
		master.do(line)
		eventually(t, "the file is rewritten", func() bool { return master.info("aof_rewrite_in_progress") == "0" })
		if got := master.do("DEBUG DIGEST"); got != want {
			t.Errorf("after %s the master differs", line)
		}
	}
	if got := master.counterTotals("large"); got != "[80 40 8 1]" {
		t.Errorf("after reloading, the counters are %s", got)
	}
}

// A call can make more changes than fit in one MODULE APPLY, and the key keeps its TTL.
func TestCustomValueBulkReplace(t *testing.T) {
	n := startServer(t, nil)
	n.load(`#!lua name=replaced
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
	n.want("REPLACED.FILL k a 9000", "9000")
	n.want("PEXPIREAT k 99999999999999", "1")
	n.want("REPLACED.FILL k b 9000", "9000")
	n.want("PEXPIRETIME k", "99999999999999")
	n.want("REPLACED.FILL k c 0", "0")
	n.want("EXISTS k", "0")
}

// A failover during custom command writes loses no acknowledged write, and the new master has the
// command.
func TestCustomValuesFailOver(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := startServer(t, debug), startServer(t, debug)
	replica.replicaOf(master)
	master.load(counters)
	acked := 0
	for range 3 {
		writer := master.newClient()
		started, last := make(chan bool), make(chan int)
		go func(n int) {
			for first := n; ; n++ {
				ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
				_, err := writer.c.Do(ctx, "COUNTER.HIT", "k", fmt.Sprint("f", n%100))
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
		master.want("FAILOVER TIMEOUT 10000", "OK")
		acked = <-last
		master.waitInSync(replica)
		master, replica = replica, master
		if got := master.do("DEBUG DIGEST"); got != replica.do("DEBUG DIGEST") {
			t.Fatal("the replica differs")
		}
		want := fmt.Sprintf("[%d %d %d 1]", acked, acked, min(acked, 100)+1)
		if got := master.counterTotals("k"); got != want {
			t.Fatalf("the counters are %s, want %s", got, want)
		}
	}
}

// COMMAND introspection and ACLs cover custom commands.
func TestCustomCommands(t *testing.T) {
	n := startServer(t, nil)
	n.want("ACL SETUSER early on nopass ~* -@all +counter.hit", "ERR Error in ACL SETUSER modifier '+counter.hit': Unknown command or category name in ACL")
	n.want("ACL SETUSER reader on nopass ~a* -@all +@read", "OK")
	if got := n.do("COUNTER.HIT a b"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("without the library: %s", got)
	}
	count := n.do("COMMAND COUNT")
	n.load(counters)
	ask := func(args ...any) string {
		v, err := n.c.Do(t.Context(), args...)
		if err != nil {
			return err.Error()
		}
		return flat(v)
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
		for _, word := range strings.Fields(c.line) {
			args = append(args, word)
		}
		if got := ask(args...); got != c.want {
			t.Errorf("%s returned\n%s, want\n%s", c.line, got, c.want)
		}
	}
	if got := ask("FUNCTION", "LOAD", strings.ReplaceAll(strings.ReplaceAll(counters, "name=counters", "name=other"), "counter.hit", "json.set")); !strings.Contains(got, "Command 'JSON.SET' already exists") {
		t.Errorf("duplicate command name: %s", got)
	}
	n.want("MULTI", "OK")
	n.want("COUNTER.HIT a b", "QUEUED")
	n.want("FUNCTION DELETE counters", "QUEUED")
	n.want("COUNTER.HIT a b", "QUEUED")
	if got := ask("EXEC"); !strings.HasPrefix(got, "[1 OK ") || !strings.Contains(got, "unknown command") {
		t.Errorf("EXEC = %s", got)
	}
	n.want("COMMAND COUNT", count)
	if got := n.do("COUNTER.HIT a b"); !strings.HasPrefix(got, "ERR unknown command") {
		t.Errorf("once the library is gone: %s", got)
	}
	n.want("TYPE a", "counters1")
}
