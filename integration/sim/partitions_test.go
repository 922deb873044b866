package sim

import (
	"fmt"
	"strings"
	"testing"
)

// classPairs returns the pairs of host groups to partition from each other.
func classPairs() [][2]string {
	return [][2]string{
		{"m", "replicas"}, {"m", "sentinels"}, {"m", "l"}, {"m", "c"}, {"replicas", "replicas"},
		{"replicas", "sentinels"}, {"nodes", "sentinels"}, {"nodes", "nodes"}, {"sentinels", "sentinels"},
		{"l", "followers"}, {"followers", "followers"}, {"l", "nodes"}, {"c", "nodes"}, {"c", "sentinels"},
	}
}

// Each pair of host groups is partitioned, symmetrically and in each single direction. The master dies
// and restarts during the partition, which then heals.
func TestEveryPartition(t *testing.T) {
	for _, p := range classPairs() {
		for _, cut := range []string{
			fmt.Sprintf("cut %s %s", p[0], p[1]), fmt.Sprintf("oneway %s %s", p[0], p[1]), fmt.Sprintf("oneway %s %s", p[1], p[0]),
		} {
			if p[0] == p[1] && strings.HasPrefix(cut, "oneway") {
				continue // equivalent to the symmetric partition
			}
			killMasterDuring(t, cut)
		}
	}
}

// The two sides of a partition both reach one bridge host, but not each other.
func TestEveryBridge(t *testing.T) {
	for _, bridge := range hostNames() {
		for _, half := range []string{"n1 s1 c", "n1 s1 s2", "n1 n2 s1", "s1", "n1"} {
			killMasterDuring(t, "bridge "+bridge+" "+half)
		}
	}
}

// killMasterDuring runs a subtest that kills and restarts the master during the given partition.
func killMasterDuring(t *testing.T, cut string) {
	runParallel(t, cut, func(t *testing.T) {
		script, err := readScript("1s " + cut + "\n3s kill n1\n6s start n1 anew\n8s heal")
		if err != nil {
			t.Fatal(err)
		}
		withCluster(t, 1, func(c *cluster) { c.run(script) })
	})
}
