package server

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/server/config"
)

// The source of a migration sees the queries, so only it knows whether a temporary index is idle.
func TestImportKeepsTemporaryIndexes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n := startServer(t, nil)
		n.want("FT.CREATE ix TEMPORARY 5 PREFIX 1 doc: SCHEMA title TEXT", "OK")
		n.want("HSET doc:1 title kept", "1")
		n.doQuoted(`DATASET IMPORT "" a`)
		time.Sleep(time.Minute)
		n.doQuoted(`DATASET IMPORT a ""`)
		time.Sleep(4 * time.Second)
		n.want("EXISTS doc:1", "1")
		time.Sleep(10 * time.Second)
		n.want("EXISTS doc:1", "0")
	})
}

func TestProbeWaitsWithThrottledWriters(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n, first := startServer(t, nil), startServer(t, nil)
		n.doQuoted(`CONFIG SET repl-flow-control yes repl-backlog-size 64kb client-output-buffer-limit "replica 2mb 0 0"`)
		first.replicaOf(n) // activates the backlog
		first.want("REPLICAOF NO ONE", "OK")
		slow, writer, proxy := n.newWireClient(), n.newWireClient(), n.newWireClient()
		offset, _ := strconv.Atoi(n.info("master_repl_offset"))
		slow.send(fmt.Sprintf("PSYNC %s %d\r\n", n.info("master_replid"), offset+1))
		for writer.promptReply("SET k "+strings.Repeat("v", 60_000)) != "" {
			_, _ = io.CopyN(io.Discard, slow.br, 10_000)
		}
		if reply := proxy.promptReply("PING " + proxymsg.ProbeRequest); reply != "" {
			t.Fatalf("the probe got %q while a write was waiting", reply)
		}
		n.want("PING", "PONG")
		n.want("CONFIG SET min-replicas-to-write 5", "OK") // a write now fails without waiting
		if n.newWireClient().promptReply("PING "+proxymsg.ProbeRequest) == "" {
			t.Error("the probe waits, although writes are refused")
		}
		n.want("CONFIG SET min-replicas-to-write 0", "OK")
		slow.conn.Close()
		proxy.expect("$2\r\nok\r\n")
	})
}

// Whatever follows the offset that a failover target has reached forces a full sync on the other servers.
func TestPausedMasterKeepsItsOffset(t *testing.T) {
	for _, bySentinel := range []bool{true, false} {
		for _, line := range []string{"WAIT 3 100", "WAITAOF 0 3 100", "PUBLISH __sentinel__:hello x", "PING " + proxymsg.ProbeRequest, "GET expiring",
			"PROXY.ATTACH 127.0.0.1:1 secret 1 0 0123456789abcdef"} {
			inVirtualTime(t, func(t *testing.T, startServer starter) {
				n := startServer(t, func(c *config.Config) { c.ReplPingPeriod = 3600 })
				startServer(t, nil).replicaOf(n)
				if bySentinel { // an operator's pause may outlast repl-timeout, so the replicas need its PINGs
					n.want("PUBLISH __sentinel__:hello x", "0")
					n.want("CONFIG SET repl-ping-replica-period 1", "OK")
				}
				n.want("SET expiring 1 PX 100", "OK")
				n.want("CLIENT PAUSE 3000 WRITE", "OK")
				before := n.info("master_repl_offset")
				time.Sleep(2500 * time.Millisecond)
				n.newClient().do(line)
				if after := n.info("master_repl_offset"); after != before {
					t.Errorf("%s (by a sentinel: %t): the offset went from %s to %s", line, bySentinel, before, after)
				}
			})
		}
	}
}

// A script is atomic, so the commands that other clients send meanwhile must not evict its keys.
func TestNoEvictionDuringABusyScript(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.BusyReplyThreshold = 1 })
	n.want("SETRANGE k 1000000 x", "1000001")
	used, _ := strconv.Atoi(n.info("used_memory"))
	n.want(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-random maxmemory ", used+1<<20), "OK")
	script := n.newWireClient()
	script.send("EVAL \"while redis.call('exists','k') == 1 do end return 'evicted'\" 0\r\n")
	eventually(t, "the script is busy", func() bool { return strings.HasPrefix(n.do("PING"), "BUSY") })
	n.do("ECHO " + strings.Repeat("x", 20<<20)) // its input buffer exceeds maxmemory
	n.do("SCRIPT KILL")
	script.expect("-ERR Script")
}

func TestShortPauseEndsDuringALongerOne(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n := startServer(t, func(c *config.Config) { c.StartupGate = config.GateYes })
		n.want("CLIENT PAUSE 100 ALL", "OK")
		began := time.Now()
		if n.want("GET k", "(nil)"); time.Since(began) > 110*time.Millisecond {
			t.Errorf("the read waited for %v", time.Since(began))
		}
	})
}
