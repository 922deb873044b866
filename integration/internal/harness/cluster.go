package harness

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// StartCluster starts masters with one replica each and stops them when the test ends. If other is set,
// every second node runs that binary.
func StartCluster(t *testing.T, masters int, other string, more ...string) *loopback.Cluster {
	t.Helper()
	binaries := slices.Repeat([]string{Vedette, cmp.Or(other, Vedette)}, masters)
	return StartClusterOf(t, masters, binaries, more...)
}

// StartClusterOf starts one node per binary, masters first, with more arguments for each. [Monitor] adds
// supervision.
func StartClusterOf(t *testing.T, masters int, binaries []string, more ...string) *loopback.Cluster {
	t.Helper()
	c, err := loopback.StartCluster(t.Context(), loopback.ClusterConfig{Dir: t.TempDir(), Ports: Ports, Masters: masters,
		Nodes: binaries, Timeout: 3 * time.Second, ProgramArgs: map[string][]string{Vedette: HostSize(t).ServerArgs()}, ExtraArgs: more})
	Must(t, err)
	t.Cleanup(c.Close)
	return c
}

// ShardsOf returns the addresses of the masters that sentinel p monitors, by name.
func ShardsOf(p *Process) (map[string]string, error) {
	r, err := Query(p, "SENTINEL", "MASTERS")
	shards := map[string]string{}
	for _, m := range r.Elems {
		f := Pairs(m)
		shards[f["name"]] = f["ip"] + ":" + f["port"]
	}
	return shards, err
}

// AwaitShards waits until sentinel p reports want as the shards' masters, in order.
func AwaitShards(t *testing.T, p *Process, want ...string) {
	t.Helper()
	Eventually(t, func() error {
		shards, err := ShardsOf(p)
		for i, addr := range want {
			if err == nil && shards[fmt.Sprintf("%s/%d", MasterName, i+1)] != addr {
				err = fmt.Errorf("%v, want %v", shards, want)
			}
		}
		if err == nil && len(shards) != len(want) {
			err = fmt.Errorf("%v, want %v", shards, want)
		}
		return err
	})
}
