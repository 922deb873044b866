package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Error prefixes of SENTINEL CKQUORUM, which checks whether a failover would succeed now.
const (
	NoQuorum      = "NOQUORUM"
	NoGoodReplica = "NOGOODSLAVE"
	OnHold        = "PAUSED"
)

// checkReadiness reports anything that would prevent a failover if the master failed now.
func (ck *checker) checkReadiness() {
	f := ck.f
	if f.Master.Down {
		if f.Next == "" && f.Running == nil {
			ck.checkCandidates()
		}
		return
	}
	if f.Running != nil {
		if !ck.hasKind(KindWritesBlocked) { // then waiting would not help
			ck.report(KindFailover, "", "A failover of "+f.Name+" is in progress. "+ck.progressText()).advise("Wait for the failover to complete.")
		}
		return
	}
	cloned := f.Undecided.Code == topology.Forming && slices.ContainsFunc(f.Sentinels, func(s topology.Sentinel) bool { return s.Self && s.Twin != "" })
	explained := cloned || ck.hasKind(KindSameAddress)
	if f.Undecided.Code != "" && !explained {
		ck.reportNoQuorum()
	} else if reason := ck.unusableSentinelFinding(); f.LacksVoters() && !explained && reason != nil {
		reason.impact("Automatic failover is not possible: " + lacksVotersText(f))
	}
	if f.Suppressed() {
		ck.adviseSuppressed(ck.report(Kind(f.Held.Code), "", human.UpperFirst(ck.suppressedText())+".").impact("If the master fails now, no failover will start.")).Code = OnHold
	}
	ck.checkCandidates()
	ck.checkSpareReplicas()
}

// checkSpareReplicas reports a min-replicas-to-write that the master's successor could not meet.
func (ck *checker) checkSpareReplicas() {
	m, replicas := &ck.f.Master, int64(len(ck.f.Replicas))
	if need := m.Info.MinReplicas; replicas > 0 && need >= replicas && !m.LacksReplicas() {
		ck.report(KindNoSpareReplica, "", fmt.Sprintf("min-replicas-to-write is %d, and the master has no more replicas than that.", need)).
			impact("If any server fails, writes are rejected, even after a failover.").
			instruct("Add a replica, or lower the setting", ck.setCommand(m.Addr, "min-replicas-to-write", fmt.Sprint(replicas-1)))
	}
}

func lacksVotersText(f *topology.Set) string {
	return fmt.Sprintf("it requires %d working sentinels, and has %d.", f.VotersNeeded(), f.UsableSentinels())
}

// unusableSentinelFinding returns the finding about the first sentinel that cannot vote, or nil.
func (ck *checker) unusableSentinelFinding() *Finding {
	for i := range ck.f.Sentinels {
		if found := ck.findingFor(ck.f.Sentinels[i].Addr); found != nil && !ck.f.Sentinels[i].Usable() {
			return found
		}
	}
	return nil
}

// reportNoQuorum reports that the sentinels could not authorize a failover now.
func (ck *checker) reportNoQuorum() {
	f := ck.f
	var unavailable []string
	for i := range f.Sentinels {
		if s := &f.Sentinels[i]; !s.Usable() && !s.Self {
			unavailable = append(unavailable, s.Addr)
		}
	}
	kind, cause := Kind(f.Undecided.Code), human.UpperFirst(ck.noQuorumText())
	if f.QuorumBlocksBootstrap() {
		kind = KindHighQuorum
	}
	if kind == KindNoMajority && len(unavailable) > 0 && !f.Leaderless() { // during an election, missing peers are not the cause
		cause = fmt.Sprintf("Sentinels unavailable (%d of %d): %s.", len(unavailable), len(f.Sentinels), human.List(unavailable))
	} else {
		unavailable = nil
	}
	found := ck.adviseNoQuorum(ck.report(kind, "", cause).impact("Automatic failover is not possible."))
	found.covers = unavailable
	if found.Code = NoQuorum; kind == KindHighQuorum && f.Undecided.Code == topology.Forming {
		found.instruct("Start the remaining sentinels. If there are none, lower the quorum on each", ck.broadcastCommands(fmt.Sprintf("SENTINEL SET %s quorum %d", ck.name(), len(f.Sentinels)/2+1))...)
	}
	// Sentinels discover each other through the master, so a wrong auth-pass keeps them from forming a
	// cluster.
	if kind == KindForming && f.Master.Trend.BadLogins >= authFailuresWarn {
		found.Cause += " The master reports repeated authentication failures, possibly from other sentinels."
		host := cmp.Or(authFailureHost(&f.Master), "HOST")
		addr := net.JoinHostPort(host, ck.sentinelPort())
		if addr == f.Via { // another sentinel on this host; its port is unknown
			addr = net.JoinHostPort(host, "PORT")
		}
		found.instruct("Set the correct password on each of the other sentinels", cliCommand(addr, "SENTINEL SET "+ck.name()+" auth-pass PASSWORD"))
	}
}

