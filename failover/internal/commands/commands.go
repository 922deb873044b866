package commands

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// RoleChange returns the transaction that makes n a replica of addr, or a master if addr is
// zero. It disconnects clients so that they rediscover the master. A manual failover leaves subscribers
// connected for now.
func RoleChange(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr) [][]string {
	return roleChange(rs, n, addr, [][]string{RewriteConfig(rs)})
}

// UnsavedRoleChange is RoleChange without CONFIG REWRITE, which the caller sends later.
func UnsavedRoleChange(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr) [][]string {
	return roleChange(rs, n, addr, nil)
}

// RewriteConfig returns CONFIG REWRITE.
func RewriteConfig(rs *monitor.ReplicaSet) []string {
	return []string{rs.Settings().Command("CONFIG"), "REWRITE"}
}

func roleChange(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr, rewrite [][]string) [][]string {
	// A Redis Cluster node needs no CLIENT KILL or CONFIG REWRITE: it redirects its clients, and
	// persists the change before replying.
	if rs.Agreed.Shard != nil {
		cmds := [][]string{Shard(rs, n, addr)}
		if rs.Agreed.NoLossActive() && n.Info.NoLoss.Copy != "" { // set the replication role before the slot ownership
			cmds = append(Replication(rs, n, addr), cmds...)
		}
		return cmds
	}
	if rs.Agreed.Voting != nil && !n.Info.Vedette {
		return fencedRoleChange(rs, n, rs.Shown(addr))
	}
	s := rs.Settings()
	cmds := Replication(rs, n, addr)
	if !addr.IsZero() {
		cmds = append(cmds, PermitSync(rs, n)...)
	}
	tx := slices.Concat([][]string{{s.Command("MULTI")}}, AbortFailover(rs, n), cmds, rewrite, [][]string{
		{s.Command("CLIENT"), "KILL", "TYPE", "normal"},
	})
	if c := rs.Claim(); c == nil || !c.Manual {
		tx = append(tx, []string{s.Command("CLIENT"), "KILL", "TYPE", "pubsub"})
	}
	return append(tx, []string{s.Command("EXEC")})
}

// Replication returns the commands that make n a replica of addr, or a master if addr is zero.
func Replication(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr) [][]string {
	addr = rs.Shown(addr)
	s, supported := rs.Settings(), n.Info.NoLoss.Copy != ""
	switch {
	case rs.Agreed.NoLossActive() && supported && addr.IsZero():
		return [][]string{NoLossLead(rs, n)}
	case rs.Agreed.NoLossActive() && supported:
		return append(waiveRescue(rs, n), noLossCommand(rs, "FOLLOW", addr.Host, strconv.Itoa(addr.Port)))
	}
	host, port := addr.Host, strconv.Itoa(addr.Port)
	if addr.IsZero() {
		host, port = "NO", "ONE"
	}
	slaveof := []string{s.Command("SLAVEOF"), host, port}
	missedDisabling := !s.NoLoss && rs.Agreed.Safety != nil
	// The first term needs a master, but a server whose configuration enables the mode refuses SLAVEOF.
	precedesFirstTerm := s.NoLoss && addr.IsZero() && n.Info.NoLoss.Term == 0
	if n.Info.NoLoss.On && (missedDisabling || precedesFirstTerm) {
		return [][]string{NoLossOff(rs), slaveof}
	}
	if master := &rs.Master.Info; !addr.IsZero() && master.Skipped > 0 && !master.Dataset.Known() && n.Info.ReplID != master.ReplID {
		// A diverged Redis replica was promoted. Give n a new replication ID to force a full sync.
		return [][]string{slaveof, {s.Command("SLAVEOF"), "NO", "ONE"}, slaveof}
	}
	return [][]string{slaveof}
}

// waiveRescue returns the command that lets a deposed master sync without a rescue file, if the writes that only
// it has were never acknowledged. Its term must be in the current range: a new range begins when no-loss
// mode is enabled again, or the Raft log was lost.
func waiveRescue(rs *monitor.ReplicaSet, n *monitor.Server) [][]string {
	l, noLoss := rs.Agreed.Lineage, &n.Info.NoLoss
	if l == nil || !noLoss.Waivable || !rs.Agreed.NoLossEnforced() || generation.Of(noLoss.Term) != generation.Of(rs.Agreed.Term()) {
		return nil
	}
	fork := l.LosslessFork(n.Info.Dataset.Chain)
	if fork == "" {
		return nil
	}
	return [][]string{noLossCommand(rs, "WAIVE", l.Chain.ID(), fork)}
}

