package sequence

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/info"
)

// CONFIG REWRITE costs two fsyncs, first on the target and then on the replicas, while clients wait. In
// no-loss mode a restarted server serves nothing until a sentinel assigns its role, whatever its config
// file says. The failover therefore rewrites the files after writes have resumed.

// maxRewriteDelay limits that delay after the switch, because a replica may need a full sync.
const maxRewriteDelay = 250 * time.Millisecond

// roleChange returns the transaction that makes n a replica of addr, or the master if addr is zero.
func (q *Sequence) roleChange(n *monitor.Server, addr info.Addr) [][]string {
	if q.defersRewrite(n) && !q.run.configsRewritten {
		return commands.UnsavedRoleChange(q.ReplicaSet, n, addr)
	}
	return commands.RoleChange(q.ReplicaSet, n, addr)
}

func (q *Sequence) defersRewrite(n *monitor.Server) bool {
	if q.Agreed.Voting != nil {
		return !n.Info.Vedette && !n.Info.Parked()
	}
	return q.Agreed.NoLossActive() && q.Agreed.Shard == nil && n.Info.NoLoss.On
}

func (q *Sequence) rewriteIsDue() bool {
	return !q.run.configsRewritten && q.defersRewrite(q.Master) && q.expired(q.run.switchedAt.Add(maxRewriteDelay))
}

// rewriteConfigs saves the roles, once. It includes the servers that a previous failover leader may have
// reconfigured.
func (q *Sequence) rewriteConfigs() {
	if q.run.configsRewritten {
		return
	}
	q.run.configsRewritten = true
	for _, n := range q.Servers {
		member := n == q.Master || n.IsReplica() && !q.IsAlias(n) && q.Identify(n) <= monitor.ManuallyPromoted
		if member && n.Up && !n.SDown.Down && q.defersRewrite(n) {
			q.host.Send(n, commands.PurposeRewrite, false, commands.RewriteConfig(q.ReplicaSet))
		}
	}
}
