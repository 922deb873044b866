package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// lossWindow bounds the writes that may be lost when a master is killed: those acknowledged but not yet
// replicated.
type lossWindow struct {
	first, last int            // the master's slot range
	replicated  map[string]int // per client, the last write known to be on the replica
	acked       map[string]int // per client, the last write the master may have acknowledged
}

func (k lossWindow) mayLose(client string, n int) bool {
	s := slot.Of(fmt.Appendf(nil, "%s:%d", client, n))
	return k.first <= s && s <= k.last && k.replicated[client] < n && n <= k.acked[client]
}

// ackedBy returns the last acknowledged write of each client.
func ackedBy(clients []*clusterClient) map[string]int {
	acked := map[string]int{}
	for _, c := range clients {
		acked[c.name], _ = c.progress()
	}
	return acked
}

// killMaster kills a master and waits until its replica is promoted.
func killMaster(t *testing.T, c *loopback.Cluster, master, replica int, clients []*clusterClient) (k lossWindow) {
	t.Helper()
	k.first, k.last = c.Slots(master)
	k.replicated = ackedBy(clients)
	harness.AwaitReplica(t, c.Nodes[master].Addr())
	c.Nodes[master].Kill()
	harness.Eventually(t, func() error {
		role, err := harness.QueryAddr(c.Nodes[replica].Addr(), "ROLE")
		if err == nil && role.Elems[0].Text != "master" {
			err = fmt.Errorf("node %d is %s", replica, role.Elems[0].Text)
		}
		return err
	})
	k.acked = ackedBy(clients)
	return k
}

// A Vedette master and then a Redis master are killed under write load. Clients resume after the
// failover or, if their library stalls on the dead node, after it restarts. No replicated write is
// lost.
func TestLongClusterMasterKilled(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	c := harness.StartCluster(t, 3, harness.Need(t, "redis-server"))
	addrs := []string{c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr()}
	clients := startClusterClients(t, addrs)
	awaitClusterWrites(t, clients)
	var killed []lossWindow
	for master := range 2 {
		killed = append(killed, killMaster(t, c, master, master+3, clients))
		awaitClusterWrites(t, slices.DeleteFunc(slices.Clone(clients), func(c *clusterClient) bool { return c.stallsOnDeadMaster }))
		if err := c.Nodes[master].Start(); err != nil {
			t.Fatal(err)
		}
		awaitClusterWrites(t, clients)
	}
	for client, lost := range lostWrites(t, addrs, clients) {
		for _, n := range lost {
			if !slices.ContainsFunc(killed, func(k lossWindow) bool { return k.mayLose(client, n) }) {
				t.Errorf("%s: replicated write %d is lost; all lost writes: %v", client, n, lost)
				break
			}
		}
	}
}
