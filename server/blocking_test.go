package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

const popped = "*2\r\n$1\r\nk\r\n$1\r\n%s\r\n"

// Blocked clients are served in FIFO order, one element each.
func TestLongestWaitIsServedFirst(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		var waiting []*wireClient
		for range 5 {
			w := v.newClient()
			w.send("BLPOP other k 0\r\n")
			synctest.Wait()
			waiting = append(waiting, w)
		}
		push := v.newClient()
		push.send("INFO clients\r\n")
		push.skipUntil("blocked_clients:5\r\n")
		push.skipUntil("total_blocking_keys:2\r\ntotal_blocking_keys_on_nokey:0\r\n\r\n")
		push.send("RPUSH k a b\r\nMULTI\r\nRPUSH k c d\r\nRPUSH k e f\r\nEXEC\r\n")
		push.expect(":2\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n:4\r\n")
		for i, want := range strings.Fields("a b c d e") {
			waiting[i].expect(fmt.Sprintf(popped, want))
		}
		push.send("LRANGE k 0 -1\r\nINFO clients\r\n")
		push.expect("*1\r\n$1\r\nf\r\n")
		push.skipUntil("blocked_clients:0\r\n")
		push.skipUntil("total_blocking_keys:0\r\n")
	})
}

// Retrying a blocked command does not restart its timeout.
func TestTimeoutCountsFromTheFirstCall(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		start := time.Now()
		w.send("BLMOVE k dst LEFT LEFT 1.5\r\nBLPOP k 0.0001\r\n")
		for range 3 {
			time.Sleep(400 * time.Millisecond)
			other.send("MULTI\r\nRPUSH k x\r\nDEL k\r\nEXEC\r\n")
			other.skipUntil(":1\r\n:1\r\n")
		}
		w.expect("*-1\r\n")
		if d := time.Since(start); d < 1500*time.Millisecond || d > 1502*time.Millisecond {
			t.Errorf("timed out after %v, want 1.5s", d)
		}
		w.expect("*-1\r\n")
	})
}

// CLIENT UNBLOCK produces the timeout reply or an error. Either way, commandstats counts one call.
func TestClientUnblock(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		w.send("CLIENT ID\r\n")
		id := w.line()[1:]
		other.send("CONFIG RESETSTAT\r\nCLIENT UNBLOCK " + id + "\r\n")
		other.expect("+OK\r\n:0\r\n")
		for reason, want := range map[string]string{"": "*-1\r\n", " TIMEOUT": "*-1\r\n", " error": "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"} {
			w.send("BLPOP k 0\r\n")
			synctest.Wait()
			other.send("CLIENT LIST ID " + id + "\r\n")
			other.skipUntil(" flags=b ")
			other.skipUntil("cmd=blpop")
			other.send("CLIENT UNBLOCK " + id + reason + "\r\n")
			other.skipUntil("\r\n:1\r\n")
			w.expect(want)
		}
		other.send("INFO commandstats\r\n")
		other.skipUntil("cmdstat_blpop:calls=3,")
		other.skipUntil("rejected_calls=0,failed_calls=1\r\n")
	})
}

// A client that disconnects while blocked does not consume an element.
func TestDisconnectWhileWaiting(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		w.send("BLPOP k k2 0\r\n")
		synctest.Wait()
		w.conn.Close()
		synctest.Wait()
		other.send("RPUSH k x\r\nLLEN k\r\n")
		other.expect(":1\r\n:1\r\n")
	})
}

// On demotion to replica, blocked clients get an error and are disconnected.
func TestDemotionUnblocksClients(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, acks, other := v.newClient(), v.newClient(), v.newClient()
		w.send("BLPOP k 0\r\n")
		acks.send("WAIT 1 0\r\n")
		synctest.Wait()
		other.send("REPLICAOF 127.0.0.1 1\r\n")
		other.expect("+OK\r\n")
		for _, c := range []*wireClient{w, acks} {
			c.expect("-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)\r\n")
			c.expectClosed()
		}
		other.send("REPLICAOF NO ONE\r\n")
		other.expect("+OK\r\n")
	})
}

