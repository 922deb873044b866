package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A Vedette server can wait for the sentinels' permission before it serves as master after a start (the
// startup gate), or discards its data to sync (the replica guard). Sentinels control both with
// REPLICAOF GUARD <arg>. The replication ID of the master confirmed in the Raft log lets that master
// serve, or a replica sync from it. HOLD keeps an unconfirmed master waiting. OFF disables the guard.

// guardRetry is the resend interval for REPLICAOF GUARD. It is shorter than the minimum
// startup-gate-timeout, which limits how long a newly started master waits for the sentinels.
const guardRetry = 500 * time.Millisecond

// sentGuard is the last REPLICAOF GUARD command sent to a node.
type sentGuard struct {
	arg, runID string
	at         time.Time
}

// guards sends REPLICAOF GUARD to the servers of one replica set.
type guards struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  interface {
		Send(n *monitor.Server, p Purpose, verifyLeader bool, commands ...[]string) uint64
		RequestInfo(n *monitor.Server)
		WakeAt(time.Time)
	}
	sent monitor.PerServer[sentGuard]
}

// updateGuards sends the REPLICAOF GUARD commands that are due. They tell a master whether it may
// serve, and a replica whether it may discard its data to sync.
func (g *guards) updateGuards() {
	if g.Agreed.Lineage == nil {
		return
	}
	for _, n := range g.Servers {
		if n.Info.Guard == "" || n.Info.Guard == lineage.GuardOn || !n.HasLiveInfo() || n.Info.Loading || n.Probe || g.IsAlias(n) {
			continue
		}
		arg := g.guardArg(n)
		if arg == "" {
			continue
		}
		if last := g.sent.Get(n); last.arg != arg || last.runID != n.RunID || g.Now().Sub(last.at) >= guardRetry {
			*g.sent.At(n) = sentGuard{arg, n.RunID, g.Now()}
			// Verify Raft leadership only when sending to a replica. There the command permits
			// discarding data, which is harmful if our state is stale.
			g.host.Send(n, PurposeGuard, n.Info.Role != RoleMaster, commands.Guard(g.ReplicaSet, arg))
			g.host.RequestInfo(n)
		}
		g.host.WakeAt(g.sent.Get(n).at.Add(guardRetry))
	}
}

// guardArg returns the REPLICAOF GUARD argument to send to a server that is not in state GuardOn, or ""
// to send nothing. The argument controls whether a master may serve, or a replica may discard its data.
func (g *guards) guardArg(n *monitor.Server) string {
	head, waiting := g.Agreed.Lineage.Chain.ID(), n.Info.Guard == lineage.GuardWaiting
	switch {
	case n.Info.Role != RoleMaster:
		if g.Raft().IsLeader && g.ClaimBeforeSwitch() == nil && g.FollowsMaster(n) && g.judge.MayOverwrite(n) {
			return head
		}
	case n != g.Master:
		if waiting && g.Identify(n) == monitor.Member {
			return commands.GuardHold
		}
	case !g.Unconfirmed():
		if n.Info.ReplID == head && g.ClaimBeforeSwitch() == nil {
			return head
		}
	case g.judge.MasterStale(), g.judge.LacksAckedWrites(n), waiting && (g.sent.Get(n).runID != n.RunID || g.Raft().Leader != ""):
		return commands.GuardHold
	}
	return ""
}

// releaseGuards sends REPLICAOF GUARD OFF when an operator removes a healthy replica set, so that its
// servers start and sync without the sentinels' permission again, like Redis.
func (g *guards) releaseGuards() {
	if !g.MasterLooksSane() || g.Unconfirmed() || g.ObserveOnly() {
		return
	}
	for _, n := range g.Servers {
		if n.Up && !n.Probe && n.Info.Guard != "" && g.Identify(n) != monitor.Foreign {
			g.host.Send(n, PurposeRelease, false, commands.Guard(g.ReplicaSet, commands.GuardOff))
		}
	}
}

// withdraw turns off the guards that this sentinel has set, when another sentinel cluster turns out to
// supervise the servers. Redis Sentinels would never send the permission that a guarded server waits for.
func (g *guards) withdraw() {
	for _, n := range g.Servers {
		if n.Up && g.sent.Get(n).arg != "" && n.Info.Guard == lineage.GuardOn {
			*g.sent.At(n) = sentGuard{}
			g.host.Send(n, PurposeGuard, false, commands.Guard(g.ReplicaSet, commands.GuardOff))
		}
	}
}
