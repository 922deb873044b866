package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
)

// repairer restores the assigned role of each server in one replica set.
type repairer struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  interface {
		Send(n *monitor.Server, p Purpose, verifyLeader bool, commands ...[]string) uint64
		MayChangeRole(n *monitor.Server) bool
		RetryDue(due *time.Time) bool
		StuckFor(limit time.Duration) bool
		RequestInfo(n *monitor.Server)
		WakeAt(time.Time)
		ServerEvent(level Level, event string, n *monitor.Server, more ...string)
	}
	servers monitor.PerServer[repair]
}

// repair is the state of one server.
type repair struct {
	seq   uint64    // sequence number of the in-flight Send, or 0
	event string    // to publish if it succeeds
	due   time.Time // earliest time for the next attempt
}

// repair sends the commands that are due. Only the Raft leader repairs, and it verifies its leadership
// before each command. Repair is suspended while a failover has yet to commit its new master, because it
// would demote the replica being promoted.
func (rp *repairer) repair(failoverEnded time.Time) {
	if !rp.Replicated().Formed() || !rp.Raft().IsLeader || rp.ClaimBeforeSwitch() != nil || !rp.OutnumbersForeign() {
		return
	}
	rp.restoreStuck()
	rp.reinstate()
	for _, n := range rp.Servers {
		event := rp.neededRepair(n, failoverEnded)
		if event != "" && !rp.inFlight(n) && rp.judge.MayOverwrite(n) && rp.host.MayChangeRole(n) && rp.host.RetryDue(&rp.servers.At(n).due) {
			rp.send(n, event, PurposeRepair, commands.RoleChange(rp.ReplicaSet, n, rp.Agreed.Addr))
			rp.host.RequestInfo(n)
		}
	}
}

func (rp *repairer) inFlight(n *monitor.Server) bool { return rp.servers.Get(n).seq != 0 }

func (rp *repairer) send(n *monitor.Server, event string, p Purpose, commands [][]string) {
	r := rp.servers.At(n)
	r.event, r.seq = event, rp.host.Send(n, p, true, commands...)
}

// SendReplied processes the reply to a command. It ignores those that are not repairs.
func (rp *repairer) sendReplied(n *monitor.Server, seq uint64, err string) {
	if !rp.inFlight(n) || rp.servers.Get(n).seq != seq {
		return
	}
	r := rp.servers.At(n)
	if r.seq = 0; err == "" { // otherwise it is retried when due
		rp.host.ServerEvent(Notice, r.event, n)
		if rp.Agreed.Voting != nil { // the role change does not include it
			rp.host.Send(n, PurposeRewrite, false, commands.RewriteConfig(rp.ReplicaSet))
		}
		rp.host.RequestInfo(n)
	}
}

// LinkLost forgets the command in flight to n, since its reply will never arrive.
func (rp *repairer) linkLost(n *monitor.Server) { rp.servers.At(n).seq = 0 }

// MasterChanged makes all repairs due. After a manual failover, the former master's is delayed, so that the
// failover leader demotes it first.
func (rp *repairer) masterChanged(former *monitor.Server) {
	for _, n := range rp.Servers {
		rp.servers.At(n).due = time.Time{}
	}
	if c := rp.Claim(); c != nil && c.Manual {
		rp.servers.At(former).due = rp.Now().Add(commands.RetryInterval)
	}
}

// neededRepair returns the event name of the repair that n needs, or "" if none is due.
func (rp *repairer) neededRepair(n *monitor.Server, failoverEnded time.Time) string {
	if !n.IsReplica() || rp.IsAlias(n) || !n.Up || n.InfoAt.IsZero() || n.InfoSentAt.Before(rp.MasterChangedAt) {
		return ""
	}
	ident := rp.Identify(n)
	if ident == monitor.Foreign || n.Info.Loading || rp.ForeignSupervised(n) || rp.LeftShard(n) {
		return ""
	}
	if n.Info.Role == RoleMaster && (!n.SDown.Down || rp.RepliedRecently(n)) { // a server with a disk error fails PING but still responds
		if due := n.IdentityChangedAt().Add(monitor.RoleGrace); ident != monitor.Member && rp.Now().Before(due) {
			rp.host.WakeAt(due)
			return ""
		}
		return "+convert-to-slave"
	}
	if n.SDown.Down || n.Info.Role != RoleSlave || n.Info.MasterAddr.IsZero() || rp.FollowsMaster(n) {
		return ""
	}
	// A failover repoints the replicas, but not the old master, which may return parked while another needs a full sync.
	if c := rp.Claim(); c != nil && n.Info.Parked() && n.ID.Addr == c.Old && rp.Agreed.Voting == nil {
		return "+fix-slave-config"
	}
	if rp.Claim() != nil || n.InfoSentAt.Before(failoverEnded) {
		return ""
	}
	if due := n.FollowsAt.Add(rp.delay(n)); rp.Now().Before(due) {
		rp.host.WakeAt(due)
		return ""
	}
	return "+fix-slave-config"
}

// delay returns how long a replica may replicate from the wrong server. It is 0 if that server is
// a former master, or the replica is parked, stuck in FAILOVER, or needed for no-loss mode over Redis. Otherwise it is
// failover-timeout, as in Redis, since the change may be deliberate.
func (rp *repairer) delay(n *monitor.Server) time.Duration {
	isMember := rp.Agreed.Voting != nil && rp.Agreed.Voting.IsMember(n.ID.Addr)
	if rp.WasMaster(n.Info.MasterAddr) || n.Info.Parked() || monitor.HandingOver(&n.Info) || isMember {
		return 0
	}
	return rp.Settings().FailoverTimeout
}

// abortDelay is how long the sentinels have to start replacing a master that is stuck in FAILOVER,
// before FAILOVER ABORT restores its role.
const abortDelay = 2 * time.Second

// restoreStuck aborts the FAILOVER of a stuck master that was not replaced, unless its target has taken over.
func (rp *repairer) restoreStuck() {
	n := rp.Master
	if !n.HasLiveInfo() || rp.inFlight(n) || !rp.host.StuckFor(rp.StuckAfter()+abortDelay) {
		return
	}
	if target := rp.Server(rp.CanonicalAddr(n.Info.MasterAddr)); target != nil && target.Info.Role == RoleMaster && !target.SDown.Down {
		return
	}
	if rp.host.RetryDue(&rp.servers.At(n).due) {
		rp.send(n, "+restore-master", PurposeAbort, commands.AbortFailover(rp.ReplicaSet, n))
	}
}

// All servers of a replica set may restart together, each configured to replicate from the master's
// address, including the master itself. Then there is no master and, if the data was lost, no eligible
// replica. Once no missing server can be expected to have more data, the sentinels restore the master's
// role or promote the best replica.

// reinstate promotes the master again if it reports the replica role and no replica has newer data.
func (rp *repairer) reinstate() {
	n := rp.Master
	if rp.inFlight(n) || rp.Claim() != nil {
		return
	}
	due, ok := rp.judge.Reinstatement()
	if !ok {
		return
	}
	r := rp.servers.At(n)
	if due = clock.Later(due, r.due); rp.Now().Before(due) {
		rp.host.WakeAt(due)
		return
	}
	r.due = rp.Now().Add(commands.RetryInterval)
	rp.host.WakeAt(r.due)
	rp.send(n, "+restore-master", PurposeRepair, commands.RoleChange(rp.ReplicaSet, n, Addr{}))
	rp.host.RequestInfo(n)
}
