package server

import (
	"net"
	"strings"
	"testing"
)

// A Redis 7.0 replica misses no write if the backlog has commands that it would skip, even though the
// dataset no longer needs a newer RDB version.
func TestOlderReplicaSkipsNoCommand(t *testing.T) {
	for name, lines := range map[string][]string{
		"field TTL":   {"HSETEX k EX 900 FIELDS 1 f v", "HPERSIST k FIELDS 1 f"},
		"transaction": {"MULTI", "HSETEX k EX 900 FIELDS 1 f v", "HPERSIST k FIELDS 1 f", "EXEC"},
		"idempotency": {"XADD k IDMP p i * a b", "XCFGSET k IDMP-MAXSIZE 1", "XCFGSET k IDMP-MAXSIZE 100 IDMP-DURATION 100"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master, replica := startServer(t, nil), startRedis(t)
			replica.replicaOf(master)
			for _, line := range lines {
				master.do(line)
			}
			eventually(t, "the replica has the key", func() bool { return replica.do("EXISTS k") == "1" })
		})
	}
}

func TestFailoverRefusesDivergedRedis(t *testing.T) {
	master, replica := startServer(t, nil), startRedis(t)
	replica.replicaOf(master)
	master.want("JSON.SET j $ 1", "OK")
	_, port, _ := net.SplitHostPort(replica.addr)
	eventually(t, "FAILOVER is refused", func() bool {
		reply := master.do("FAILOVER TO 127.0.0.1 " + port)
		if reply == "OK" {
			t.Fatal("FAILOVER is accepted")
		}
		return strings.Contains(reply, "diverged")
	})
}
