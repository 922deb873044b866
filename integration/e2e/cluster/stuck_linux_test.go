package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A script without keys may be retried on any shard.
func TestEndlessScriptIsRefusedByAllShards(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	c := startProxiedCluster(t)
	request := []string{"EVAL", "redis.call('set', ARGV[1], 1) while true do end", "0", keyInSlot(0)}
	run := func(shard int) error {
		client := c.dial(c.ProxyPortOf(shard))
		client.Send(request...)
		if reply := harness.ReadOrEOF(client); !strings.HasPrefix(reply.Raw, "-QUARANTINED") {
			return fmt.Errorf("shard %d replies %q", shard, reply.Raw)
		}
		return nil
	}
	harness.Eventually(t, func() error { return run(0) })
	harness.Must(t, run(1))
	_, err := c.WaitReady(t.Context())
	harness.Must(t, err)
	harness.Equal(t, c.dial(c.ProxyPortOf(0)).Do("INCR", keyInSlot(0)).Text, "1")
}

func TestClusterNodeTakesTheQuarantine(t *testing.T) {
	harness.Parallel(t)
	c := harness.Dial(t, harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t))))
	harness.Equal(t, c.Do("SLAVEOF", quarantine.Keyword, (&quarantine.List{Tag: "t"}).Encode()).Text, "OK")
	harness.Equal(t, c.Do("SLAVEOF", "NO", "ONE").Text, "ERR REPLICAOF not allowed in cluster mode.")
}
