package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// checkConverged returns "" if all sentinels report the same healthy master and history, and all other
// servers replicate from that master. Otherwise it describes the first problem.
func (c *cluster) checkConverged() string {
	first, reason := c.agreedMaster()
	if reason != "" {
		return reason
	}
	for _, n := range c.nodes {
		want := "master"
		if n.addr() != first {
			want = "slave of " + first + " connected"
		}
		if got := c.role(n); n.proc == nil || got != want {
			return fmt.Sprintf("%s has role %q, want %q", n.name, got, want)
		}
		if v, err := c.client.do(context.Background(), n.addr(), "INFO", "replication"); !strings.Contains(v.Text(), "vedette_guard:on") {
			return fmt.Sprintf("the replica guard of %s is not on: %v", n.name, err)
		}
	}
	return c.checkHistories()
}

// checkHistories describes a sentinel whose failover history differs from the first sentinel's, or
// returns "". A difference means that it applied other Raft entries, even if it reports the same
// master.
func (c *cluster) checkHistories() string {
	var first []string
	for i, s := range c.sentinels {
		records, err := c.records(s)
		if err != nil {
			return fmt.Sprintf("%s: HISTORY: %v", s.name, err)
		}
		var summaries []string
		for _, r := range records {
			summaries = append(summaries, fmt.Sprintf("%s by %.4s in epoch %s", r["outcome"].Text(), r["claimant"].Text(), r["epoch"].Text()))
		}
		if i == 0 {
			first = summaries
		} else if !slices.Equal(summaries, first) {
			return fmt.Sprintf("%s has the history %q, %s %q", s.name, summaries, c.sentinels[0].name, first)
		}
	}
	return ""
}

// agreedMaster returns the master that all sentinels report, or the reason why they do not agree on a
// healthy one.
func (c *cluster) agreedMaster() (addr, reason string) {
	epoch := ""
	for _, s := range c.sentinels {
		if s.proc == nil {
			return "", s.name + " is dead"
		}
		m, err := c.master(s)
		if err != nil {
			return "", fmt.Sprintf("%s: %v", s.name, err)
		}
		reported := m["ip"] + ":" + m["port"]
		if addr == "" {
			addr, epoch = reported, m["config-epoch"]
		}
		switch state := m["failover-state"]; {
		case reported != addr || m["config-epoch"] != epoch:
			return "", fmt.Sprintf("%s reports %s in epoch %s, but %s reports %s in epoch %s", s.name, reported, m["config-epoch"], c.sentinels[0].name, addr, epoch)
		case m["flags"] != "master" || state != "" && state != "none":
			return "", fmt.Sprintf("%s: flags %q, failover-state %q", s.name, m["flags"], state)
		case m["num-slaves"] != fmt.Sprint(min(len(c.nodes), 3)-1+c.standbys) || m["num-other-sentinels"] != "2":
			return "", fmt.Sprintf("%s knows %s replicas and %s other sentinels", s.name, m["num-slaves"], m["num-other-sentinels"])
		}
		if reason := c.checkRaftFormed(s); reason != "" {
			return "", reason
		}
	}
	return addr, ""
}

// checkRaftFormed returns "" if s belongs to a three-voter Raft cluster that has quorum, or else the
// problem.
func (c *cluster) checkRaftFormed(s *sentinelNode) string {
	if _, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "CKQUORUM", "m"); err != nil {
		return fmt.Sprintf("%s: CKQUORUM: %v", s.name, err)
	}
	v, err := c.client.do(context.Background(), s.addr(), "INFO", "raft")
	if err != nil {
		return fmt.Sprintf("%s: INFO: %v", s.name, err)
	}
	for _, want := range []string{"raft_formed:1\r\n", "raft_voters:3\r\n"} {
		if !strings.Contains(v.Text(), want) {
			return fmt.Sprintf("%s: INFO lacks %q: %q", s.name, want, v.Text())
		}
	}
	return ""
}

// currentMaster returns the master with the highest config-epoch that any sentinel reports, or "" if no
// sentinel replies.
func (c *cluster) currentMaster() (addr string) {
	maxEpoch := -1
	for _, s := range c.sentinels {
		m, err := c.master(s)
		if err != nil {
			continue
		}
		epoch := 0
		fmt.Sscan(m["config-epoch"], &epoch)
		if epoch > maxEpoch {
			maxEpoch, addr = epoch, m["ip"]+":"+m["port"]
		}
	}
	return addr
}

// stabilityWindow is how long to wait before rechecking convergence, because a fault may have delayed
// effects.
const stabilityWindow = 3 * time.Second

// check verifies the invariants that must hold after all faults have ended.
func (c *cluster) check() {
	c.t.Helper()
	healed := time.Now()
	took := c.settle()
	time.Sleep(stabilityWindow)
	c.settleWithin(settleTime - time.Since(healed))
	convergedAt := time.Now()
	c.await(10*time.Second, "write acknowledged by all replicas", func() string {
		if !c.writer.replicatedSince(convergedAt) {
			return fmt.Sprint("none acknowledged since ", convergedAt.Sub(c.start))
		}
		return ""
	})
	c.writer.end()
	time.Sleep(replyTimeout) // let the writer's last command finish or time out
	c.checkData()
	if _, reason := c.agreedMaster(); reason != "" {
		c.t.Errorf("the sentinels diverged again: %s", reason)
	}
	for _, w := range c.events.contradictions() {
		c.t.Error(w)
	}
	keys, replicated := c.writer.written()
	c.t.Logf("%d switches, settled %v after the faults, %d of %d keys on all servers",
		c.events.switches(), took, len(replicated), len(keys))
}

// checkData verifies that every server has all fully replicated keys, and that the servers agree on the
// remaining keys.
func (c *cluster) checkData() {
	c.t.Helper()
	first, _ := c.agreedMaster()
	if master := c.node(first); master != nil {
		c.await(10*time.Second, "caught-up replicas", func() string { return c.checkReplication(master) })
	}
	keys, replicated := c.writer.written()
	var all map[string]bool
	for _, n := range c.nodes {
		have, err := c.client.existingKeys(context.Background(), n, keys)
		if err != nil {
			c.t.Errorf("%s: %v", n.name, err)
			continue
		}
		if lost := missing(replicated, have); len(lost) > 0 {
			c.t.Errorf("%s lost %d of %d keys that all servers had: %s to %s", n.name, len(lost), len(replicated), lost[0], lost[len(lost)-1])
		}
		if all == nil {
			all = have
		}
		differ := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return have[k] == all[k] })
		if len(differ) > 0 {
			c.t.Errorf("%s and %s differ in %d keys: %s …", n.name, c.nodes[0].name, len(differ), differ[0])
		}
	}
}

func missing(keys []string, have map[string]bool) (lost []string) {
	for _, k := range keys {
		if !have[k] {
			lost = append(lost, k)
		}
	}
	return lost
}

// checkReplication writes a key to master and returns "" if all replicas acknowledge it, or else the
// error.
func (c *cluster) checkReplication(master *node) string {
	ctx := context.Background()
	if _, err := c.client.do(ctx, master.addr(), "SET", "end", "end"); err != nil {
		return err.Error()
	}
	v, err := c.client.do(ctx, master.addr(), "WAIT", len(c.nodes)-1, waitMillis)
	if n, _ := v.Int64(); err == nil && int(n) < len(c.nodes)-1 {
		err = fmt.Errorf("only %d replicas acknowledged the write", n)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
