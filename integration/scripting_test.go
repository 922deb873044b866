package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// library is a Lua function library with one write function and one read-only function.
const library = "#!lua name=lib\n" +
	"redis.register_function('put', function(keys, args) redis.call('set', keys[1], args[1]) return redis.call('incr', 'puts') end)\n" +
	"redis.register_function{function_name='look', callback=function(keys) return redis.call('get', keys[1]) end, flags={'no-writes'}}\n"

// scriptsThatWrite exercise effects replication. Each entry is a script followed by its keys.
var scriptsThatWrite = [][]string{
	{`redis.call("set", KEYS[1], "a")`, "k"},
	{`redis.call("set", KEYS[1], "a") redis.call("incr", KEYS[2])`, "k", "n"},
	{`return redis.call("get", KEYS[1])`, "k"},
	{`redis.call("set", KEYS[1], "a", "pxat", 99999999999999) return redis.call("spop", KEYS[2])`, "k", "s"},
	{`redis.call("sadd", KEYS[1], "a") return redis.call("spop", KEYS[1])`, "s"},
	{`redis.call("select", 3) redis.call("set", KEYS[1], 1)`, "k"},
	{`redis.call("set", KEYS[1], 1) redis.call("select", 3) redis.call("set", KEYS[1], 1)`, "k"},
	{`redis.set_repl(redis.REPL_NONE) redis.call("set", KEYS[1], 1) redis.set_repl(redis.REPL_ALL) redis.call("set", KEYS[1], 2)`, "k"},
	{`redis.set_repl(redis.REPL_AOF) redis.call("set", KEYS[1], 1)`, "file"},
	{`redis.set_repl(redis.REPL_REPLICA) redis.call("set", KEYS[1], 1)`, "replica"},
	{`redis.call("set", KEYS[1], 1) redis.set_repl(redis.REPL_AOF) redis.call("select", 2) redis.call("set", KEYS[2], 2)
	redis.set_repl(redis.REPL_SLAVE) redis.call("set", KEYS[3], 3)`, "both", "file", "replica"},
	{`redis.set_repl(redis.REPL_AOF) redis.call("incr", KEYS[1]) redis.call("incr", KEYS[1])`, "file"},
	{`redis.call("set", KEYS[1], 1) error("x")`, "k"},
	{`redis.call("set", KEYS[1], 1) redis.call("publish", "a", "b")`, "k"},
	{`redis.call("incrbyfloat", KEYS[1], 0.5) redis.call("expire", KEYS[1], -1)`, "k"},
	{`for i = 1, 3 do redis.call("rpush", KEYS[1], i) end return redis.call("lpop", KEYS[1], 2)`, "l"},
}

// Scripts and functions propagate the same commands, with the same MULTI/EXEC grouping, as in
// redis-server. Loading the AOF also yields the same data.
func TestScriptsArePropagatedAsInRedis(t *testing.T) {
	t.Parallel()
	// The fake replicas never acknowledge, so shutdown must not wait for them.
	args := []string{"--appendonly", "yes", "--shutdown-timeout", "0"}
	ours, theirs := startVedette(t, args...), startRedis(t, args...)
	if a, b := propagatedCommands(t, ours), propagatedCommands(t, theirs); !slices.Equal(a, b) {
		t.Errorf("vedette propagates\n%s\nredis\n%s", strings.Join(a, "\n"), strings.Join(b, "\n"))
	}
	if a, b := valuesAfterRestart(t, ours), valuesAfterRestart(t, theirs); a != b {
		t.Errorf("after a restart vedette has\n%s\nredis\n%s", a, b)
	}
}

// valuesAfterRestart restarts a server and returns the values of the keys that the scripts propagated
// to the AOF, to replicas, or to both.
func valuesAfterRestart(t *testing.T, p *process) string {
	p.stop()
	p.restart()
	c := dial(t, p)
	var b strings.Builder
	for _, db := range []string{"0", "2"} {
		c.do("SELECT", db)
		fmt.Fprintf(&b, "%q\n", c.do("MGET", "both", "file", "replica", "k", "x").raw)
	}
	return b.String()
}

// propagatedCommands runs the scripts and returns the replication stream, each command with its
// database.
func propagatedCommands(t *testing.T, p *process) []string {
	c, replica := dial(t, p), dial(t, p)
	c.do("CONFIG", "SET", "repl-diskless-sync", "no")
	replica.send("PSYNC", "?", "-1")
	skipSnapshot(t, replica)
	replica.send("REPLCONF", "ACK", "0")
	for _, s := range scriptsThatWrite {
		c.do(append([]string{"EVAL", s[0], strconv.Itoa(len(s) - 1)}, s[1:]...)...)
	}
	c.do("MULTI")
	c.do("SET", "a", "1")
	c.do("EVAL", `redis.call("set", "b", 1) redis.call("set", "c", 1)`, "0")
	c.do("EXEC")
	c.do("FUNCTION", "LOAD", library)
	c.do("FCALL", "put", "1", "x", "1")
	c.do("FUNCTION", "DELETE", "lib")
	c.do("SET", "end", "1")
	var received []string
	db := "0"
	for {
		r, err := replica.read()
		if err != nil {
			t.Fatal(err)
		}
		argv := r.strings()
		switch argv[0] {
		case "PING", "REPLCONF":
		case "SELECT":
			db = argv[1]
		case "MULTI", "EXEC":
			received = append(received, argv[0])
		default:
			received = append(received, fmt.Sprintf("%s %q", db, argv))
		}
		if len(argv) > 1 && argv[1] == "end" {
			return received
		}
	}
}

