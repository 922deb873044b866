package compat

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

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
	harness.Parallel(t)
	// The fake replicas never acknowledge, so shutdown must not wait for them.
	args := []string{"--appendonly", "yes", "--shutdown-timeout", "0"}
	ours, theirs := harness.StartVedette(t, args...), harness.StartRedis(t, args...)
	if a, b := propagatedCommands(t, ours), propagatedCommands(t, theirs); !slices.Equal(a, b) {
		t.Errorf("vedette propagates\n%s\nredis\n%s", strings.Join(a, "\n"), strings.Join(b, "\n"))
	}
	if a, b := valuesAfterRestart(t, ours), valuesAfterRestart(t, theirs); a != b {
		t.Errorf("after a restart vedette has\n%s\nredis\n%s", a, b)
	}
}

// valuesAfterRestart restarts a server and returns the values of the keys that the scripts propagated
// to the AOF, to replicas, or to both.
func valuesAfterRestart(t *testing.T, p *harness.Process) string {
	p.Stop()
	p.Restart()
	c := harness.Dial(t, p)
	var b strings.Builder
	for _, db := range []string{"0", "2"} {
		c.Do("SELECT", db)
		fmt.Fprintf(&b, "%q\n", c.Do("MGET", "both", "file", "replica", "k", "x").Raw)
	}
	return b.String()
}