// An unblocked command is propagated in its non-blocking form, after the write that unblocked it.
func TestUnblockedCommandPropagation(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		replica := v.newClient()
		replica.startSync()
		for _, cmd := range []string{"BLPOP k 0", "BRPOP a k 0", "BLMPOP 0 1 k RIGHT COUNT 2", "BLMOVE k l LEFT RIGHT 0", "BRPOPLPUSH l m 0"} {
			w := v.newClient()
			w.send(cmd + "\r\n")
			synctest.Wait()
		}
		other := v.newClient()
		other.send("MULTI\r\nRPUSH k 1 2 3\r\nRPUSH k 4 5\r\nEXEC\r\n")
		for _, want := range []string{"MULTI", "SELECT 0", "RPUSH k 1 2 3", "RPUSH k 4 5", "EXEC",
			"LPOP k", "RPOP k", "RPOP k 2", "LMOVE k l LEFT RIGHT", "RPOPLPUSH l m"} {
			if got := replica.nextCommand(); got != want {
				t.Fatalf("the stream has %q, want %q", got, want)
			}
		}
	})
}

// A blocked write is not served until the write pause ends.
func TestPauseDelaysUnblocking(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		w.send("BLPOP k 0\r\n")
		synctest.Wait()
		start := time.Now()
		other.send("MULTI\r\nRPUSH k a\r\nCLIENT PAUSE 300 WRITE\r\nEXEC\r\nLLEN k\r\n")
		other.skipUntil("*2\r\n:1\r\n+OK\r\n:1\r\n")
		w.expect(fmt.Sprintf(popped, "a"))
		if d := time.Since(start); d < 300*time.Millisecond {
			t.Errorf("served after %v, during the pause", d)
		}
		other.send("LLEN k\r\n")
		other.expect(":0\r\n")
	})
}

// An unblocked command goes through the dispatch checks again.
func TestUnblockedCommandIsRechecked(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		w.send("BLPOP k 0\r\n")
		synctest.Wait()
		other.send("MULTI\r\nRPUSH k a\r\nCONFIG SET min-replicas-to-write 1\r\nEXEC\r\n")
		w.expect("-NOREPLICAS Not enough good replicas to write.\r\n")
		other.send("CONFIG SET min-replicas-to-write 0\r\nLLEN k\r\n")
		other.skipUntil("*2\r\n:1\r\n+OK\r\n+OK\r\n:1\r\n")
	})
}

// MONITOR shows a blocking command once, when it is first received.
func TestMonitorShowsBlockedCommandOnce(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		m, w, other := v.newClient(), v.newClient(), v.newClient()
		m.send("MONITOR\r\n")
		m.expect("+OK\r\n")
		w.send("BLPOP k 0\r\n")
		synctest.Wait()
		other.send("RPUSH k a\r\nPING\r\n")
		for _, want := range []string{`"BLPOP" "k" "0"`, `"RPUSH" "k" "a"`, `"PING"`} {
			if line := m.line(); !strings.HasSuffix(line, want) {
				t.Errorf("MONITOR shows %s, want %s", line, want)
			}
		}
	})
}

// A thousand clients blocked on the same key each get one element.
func TestManyBlockedClients(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxClients = 5000 }, func(t *testing.T, v *virtualServer) {
		const n = 1000
		var waiting []*wireClient
		for range n {
			w := v.newClient()
			w.send("BLPOP k 0\r\n")
			waiting = append(waiting, w)
		}
		synctest.Wait()
		other := v.newClient()
		for range n {
			other.send("RPUSH k a\r\n")
			other.expect(":1\r\n")
		}
		for _, w := range waiting {
			w.expect(fmt.Sprintf(popped, "a"))
		}
	})
}

// Demotion also unblocks a client whose SHUTDOWN is waiting for replicas.
func TestDemotionUnblocksShutdown(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		replica, w, other := v.newClient(), v.newClient(), v.newClient()
		replica.startSync()
		other.send("SET k v\r\n")
		other.expect("+OK\r\n")
		w.send("SHUTDOWN NOSAVE\r\n")
		synctest.Wait()
		other.send("REPLICAOF 127.0.0.1 1\r\nSHUTDOWN ABORT\r\nREPLICAOF NO ONE\r\n")
		other.expect("+OK\r\n+OK\r\n+OK\r\n")
		w.expect("-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)\r\n")
		w.expectClosed()
	})
}
