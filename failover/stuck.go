package failover

import (
	"slices"
	"time"
)

// A server that executes FAILOVER becomes a replica and blocks writes until its target replies, without a
// time limit. Meanwhile it rejects REPLICAOF. After stuckAfter such a master is replaced, if a replica has
// all its writes. Otherwise FAILOVER ABORT gives it its role back.

// abortDelay is how long the sentinels have to start replacing a master that is stuck in FAILOVER,
// before FAILOVER ABORT restores its role.
const abortDelay = 2 * time.Second

// handingOver reports whether the server waits for the target of FAILOVER to take over.
func handingOver(i *Info) bool { return i.FailoverState == "failover-in-progress" }

// inFailover reports whether the server is at any stage of FAILOVER.
func inFailover(i *Info) bool { return handingOver(i) || i.FailoverState == "waiting-for-sync" }

// stuck reports whether the master's FAILOVER has been in progress for at least limit.
func (m *Machine) stuck(w *watch, limit time.Duration) bool {
	n := w.master
	if !handingOver(&n.info) {
		return false
	}
	due := n.followsAt.Add(limit)
	if m.now.Before(due) {
		w.wakeAt(due)
		return false
	}
	for _, x := range w.nodes {
		if x.lastInfoRequest.Before(due) {
			m.requestInfo(w, x)
		}
	}
	return !n.infoSentAt.Before(due)
}

// stuckAfter is how long a handover, normally one round trip, may block writes.
func (w *watch) stuckAfter() time.Duration { return min(w.settings().DownAfter, maxWritePause) }

// stuckAndReplaceable reports whether the master is stuck in the FAILOVER command, and promoting a
// replica would lose no writes.
func (m *Machine) stuckAndReplaceable(w *watch) bool {
	if !handingOver(&w.master.info) || w.claim() != nil && !w.master.sdown.down {
		return false
	}
	limit := w.stuckAfter()
	if m.votes(w) > 0 {
		// The master is already reported down. The Raft leader polls more often and has already seen
		// FAILOVER stuck for the full time limit, so do not wait again.
		limit = 0
	}
	return m.stuck(w, limit) && slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.isReplica() && !w.isAlias(n) && n.hasLiveInfo() && !n.sdown.down && !n.infoSentAt.Before(w.master.followsAt) &&
			w.mayPromote(n) && !w.newer(w.dataOf(w.master), w.dataOf(n))
	})
}

// restoreStuck aborts the FAILOVER of a stuck master that was not replaced, unless its target has taken over.
func (m *Machine) restoreStuck(w *watch) {
	n := w.master
	if !n.hasLiveInfo() || n.repairSeq != 0 || !m.stuck(w, w.stuckAfter()+abortDelay) {
		return
	}
	if target := w.node(m.canonicalAddr(w, n.info.MasterAddr)); target != nil && target.info.Role == RoleMaster && !target.sdown.down {
		return
	}
	if m.retryDue(w, &n.repairDue) {
		n.repairEvent = "+restore-master"
		n.repairSeq = m.send(n, PurposeAbort, true, w.abortCommands(n)...)
	}
}

// abortCommands returns FAILOVER ABORT if n needs it. It must share a transaction with a following REPLICAOF,
// or the server would acknowledge its blocked writes in between.
func (w *watch) abortCommands(n *node) [][]string {
	if !inFailover(&n.info) {
		return nil
	}
	return [][]string{{w.settings().Command("FAILOVER"), "ABORT"}}
}
