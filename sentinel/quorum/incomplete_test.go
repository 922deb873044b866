package quorum

import (
	"testing"
	"time"
)

// During a three-sentinel bootstrap, one peer dies before joining and the other after. The founder
// abandons the incomplete cluster and bootstraps again with replacements at new addresses. A returning
// peer joins the new cluster.
func TestIncompleteClusterIsAbandoned(t *testing.T) {
	for name, restart := range map[string]bool{"the founder stays": false, "the founder restarts": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
				founder := b.startIncompleteCluster(3)
				b.nodes[1].kill()
				if restart {
					founder.kill()
					founder.start()
				}
				b.nodes[3].start()
				b.nodes[4].start()
				b.runFor(15 * time.Second)
				if reason := b.checkCommits("extra"); reason != "" {
					t.Fatal(reason)
				}
				b.nodes[1].start()
				b.runFor(15 * time.Second)
				if reason := b.checkCommits("back"); reason != "" {
					t.Fatalf("after the former member returned: %s", reason)
				}
			})
		})
	}
}

// A cluster that is waiting for a dead initial member has a leader but never becomes ready. After an
// operator's takeover on one sentinel, the others join it.
func TestTakeOverIncomplete(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		founder := b.startIncompleteCluster(4)
		b.runFor(10 * time.Second)
		if st := founder.q.Status(); st.Formed || st.Leader == "" {
			t.Fatalf("%+v", st)
		}
		if err := founder.q.TakeOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.runFor(10 * time.Second)
		if reason := b.checkCommits("extra"); reason != "" {
			t.Fatal(reason)
		}
	})
}

// startIncompleteCluster bootstraps a cluster that needs size voters, and kills the last sentinel
// before it joins.
func (b *testCluster) startIncompleteCluster(size int) (founder *testNode) {
	b.t.Helper()
	b.addLatency()
	for _, n := range b.nodes[:size] {
		n.expect = size
		n.start()
	}
	founder = b.nodes[0]
	b.announceRunning()
	b.await(5*time.Second, "founding", func() bool { return founder.q.Status().Cluster != "" })
	b.nodes[size-1].kill()
	for _, n := range b.nodes {
		n.expect = 0
	}
	b.await(10*time.Second, "all others joined", func() bool { return votersOf(founder) == size-1 })
	return founder
}
