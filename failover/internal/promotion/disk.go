package promotion

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A master that cannot write to its disk is replaced only by a replica that can. Otherwise the role
// would pass from one server to the next, and each failover would disconnect clients that can still read.

// sharesDiskFault reports whether promoting n would only move the master's disk fault.
func (j *Judge) sharesDiskFault(n *monitor.Server) bool {
	return j.masterCannotWrite() && j.cannotWrite(n)
}

// masterCannotWrite reports whether the master runs, and its disk keeps it from acknowledging writes.
func (j *Judge) masterCannotWrite() bool {
	n := j.Master
	rejectsWrites := n.Up && n.LastClass == monitor.ReplyMisconf && j.RepliedRecently(n)
	beat := j.LastBeat(n)
	stuckInCommand := n.SDown.Verdict == topology.VerdictBusy && beat != nil && beat.WriteFault != info.WriteDiskHung
	// The replacement of a restarted or stuck master would at least serve reads.
	return (rejectsWrites || beat != nil && beat.WriteFault != info.WriteOK) && !j.Unconfirmed() && !stuckInCommand
}

// cannotWrite reports whether the replica n would reject writes as master. A replica that has written
// nothing since its disk filled up reports no error yet.
func (j *Judge) cannotWrite(n *monitor.Server) bool {
	if beat := j.LastBeat(n); beat != nil {
		return beat.WriteFault != info.WriteOK
	}
	// A failed snapshot need not stop writes, and its status remains until the next one.
	unrelated := n.Info.SaveFailed == info.FileRDB && j.Master.Info.SaveFailed == info.FileAOF
	return !diskWorks(n) && !unrelated || n.Info.DiskFull()
}

// awaitsDiskRecovery reports whether a replica is ruled out by a fault that it shares with the master.
func (j *Judge) awaitsDiskRecovery() bool {
	return slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool {
		return n.IsReplica() && j.Replica(n, Request{}) == SameDiskFault
	})
}

// maxLoneDiskWait is how long a server may have been waiting for its disk when it becomes the only in-sync server.
const maxLoneDiskWait = state.DefaultAckPatience / 2

// MayBeOnlyCopy reports whether the disk of n can be trusted with writes that no other server has. With
// no-loss-prefer consistency, n must be able to store them, and to prove after a crash that it has them.
func (j *Judge) MayBeOnlyCopy(n *monitor.Server) bool {
	if !j.Settings().PreferConsistency {
		return true
	}
	if beat := j.LastBeat(n); beat != nil && beat.DiskWait >= maxLoneDiskWait {
		return false
	}
	lostFile := strings.Contains(n.Info.FileFaults, info.FileAOF) || strings.Contains(n.Info.FileFaults, info.FileNoLossMarker)
	return n.Info.VolatileSetting == "" && !lostFile && !j.cannotWrite(n)
}
