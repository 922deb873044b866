package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// In no-loss mode, the in-sync set lists each server by copy ID, which identifies its copy of the
// dataset. A server can recover this ID from disk after a graceful stop, or with appendfsync always. A
// rolled-back directory yields the same ID with fewer writes, so the ID alone proves nothing. Assuming
// at most min-ack-replicas disks are rolled back, the newest of min-ack-replicas+1 members has every
// acknowledged write.

// Recovered reports whether n loaded its data from disk and has not been master or caught up with one
// since.
func (j *Judge) Recovered(n *monitor.Server) bool {
	restartedMaster := n == j.Master && j.Agreed.Lineage != nil && j.Unconfirmed()
	return n.Info.NoLoss.Recovered || restartedMaster
}

// inSyncRivals returns the rivals of n in no-loss mode. A member with newer data always is one. Members that
// cannot be compared are rivals until the others have verified n.
func (j *Judge) inSyncRivals(n *monitor.Server) []Rival {
	if !j.Recovered(n) {
		return nil // its data never depended on a disk
	}
	if j.RestartedCleanly(n) && j.Agreed.Safety.Leader.ID == n.Info.NoLoss.Copy {
		return nil // it is the master of this term, with all that it saved
	}
	newer, undecided, notNewer := j.compareMembers(n)
	if j.verifiedBy(notNewer) {
		return newer
	}
	if j.prefersLossToWaiting() {
		for i := range undecided {
			undecided[i].Until = n.FirstSeenAt.Add(j.Settings().DownAfter)
		}
	}
	return append(newer, undecided...)
}

// verifiedBy reports whether a candidate has every acknowledged write, given the members that have no more than
// it. Either one of them did not depend on a disk, or they and the candidate are too many to all be rolled back.
func (j *Judge) verifiedBy(notNewer []*monitor.Server) bool {
	keptInMemory := func(member *monitor.Server) bool { return !j.Recovered(member) }
	return slices.ContainsFunc(notNewer, keptInMemory) || 1+len(notNewer) >= j.Settings().Copies()
}

// compareMembers groups the other in-sync members by how their data compares with that of n.
func (j *Judge) compareMembers(n *monitor.Server) (newer, undecided []Rival, notNewer []*monitor.Server) {
	for _, member := range j.Agreed.Safety.Set {
		other := j.ServerOf(member)
		if other == n || other == nil {
			continue
		}
		switch ahead := j.Newer(j.DataOf(other), j.DataOf(n)); {
		case !j.HasCurrentInfo(other), other.InfoSentAt.Before(j.comparableSince(n)):
			undecided = append(undecided, Rival{Server: other})
		case other.Info.NoLoss.Copy != member.ID:
			// After a full sync, it has a new ID that the in-sync set does not list. It cannot verify n,
			// but its newer data still counts.
			if ahead && (other.Info.NoLoss.Recovered || j.Uninterrupted(other)) {
				undecided = append(undecided, Rival{Server: other, Known: true})
			}
		case ahead:
			newer = append(newer, Rival{Server: other, Known: true})
		case j.offsetIsFinal(other):
			notNewer = append(notNewer, other)
		default:
			// It may still receive writes. If it did not restart, it needs no verification and outranks n.
			undecided = append(undecided, Rival{Server: other, Known: !j.Recovered(other)})
		}
	}
	return newer, undecided, notNewer
}

// comparableSince returns the time before which a member's INFO is too old to compare with n: it must follow
// the start of n, the last change of the no-loss state, and the start of a deposed master.
func (j *Judge) comparableSince(n *monitor.Server) time.Time {
	since := clock.Later(n.FirstSeenAt, j.SafetyAt)
	if master := j.deposedMaster(); master != nil {
		return clock.Later(since, master.FirstSeenAt)
	}
	return since
}

// offsetIsFinal reports whether a member is the active master or can no longer replicate. Otherwise it may yet
// receive a write that a running master acknowledges, counting what the candidate confirmed before restarting.
func (j *Judge) offsetIsFinal(member *monitor.Server) bool {
	noLoss := &member.Info.NoLoss
	lostItsMaster := j.deposedMaster() != nil && noLoss.Term >= j.Agreed.Safety.Term
	return noLoss.Leads || noLoss.Fenced || lostItsMaster || j.noActiveMaster()
}

// deposedMaster returns the master of the current term if it reports that it has stepped down, or nil.
func (j *Judge) deposedMaster() *monitor.Server {
	if master := j.ServerOf(j.Agreed.Safety.Leader); master != nil && j.HasCurrentInfo(master) && !master.Info.NoLoss.Leads {
		return master
	}
	return nil
}

// noActiveMaster reports whether every server has confirmed that it is not the active master.
func (j *Judge) noActiveMaster() bool {
	return !slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool { return !j.HasCurrentInfo(n) || n.Info.NoLoss.Leads })
}

// rolledBack reports whether the data that n loaded from disk lacks writes that the Raft log records as
// acknowledged by every in-sync replica.
func (j *Judge) rolledBack(n *monitor.Server) bool {
	l := j.Agreed.Lineage
	if l == nil || !j.Recovered(n) || n.Info.Loading {
		return false
	}
	acked := l.Settled
	for _, c := range j.Agreed.Safety.Set {
		if c.ID != j.Agreed.Safety.Leader.ID {
			at, _ := l.Replica(j.CanonicalAddr(c.Addr))
			acked = min(acked, at.Acked)
		}
	}
	return acked > 0 && j.Newer(j.RecordedAt(acked), j.DataOf(n))
}