// propagatedCommands runs the scripts and returns the replication stream, each command with its
// database.
func propagatedCommands(t *testing.T, p *harness.Process) []string {
	c, replica := harness.Dial(t, p), harness.Dial(t, p)
	c.Do("CONFIG", "SET", "repl-diskless-sync", "no")
	replica.Send("PSYNC", "?", "-1")
	skipSnapshot(t, replica)
	replica.Send("REPLCONF", "ACK", "0")
	for _, s := range scriptsThatWrite {
		c.Do(append([]string{"EVAL", s[0], strconv.Itoa(len(s) - 1)}, s[1:]...)...)
	}
	c.Do("MULTI")
	c.Do("SET", "a", "1")
	c.Do("EVAL", `redis.call("set", "b", 1) redis.call("set", "c", 1)`, "0")
	c.Do("EXEC")
	c.Do("FUNCTION", "LOAD", workload.LuaLibrary)
	c.Do("FCALL", "put", "1", "x", "1")
	c.Do("FUNCTION", "DELETE", "lib")
	c.Do("SET", "end", "1")
	var received []string
	db := "0"
	for {
		r, err := replica.Read()
		if err != nil {
			t.Fatal(err)
		}
		argv := r.Strings()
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
func skipSnapshot(t *testing.T, p *harness.Client) {
	t.Helper()
	for {
		line, err := p.Reader.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if size, ok := strings.CutPrefix(line, "$"); ok {
			n, _ := strconv.Atoi(strings.TrimSpace(size))
			if _, err := p.Reader.Discard(n); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
}

// Functions replicate between Redis and Vedette in both directions, by full sync and by the replication
// stream, and survive a restart.
func TestFunctionsReachReplicas(t *testing.T) {
	harness.Parallel(t)
	for _, pair := range []struct {
		name                string
		startMaster, follow func(*testing.T, ...string) *harness.Process
	}{{"from redis", harness.StartRedis, harness.StartVedette}, {"to redis", harness.StartVedette, harness.StartRedis}} {
		t.Run(pair.name, func(t *testing.T) {
			master := pair.startMaster(t, "--repl-diskless-sync-delay", "0")
			m := harness.Dial(t, master)
			m.Do("FUNCTION", "LOAD", workload.LuaLibrary)
			m.Do("FCALL", "put", "1", "k", "v")
			replica := pair.follow(t, "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
			r := harness.Dial(t, replica)
			awaitReply := func(want string, args ...string) {
				t.Helper()
				harness.Eventually(t, func() error {
					if got := r.Do(args...).Text; got != want {
						return fmt.Errorf("%q = %q, want %q", args, got, want)
					}
					return nil
				})
			}
			awaitReply("v", "FCALL_RO", "look", "1", "k")
			m.Do("FUNCTION", "LOAD", "REPLACE", strings.ReplaceAll(workload.LuaLibrary, "'look'", "'see'"))
			awaitReply("v", "FCALL_RO", "see", "1", "k")
			if a, b := m.Do("FUNCTION", "DUMP").Raw, r.Do("FUNCTION", "DUMP").Raw; a != b {
				t.Errorf("the dumps differ: %q, %q", a, b)
			}
			r.Do("SAVE")
			master.Kill()
			replica.Kill()
			replica.Start()
			replica.WaitReady()
			r = harness.Dial(t, replica)
			awaitReply("v", "FCALL_RO", "see", "1", "k")
		})
	}
}

// During a long-running script, other clients get BUSY, a replica keeps receiving its replication
// stream, and SCRIPT KILL aborts the script. A script that has written can only be stopped by a
// shutdown, and its writes are not propagated.
func TestBusyScript(t *testing.T) {
	harness.Parallel(t)
	master := harness.StartVedette(t, "--repl-diskless-sync-delay", "0", "--busy-reply-threshold", "20")
	replica := harness.StartVedette(t, "--busy-reply-threshold", "20", "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
	m, r := harness.Dial(t, master), harness.Dial(t, replica)
	awaitReplicaValue := func(want string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if got := r.Do("GET", "k").Text; got != want {
				return fmt.Errorf("the replica has %q, want %q", got, want)
			}
			return nil
		})
	}
	awaitBusy := func(p *harness.Process) *harness.Client {
		t.Helper()
		c := harness.Dial(t, p) // new connections are still accepted
		harness.Eventually(t, func() error {
			if got := c.Do("PING").Text; got != workload.BusyScriptError {
				return fmt.Errorf("PING = %q", got)
			}
			return nil
		})
		return c
	}
	checkKilled := func(p *harness.Client) {
		t.Helper()
		if reply, err := p.Read(); err != nil || !strings.HasPrefix(reply.Text, "ERR Script killed by user with SCRIPT KILL... script: ") {
			t.Errorf("EVAL = %q, %v", reply.Raw, err)
		}
	}
	m.Do("SET", "k", "1")
	awaitReplicaValue("1")

	r.Send("EVAL", `while true do redis.call("get", "k") end`, "0")
	c := awaitBusy(replica)
	m.Do("SET", "k", "2")
	if got := c.Do("SCRIPT", "KILL").Text; got != "OK" {
		t.Fatalf("SCRIPT KILL = %q", got)
	}
	checkKilled(r)
	awaitReplicaValue("2")

	m.Send("EVAL", "while true do pcall(function() while true do end end) end", "0")
	c = awaitBusy(master)
	for _, line := range [][2]string{{"GET k", workload.BusyScriptError}, {"FUNCTION KILL", workload.BusyScriptError}, {"SHUTDOWN", workload.BusyScriptError},
		{"EVAL x 0", workload.BusyScriptError}, {"MULTI", "OK"}, {"GET k", workload.BusyScriptError}, {"DISCARD", "OK"}} {
		if got := c.Do(strings.Fields(line[0])...).Text; got != line[1] {
			t.Errorf("%s = %q, want %q", line[0], got, line[1])
		}
	}
	c.Do("SCRIPT", "KILL")
	checkKilled(m)

	port := strconv.Itoa(harness.FreePort(t))
	other := harness.StartVedette(t, "--busy-reply-threshold", "20", "--http-port", port)
	harness.Dial(t, other).Send("EVAL", "while true do end", "0")
	awaitBusy(other)
	for path, want := range map[string]int{"/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		if status, text, err := harness.Fetch("http://127.0.0.1:" + port + path); status != want {
			t.Errorf("%s of a busy server: %d %q %v", path, status, text, err)
		}
	}
	if status := other.Stop(); status != 0 {
		t.Errorf("a busy server exited on SIGTERM with status %d", status)
	}

	m.Send("EVAL", `redis.call("set", "k", "half") while true do end`, "0")
	c = awaitBusy(master)
	if got := c.Do("SCRIPT", "KILL").Text; !strings.HasPrefix(got, "UNKILLABLE ") {
		t.Errorf("SCRIPT KILL after a write = %q", got)
	}
	c.Send("SHUTDOWN", "NOSAVE")
	select {
	case <-master.Done():
	case <-time.After(hang.Timeout):
		t.Fatal("the server did not exit on SHUTDOWN NOSAVE")
	}
	awaitReplicaValue("2")
}
