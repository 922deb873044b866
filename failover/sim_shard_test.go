package failover

import (
	"fmt"
	"strconv"
	"time"
)

// This file simulates Redis Cluster nodes.

// superviseCluster commits the entries that put a single-shard Redis Cluster under sentinel
// supervision. The replicas come under supervision later.
func (w *simulation) superviseCluster(at string) error {
	addr, err := ParseAddr(at)
	master := w.node(addr)
	if err != nil || master == nil {
		return fmt.Errorf("no node is at %q", at)
	}
	part := Part{Addr: master.addr, Slots: "0-16383"}
	for _, n := range w.nodes {
		n.shard.ID = "id-" + n.addr.Host
		if n != master {
			part.Replicas = append(part.Replicas, n.addr)
		}
	}
	master.shard.Log, master.shard.Change = "c", 1
	w.commit(Command{From: "s1", At: w.now, Body: ClusterBegin{Name: "m", Change: 1}})
	w.commit(Command{From: "s1", At: w.now, Body: ClusterMap{Name: "m", Change: 1, Parts: []Part{part}}})
	return nil
}

// maxChallengeAge is how long a node accepts the nonce (challenge) that CLUSTER LEAD must quote.
const maxChallengeAge = 2 * time.Second

// clusterCommand is a simplified model of CLUSTER LEAD and FOLLOW in package server/cluster.
func (w *simulation) clusterCommand(n *simNode, subcommand string, args []string) string {
	epoch, _ := strconv.ParseUint(args[2], 10, 64)
	switch {
	case n.refuse != "":
		return n.refuse
	case epoch < n.shard.Epoch:
		return "ERR This sentinel command is stale"
	case subcommand == "FOLLOW":
		for _, leader := range w.nodes {
			if leader.shard.ID == args[3] {
				n.shard.Log, n.shard.Change, n.shard.Epoch = args[0], 1, epoch
				w.join(n, leader)
				return ""
			}
		}
		return "NOTYET unknown node"
	case n.shard.Log != args[0]:
		return "ERR This node is not supervised by sentinels"
	}
	challenge, _ := strconv.ParseInt(args[3], 10, 64)
	if w.now.Sub(time.UnixMilli(challenge)) > maxChallengeAge {
		return "NOTYET the challenge has expired"
	}
	if epoch == n.shard.Epoch {
		return ""
	}
	old := n.master
	n.role, n.master, n.promotedAt, n.shard.Epoch = RoleMaster, Addr{}, n.offset, epoch
	w.after(w.delay(3*time.Millisecond), func() { // the other replicas learn of it over the cluster bus
		for _, r := range w.nodes {
			if r != n && r.alive && r.role == RoleSlave && (r.master == old || r.master == n.addr) {
				r.shard.Epoch = epoch
				w.join(r, n)
			}
		}
	})
	return ""
}

func (w *simulation) join(n, leader *simNode) {
	if n.role == RoleSlave && n.master == leader.addr {
		return
	}
	w.demoted(n, leader.addr)
	n.role, n.master, n.link = RoleSlave, leader.addr, false
	w.after(w.delay(5*time.Millisecond), func() { n.link = true })
}
