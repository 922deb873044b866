package quorum

import (
	"testing"
	"time"
)

// Of three that begin a cluster one dies before it has joined, the other one after
// that. The founder is left with a cluster that was never complete, and starts again with
// those that replace them elsewhere. Who comes back after all joins them.
func TestIncompleteClusterIsGivenUp(t *testing.T) {
	for name, restart := range map[string]bool{"the founder stays": false, "the founder restarts": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 5, 2, func(t *testing.T, b *bench) {
				founder := b.incomplete(3)
				b.nodes[1].kill()
				if restart {
					founder.kill()
					founder.start()
				}
				b.nodes[3].start()
				b.nodes[4].start()
				b.live(15 * time.Second)
				if why := b.decides("extra"); why != "" {
					t.Fatal(why)
				}
				b.nodes[1].start()
				b.live(15 * time.Second)
				if why := b.decides("back"); why != "" {
					t.Fatalf("the one that had joined is back: %s", why)
				}
			})
		})
	}
}

// A cluster that waits for a founding member which is gone has a leader and cannot decide.
// An operator has one of its sentinels go on, and the others follow.
func TestTakeOverIncomplete(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
		founder := b.incomplete(4)
		b.live(10 * time.Second)
		if st := founder.q.Status(); st.Formed || st.Leader == "" {
			t.Fatalf("%+v", st)
		}
		if err := founder.q.TakeOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.live(10 * time.Second)
		if why := b.decides("extra"); why != "" {
			t.Fatal(why)
		}
	})
}

// incomplete has the first sentinels found a cluster that may decide with all of them, of
// which the last one dies before it has joined.
func (b *bench) incomplete(size int) (founder *benchNode) {
	b.t.Helper()
	b.slow()
	for _, n := range b.nodes[:size] {
		n.expect = size
		n.start()
	}
	founder = b.nodes[0]
	b.introduceRunning()
	b.await(5*time.Second, "founding", func() bool { return founder.q.Status().Cluster != "" })
	b.nodes[size-1].kill()
	for _, n := range b.nodes {
		n.expect = 0
	}
	b.await(10*time.Second, "all others joined", func() bool { return votersOf(founder) == size-1 })
	return founder
}
