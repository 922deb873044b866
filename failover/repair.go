package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// repair restores each node's assigned role. Only the Raft leader repairs, and it verifies its
// leadership before each command. Repair is suspended while a failover has yet to commit its new
// master, because it would demote the replica being promoted.
func (m *Machine) repair(w *watch) {
	m.proposeReplicas(w)
	if !m.state.Formed() || !m.isLeader() || !m.timingReliable() || w.claimBeforeSwitch() != nil || !m.outnumbersForeign(w) {
		return
	}
	m.restoreStuck(w)
	m.reinstate(w)
	for _, n := range w.nodes {
		event := m.neededRepair(w, n)
		if event == "" || n.repairSeq != 0 || !m.mayOverwrite(w, n) {
			continue
		}
		if !m.retryDue(w, &n.repairDue) {
			continue
		}
		n.repairEvent = event
		n.repairSeq = m.send(n, PurposeRepair, true, m.roleChangeCommands(w, n, w.agreed.Addr)...)
		m.requestInfo(w, n)
	}
}

// retryDue rate-limits a command: it reports whether *due has passed and, if so, resets it to
// repairRetry from now.
func (m *Machine) retryDue(w *watch, due *time.Time) bool {
	ready := !m.now.Before(*due)
	if ready {
		*due = m.now.Add(repairRetry)
	}
	w.wakeAt(*due)
	return ready
}

// masterLooksSane reports whether replicas may be pointed at the master. The master must have reported
// its role recently, on the current connection and after the last master change.
func (m *Machine) masterLooksSane(w *watch) bool {
	n := w.master
	return n.up && !n.sdown.down && !n.infoAt.IsZero() && n.info.Role == RoleMaster &&
		!n.infoSentAt.Before(clock.Later(w.changedAt, n.changed)) && m.now.Sub(n.infoAt) < maxMasterInfoAge
}

// neededRepair returns the event name of the repair that n needs, or "" if none is due.
func (m *Machine) neededRepair(w *watch, n *node) string {
	if !n.isReplica() || w.isAlias(n) || !n.up || n.infoAt.IsZero() || n.infoSentAt.Before(w.changedAt) {
		return ""
	}
	ident := m.identify(w, n)
	if ident == identityForeign || n.info.Loading || m.foreignSupervised(w, n) || m.leftShard(w, n) {
		return ""
	}
	if n.info.Role == RoleMaster && (!n.sdown.down || m.repliedRecently(w, n)) { // a server with a disk error fails PING but still responds
		if due := n.identityChangedAt().Add(roleGrace); ident != identityOurs && m.now.Before(due) {
			w.wakeAt(due)
			return ""
		}
		return "+convert-to-slave"
	}
	if n.sdown.down || n.info.Role != RoleSlave || n.info.MasterAddr.IsZero() || m.followsMaster(w, n) || w.claim() != nil ||
		n.infoSentAt.Before(w.failoverEndedAt) {
		return ""
	}
	if due := n.followsAt.Add(m.repairDelay(w, n)); m.now.Before(due) {
		w.wakeAt(due)
		return ""
	}
	return "+fix-slave-config"
}

// repairDelay returns how long a replica may replicate from the wrong server. It is 0 if that server is
// a former master or the replica is stuck in FAILOVER. Otherwise it is failover-timeout, as in Redis,
// since the change may be deliberate.
func (m *Machine) repairDelay(w *watch, n *node) time.Duration {
	if m.wasMaster(w, n.info.MasterAddr) || handingOver(&n.info) {
		return 0
	}
	return w.settings().FailoverTimeout
}

// handleRepairReply processes the reply to a command that corrects the role or master of n.
func (m *Machine) handleRepairReply(w *watch, n *node, err string) {
	n.repairSeq = 0
	if err != "" {
		return // retried at repairDue
	}
	m.nodeEvent(Notice, n.repairEvent, w, n)
	m.requestInfo(w, n)
}
