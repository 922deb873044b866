package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A shard's replica, and then its master, restart with a damaged manifest.
func TestDamagedNodeIsReplaced(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	c := harness.StartCluster(t, 1, "", "--appendonly", "yes")
	master := c.Nodes[0]
	sentinels := harness.Monitor(t, master.Port, harness.Plain).Sentinels
	harness.AwaitShards(t, sentinels[0], master.Addr())
	harness.MustOK(t, master.Addr(), "SET", "k", "kept")
	harness.AwaitReplica(t, master.Addr())
	for _, i := range []int{1, 0} {
		n := c.Nodes[i]
		harness.Eventually(t, func() error {
			_, err := os.Stat(filepath.Join(n.Dir, "dump.rdb.monitored"))
			return err
		})
		n.Kill()
		harness.Must(t, os.WriteFile(filepath.Join(n.Dir, "appendonlydir/appendonly.aof.manifest"), make([]byte, 88), 0o644))
		harness.Must(t, n.Start())
		harness.Eventually(t, func() error {
			keys, err := harness.QueryAddr(n.Addr(), "DBSIZE")
			if link := harness.ReplicationField(n.Addr(), "master_link_status"); err != nil || keys.Text != "1" || link != "up" {
				return fmt.Errorf("node %d: DBSIZE %q (%v), link %q", i, keys.Text, err, link)
			}
			return nil
		})
	}
}
