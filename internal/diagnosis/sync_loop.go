package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// syncLoopOverAfter is how long after the last full sync a loop has ended, if all replicas are in sync.
const syncLoopOverAfter = 15 * time.Second

// checkSyncLoop reports repeated full syncs. The finding replaces its symptoms on the master and on the
// replicas, so that the cause comes first.
func (ck *checker) checkSyncLoop(m *topology.Server, subject string) {
	t, replicas := &m.Trend, int64(max(1, len(ck.f.Replicas)))
	var looping []string
	for i := range ck.f.Replicas {
		if addr := ck.f.Replicas[i].Addr; ck.has(addr, KindSyncing, KindLinkDown) {
			looping = append(looping, addr)
		}
	}
	overruns := t.Cuts >= 2 && t.FullSyncs >= 2
	switch {
	// These explain the loop better.
	case ck.replicaHasDiskFault(), ck.hasKind(KindIncompatible):
		return
	case len(looping) == 0 && (t.FullSyncs < syncsWarn*replicas && !overruns || t.SinceFullSync > syncLoopOverAfter):
		return
	case !overruns && t.FullSyncs < replicas+syncsWarn-1:
		return
	}
	raiseLimit := ck.setCommand(m.Addr, "client-output-buffer-limit", "replica 1gb 512mb 3600")
	f := ck.report(KindFullSyncLoop, m.Addr, fmt.Sprintf("%s has served %d full syncs in the last few minutes: a replica is in a sync loop.", subject, t.FullSyncs)).
		instruct("The replica is too slow, or its link keeps dropping. Enlarge the output buffer and the replication backlog"+ifLower,
			raiseLimit, ck.setCommand(m.Addr, "repl-backlog-size", "256mb"))
	if overruns {
		f.Cause = subject + " keeps disconnecting a replica that exceeds client-output-buffer-limit, which causes a full sync loop."
		f.instruct("Raise the limit"+ifLower, raiseLimit)
	}
	if len(looping) > 0 {
		f.impact("Not in sync: " + human.List(looping) + ".")
	}
	f.covers = looping
}

// replicaHasDiskFault reports whether any replica cannot write to disk, which would explain repeated
// full syncs.
func (ck *checker) replicaHasDiskFault() bool {
	return slices.ContainsFunc(ck.f.Replicas, func(s topology.Server) bool { return s.Trouble == "disk_error" || s.Info.SaveFailed != "" })
}
