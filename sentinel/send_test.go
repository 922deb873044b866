package sentinel

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Orders that only the leader may send are all sent, however many come up at once.
func TestManyOrdersAtOnce(t *testing.T) {
	const each = mostPending - 10 // to a node, and all together are more than mostJobs
	inWorld(t, func(w *world) {
		var leader *worldSentinel
		w.await(10*time.Second, "leader", func() bool {
			for _, x := range w.sens {
				if x.s.quorum.Status().Leader == x.s.id {
					leader = x
				}
			}
			return leader != nil
		})
		_ = leader.s.do(context.Background(), func(lp *loop) {
			for range each {
				for i, n := range w.set.nodes {
					order := []string{"SLAVEOF", w.set.nodes[0].ip, "6379"}
					if i == 0 {
						order = []string{"SLAVEOF", "NO", "ONE"}
					}
					lp.send(failover.Send{Node: failover.Node{Master: "m", Addr: addrOf(n.ip)}, Verify: true, Commands: [][]string{order}})
				}
			}
		})
		w.await(time.Second, "node that was told everything", func() bool {
			w.set.mu.Lock()
			defer w.set.mu.Unlock()
			return !slices.ContainsFunc(w.set.nodes, func(n *fakeNode) bool { return len(n.said) != each })
		})
	})
}
