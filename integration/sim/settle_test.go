package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// settle is the barrier between two steps of a test, for every kind of deployment. It waits until the roles
// are those of a healthy one, the replicas have what their masters had then, and the sentinels have accepted
// each master's data and completed its in-sync set. In a shard, they have also recorded the replicas'
// offsets. It returns the elapsed time.
func (c *cluster) settle() time.Duration {
	c.t.Helper()
	return c.settleWithin(settleTime)
}

func (c *cluster) settleWithin(limit time.Duration) time.Duration {
	c.t.Helper()
	offsets := map[string]int64{}
	return c.await(limit, "a settled deployment", func() string {
		if reason := c.checkShape(); reason != "" {
			return reason
		}
		return cmp.Or(c.checkCaughtUp(offsets), c.checkCommitted())
	})
}

// checkCaughtUp describes a running replica that is behind its master's entry in offsets, or returns "". It
// adds the missing entries, by replication ID.
func (c *cluster) checkCaughtUp(offsets map[string]int64) string {
	replicas := map[string]info.Server{}
	for _, n := range c.nodes {
		if n.proc == nil {
			continue
		}
		v, err := c.client.do(context.Background(), n.addr(), "INFO", "replication")
		if err != nil {
			return fmt.Sprintf("%s: %v", n.name, err)
		}
		if state := info.ParseServer(v.Text(), time.Now()); state.Role != info.RoleMaster {
			replicas[n.name] = state
		} else if offsets[state.ReplID] == 0 {
			offsets[state.ReplID] = state.MasterOffset
		}
	}
	for name, state := range replicas {
		if state.Offset < offsets[state.ReplID] {
			return fmt.Sprintf("%s is at offset %d of %d", name, state.Offset, offsets[state.ReplID])
		}
	}
	return ""
}

// checkCommitted describes a Raft entry that a running sentinel has yet to apply, or returns "".
func (c *cluster) checkCommitted() string {
	for _, s := range c.sentinels {
		masters := s.masters.Load()
		if s.proc == nil || masters == nil {
			continue
		}
		for _, m := range *masters {
			if m.Lineage == nil {
				return fmt.Sprintf("%s has not accepted the data of %s", s.name, m.Name)
			}
			for _, r := range m.Replicas {
				if n := c.node(r.Addr.String()); n == nil || n.proc == nil {
					continue
				}
				if _, known := m.Lineage.Replica(r.Addr); m.Shard != nil && !known {
					return fmt.Sprintf("%s has no offset of %s", s.name, r.Addr)
				}
				standby := m.Settings.ZoneRules().IsAsync(c.node(r.Addr.String()).zone)
				if m.Settings.NoLoss && !standby && (m.Safety == nil || !slices.ContainsFunc(m.Safety.Set, func(member info.Copy) bool { return member.Addr == r.Addr })) {
					return fmt.Sprintf("%s lacks %s in the in-sync set of %s", s.name, r.Addr, m.Name)
				}
			}
		}
	}
	return ""
}

func TestSettleWaitsForReplicasAndTheInSyncSet(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.inject("delay n1 n3 40ms")
		c.command(c.nodes[0].addr(), "SET", "k", "v")
		if c.settle(); c.command(c.nodes[2].addr(), "GET", "k") != "v" {
			c.t.Error("n3 lacks the write")
		}
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		c.settle()
		for _, s := range c.sentinels {
			if m, err := c.master(s); m["no-loss-state"] != "safe" {
				c.t.Errorf("%s reports %q, %v", s.name, m["no-loss-state"], err)
			}
		}
	})
}