// noQuorumText explains why the sentinels cannot authorize a failover, in a sentence that starts in
// lower case.
func (ck *checker) noQuorumText() string {
	f := ck.f
	switch f.Undecided.Code {
	case topology.Tilt:
		return "this sentinel stalled and is in TILT mode: it takes no action for another " + human.Duration(f.Undecided.For) + "."
	case topology.Behind:
		return "this sentinel has not caught up with its peers since it started: it takes no action, and its view may be stale."
	case topology.Forming:
		if f.QuorumBlocksBootstrap() {
			return fmt.Sprintf("the quorum is %d, and there are only %d sentinels: they have not formed a cluster yet.", f.Quorum, len(f.Sentinels))
		}
		if f.Undecided.Text != "" {
			return "the sentinels have not formed a cluster yet: this one is waiting " + f.Undecided.Text + "."
		}
		return "the sentinels have not formed a cluster yet."
	case topology.Outvoted:
		return "at least half of the sentinels are Redis Sentinels: they control failovers, and this sentinel is passive."
	case topology.HighQuorum:
		return fmt.Sprintf("the quorum is %d, but there are only %d sentinels.", f.Quorum, len(f.Sentinels))
	}
	if f.Leaderless() {
		return "the sentinels currently have no Raft leader."
	}
	return fmt.Sprintf("only %d of %d sentinels can vote, which is not a majority.", f.UsableSentinels(), len(f.Sentinels))
}