// Shard returns the command that makes n a replica of addr, or the shard's master if addr is
// zero.
func Shard(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr) []string {
	shard := rs.Agreed.Shard
	epoch := shard.Epoch
	if c := rs.ClaimBeforeSwitch(); c != nil && n.ID.Addr == c.Target {
		epoch = c.ShardEpoch
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	build := func(subcommand string, args ...string) []string {
		if n.Info.Shard.NamedOrders {
			args = append(args, "NODE", rs.NodeID(n))
		}
		return append([]string{rs.Settings().Command("CLUSTER"), subcommand, rs.Replicated().Cluster, number(epoch / state.EpochsPerChange), number(epoch)}, args...)
	}
	if addr.IsZero() {
		return build("LEAD", number(n.Info.Shard.Question), shard.Slots)
	}
	id := ""
	if leader := rs.Server(addr); leader != nil {
		id = rs.NodeID(leader)
	}
	return build("FOLLOW", id)
}

// noLossCommand builds a NOLOSS subcommand for the current term. Using subcommands lets a server's ACL
// allow them all with one rule.
func noLossCommand(rs *monitor.ReplicaSet, subcommand string, args ...string) []string {
	return append([]string{rs.Settings().Command("NOLOSS"), subcommand, strconv.FormatUint(rs.Agreed.Term(), 10)}, args...)
}

// NoLossLead returns the command that makes n the active master of the current term.
func NoLossLead(rs *monitor.ReplicaSet, n *monitor.Server) []string {
	return append(noLossCommand(rs, "LEAD", n.Info.NoLoss.Copy), assignmentArgs(rs, n)...)
}

// NoLossSet returns the command that updates the master's in-sync set.
func NoLossSet(rs *monitor.ReplicaSet) []string {
	return append(noLossCommand(rs, "SET"), assignmentArgs(rs, rs.Master)...)
}

// NoLossOff returns the command that disables no-loss mode.
func NoLossOff(rs *monitor.ReplicaSet) []string { return noLossCommand(rs, "OFF") }

// assignmentArgs returns the arguments of NOLOSS LEAD and SET: the set version, the required replica
// acknowledgments, the acknowledgment timeout, the read mode, the members and the sites.
func assignmentArgs(rs *monitor.ReplicaSet, master *monitor.Server) []string {
	s, set := rs.Agreed.Safety, rs.Settings()
	minimum := 0
	if s.Kept {
		minimum = set.MinCopies() - 1
	}
	args := []string{strconv.FormatUint(s.Version, 10), strconv.Itoa(minimum), state.Milliseconds(set.Patience()), cmp.Or(set.Reads, state.ReadsConfirm)}
	for _, c := range s.Set {
		args = append(args, info.Copy{Addr: rs.Shown(c.Addr), ID: c.ID}.String())
	}
	if set.DistantZones != "" && master.Info.NoLoss.Sites != "" {
		args = append(args, "SITES", rs.Agreed.Sites().String())
	}
	return args
}

// Arguments of REPLICAOF GUARD, besides a replication ID.
const (
	GuardHold = "HOLD" // keep an unconfirmed master waiting
	GuardOff  = "OFF"
)

// Guard returns REPLICAOF GUARD with the given argument.
func Guard(rs *monitor.ReplicaSet, arg string) []string {
	return []string{rs.Settings().Command("SLAVEOF"), "GUARD", arg}
}

// PermitSync returns the command that lets n sync only from the master recorded in the Raft log, if
// n supports that command. Otherwise SLAVEOF makes n sync from whichever process has the master's
// address when n connects.
func PermitSync(rs *monitor.ReplicaSet, n *monitor.Server) [][]string {
	if n.Info.Guard == "" || rs.Agreed.Lineage == nil {
		return nil
	}
	return [][]string{Guard(rs, rs.Agreed.Lineage.Chain.ID())}
}

// AbortFailover returns FAILOVER ABORT if n needs it. It must share a transaction with a following REPLICAOF,
// or the server would acknowledge its blocked writes in between.
func AbortFailover(rs *monitor.ReplicaSet, n *monitor.Server) [][]string {
	if !monitor.InFailover(&n.Info) {
		return nil
	}
	return [][]string{{rs.Settings().Command("FAILOVER"), "ABORT"}}
}

// KillScript returns the commands that end a script or function that has not written. One of them fails.
func KillScript(rs *monitor.ReplicaSet) [][]string {
	return [][]string{{rs.Settings().Command("SCRIPT"), "KILL"}, {rs.Settings().Command("FUNCTION"), "KILL"}}
}
