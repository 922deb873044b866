package server

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// The data of a paused replica stand still: what its master sends waits, and takes effect when
// the pause ends.
func TestPausedReplica(t *testing.T) {
	master := ours(t, nil)
	replica := ours(t, nil)
	replica.follow(master)
	master.want("SET a before", "OK")
	replica.inStep(master)
	replica.want("CLIENT PAUSE 100000 WRITE", "OK")
	master.want("SET a after", "OK")
	eventually(t, "the write has arrived", func() bool {
		return replica.info("slave_read_repl_offset") == master.info("master_repl_offset")
	})
	replica.want("GET a", "before")
	replica.want("CLIENT UNPAUSE", "OK")
	replica.inStep(master)
	replica.want("GET a", "after")
}

// Who waits for the append-only file hears that it is switched off; who waits for those of
// replicas goes on.
func TestWaitAOFWhenSwitchedOff(t *testing.T) {
	n := ours(t, func(c *config.Config) { c.AppendOnly, c.AppendFsync = true, config.FsyncNo })
	waits := n.another()
	waits.want("SET a 1", "OK")
	done := make(chan string)
	go func() { done <- waits.do("WAITAOF 1 0 0") }()
	eventually(t, "it waits", func() bool { return n.info("blocked_clients") == "1" })
	n.want("CONFIG SET appendonly no", "OK")
	if got := <-done; got != "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled." {
		t.Error(got)
	}
}

// Sentinels hear from a paused server for how long it is paused. What they tell each other meanwhile
// leaves its offset where it is.
func TestPausedAnswersSentinels(t *testing.T) {
	n := ours(t, func(c *config.Config) { c.ReplPingPeriod = 3600 }) // a PING to the replicas moves the offset
	sentinel := n.another()
	sentinel.want("PUBLISH __sentinel__:hello here", "0")
	ours(t, nil).follow(n) // there is an offset
	n.want("CLIENT PAUSE 100000000 ALL", "OK")
	field := func(name string) string {
		for line := range strings.Lines(sentinel.do("INFO")) {
			if value, ok := strings.CutPrefix(line, name+":"); ok {
				return strings.TrimSpace(value)
			}
		}
		return ""
	}
	before := field("master_repl_offset")
	sentinel.want("PUBLISH __sentinel__:hello here", "0")
	sentinel.want("PING", "PONG")
	if after := field("master_repl_offset"); after != before {
		t.Errorf("the offset went from %s to %s", before, after)
	}
	if left, _ := strconv.Atoi(field("paused_timeout_milliseconds")); left < 90000000 || left > 100000000 || field("paused_actions") != "all" {
		t.Errorf("paused for another %d ms: %q", left, field("paused_actions"))
	}
	n.another().want("CLIENT UNPAUSE", "OK") // who ends it is not held back, either
}

// A server that is paused with SILENT does not answer sentinels, either, until that ends.
func TestSilentPause(t *testing.T) {
	n := ours(t, nil)
	sentinel := n.another()
	sentinel.want("PUBLISH __sentinel__:hello here", "0")
	began := time.Now()
	n.want("CLIENT PAUSE 300 SILENT", "OK")
	sentinel.want("PING", "PONG")
	if waited := time.Since(began); waited < 250*time.Millisecond { // the server's clock counts whole milliseconds
		t.Errorf("PING was answered after %v", waited)
	}
	n.want("CLIENT PAUSE 100000000 SILENT", "OK")
	n.another().want("CLIENT UNPAUSE", "OK")
	sentinel.want("PING", "PONG")
}

// A replica says why it has no link to its master, until it has one.
func TestLinkError(t *testing.T) {
	master := ours(t, func(c *config.Config) { c.RequirePass = "secret" })
	replica := ours(t, nil)
	host, port, _ := strings.Cut(master.addr, ":")
	replica.want("REPLICAOF "+host+" "+port, "OK")
	eventually(t, "it says why", func() bool { return strings.HasPrefix(replica.info("master_link_error"), "NOAUTH") })
	replica.want("CONFIG SET masterauth wrong", "OK")
	eventually(t, "it says why", func() bool { return strings.HasPrefix(replica.info("master_link_error"), "WRONGPASS") })
	replica.want("CONFIG SET masterauth secret", "OK")
	eventually(t, "the link is up", func() bool { return replica.info("master_link_status") == "up" })
	if reason := replica.info("master_link_error"); reason != "" {
		t.Errorf("with a link: %s", reason)
	}
}
