package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/testsupport/golden"
	"github.com/vedette-ha/vedette/server/config"
)

// stagedCondition puts a real server, or each of its clients, into one condition of the admission table.
type stagedCondition struct {
	name   string
	config func(*config.Config)
	client string                             // sent by each client
	admin  []string                           // sent once
	stage  func(n *testServer, start starter) // runs after them
}

// stagedConditions returns the conditions in an order in which most pairs can be staged.
func stagedConditions() []stagedCondition {
	gate := func(c *config.Config) { c.StartupGate = config.GateYes }
	load := func(n *testServer, start starter) {
		master := start(n.t, nil)
		master.want("MSET a 1 b 2 c 3", "OK")
		n.do("REPLICAOF " + strings.Replace(master.addr, ":", " ", 1))
		time.Sleep(200 * time.Millisecond)
	}
	const follow = "REPLICAOF 10.0.9.9 6379" // no such host exists in the in-memory network
	return []stagedCondition{
		{name: "normal"},
		{name: "multi", client: "MULTI"},
		{name: "subscribed", client: "SUBSCRIBE quiet"},
		{name: "no-term", config: func(c *config.Config) { c.NoLoss = true }},
		{name: "gated", config: gate},
		{name: "gate-expired", config: gate, stage: func(*testServer, starter) { time.Sleep(1100 * time.Millisecond) }},
		{name: "importing", admin: []string{`DATASET IMPORT "" a`}},
		{name: "disk-failed", admin: []string{`CONFIG SET save "3600 1"`}, stage: func(n *testServer, _ starter) {
			mustSucceed(n.t, os.MkdirAll(filepath.Join(n.dir, "dump.rdb", "obstacle"), 0o755))
			n.want("BGSAVE", "Background saving started")
		}},
		{name: "partitioned", stage: func(n *testServer, _ starter) {
			n.do(fmt.Sprintf("NOLOSS LEAD 1 %s 1 1 500 confirm %s=%[1]s", n.info("noloss_copy"), n.addr))
			time.Sleep(5 * time.Second)
		}},
		{name: "too-few-replicas", admin: []string{"CONFIG SET min-replicas-to-write 1"}},
		{name: "out-of-memory", admin: []string{"CONFIG SET maxmemory 1"}},
		{name: "replica", admin: []string{follow}},
		{name: "writable-replica", admin: []string{follow, "CONFIG SET replica-read-only no replica-ignore-maxmemory no"}},
		{name: "master-down", admin: []string{follow, "CONFIG SET replica-serve-stale-data no"}},
		{name: "loading", admin: []string{"CONFIG SET key-load-delay 10000000"}, stage: load},
		{name: "writes-paused", admin: []string{"CLIENT PAUSE 100000 WRITE"}},
		{name: "all-paused", admin: []string{"CLIENT PAUSE 100000 ALL"}},
	}
}

func pinnedCommands() []string {
	return []string{"GET k", "SET w 1", "DEL k", "PFCOUNT k", "PUBLISH news 1", "PING", "TIME", "PSYNC ? x", "AUTH x", "EXEC",
		`EVAL "return 1" 0`, `EVAL "return redis.call('get','k')" 0`, `EVAL "return redis.call('set','w',1)" 0`,
		`EVAL "#!lua\nreturn 1" 0`, `EVAL "#!lua flags=no-writes,allow-stale\nreturn redis.call('get','k')" 0`,
		"PUBLISH __sentinel__:hello x", "DATASET IMPORT", "PING " + proxymsg.ProbeRequest}
}

// The replies in every pair of conditions are those of release 0.2.0, except that a probe names the error that
// a write would get when memory is full. They pin which error takes precedence.
func TestAdmissionIsPinned(t *testing.T) {
	var text strings.Builder
	fmt.Fprintf(&text, "commands: %s | readiness\n", strings.Join(pinnedCommands(), " | "))
	all := stagedConditions()
	for i, first := range all {
		for _, second := range all[i+1:] {
			inVirtualTime(t, func(t *testing.T, start starter) {
				fmt.Fprintf(&text, "%s + %s: %s\n", first.name, second.name, strings.Join(repliesIn(t, start, first, second), " | "))
			})
		}
	}
	golden.Text(t, "testdata/admission.txt", text.String())
}

func repliesIn(t *testing.T, start starter, conditions ...stagedCondition) (replies []string) {
	n := start(t, func(c *config.Config) {
		for _, condition := range conditions {
			if condition.config != nil {
				condition.config(c)
			}
		}
	})
	n.want("PUBLISH __sentinel__:hello x", "0") // as a sentinel, it can read INFO during a pause
	var clients []*wireClient
	for range pinnedCommands() {
		c := n.newWireClient()
		for _, condition := range conditions {
			if condition.client != "" {
				c.promptReply(condition.client)
			}
		}
		clients = append(clients, c)
	}
	for _, condition := range conditions {
		for _, line := range condition.admin {
			n.newWireClient().promptReply(line)
		}
		if condition.stage != nil {
			condition.stage(n, start)
		}
		time.Sleep(10 * time.Millisecond)
	}
	for i, line := range pinnedCommands() {
		replies = append(replies, summarize(clients[i].promptReply(line)))
	}
	return append(replies, n.info("vedette_not_ready"))
}

// promptReply sends a command, and returns what arrives within 5 ms of virtual time.
func (c *wireClient) promptReply(line string) string {
	_, _ = io.WriteString(c.conn, line+"\r\n")
	_ = c.conn.SetReadDeadline(time.Now().Add(5 * time.Millisecond))
	reply, err := io.ReadAll(c.br)
	if len(reply) == 0 && !os.IsTimeout(err) {
		return "-closed"
	}
	return string(reply)
}

// summarize keeps enough of a reply to tell errors apart.
func summarize(reply string) string {
	reply = strings.NewReplacer("Transaction discarded because of: ", "", "Cannot import: ", "refused: ").Replace(reply)
	words := strings.Fields(reply)
	switch i := slices.Index(words, "refused:"); {
	case reply == "":
		return "wait"
	case i >= 0:
		return strings.Join(words[i+1:min(i+7, len(words))], " ")
	case reply[0] == '-':
		return strings.Join(words[:min(2, len(words))], " ")
	}
	return "ok"
}
