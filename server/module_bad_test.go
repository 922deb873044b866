package server

import (
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// startWithBadModule starts a server with a test module whose commands fail.
func startWithBadModule(t *testing.T, change func(*config.Config)) *testServer {
	t.Helper()
	file, err := os.ReadFile("testdata/module/bad.wasm")
	if err != nil {
		t.Fatal(err)
	}
	n := startServer(t, func(c *config.Config) {
		withModules(c)
		if change != nil {
			change(c)
		}
	})
	if v, err := n.c.Do(t.Context(), "MODULE", "RESTORE", file, "bad.wasm"); err != nil {
		t.Fatalf("MODULE RESTORE: %v %v", v, err)
	}
	return n
}

// A failed module call changes no data, and the next call works.
func TestModuleCrashChangesNothing(t *testing.T) {
	n := startWithBadModule(t, nil)
	n.want("BAD.NOT k", "1")
	digest := n.doFlat("DEBUG DIGEST")
	for _, step := range [][2]string{
		{"BAD.ADDRESS k", "ERR module bad: out of bounds memory access"},
		{"BAD.MEMORY k", "ERR module bad: unreachable"},
		{"BAD.STACK k", "ERR module bad: out of bounds memory access"}, // the C stack is at the start of linear memory
		{"BAD.SILENT k", "ERR the command ended without a complete reply"},
	} {
		n.want(step[0], step[1])
		if got := n.doFlat("DEBUG DIGEST"); got != digest {
			t.Errorf("%s has changed the data", step[0])
		}
	}
	n.want("BAD.NOT k", "2")
	if info := n.do("INFO modules"); !strings.Contains(info, "module:name=bad,ver=1") || !strings.Contains(info, ",calls=6,crashes=3,") {
		t.Errorf("INFO modules:\n%s", info)
	}
}

// Inside a transaction, a crashed module is reinstantiated without blocking. A queued command runs in
// the replacement if its module was replaced, and is unknown if it was unloaded.
func TestModuleInATransaction(t *testing.T) {
	n := startWithBadModule(t, nil)
	other := n.newClient()
	all := func(lines ...string) string {
		n.want("MULTI", "OK")
		for _, line := range lines {
			n.want(line, "QUEUED")
		}
		file, err := os.ReadFile("testdata/module/bad.wasm")
		if err != nil {
			t.Fatal(err)
		}
		if v, err := other.c.Do(t.Context(), "MODULE", "RESTORE", file, "bad.wasm", "another"); err != nil {
			t.Fatalf("MODULE RESTORE: %v %v", v, err)
		}
		return n.doFlat("EXEC")
	}
	if got := all("BAD.NOT k", "BAD.ADDRESS k", "BAD.NOT k"); got != "[1 ERR module bad: out of bounds memory access 2]" {
		t.Errorf("EXEC = %s", got)
	}
	if got := all("BAD.NOT k", "MODULE UNLOAD bad", "BAD.NOT k"); !strings.HasPrefix(got, "[3 OK ERR unknown command") {
		t.Errorf("EXEC with MODULE UNLOAD = %s", got)
	}
}

// Scripts can call module commands. Effects are propagated in call order, and a failed call is an
// ordinary error.
func TestScriptsCallModules(t *testing.T) {
	n, replica := startWithBadModule(t, nil), startServer(t, withModules)
	replica.replicaOf(n)
	n.want("MODULE LOAD "+example(t, "limiter"), "OK")
	n.load(`#!lua name=calls
redis.register_function{function_name='calls', callback=function(keys)
  local v = vedette.open(keys[1], 'bad-value')
  v:put('n', '\9\0\0\0\0\0\0\0')
  local first = redis.call('BAD.NOT', keys[1])
  v:put('n', '\29\0\0\0\0\0\0\0')
  local failed = redis.pcall('BAD.ADDRESS', keys[1])
  return {first, failed.err, redis.call('BAD.NOT', keys[1]), redis.call('LIMITER.HIT', keys[2], 5, 1000000000)}
end}
redis.register_function{function_name='reads', flags={'no-writes'}, callback=function(keys) return redis.call('BAD.NOT', keys[1]) end}`)
	n.want("SELECT 3", "OK")
	if got, want := n.doFlat("FCALL calls 2 k l"), "[10 ERR module bad: out of bounds memory access 30 [1 4 0]]"; got != want {
		t.Errorf("the function returns %s, want %s", got, want)
	}
	if got := n.doFlat("FCALL reads 1 k"); !strings.Contains(got, "Write commands are not allowed") {
		t.Errorf("no-writes function returned %s", got)
	}
	n.want("BAD.NOT k", "31")
	replica.waitInSync(n)
	if n.do("DEBUG DIGEST") != replica.do("DEBUG DIGEST") {
		t.Error("the replica differs")
	}
}

// While a module call runs too long, other clients get -BUSY and can kill it.
func TestModuleInALoopIsKilled(t *testing.T) {
	n := startWithBadModule(t, func(c *config.Config) { c.BusyReplyThreshold = 1 })
	other := n.newClient()
	answer := make(chan string)
	go func() {
		_, err := n.c.Do(t.Context(), "BAD.LOOP", "k")
		answer <- err.Error()
	}()
	eventually(t, "other clients get BUSY", func() bool { return strings.HasPrefix(other.do("PING"), "BUSY") })
	other.want("FUNCTION KILL", "OK")
	if got := <-answer; !strings.HasPrefix(got, "ERR module bad: ") || !strings.Contains(got, "killed") {
		t.Errorf("the killed command returned %s", got)
	}
	other.want("EXISTS k", "0")
	other.want("BAD.NOT k", "1")
}

// A module command that blocks on a key discards its changes, and is retried when the key changes.
func TestModuleWaitsForAKey(t *testing.T) {
	n := startWithBadModule(t, nil)
	other := n.newClient()
	answer := make(chan string)
	go func() {
		v, err := n.c.Do(t.Context(), "BAD.WAIT", "k")
		if err != nil {
			answer <- err.Error()
			return
		}
		answer <- flat(v)
	}()
	eventually(t, "the command blocks", func() bool { return other.info("blocked_clients") == "1" })
	other.want("EXISTS k", "0")
	other.want("BAD.NOT k", "1")
	if got := <-answer; got != "2" {
		t.Errorf("BAD.WAIT = %s, want 2", got)
	}
	other.want("MULTI", "OK")
	other.do("DEL k")
	other.do("BAD.WAIT k")
	if got := other.doFlat("EXEC"); got != "[1 ]" {
		t.Errorf("BAD.WAIT in a transaction: %s", got)
	}
}
