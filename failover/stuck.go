package failover

import (
	"slices"
	"time"
)

// A server that executes FAILOVER becomes a replica and blocks writes until its target replies, without a
// time limit. Meanwhile it rejects REPLICAOF. After stuckAfter such a master is replaced, if a replica has
// all its writes. Otherwise FAILOVER ABORT gives it its role back.

// abortDelay is how long the failover of a stuck master has to start before the master is restored.
const abortDelay = 2 * time.Second

// handingOver reports whether the server waits for the target of FAILOVER to take over.
func handingOver(i *Info) bool { return i.FailoverState == "failover-in-progress" }

// inFailover reports whether the server is at any stage of FAILOVER.
func inFailover(i *Info) bool { return handingOver(i) || i.FailoverState == "waiting-for-sync" }

// stuck reports whether the master has been handing over for limit.
func (m *Machine) stuck(w *watch, limit time.Duration) bool {
	n := w.master
	if !handingOver(&n.info) {
		return false
	}
	due := n.followsAt.Add(limit)
	if m.now.Before(due) {
		w.wake(due)
		return false
	}
	for _, x := range w.nodes {
		if x.lastAsk.Before(due) {
			m.askInfo(w, x)
		}
	}
	return !n.infoAsked.Before(due)
}

// stuckAfter is how long a handover, normally one round trip, may block writes.
func (w *watch) stuckAfter() time.Duration { return min(w.settings().DownAfter, pauseTime) }

// stuckAndReplaceable reports whether the master is stuck, and a failover would lose nothing.
func (m *Machine) stuckAndReplaceable(w *watch) bool {
	if !handingOver(&w.master.info) || w.claim() != nil && !w.master.sdown.down {
		return false
	}
	limit := w.stuckAfter()
	if m.votes(w) > 0 {
		limit = 0 // the Raft leader polls more often, and has waited already
	}
	return m.stuck(w, limit) && slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.isReplica() && !w.alias(n) && n.heard() && !n.sdown.down && !n.infoAsked.Before(w.master.followsAt) &&
			n.info.Priority != 0 && !w.newer(w.holding(w.master), w.holding(n))
	})
}

// restoreStuck aborts the FAILOVER of a stuck master that was not replaced, unless its target has taken over.
func (m *Machine) restoreStuck(w *watch) {
	n := w.master
	if !n.heard() || n.repairSeq != 0 || !m.stuck(w, w.stuckAfter()+abortDelay) {
		return
	}
	if target := w.node(m.asKnown(w, n.info.MasterAddr)); target != nil && target.info.Role == RoleMaster && !target.sdown.down {
		return
	}
	if m.mayRepeat(w, &n.repairDue) {
		n.repairEvent = "+restore-master"
		n.repairSeq = m.send(n, PurposeAbort, true, w.abortOrder(n)...)
	}
}

// abortOrder returns FAILOVER ABORT if n needs it. It must share a transaction with a following REPLICAOF,
// or the server would acknowledge its blocked writes in between.
func (w *watch) abortOrder(n *node) [][]string {
	if !inFailover(&n.info) {
		return nil
	}
	return [][]string{{w.settings().Command("FAILOVER"), "ABORT"}}
}
