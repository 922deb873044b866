package server

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// A paused replica buffers the replication stream and applies it when the pause ends.
func TestPausedReplica(t *testing.T) {
	master := startServer(t, nil)
	replica := startServer(t, nil)
	replica.replicaOf(master)
	master.want("SET a before", "OK")
	replica.waitInSync(master)
	replica.want("CLIENT PAUSE 100000 WRITE", "OK")
	master.want("SET a after", "OK")
	eventually(t, "the write has arrived", func() bool {
		return replica.info("slave_read_repl_offset") == master.info("master_repl_offset")
	})
	replica.want("GET a", "before")
	replica.want("CLIENT UNPAUSE", "OK")
	replica.waitInSync(master)
	replica.want("GET a", "after")
}

// Disabling appendonly fails a WAITAOF that is waiting for the local AOF.
func TestWaitAOFWhenSwitchedOff(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.AppendOnly, c.AppendFsync = true, config.FsyncNo })
	waits := n.newClient()
	waits.want("SET a 1", "OK")
	done := make(chan string)
	go func() { done <- waits.do("WAITAOF 1 0 0") }()
	eventually(t, "WAITAOF blocks", func() bool { return n.info("blocked_clients") == "1" })
	n.want("CONFIG SET appendonly no", "OK")
	if got := <-done; got != "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled." {
		t.Error(got)
	}
}

// A paused server still replies to sentinels and reports the remaining pause time. Hello messages do
// not advance its offset.
func TestPausedServerRepliesToSentinels(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.ReplPingPeriod = 3600 }) // a PING to the replicas moves the offset
	sentinel := n.newClient()
	sentinel.want("PUBLISH __sentinel__:hello here", "0")
	startServer(t, nil).replicaOf(n) // start the replication stream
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
	n.newClient().want("CLIENT UNPAUSE", "OK") // CLIENT UNPAUSE is also exempt from the pause
}

// CLIENT PAUSE SILENT also delays replies to sentinels.
func TestSilentPause(t *testing.T) {
	n := startServer(t, nil)
	sentinel := n.newClient()
	sentinel.want("PUBLISH __sentinel__:hello here", "0")
	began := time.Now()
	n.want("CLIENT PAUSE 300 SILENT", "OK")
	sentinel.want("PING", "PONG")
	if waited := time.Since(began); waited < 250*time.Millisecond { // the server's clock counts whole milliseconds
		t.Errorf("PING returned after only %v", waited)
	}
	n.want("CLIENT PAUSE 100000000 SILENT", "OK")
	n.newClient().want("CLIENT UNPAUSE", "OK")
	sentinel.want("PING", "PONG")
}

// A replica reports master_link_error until its link is up.
func TestLinkError(t *testing.T) {
	master := startServer(t, func(c *config.Config) { c.RequirePass = "secret" })
	replica := startServer(t, nil)
	host, port, _ := strings.Cut(master.addr, ":")
	replica.want("REPLICAOF "+host+" "+port, "OK")
	eventually(t, "master_link_error is NOAUTH", func() bool { return strings.HasPrefix(replica.info("master_link_error"), "NOAUTH") })
	replica.want("CONFIG SET masterauth wrong", "OK")
	eventually(t, "master_link_error is WRONGPASS", func() bool { return strings.HasPrefix(replica.info("master_link_error"), "WRONGPASS") })
	replica.want("CONFIG SET masterauth secret", "OK")
	eventually(t, "the link is up", func() bool { return replica.info("master_link_status") == "up" })
	if reason := replica.info("master_link_error"); reason != "" {
		t.Errorf("master_link_error while connected: %s", reason)
	}
}
