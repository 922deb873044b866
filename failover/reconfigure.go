package failover

import "time"

// reconfigure runs the last phase of a failover: it points the other replicas at the new master,
// parallel-syncs at a time, and then ends the failover. As in Redis, the events name the old master.
func (m *Machine) reconfigure(w *watch, c *Attempt) {
	r := w.run
	m.demoteOldMaster(w, c)
	limit := r.switchedAt.Add(w.settings().FailoverTimeout)
	if !m.now.Before(limit) {
		m.endByTimeout(w, c)
		return
	}
	w.wakeAt(limit)
	remaining, busy := 0, 0
	for _, n := range w.nodes {
		if !m.needsReconf(w, n, c) {
			continue
		}
		m.trackReconf(w, n, c)
		if n.reconf == reconfDone || n.sdown.down {
			continue
		}
		remaining++
		if n.reconf != reconfNone {
			busy++
		}
	}
	if remaining == 0 {
		m.propose(w, End{Stand: c.Precondition(w.name)})
		return
	}
	m.reconfNext(w, c, w.settings().ParallelSyncs-busy)
}

// needsReconf reports whether the failover must point n at the new master. The old master is handled by
// repair when it returns.
func (m *Machine) needsReconf(w *watch, n *node, c *Attempt) bool {
	return n.isReplica() && n.id.Addr != c.Old && !w.isAlias(n) && m.identify(w, n) <= identityManuallyPromoted
}

// reconfNext starts reconfiguring up to limit more replicas.
func (m *Machine) reconfNext(w *watch, c *Attempt, limit int) {
	for _, n := range w.nodes {
		if limit <= 0 {
			return
		}
		if !m.needsReconf(w, n, c) || n.reconf != reconfNone || n.sdown.down || !n.up || !m.holdsLease(w) || m.unconfirmed(w) {
			continue
		}
		limit--
		m.sendReconf(w, n, c)
		n.reconf, n.reconfAt = reconfSent, m.now
		m.publish(Notice, "+slave-reconf-sent", m.slaveText(w.name, n.id.Addr, c.Old), w)
		w.wakeAt(m.now.Add(m.timers.SlaveReconfTimeout))
	}
}

// sendReconf tells n to replicate from the new master.
func (m *Machine) sendReconf(w *watch, n *node, c *Attempt) {
	n.reconfSeq, n.reconfRetryAt = m.send(n, PurposeReconf, false, m.roleChangeCommands(w, n, w.agreed.Addr)...), time.Time{}
	if c.Manual {
		n.killPubSubAt = m.now.Add(subscribersGrace)
	}
	m.requestInfo(w, n)
}

// retryReconf resends a reconfiguration that was lost, or that n rejected, for example while loading.
// Until it succeeds, n counts against parallel-syncs.
func (m *Machine) retryReconf(w *watch, n *node, c *Attempt) {
	switch {
	case n.reconfRetryAt.IsZero():
	case m.now.Before(n.reconfRetryAt):
		w.wakeAt(n.reconfRetryAt)
	case n.up && m.holdsLease(w):
		m.sendReconf(w, n, c)
	}
}

// trackReconf updates a replica's reconfiguration state from its INFO.
func (m *Machine) trackReconf(w *watch, n *node, c *Attempt) {
	follows := m.followsMaster(w, n)
	if n.reconf == reconfNone && follows && n.info.MasterLinkUp {
		n.reconf = reconfDone // a previous failover leader may have reconfigured it
		return
	}
	if n.reconf == reconfSent && follows {
		n.reconf, n.reconfAt = reconfInprog, m.now
		m.publish(Notice, "+slave-reconf-inprog", m.slaveText(w.name, n.id.Addr, c.Old), w)
	}
	if n.reconf == reconfInprog && follows && n.info.MasterLinkUp {
		n.reconf, n.reconfAt = reconfDone, m.now
		m.publish(Notice, "+slave-reconf-done", m.slaveText(w.name, n.id.Addr, c.Old), w)
	}
	if n.reconf != reconfSent {
		return
	}
	due := n.reconfAt.Add(m.timers.SlaveReconfTimeout)
	if m.now.Before(due) {
		w.wakeAt(due)
		m.retryReconf(w, n, c)
		return
	}
	n.reconf = reconfDone // stop waiting; repair reconfigures it later
	m.publish(Notice, "-slave-reconf-sent-timeout", m.slaveText(w.name, n.id.Addr, c.Old), w)
}

// followsMaster reports whether INFO requested after the last master change shows n replicating from
// the current master.
func (m *Machine) followsMaster(w *watch, n *node) bool {
	return !n.infoAt.IsZero() && !n.infoSentAt.Before(w.changedAt) &&
		n.info.Role == RoleSlave && m.sameAddr(n.info.MasterAddr, w.agreed.Addr)
}

// endByTimeout ends the reconfiguration when failover-timeout expires.
func (m *Machine) endByTimeout(w *watch, c *Attempt) {
	w.run.timedOut = true
	m.propose(w, End{Stand: c.Precondition(w.name), Timeout: true})
}

// finishFailover publishes the end of our failover. After a timeout, it reconfigures the remaining
// replicas on a best-effort basis.
func (m *Machine) finishFailover(w *watch, c *Attempt, r *failoverRun, timeout bool) {
	old := m.masterText(w.name, c.Old)
	if timeout {
		m.publish(Warning, "+failover-end-for-timeout", old, w)
	}
	m.publish(Warning, "+failover-end", old, w)
	if !timeout || r.leasedAt.IsZero() || m.now.Sub(r.leasedAt) >= leaseDuration {
		return
	}
	for _, n := range w.nodes {
		if !m.needsReconf(w, n, c) || n.reconf != reconfNone || !n.up {
			continue
		}
		m.send(n, PurposeReconf, false, m.roleChangeCommands(w, n, w.agreed.Addr)...)
		m.publish(Notice, "+slave-reconf-sent-be", m.slaveText(w.name, n.id.Addr, c.Old), w)
	}
}

func (w *watch) clearReconf(now time.Time) {
	for _, n := range w.nodes {
		n.reconf, n.reconfAt = reconfNone, now
	}
}