// sentinelsWithDiskFault returns the addresses of the sentinels that cannot write to their Raft store.
func sentinelsWithDiskFault(f *topology.Set) (addrs []string) {
	for i := range f.Sentinels {
		if s := &f.Sentinels[i]; s.Store != "" {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs
}

func (ck *checker) adviseNoQuorum(found *Finding) *Finding {
	f := ck.f
	switch f.Undecided.Code {
	case topology.Tilt:
		return found.advise("Check the load on its host.")
	case topology.Forming:
		return found.advise("All sentinels must monitor the same master, and be able to reach the servers and each other.")
	case topology.HighQuorum:
		return found.instruct("Unless sentinels are missing, lower the quorum to a majority", ck.sentinelCommand("SET %s quorum %d", ck.name(), len(f.Sentinels)/2+1))
	case topology.Outvoted:
		return found.advise("Stop the Redis Sentinels when you want Vedette to take control.")
	}
	if f.Leaderless() {
		return found.advise("Retry in a few seconds.")
	}
	if full := sentinelsWithDiskFault(f); len(full) > 0 {
		return found.advise(fmt.Sprintf("Free disk space on %s, or repair the disks.", human.List(full)))
	}
	if f.Master.Down {
		return found.instruct("Start the sentinels that are down. Only if they are permanently lost and not running anywhere", takeoverCommand(ck, nil))
	}
	return found.advise("Start the sentinels that are down.")
}

func (ck *checker) suppressedText() string {
	h := &ck.f.Held
	remaining := ""
	if h.For > 0 {
		remaining = " for another " + human.Duration(h.For)
	}
	switch h.Code {
	case topology.Paused:
		if remaining == "" {
			remaining = " indefinitely"
		}
		return "automatic failovers of " + ck.f.Name + " are paused" + remaining
	case topology.Interval:
		return "the next failover of " + ck.f.Name + " is delayed by failover-min-interval" + remaining
	case topology.Veto:
		return "the pre-failover-script of " + ck.f.Name + " vetoed the failover: " + strings.TrimRight(h.Text, ".")
	case topology.ScriptPending:
		return "the pre-failover-script is still running"
	case topology.Retry:
		return "the last attempt failed, and the next one begins in " + human.Duration(h.For)
	case topology.NeverReached:
		return "this sentinel has not reached any server of the replica set since it started"
	}
	return "the master is running, and the sentinels may be misconfigured"
}

func (ck *checker) adviseSuppressed(found *Finding) *Finding {
	switch ck.f.Held.Code {
	case topology.Paused:
		if ck.f.Master.RolledBack() && ck.f.Voting == nil {
			return found.instruct(ck.keepMasterAdvice()+" To keep the newer data of a replica", ck.toolCommand("resume"))
		}
		found.advise("To resume automatic failovers", repairs(ck.toolCommand("resume")))
	case topology.Interval:
		found.instruct("To fail over anyway", ck.toolCommand("failover", "--force"))
	case topology.Veto:
		found.instruct("Check the script's conditions. To fail over anyway", ck.toolCommand("failover", "--force"))
	case topology.NeverReached:
		found.advise("Start the master if it is not running. Otherwise, check the network between this sentinel and the servers.")
	}
	return found
}

// checkCandidates reports replicas that are ineligible for promotion, and the lack of any eligible one.
func (ck *checker) checkCandidates() {
	f := ck.f
	if found := ck.findingFor(f.Master.Addr); found != nil && found.Is(KindWrongPort) && len(f.Replicas) == 0 {
		found.Code = NoGoodReplica // the monitored address is not a data server
		return
	}
	if len(f.Replicas) == 0 && !f.Master.Down {
		ck.report(KindNoReplica, "", "The master "+f.Master.Addr+" has no replica to fail over to.").
			advise("Add a replica: " + ck.addReplicaCommand("HOST:PORT")).Code = NoGoodReplica
		return
	}
	var first *Finding
	for i := range f.Replicas {
		r := &f.Replicas[i]
		found := ck.findingFor(r.Addr)
		// A finding about the disk does not explain why there is no failover.
		if found == nil && r.Unfit != "" || r.Unfit == topology.UnfitDisk {
			found = ck.reportIneligible(r)
		}
		if f.Next == "" && found != nil {
			found.Code = NoGoodReplica
			if first == nil && !f.Master.Down {
				first = found
				found.impact("If the master fails now, no replica can be promoted.")
			}
		}
	}
	if f.Next == "" && first == nil && !f.Master.Down {
		ck.report(KindNoReplica, "", "No replica is currently eligible for promotion.").advise("Retry in a few seconds.").Code = NoGoodReplica
	}
}

// reportIneligible reports a replica that responds but cannot be promoted. It returns nil if there is
// nothing to report.
func (ck *checker) reportIneligible(r *topology.Server) *Finding {
	switch r.Unfit {
	case topology.UnfitNotMember, topology.UnfitNotVoter, topology.UnfitOneVoter: // see checkVoting
		return nil
	case "priority 0":
		if v := ck.f.Voting; v != nil && !slices.Contains(v.Addrs(), r.Addr) {
			return nil // no-loss mode over Redis requires it of further replicas
		}
	case "known by another address", "the master itself", "info too old", "no valid ping reply", "disconnected", "no Vedette", topology.UnfitZone:
		if ck.f.Next != "" {
			return nil // the reason is transient or harmless, and another replica can be promoted
		}
	}
	f := ck.report(KindIneligible, r.Addr, "The replica "+r.Addr+" cannot be promoted: "+r.WhyUnfit()+".")
	switch r.Unfit {
	case "priority 0":
		return f.instruct("If this is not intended", cliCommand(r.Addr, "CONFIG SET replica-priority 100"))
	case topology.UnfitZone:
		if r.Async && ck.f.Master.Down {
			return f.advise("Start the servers of the active site, if they are not lost.")
		}
		return f.instruct("Add a replica to the active site, or switch to the standby site", ck.toolCommand("failover", "--zone", shellquote.Quote(cmp.Or(r.Info.Placement.Zone, "ZONE"))))
	case "follows another history":
		return f.instruct("If it has no data that you need, force a full sync", ck.resyncCommands(r.Addr)...)
	case "lacks answered writes":
		if r.Copy != topology.CopyUnsupported && ck.f.Master.Down && ck.f.Copies.OneCopy() {
			return f.advise("Wait: it catches up when the master returns.")
		}
		if r.Copy != topology.CopyUnsupported {
			return f.advise("Wait until it has caught up.")
		}
		if ck.f.Next != "" {
			f.Health = Healthy
		}
		return f.advise("To make it a candidate, replace it with a Vedette server of the master's version.")
	case topology.UnfitBehind, topology.UnfitNoNewer:
		return f.advise("It catches up once it replicates from a master with the newest data.")
	case topology.UnfitDisk:
		if hasDiskSpace(&ck.f.Master) {
			return f.advise("Fix the write error on any server; its log file names it. Writes then resume automatically.")
		}
		return f.advise("Free disk space on any server, or repair its disk. Writes then resume automatically.")
	case topology.UnfitUnverified:
		return f.advise("Start the other servers of the replica set: data recovered from disk must be compared with a second copy.")
	case "empty, as the master is":
		return f.advise("Restore a backup.")
	case topology.UnfitForgotten:
		return f.advise("If its host was removed, run vedette apply. Otherwise stop it, or add it to the cluster again with CLUSTER MEET.")
	case "no Vedette":
		return f.advise("Add a Vedette server as a replica.")
	}
	return f.advise("Check its log file.")
}