// skipSnapshot discards the PSYNC reply and the RDB payload of a full sync.
func skipSnapshot(t *testing.T, p *peer) {
	t.Helper()
	for {
		line, err := p.br.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if size, ok := strings.CutPrefix(line, "$"); ok {
			n, _ := strconv.Atoi(strings.TrimSpace(size))
			if _, err := p.br.Discard(n); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
}

// Functions replicate between Redis and Vedette in both directions, by full sync and by the replication
// stream, and survive a restart.
func TestFunctionsReachReplicas(t *testing.T) {
	t.Parallel()
	for _, pair := range []struct {
		name                string
		startMaster, follow func(*testing.T, ...string) *process
	}{{"from redis", startRedis, startVedette}, {"to redis", startVedette, startRedis}} {
		t.Run(pair.name, func(t *testing.T) {
			master := pair.startMaster(t, "--repl-diskless-sync-delay", "0")
			m := dial(t, master)
			m.do("FUNCTION", "LOAD", library)
			m.do("FCALL", "put", "1", "k", "v")
			replica := pair.follow(t, "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
			r := dial(t, replica)
			awaitReply := func(want string, args ...string) {
				t.Helper()
				eventually(t, func() error {
					if got := r.do(args...).text; got != want {
						return fmt.Errorf("%q = %q, want %q", args, got, want)
					}
					return nil
				})
			}
			awaitReply("v", "FCALL_RO", "look", "1", "k")
			m.do("FUNCTION", "LOAD", "REPLACE", strings.ReplaceAll(library, "'look'", "'see'"))
			awaitReply("v", "FCALL_RO", "see", "1", "k")
			if a, b := m.do("FUNCTION", "DUMP").raw, r.do("FUNCTION", "DUMP").raw; a != b {
				t.Errorf("the dumps differ: %q, %q", a, b)
			}
			r.do("SAVE")
			master.Kill()
			replica.Kill()
			replica.start()
			replica.waitReady()
			r = dial(t, replica)
			awaitReply("v", "FCALL_RO", "see", "1", "k")
		})
	}
}

// busyScript is the error that other clients get once a script exceeds busy-reply-threshold.
const busyScript = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."

// During a long-running script, other clients get BUSY, a replica keeps receiving its replication
// stream, and SCRIPT KILL aborts the script. A script that has written can only be stopped by a
// shutdown, and its writes are not propagated.
func TestBusyScript(t *testing.T) {
	t.Parallel()
	master := startVedette(t, "--repl-diskless-sync-delay", "0", "--busy-reply-threshold", "20")
	replica := startVedette(t, "--busy-reply-threshold", "20", "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
	m, r := dial(t, master), dial(t, replica)
	awaitReplicaValue := func(want string) {
		t.Helper()
		eventually(t, func() error {
			if got := r.do("GET", "k").text; got != want {
				return fmt.Errorf("the replica has %q, want %q", got, want)
			}
			return nil
		})
	}
	awaitBusy := func(p *process) *peer {
		t.Helper()
		c := dial(t, p) // new connections are still accepted
		eventually(t, func() error {
			if got := c.do("PING").text; got != busyScript {
				return fmt.Errorf("PING = %q", got)
			}
			return nil
		})
		return c
	}
	checkKilled := func(p *peer) {
		t.Helper()
		if reply, err := p.read(); err != nil || !strings.HasPrefix(reply.text, "ERR Script killed by user with SCRIPT KILL... script: ") {
			t.Errorf("EVAL = %q, %v", reply.raw, err)
		}
	}
	m.do("SET", "k", "1")
	awaitReplicaValue("1")

	r.send("EVAL", `while true do redis.call("get", "k") end`, "0")
	c := awaitBusy(replica)
	m.do("SET", "k", "2")
	if got := c.do("SCRIPT", "KILL").text; got != "OK" {
		t.Fatalf("SCRIPT KILL = %q", got)
	}
	checkKilled(r)
	awaitReplicaValue("2")

	m.send("EVAL", "while true do pcall(function() while true do end end) end", "0")
	c = awaitBusy(master)
	for _, line := range [][2]string{{"GET k", busyScript}, {"FUNCTION KILL", busyScript}, {"SHUTDOWN", busyScript},
		{"EVAL x 0", busyScript}, {"MULTI", "OK"}, {"GET k", busyScript}, {"DISCARD", "OK"}} {
		if got := c.do(strings.Fields(line[0])...).text; got != line[1] {
			t.Errorf("%s = %q, want %q", line[0], got, line[1])
		}
	}
	c.do("SCRIPT", "KILL")
	checkKilled(m)

	port := strconv.Itoa(freePort(t))
	other := startVedette(t, "--busy-reply-threshold", "20", "--http-port", port)
	dial(t, other).send("EVAL", "while true do end", "0")
	awaitBusy(other)
	for path, want := range map[string]int{"/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		if status, text, err := fetch("http://127.0.0.1:" + port + path); status != want {
			t.Errorf("%s of a busy server: %d %q %v", path, status, text, err)
		}
	}
	if status := other.stop(); status != 0 {
		t.Errorf("a busy server exited on SIGTERM with status %d", status)
	}

	m.send("EVAL", `redis.call("set", "k", "half") while true do end`, "0")
	c = awaitBusy(master)
	if got := c.do("SCRIPT", "KILL").text; !strings.HasPrefix(got, "UNKILLABLE ") {
		t.Errorf("SCRIPT KILL after a write = %q", got)
	}
	c.send("SHUTDOWN", "NOSAVE")
	select {
	case <-master.Done():
	case <-time.After(time.Minute):
		t.Fatal("the server did not exit on SHUTDOWN NOSAVE")
	}
	awaitReplicaValue("2")
}
