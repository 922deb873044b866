package failover

import (
	"strconv"
	"time"
)

// switchMaster updates w after the master's address has changed, so that clients get the new one. The
// links to both servers stay open.
func (m *Machine) switchMaster(w *watch, old *Master, cause Command) {
	m.announceSwitch(w, old, cause)
	former, next := w.master, w.node(w.agreed.Addr)
	if next == nil {
		next = m.addNode(w, w.agreed.Addr, RoleMaster)
	}
	former.role, next.role, next.probe = RoleSlave, RoleMaster, false
	next.reportedReplID = false
	w.master = next
	w.changedAt = m.now
	w.odown, w.reported, w.claimingSince, w.lostAt = false, false, time.Time{}, time.Time{}
	if w.run != nil {
		w.run.switchedAt = m.now
	}
	for _, n := range w.nodes {
		n.inSync, n.wasReplica = false, false
		n.reported, n.reportedAt, n.helloDue = n.role, m.now, m.now
		n.reconf, n.rebooted, n.repairDue, n.updatedAt = reconfNone, false, time.Time{}, m.now
		if !n.probe && n != next {
			m.replicaEvent(Notice, "+slave", w, n.id.Addr)
		}
	}
	if c := w.claim(); c != nil && c.Manual {
		// Delay the routine role correction, so that the sentinel running the failover demotes the old
		// master first; see demoteOldMaster.
		former.repairDue = m.now.Add(repairRetry)
		// Delay the hello message: the old master's writes may still be paused, and PUBLISH would
		// block.
		former.helloDue = m.now.Add(m.timers.PublishPeriod)
	}
	if former.sdown.down && !m.timedOut(w, &former.health) {
		// Clear SDOWN: the old master responds, and was only unfit to be master.
		former.sdown = sdownState{}
	}
	if former.sdown.down {
		m.replicaEvent(Warning, "+sdown", w, former.id.Addr)
	}
	m.requestAllInfo(w)
	for _, p := range m.peers {
		if p.up {
			m.emit(m.helloFor(w, p.node(), "PUBLISH"))
		}
	}
}

func (m *Machine) announceSwitch(w *watch, old *Master, cause Command) {
	from, to := old.Addr, w.agreed.Addr
	source, role := "", "observer"
	switch b := cause.Body.(type) {
	case Adopt:
		source = b.Source
		if b.Why == "redirect" {
			m.publish(Warning, "+redirect-to-master", w.name+" "+m.hostPort(from)+" "+m.hostPort(to), w)
		}
	case Switch:
		source = b.Claimant
	}
	if w.run != nil {
		role = "leader"
		m.publish(Warning, "+failover-state-reconf-slaves", m.masterText(w.name, from), w)
	}
	if p := m.peer(source); p != nil {
		m.publish(Warning, "+config-update-from", m.sentinelText(p, w.name, from), w)
	}
	m.publish(Warning, "+switch-master", w.name+" "+m.hostPort(from)+" "+m.hostPort(to), w)
	if path := m.scripts[w.name].ClientReconfig; path != "" && !m.quiet {
		from, to = m.Shown(from), m.Shown(to)
		m.emit(RunScript{Master: w.name, Path: path, Args: []string{
			w.name, role, "start", from.Host, strconv.Itoa(from.Port), to.Host, strconv.Itoa(to.Port),
		}})
	}
}
