package node

import (
	"fmt"
	"testing"
	"testing/synctest"
)

// Older sentinels omit the NODE option, so a node must also detect from the arguments that a command is
// meant for another shard.
func TestMisdirectedSentinelCommandsAreRejected(t *testing.T) {
	for _, self := range []string{idA, idA1} {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeHost(t, self, true)
			c, before := h.client(), string(h.n.File())
			follow := fmt.Sprintf("FOLLOW c0ffee 1 %d ", assignedEpoch(5))
			c.want(h.leadCommand(5, "0-8191")+" NODE "+idB, "-WRONGNODE")
			c.want(follow+idA+" NODE "+idB1, "-WRONGNODE")
			c.want(h.leadCommand(5, "0-8191")+" NODE", "-ERR syntax")
			for _, line := range []string{h.leadCommand(5, "8192-16383"), h.leadCommand(5, "8000-16383"), h.leadCommand(5, ""), follow + idB, follow + idB1} {
				c.want(line, "-NOTYET")
			}
			if after := string(h.n.File()); after != before {
				t.Fatalf("nodes.conf changed:\n%s", after)
			}
			c.want(h.leadCommand(5, "0-8191")+" NODE "+self, "+OK")
			c.want(h.leadCommand(6, "0-8191"), "+OK")
			c.want(fmt.Sprintf("FREE c0ffee 2 %d 8192-16383", assignedEpoch(7)), "+OK")
			if held := h.n.Held(); !held.Has(0) || held.Has(8192) || !h.n.VotesDecide() {
				t.Errorf("after FREE with the slots of another shard:\n%s", h.n.File())
			}
		})
	}
}

// A restarted master retries a refused CLUSTER FOLLOW, because it learns that the new master is in its
// shard only from that node's first PING.
func TestRefusedDemotionIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, true)
		h.client().want(fmt.Sprintf("FOLLOW c0ffee 1 %d %s", assignedEpoch(5), idB1), "-NOTYET")
		if h.n.retryDemotion(); !h.n.Myself().IsMaster() {
			t.Fatal("became a replica of a node in another shard")
		}
		h.n.Node(idB1).Shard = h.n.Myself().Shard
		if h.n.retryDemotion(); h.n.Myself().Master != h.n.Node(idB1) {
			t.Error("did not become a replica of its successor")
		}
	})
}
