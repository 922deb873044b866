package security

import (
	"slices"
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Failover works with TLS on every link, including Raft. Vedette sentinels fail over a mixed replica
// set, and a Redis Sentinel fails over a Vedette one. Only the test's own queries use the plaintext
// ports.
func TestFailoverOverTLS(t *testing.T) {
	harness.Parallel(t)
	redis, installed := skip.OptionalProgram(t, "redis-server")
	if !installed {
		failOverTLS(t, harness.Vedette, 3, harness.Vedette, harness.Vedette)
		return
	}
	t.Run("our sentinels", func(t *testing.T) { failOverTLS(t, harness.Vedette, 3, redis, harness.Vedette) })
	t.Run("Redis's sentinel", func(t *testing.T) { failOverTLS(t, redis, 1, harness.Vedette, harness.Vedette) })
}

func failOverTLS(t *testing.T, sentinel string, count int, servers ...string) {
	s := harness.StartServers(t, harness.Plain, harness.With(reference.TLS), harness.PlaintextPorts,
		harness.Servers(servers...), harness.Quorum(count/2+1))
	master, replica := s.Servers[0], s.Servers[1]
	harness.AwaitReplica(t, master.Addr()) // Redis Sentinel polls for replicas at startup, then every 10 s
	s.AddSentinels(sentinel, count)
	for _, p := range s.Sentinels {
		others, err := harness.Query(p, "SENTINEL", "SENTINELS", harness.MasterName)
		harness.Must(t, err)
		for _, other := range others.Elems {
			port := harness.Pairs(other)["port"]
			if !slices.ContainsFunc(s.Sentinels, func(q *harness.Process) bool { return q != p && strconv.Itoa(q.TLSPort) == port }) {
				t.Errorf("%s lists a peer on port %s, which is not the TLS port of another sentinel", p.Name, port)
			}
		}
	}
	master.Kill()
	s.AwaitMaster(master)
	if _, err := harness.Query(replica, "SET", "a", "1"); err != nil {
		t.Error(err)
	}
}
