package extensions_test

import (
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// startWithBadModule starts a server with a test module whose commands fail.
func startWithBadModule(t *testing.T, change func(*config.Config)) *servertest.Server {
	t.Helper()
	file, err := os.ReadFile("testdata/bad.wasm")
	if err != nil {
		t.Fatal(err)
	}
	n := servertest.Start(t, func(c *config.Config) {
		withModules(c)
		if change != nil {
			change(c)
		}
	})
	if v, err := n.Conn.Do(t.Context(), "MODULE", "RESTORE", file, "bad.wasm"); err != nil {
		t.Fatalf("MODULE RESTORE: %v %v", v, err)
	}
	return n
}

// A failed module call changes no data, and the next call works.
func TestModuleCrashChangesNothing(t *testing.T) {
	n := startWithBadModule(t, nil)
	n.Want("BAD.NOT k", "1")
	digest := n.Do("DEBUG DIGEST")
	for _, step := range [][2]string{
		{"BAD.ADDRESS k", "ERR module bad: out of bounds memory access"},
		{"BAD.MEMORY k", "ERR module bad: unreachable"},
		// The C stack is at the start of linear memory, so a stack overflow is an out-of-bounds access.
		{"BAD.STACK k", "ERR module bad: out of bounds memory access"},
		{"BAD.SILENT k", "ERR the command ended without a complete reply"},
	} {
		n.Want(step[0], step[1])
		if got := n.Do("DEBUG DIGEST"); got != digest {
			t.Errorf("%s has changed the data", step[0])
		}
	}
	n.Want("BAD.NOT k", "2")
	if info := n.Do("INFO modules"); !strings.Contains(info, "module:name=bad,ver=1") || !strings.Contains(info, ",calls=6,crashes=3,") {
		t.Errorf("INFO modules:\n%s", info)
	}
}

// Inside a transaction, a crashed module is reinstantiated without blocking. A queued command runs in
// the replacement if its module was replaced, and is unknown if it was unloaded.
func TestModuleInATransaction(t *testing.T) {
	n := startWithBadModule(t, nil)
	other := n.NewClient()
	all := func(lines ...string) string {
		n.Want("MULTI", "OK")
		for _, line := range lines {
			n.Want(line, "QUEUED")
		}
		file, err := os.ReadFile("testdata/bad.wasm")
		if err != nil {
			t.Fatal(err)
		}
		if v, err := other.Conn.Do(t.Context(), "MODULE", "RESTORE", file, "bad.wasm", "another"); err != nil {
			t.Fatalf("MODULE RESTORE: %v %v", v, err)
		}
		return n.Do("EXEC")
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
	n, replica := startWithBadModule(t, nil), servertest.Start(t, withModules)
	replica.ReplicaOf(n)
	n.Want("MODULE LOAD "+example(t, "limiter"), "OK")
	loadLibrary(t, n, `#!lua name=calls
redis.register_function{function_name='calls', callback=function(keys)
  local v = vedette.open(keys[1], 'bad-value')
  v:put('n', '\9\0\0\0\0\0\0\0')
  local first = redis.call('BAD.NOT', keys[1])
  v:put('n', '\29\0\0\0\0\0\0\0')
  local failed = redis.pcall('BAD.ADDRESS', keys[1])
  return {first, failed.err, redis.call('BAD.NOT', keys[1]), redis.call('LIMITER.HIT', keys[2], 5, 1000000000)}
end}
redis.register_function{function_name='reads', flags={'no-writes'}, callback=function(keys) return redis.call('BAD.NOT', keys[1]) end}`)
	n.Want("SELECT 3", "OK")
	if got, want := n.Do("FCALL calls 2 k l"), "[10 ERR module bad: out of bounds memory access 30 [1 4 0]]"; got != want {
		t.Errorf("the function returns %s, want %s", got, want)
	}
	if got := n.Do("FCALL reads 1 k"); !strings.Contains(got, "Write commands are not allowed") {
		t.Errorf("no-writes function returned %s", got)
	}
	n.Want("BAD.NOT k", "31")
	replica.WaitInSync(n)
	if n.Do("DEBUG DIGEST") != replica.Do("DEBUG DIGEST") {
		t.Error("the replica differs")
	}
}

// While a module call runs too long, other clients get -BUSY and can kill it.
func TestModuleInALoopIsKilled(t *testing.T) {
	n := startWithBadModule(t, func(c *config.Config) { c.BusyReplyThreshold = 1 })
	other := n.NewClient()
	answer := make(chan string)
	go func() {
		_, err := n.Conn.Do(t.Context(), "BAD.LOOP", "k")
		answer <- err.Error()
	}()
	redistest.Eventually(t, "other clients get BUSY", func() bool { return strings.HasPrefix(other.Do("PING"), "BUSY") })
	other.Want("FUNCTION KILL", "OK")
	if got := <-answer; !strings.HasPrefix(got, "ERR module bad: ") || !strings.Contains(got, "killed") {
		t.Errorf("the killed command returned %s", got)
	}
	other.Want("EXISTS k", "0")
	other.Want("BAD.NOT k", "1")
}

// A module command that blocks on a key discards its changes, and is retried when the key changes.
func TestModuleWaitsForAKey(t *testing.T) {
	n := startWithBadModule(t, nil)
	other := n.NewClient()
	answer := make(chan string)
	go func() {
		v, err := n.Conn.Do(t.Context(), "BAD.WAIT", "k")
		if err != nil {
			answer <- err.Error()
			return
		}
		answer <- servertest.Flat(v)
	}()
	redistest.Eventually(t, "the command blocks", func() bool { return other.Info("blocked_clients") == "1" })
	other.Want("EXISTS k", "0")
	other.Want("BAD.NOT k", "1")
	if got := <-answer; got != "2" {
		t.Errorf("BAD.WAIT = %s, want 2", got)
	}
	other.Want("MULTI", "OK")
	other.Do("DEL k")
	other.Do("BAD.WAIT k")
	if got := other.Do("EXEC"); got != "[1 ]" {
		t.Errorf("BAD.WAIT in a transaction: %s", got)
	}
}
