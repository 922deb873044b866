package containment

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/topology"
)

// restartTimeout is how long an order to restart the master delays its failover.
const restartTimeout = 2 * time.Second

// recover ends a recorded request that is still running.
func (c *Supervisor) recover(n *monitor.Server, e *episode) {
	r := c.RunningRequest(n)
	if r == nil || r.Elapsed < c.Allowance(r) || !c.isRecorded(e) {
		return
	}
	if r.Killable && n.Up && c.host.RetryDue(&e.killDue) {
		for _, kill := range commands.KillScript(c.ReplicaSet) {
			c.host.Send(n, commands.PurposeScriptKill, false, kill)
		}
	}
	if r.Elapsed < c.StuckAfterRequest(r) {
		return
	}
	switch plan := c.plan(n, r); {
	case plan == topology.StuckHasUniqueWrites && n != c.Master && c.host.RetryDue(&e.infoDue):
		c.host.RequestInfo(c.Master) // it may have them by now
	case plan != topology.StuckRestarts:
	case n == c.Master && (!c.ODown || c.ClaimBeforeSwitch() != nil):
	case c.host.RetryDue(&e.orderDue):
		if e.restartedAt.IsZero() {
			e.restartedAt = c.Now()
			c.host.ServerEvent(monitor.Warning, "+restart-stuck", n, "#blocked by", quarantine.DescribeJob(r.Job))
		}
		c.host.OrderRestart(n, r.ID)
	}
}

// RestartsMaster reports whether the stuck master is restarted in place, so that no failover should begin.
func (c *Supervisor) RestartsMaster() bool {
	r := c.RunningRequest(c.Master)
	if r == nil || !r.Nears(c.Allowance(r)) || c.plan(c.Master, r) != topology.StuckRestarts {
		return false
	}
	ordered := c.episodes.Get(c.Master).restartedAt
	return ordered.IsZero() || c.Now().Sub(ordered) < restartTimeout
}

// plan decides what becomes of n if r neither ends nor can be killed.
func (c *Supervisor) plan(n *monitor.Server, r *info.RunningRequest) topology.StuckPlan {
	isMaster := n == c.Master
	switch {
	case isMaster && c.Paused:
		return topology.StuckPaused
	case isMaster && c.failoverLeavesEnough():
		return topology.StuckFailsOver
	case r.Restart == "" || c.LastBeat(n).WriteFault == info.WriteDiskHung:
		return topology.StuckCannotRestart
	case r.Restart == info.RestartKeepsData:
		return topology.StuckRestarts
	case isMaster && c.hasSuccessor():
		return topology.StuckFailsOver // it then restarts as a deposed server, which restores the number of servers
	case isMaster:
		return topology.StuckHasUniqueWrites
	case r.Restart == info.RestartEmptiesCache || c.masterHasWritesOf(n):
		return topology.StuckRestarts
	}
	return topology.StuckHasUniqueWrites
}

// isUsable reports whether n is a replica that could acknowledge writes after a failover.
func (c *Supervisor) isUsable(n *monitor.Server) bool {
	responds := n.Up && !n.SDown.Down && !n.Info.Loading && c.RunningRequest(n) == nil
	return n.IsReplica() && responds && !n.IsAsyncStandby(c.Settings()) && c.isMember(n)
}

// hasSuccessor reports whether a failover can be expected to find a target. It does not ask the promotion rule,
// which rejects every replica until that has reported its final offset.
func (c *Supervisor) hasSuccessor() bool {
	if c.Agreed.Failed > c.episodes.Get(c.Master).failedAttempts {
		return false
	}
	for _, n := range c.Servers {
		if c.isUsable(n) && c.judge.AllowedByConfig(n) && !c.judge.LacksAckedWrites(n) {
			return true
		}
	}
	return false
}

// failoverLeavesEnough reports whether the replicas could accept writes without the master.
func (c *Supervisor) failoverLeavesEnough() bool {
	needed, usable := 1+int(c.Master.Info.MinReplicas), 0
	if c.Agreed.FailoverIsLossless() {
		needed = max(needed, c.Settings().MinCopies())
	}
	for _, n := range c.Servers {
		if c.isUsable(n) {
			usable++
		}
	}
	return usable >= needed && c.hasSuccessor()
}

// masterHasWritesOf reports whether the master is confirmed to have every write that n has acknowledged or, as a
// replica, received. The master must have said so since n got stuck.
func (c *Supervisor) masterHasWritesOf(n *monitor.Server) bool {
	beat, master := c.LastBeat(n), c.Master
	reportedSince := master.HasLiveInfo() && c.Now().Sub(master.InfoSentAt) < beat.Request.Elapsed
	if !reportedSince || master.SDown.Down || master.Info.Role != info.RoleMaster || c.Unconfirmed() || c.ClaimBeforeSwitch() != nil {
		return false
	}
	chain := n.Info.Dataset.Chain
	if n.Info.RunID != beat.RunID || beat.Replica != (n.Info.Role == info.RoleSlave) {
		return false // the history of its data is unknown
	}
	if l := c.Agreed.Lineage; l != nil && c.Agreed.NoLossEnforced() && l.LosslessFork(chain) != "" {
		return true
	}
	return master.Info.Dataset.Contains(lineage.Dataset{Chain: chain, Offset: beat.Offset, Written: beat.Offset})
}

// Describe returns the request that blocks n, for status output, or nil.
func (c *Supervisor) Describe(n *monitor.Server) *topology.Stuck {
	r := c.RunningRequest(n)
	if r == nil {
		return nil
	}
	return &topology.Stuck{Request: quarantine.WithoutDigests(*r), Allowance: c.Allowance(r), Exempt: c.IsExempt(r), Plan: c.plan(n, r)}
}
