package integration

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

// killedMaster is what a cluster may have lost with a master: writes that it acknowledged, and had not
// yet sent to its replica.
type killedMaster struct {
	first, last int            // its slots
	safe        map[string]int // for each client, the last write that the replica certainly had
	before      map[string]int // and the last one that the dead master may have acknowledged
}

func (k killedMaster) mayLose(client string, n int) bool {
	s := slot.Of(fmt.Appendf(nil, "%s:%d", client, n))
	return k.first <= s && s <= k.last && k.safe[client] < n && n <= k.before[client]
}

// ackedBy is the last acknowledged write of each client.
func ackedBy(clients []*clusterClient) map[string]int {
	acked := map[string]int{}
	for _, c := range clients {
		acked[c.name], _ = c.seen()
	}
	return acked
}

// awaitReplica waits until a master's replica has all that the master has written so far.
func awaitReplica(t *testing.T, master string) {
	t.Helper()
	want := 0
	eventually(t, func() error {
		role, err := askAt(master, "ROLE") // master, offset, [[host, port, offset]]
		if err != nil {
			return err
		}
		if len(role.elems) != 3 || len(role.elems[2].elems) != 1 {
			return fmt.Errorf("%s is no master with one replica: %v", master, role)
		}
		if want == 0 {
			want, _ = strconv.Atoi(role.elems[1].text)
		}
		if copied, err := strconv.Atoi(role.elems[2].elems[0].elems[2].text); err != nil || copied < want {
			return fmt.Errorf("the replica of %s has %d of %d bytes", master, copied, want)
		}
		return nil
	})
}

// killMaster returns once the replica leads.
func killMaster(t *testing.T, c *loopback.Cluster, master, replica int, clients []*clusterClient) (k killedMaster) {
	t.Helper()
	k.first, k.last = c.Slots(master)
	k.safe = ackedBy(clients)
	awaitReplica(t, c.Nodes[master].Addr())
	c.Nodes[master].Kill()
	eventually(t, func() error {
		role, err := askAt(c.Nodes[replica].Addr(), "ROLE")
		if err == nil && role.elems[0].text != "master" {
			err = fmt.Errorf("node %d is %s", replica, role.elems[0].text)
		}
		return err
	})
	k.before = ackedBy(clients)
	return k
}

// Masters are killed while applications write, first one of ours, then one of Redis. Applications write
// on when the replica leads, and those that wait for the dead node do when it is back. The cluster
// keeps what the replica had.
func TestLongClusterMasterKilled(t *testing.T) {
	needLong(t)
	t.Parallel()
	c := startCluster(t, 3, need(t, "redis-server"))
	addrs := []string{c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr()}
	clients := startClusterClients(t, addrs)
	awaitClusterWrites(t, clients)
	var killed []killedMaster
	for master := range 2 {
		killed = append(killed, killMaster(t, c, master, master+3, clients))
		awaitClusterWrites(t, slices.DeleteFunc(slices.Clone(clients), func(c *clusterClient) bool { return c.waits }))
		if err := c.Nodes[master].Start(); err != nil {
			t.Fatal(err)
		}
		awaitClusterWrites(t, clients)
	}
	for client, lost := range lostWrites(t, addrs, clients) {
		for _, n := range lost {
			if !slices.ContainsFunc(killed, func(k killedMaster) bool { return k.mayLose(client, n) }) {
				t.Errorf("%s: write %d is lost, and a replica had it; all that are lost: %v", client, n, lost)
				break
			}
		}
	}
}
