package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// blockedAfterSwitch is how long a promoted master may wait for its replicas before writes count as
// blocked. The failover itself waits for them much longer.
const blockedAfterSwitch = 3 * time.Second

const oneCopyImpact = "If it fails, writes stop until it returns. If its disk is lost, so are those writes."

// checkNoLoss checks no-loss mode. If a faulty replica has left the in-sync set, the impact on writes
// is appended to that replica's finding.
func (ck *checker) checkNoLoss() {
	ck.checkCopyIDs()
	c := ck.f.Copies
	if text := ck.f.NotInForce; text != "" && ck.f.Undecided.Code != topology.Forming {
		ck.report(KindSettingPending, "", text).advise("The setting takes effect automatically once this is resolved.")
		return
	}
	if c != nil && ck.f.Voting != nil {
		ck.checkVoting()
		return
	}
	ck.checkInSyncSet(c)
}

// checkInSyncSet checks the no-loss mode of Vedette servers. c is nil if it is off.
func (ck *checker) checkInSyncSet(c *topology.Copies) {
	if c == nil || c.State == "safe" || c.State == "" {
		for i := range ck.f.Replicas {
			if r := &ck.f.Replicas[i]; r.Copy == topology.CopySlow && !ck.has(r.Addr, KindDiskSlow, KindDiskHung) {
				ck.reportOutOfSync(r)
			}
		}
		return
	}
	if r := ck.f.Running; r != nil && (c.State != "blocked" || r.SwitchedAt.IsZero() || ck.f.At.Sub(r.SwitchedAt) < blockedAfterSwitch) {
		return
	}
	if c.State == "superseded" {
		ck.reportSuperseded()
		return
	}
	kind, impact := noLossImpact(c)
	if ck.f.Master.Down {
		ck.reportLastInSync()
		return
	}
	if c.Pending {
		ck.report(kind, ck.f.Master.Addr, "The master has not entered no-loss mode yet.").impact(impact).
			instruct("If this persists, either it cannot write to its data directory (see its log file) or the sentinels' ACL user lacks a permission", cliCommand(ck.f.Master.Addr, "ACL SETUSER USER +noloss"))
		return
	}
	var first *Finding
	for _, r := range localReplicas(ck.f) {
		found := ck.findingFor(r.Addr)
		if found == nil && r.Copy != "" {
			found = ck.reportOutOfSync(r)
		}
		if found != nil && first == nil && (r.Copy != "" || c.State == "blocked") {
			first = found
		}
	}
	switch {
	case c.OneCopy() && c.State == "degraded":
		ck.report(KindOneCopy, "", "New writes have only one copy, on the master "+ck.f.Master.Addr+".").impact(oneCopyImpact).
			advise("Bring the replica back, or replace its host. It rejoins automatically once it has caught up.")
	case first != nil && c.State == "blocked":
		first.escalate(kind)
		first.impact(impact)
		if !c.Prefer && !c.OtherZone && !c.Consistency {
			first.impact("If no server can return, add a replica, or accept writes with one copy: SENTINEL SET " + ck.name() +
				" no-loss-prefer consistency. Without appendfsync always, use no-loss-prefer availability, which gives up the guarantee.")
		}
	case first != nil:
		first.impact(impact)
	case c.State == "degraded" && c.Have > c.Need && ck.hasFileFault(): // checkFiles reports the cause
	case c.State == "degraded" && c.Consistency && c.Have == c.Need: // checkFiles or checkDurability does
	case lacksSpareByDesign(ck.f):
		ck.reportWitnessLayout(c)
	case len(localReplicas(ck.f)) < c.Need && ck.f.Zones.Distant != "" && len(ck.f.Config.Roster.Processes) > 0:
		ck.report(kind, "", impact).advise("To tolerate a server failure, add a host in the active site to vedette.yaml, and run vedette apply.")
	case len(localReplicas(ck.f)) < c.Need:
		ck.report(kind, "", impact).advise("Add a replica to tolerate a server failure: " + ck.addReplicaCommand("HOST:PORT"))
	case c.OtherZone && c.State != "blocked":
		ck.report(kind, "", impact).advise("no-loss-other-zone tolerates a failure with servers in three zones, or two in each of two zones. Add a replica: " + ck.addReplicaCommand("HOST:PORT"))
	default:
		ck.report(kind, "", impact).advise("Check the lag of each replica to find the one that is not acknowledging writes", query(ck.f.Master.Addr, "INFO replication"))
	}
}

// lacksSpareByDesign reports whether no-loss mode is degraded only because a witness takes the place of a
// third data server.
func lacksSpareByDesign(f *topology.Set) bool {
	c := f.Copies
	return c != nil && c.State == "degraded" && !c.Consistency && c.Need == 2 && c.Have == 2 && len(f.Replicas) == 1 &&
		slices.ContainsFunc(f.Sentinels, func(s topology.Sentinel) bool { return s.Placement.Witness })
}

// reportWitnessLayout reminds the operator of what the failure of a server would mean.
func (ck *checker) reportWitnessLayout(c *topology.Copies) {
	found := ck.report(KindNoSpareInSync, "", "With two data servers and a witness, no-loss mode blocks writes while either server is down.").
		impact("With no-loss-prefer consistency, the other server would continue alone.")
	if found.Health = Healthy; c.Prefer {
		found.Consequence = ""
		found.Cause = "With two data servers and no-loss-prefer availability, either server continues alone, which can lose acknowledged writes."
		found.instruct("To restore the guarantee", ck.sentinelCommand("SET %s no-loss-prefer safety", ck.name()))
	}
}

