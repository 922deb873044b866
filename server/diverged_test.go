package server

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// diverge makes a replicated write fail on a writable replica.
func diverge(master, replica *testServer) {
	master.do("DEL list")
	replica.waitInSync(master)
	replica.do("SET list string")
	master.do("RPUSH list x")
	replica.waitInSync(master)
}

func writable(c *config.Config) { c.ReplicaReadOnly, c.ReplDisklessSyncDelay = false, 0 }

// A replica that skipped a write is out of sync until the next full sync, which it starts automatically
// with increasing backoff.
func TestDivergedReplicaResynchronizes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica := startServer(t, writable), startServer(t, writable)
		replica.replicaOf(master)
		for _, delay := range []time.Duration{5 * time.Second, 10 * time.Second} {
			diverge(master, replica)
			time.Sleep(delay - time.Second)
			master.want("WAIT 1 100", "0")
			if reason := replica.info("vedette_not_ready"); !strings.Contains(reason, "diverged") {
				t.Errorf("not ready: %q", reason)
			}
			master.want("WAIT 1 3000", "1")
			replica.want("LLEN list", "1")
		}
	})
}

// Divergence survives a restart. If the diverged replica is promoted, the other replicas do a full
// sync.
func TestDivergencePersists(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica, other := startServer(t, writable), startServer(t, writable), startServer(t, nil)
		replica.replicaOf(master)
		other.replicaOf(master)
		diverge(master, replica)
		replica.do("SAVE")
		host, _, _ := net.SplitHostPort(master.addr)
		restarted := startServer(t, func(c *config.Config) {
			c.Dir, c.ReplicaOf = copyDump(t, replica), config.Endpoint{Host: host, Port: 6379}
		})
		restarted.waitInSync(master)
		restarted.want("TYPE list", "list")

		replica.do("REPLICAOF NO ONE")
		other.replicaOf(replica)
		other.want("TYPE list", "string")
	})
}

// A replica is not ready until its first sync completes.
func TestReplicaThatNeverSynchronizedIsNotReady(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, replica := startServer(t, nil), startServer(t, nil)
		master.do("CONFIG SET requirepass secret")
		replica.do("REPLICAOF " + strings.Replace(master.addr, ":", " ", 1))
		time.Sleep(3 * time.Second)
		if replica.info("vedette_not_ready") == "" {
			t.Error("ready without the master's password")
		}
		replica.do("CONFIG SET masterauth secret")
		eventually(t, "the replica is ready", func() bool { return replica.info("vedette_not_ready") == "" })
	})
}
