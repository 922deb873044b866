package quorum

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/peers"
)

// A sentinel on a cloned host is detected while both run and discards its Raft log; the original
// remains a voter. A restart is not mistaken for a clone.
func TestCloneDiscardsRaftLog(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		three, first, second := b.nodes[:3], b.nodes[1], b.nodes[3]
		for _, n := range three {
			n.start()
		}
		for _, n := range three {
			n.discover(three...)
		}
		b.await(3*time.Second, "formed", func() bool { return formed(three...) })
		for range 3 {
			first.kill()
			first.start()
			first.discover(three...)
			time.Sleep(3 * time.Second)
		}
		if first.q.local.Meta().Cluster == "" || len(b.nodes[0].q.Twins()) > 0 {
			t.Fatalf("a restart was mistaken for a clone: %v", b.nodes[0].q.Twins())
		}
		server := first.q.local.Meta().ServerID()
		second.id, second.disk = first.id, first.disk.Copy()
		second.start()
		second.discover(three...)
		b.await(30*time.Second, "found", func() bool {
			return b.nodes[0].q.Twins()[first.id] == second.addr() && b.nodes[2].q.Twins()[first.id] == second.addr() &&
				second.q.Status().Cluster == ""
		})
		// Wait until the clone's process is presumed dead. Until then its address may be attributed to
		// the original sentinel.
		time.Sleep(peers.ProcessExpiry)
		for range 60 {
			time.Sleep(time.Second)
			b.nodes[0].q.Heard(first.id, first.addr(), "", "")
			if at, _ := b.nodes[0].q.Heard(first.id, second.addr(), "", ""); at != "" {
				t.Fatalf("the clone's hello message was accepted: %s", at)
			}
		}
		if !formed(three...) || first.q.local.Meta().ServerID() != server || second.q.Status().Cluster != "" {
			t.Errorf("first: %+v\nsecond: %+v", first.q.Status(), second.q.Status())
		}
	})
}