// noLossImpact returns what the state of no-loss mode, which is not safe, means for writes.
func noLossImpact(c *topology.Copies) (kind Kind, impact string) {
	switch {
	case c.State == "starting" && c.OtherZone:
		return KindNoSpareInSync, fmt.Sprintf("No-loss mode is not active yet: it requires %d in-sync servers, in two zones.", c.Need)
	case c.State == "blocked" && c.OtherZone:
		return KindWritesBlocked, fmt.Sprintf("Writes are blocked or rejected: no-loss mode requires acknowledgment from %d servers in two zones (no-loss-other-zone).", c.Need)
	case c.State == "starting":
		return KindNoSpareInSync, fmt.Sprintf("No-loss mode is not active yet: it requires %d in-sync servers.", c.Need)
	case c.State == "blocked" && c.Consistency:
		return KindWritesBlocked, "Writes are blocked or rejected: to continue alone, the master needs a majority of the sentinels, a working disk and appendfsync always."
	case c.Consistency:
		return KindNoSpareInSync, fmt.Sprintf("Writes have less redundancy than configured. In-sync servers wanted: %d. Available: %d.", c.Need, c.Have)
	case c.State == "blocked":
		return KindWritesBlocked, fmt.Sprintf("Writes are blocked or rejected: no-loss mode requires acknowledgment from %d servers, including the master.", c.Need)
	case c.Prefer:
		return KindNoSpareInSync, fmt.Sprintf("One more failure can lose acknowledged writes. In-sync servers required: %d. Available: %d.", c.Need, c.Have)
	}
	return KindNoSpareInSync, "If one more in-sync server fails, no-loss mode will block writes."
}

func (ck *checker) reportOutOfSync(r *topology.Server) *Finding {
	cause := "The replica " + r.Addr + " is not in the in-sync set: " + r.WhyNoCopy() + "."
	if r.Copy == topology.CopySlow {
		f := ck.report(KindDiskSlow, r.Addr, cause)
		f.covers = []string{r.Addr}
		return f.advise(diskAdvice + " The replica rejoins automatically when its disk has recovered, or if another server fails.")
	}
	f := ck.report(KindNoSpareInSync, r.Addr, cause)
	switch r.Copy {
	case topology.CopyUnsupported:
		return f.advise("Upgrade it to the master's version.")
	case topology.CopySyncing, topology.CopyBehind:
		return f.advise("Wait: it joins automatically once it has caught up.")
	case topology.CopyDisconnected:
		return f.advise("Check its log file.")
	case topology.CopyPending:
		return f.instruct("If this persists, either it cannot write to its data directory (see its log file) or the sentinels' ACL user lacks a permission", cliCommand(r.Addr, "ACL SETUSER USER +noloss"))
	}
	return f.advise("Start it.")
}

// adviseAfterCrash explains how to resume if no server can prove that it has every acknowledged write.
func (ck *checker) adviseAfterCrash(found *Finding) {
	const advice = "Only appendfsync always lets no-loss mode resume by itself after all servers crash. Start any server that is still down. " +
		"If that does not help, continue with the newest data among the servers that can be master now, "
	if ck.f.ReplicaNewer {
		found.instruct(advice+"which a replica has", ck.toolCommand("failover", "--accept-data-loss"))
		return
	}
	found.instruct(advice+"which the master has", ck.acceptDataCommand(ck.f.Master.Addr))
}

// reportLastInSync lists the replicas that last held every acknowledged write, when the master is down
// and no replica is eligible for promotion.
func (ck *checker) reportLastInSync() {
	if ck.f.Next != "" {
		return
	}
	for i := range ck.f.Replicas {
		r := &ck.f.Replicas[i]
		switch r.Copy {
		case topology.CopyLost:
			ck.report(KindNoSpareInSync, r.Addr, "The replica "+r.Addr+" had every acknowledged write, but may have lost some in a restart.")
		case topology.CopyUnavailable:
			if r.HadAll {
				ck.report(KindNoSpareInSync, r.Addr, "The replica "+r.Addr+" has every acknowledged write, but is not responding.").
					advise("Start it or check its network. The replica set recovers automatically when it returns.")
			}
		}
	}
}

// reportSuperseded reports a replica set whose no-loss mode is not controlled by this sentinel cluster.
func (ck *checker) reportSuperseded() {
	c := ck.f.Copies
	if c.NeverLed {
		ck.report(KindWritesBlocked, "", "The master is not serving clients: it is configured with no-loss yes, and no sentinel has activated it as master.").
			instruct("Enable no-loss mode on these sentinels", ck.sentinelCommand("SET %s no-loss yes", ck.name()))
		return
	}
	detail := "the servers reject role changes from these sentinels"
	if c.Led {
		detail = "these sentinels have been superseded"
	}
	f := ck.report(KindSuperseded, "", "No-loss mode was enabled by another sentinel cluster, or before this one lost its state: "+detail+".")
	if ck.f.Master.Down {
		f.instruct("Disable no-loss mode on all reachable servers", ck.sentinelCommand("SET %s no-loss no", ck.name()))
		return
	}
	f.instruct("If the other sentinels are gone, take control and keep the master's data", ck.sentinelCommand("SET %s no-loss yes", ck.name()))
}
