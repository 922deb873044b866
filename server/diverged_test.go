package server

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// diverge makes the next write of the master fail on a writable replica.
func diverge(master, replica *testServer) {
	master.do("DEL list")
	replica.inStep(master)
	replica.do("SET list string")
	master.do("RPUSH list x")
	replica.inStep(master)
}

func writable(c *config.Config) { c.ReplicaReadOnly, c.ReplDisklessSyncDelay = false, 0 }

// A replica that has skipped a write is not in sync until it has copied all data, which it does by itself, each
// time a little later.
func TestDivergedReplicaResynchronizes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master, replica := ours(t, writable), ours(t, writable)
		replica.follow(master)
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

// The divergence outlives a restart. After a promotion, the other replicas copy all data.
func TestDivergenceIsNotForgotten(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master, replica, other := ours(t, writable), ours(t, writable), ours(t, nil)
		replica.follow(master)
		other.follow(master)
		diverge(master, replica)
		replica.do("SAVE")
		host, _, _ := net.SplitHostPort(master.addr)
		restarted := ours(t, func(c *config.Config) {
			c.Dir, c.ReplicaOf = copyDump(t, replica), config.Endpoint{Host: host, Port: 6379}
		})
		restarted.inStep(master)
		restarted.want("TYPE list", "list")

		replica.do("REPLICAOF NO ONE")
		other.follow(replica)
		other.want("TYPE list", "string")
	})
}

// A replica is ready only when it has had its master's data.
func TestReplicaThatNeverSynchronizedIsNotReady(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, ours starter) {
		master, replica := ours(t, nil), ours(t, nil)
		master.do("CONFIG SET requirepass secret")
		replica.do("REPLICAOF " + strings.Replace(master.addr, ":", " ", 1))
		time.Sleep(3 * time.Second)
		if replica.info("vedette_not_ready") == "" {
			t.Error("ready without the master's password")
		}
		replica.do("CONFIG SET masterauth secret")
		eventually(t, "it is ready", func() bool { return replica.info("vedette_not_ready") == "" })
	})
}
