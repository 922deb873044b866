package failover

import "time"

// repair makes nodes take the role that they have in the log. Only the Raft leader does it, and it
// verifies its leadership before each command is sent. It waits while a failover is undecided: the
// target of the failover would be made a replica again.
func (m *Machine) repair(w *watch) {
	m.proposeReplicas(w)
	if !m.state.Formed() || !m.leads() || !m.trusts() || w.undecided() != nil || !m.outnumbers(w) {
		return
	}
	m.restoreStuck(w)
	m.reinstate(w)
	for _, n := range w.nodes {
		event := m.wrong(w, n)
		if event == "" || n.repairSeq != 0 || !m.mayOverwrite(w, n) {
			continue
		}
		if !m.mayRepeat(w, &n.repairDue) {
			continue
		}
		n.repairEvent = event
		n.repairSeq = m.send(n, PurposeRepair, true, m.obey(w, n, w.agreed.Addr)...)
		m.askInfo(w, n)
	}
}

// mayRepeat reports whether an order that is repeated may be sent now, which due says. If so, the next one
// has to wait for repairRetry.
func (m *Machine) mayRepeat(w *watch, due *time.Time) bool {
	now := !m.now.Before(*due)
	if now {
		*due = m.now.Add(repairRetry)
	}
	w.wake(*due)
	return now
}

// looksSane reports whether replicas may be pointed to the master: it has said lately, on this
// connection and after the last switch, that it is a master.
func (m *Machine) looksSane(w *watch) bool {
	n := w.master
	return n.up && !n.sdown.down && !n.infoAt.IsZero() && n.info.Role == RoleMaster &&
		!n.infoAsked.Before(later(w.changedAt, n.changed)) && m.now.Sub(n.infoAt) < saneInfoAge
}

// wrong returns the event to publish when n is repaired, empty if its role is right or may not be
// changed yet.
func (m *Machine) wrong(w *watch, n *node) string {
	if !n.isReplica() || w.alias(n) || !n.up || n.infoAt.IsZero() || n.infoAsked.Before(w.changedAt) {
		return ""
	}
	who := m.identify(w, n)
	if who == identityStranger || n.info.Loading || m.obeysOthers(w, n) || m.hasLeft(w, n) {
		return ""
	}
	if n.info.Role == RoleMaster && (!n.sdown.down || m.speaks(w, n)) { // one whose disk fails answers, though PING with an error
		if due := n.doubtedSince().Add(roleGrace); who != identityOurs && m.now.Before(due) {
			w.wake(due)
			return ""
		}
		return "+convert-to-slave"
	}
	if n.sdown.down || n.info.Role != RoleSlave || n.info.MasterAddr.IsZero() || m.follows(w, n) || w.claim() != nil ||
		n.infoAsked.Before(w.settledAt) {
		return ""
	}
	if due := n.followsAt.Add(m.patience(w, n)); m.now.Before(due) {
		w.wake(due)
		return ""
	}
	return "+fix-slave-config"
}

// patience returns how long a replica may follow another server than the master. It is 0 if that one
// was the master before or the replica is stuck in FAILOVER,
// else failover-timeout as in Redis: an operator may be at work.
func (m *Machine) patience(w *watch, n *node) time.Duration {
	if m.wasMaster(w, n.info.MasterAddr) || handingOver(&n.info) {
		return 0
	}
	return w.settings().FailoverTimeout
}

// repaired takes in the outcome of a repair.
func (m *Machine) repaired(w *watch, n *node, err string) {
	n.repairSeq = 0
	if err != "" {
		return // again when repairDue is over
	}
	m.onNode(Notice, n.repairEvent, w, n)
	m.askInfo(w, n)
}
