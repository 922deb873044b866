package persistence

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// startBatchingPair starts a master and a replica that write checksummed batches.
func startBatchingPair(t *testing.T) (master, replica *harness.Process) {
	master = harness.StartVedette(t, "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0")
	replica = harness.StartVedette(t, "--appendonly", "yes", "--appendfsync", "always", "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
	m := harness.Dial(t, master)
	awaitCaughtUp(t, harness.Dial(t, replica), m)
	writeDurably(t, m, "SET", "first", "1")
	return master, replica
}

func writeDurably(t *testing.T, m *harness.Client, command ...string) {
	t.Helper()
	m.Do(command...)
	harness.Equal(t, m.Do("WAITAOF", "1", "1", "0").Raw, "*2\r\n:1\r\n:1\r\n")
}

// editIncrement changes the incremental file of a stopped server.
func editIncrement(t *testing.T, s *harness.Process, edit func(string) string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(s.Dir, "appendonlydir", "appendonly*.incr.aof"))
	path := paths[len(paths)-1]
	text, err := os.ReadFile(path)
	harness.Must(t, err)
	if !strings.Contains(string(text), "#BATCH ") {
		t.Fatalf("no batch in %q", text)
	}
	harness.Must(t, os.WriteFile(path, []byte(edit(string(text))), 0o644))
}

func TestPartialResyncAfterATornWrite(t *testing.T) {
	harness.Parallel(t)
	master, replica := startBatchingPair(t)
	m := harness.Dial(t, master)
	for _, tear := range []func(string) string{
		func(s string) string { return s[:len(s)-1000] },
		func(s string) string { return s[:len(s)-1000] + strings.Repeat("\x00", 512) + s[len(s)-488:] },
	} {
		writeDurably(t, m, "APPEND", "torn", strings.Repeat("x", 2000))
		replica.Kill()
		editIncrement(t, replica, tear)
		replica.Restart()
		r := harness.Dial(t, replica)
		awaitCaughtUp(t, r, m)
		compareServers(t, r, m)
		harness.Equal(t, m.Info("stats", "sync_full"), "1")
	}
}

// Removing a FLUSHALL from a stopped master's AOF keeps the other writes of its batch, and restores the replica too.
func TestRemovingFlushallFromABatch(t *testing.T) {
	harness.Parallel(t)
	master, replica := startBatchingPair(t)
	writeDurably(t, harness.Dial(t, master), "EVAL", "redis.call('SET','a',1) redis.call('FLUSHALL') redis.call('SET','b',1)", "0")
	master.Stop()
	editIncrement(t, master, func(s string) string { return strings.Replace(s, "*1\r\n$8\r\nFLUSHALL\r\n", "", 1) })
	for range 2 {
		master.Restart()
		m := harness.Dial(t, master)
		awaitCaughtUp(t, harness.Dial(t, replica), m)
		writeDurably(t, m, "INCR", "later")
		harness.Equal(t, harness.Dial(t, replica).Do("DBSIZE").Text, "4")
		master.Kill()
	}
}

func TestRedisAppendsToBatches(t *testing.T) {
	harness.Parallel(t)
	checkAppendsToBatches(t, harness.Need(t, "redis-server"))
}

func TestLongOlderVersionAppendsToBatches(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	checkAppendsToBatches(t, harness.BuildRelease(t, "0a774f1"))
}

// checkAppendsToBatches lets a server that ignores checksums truncate a torn batch, and append to it.
func checkAppendsToBatches(t *testing.T, binary string) {
	master, replica := startBatchingPair(t)
	writeDurably(t, harness.Dial(t, master), "SET", "torn", strings.Repeat("x", 2000))
	replica.Kill()
	master.Kill()
	editIncrement(t, master, func(s string) string { return s[:strings.Index(s, "xxx")] })
	for i, bin := range []string{binary, harness.Vedette, binary, harness.Vedette} {
		s := harness.StartServer(t, bin, "--dir", master.Dir, "--appendonly", "yes", "--appendfsync", "always")
		c := harness.Dial(t, s)
		harness.Equal(t, c.Do("INCR", "first").Text, strconv.Itoa(i+2))
		harness.Equal(t, c.Do("DBSIZE").Text, "1")
		s.Kill()
	}
}
