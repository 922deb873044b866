package failover

import (
	"cmp"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// reconcile performs all work that is due for one master. It runs after every change and at every
// deadline. It is idempotent and level-triggered: its actions depend only on the current state.
//
// Each phase reads what the previous one has established, and each early return is a reason not to trust
// what the later phases would do.
func (m *Machine) reconcile(w *watch) {
	if !w.Active() {
		return
	}
	w.ClearDeadline()
	m.observe(w)
	if m.reclaim(w) {
		return // the Raft log lacks decisions that the servers know, so it is no basis for further ones
	}
	w.TrackContact()
	m.updateSupervision(w)
	m.resumeRequest(w) // before the returns below, because a client is waiting for the reply
	if w.ObserveOnly() {
		m.updateODown(w)
		return // another sentinel cluster supervises the servers
	}
	w.containment.Reconcile() // first, so that no server begins to serve without the quarantine
	m.judgeData(w)
	if w.Tilted() {
		m.maintain(w) // the rest depends on timeouts
	} else {
		m.judgeLiveness(w)
		m.act(w)
	}
	m.record(w)
}

// observe polls the servers and updates what this sentinel alone believes about them. SDOWN comes last,
// because it depends on the rest: which servers are members, and whether failovers are paused.
func (m *Machine) observe(w *watch) {
	for _, n := range w.Servers {
		w.Poll(n, cmp.Or(w.voters.InfoPeriod(n), w.seq.InfoPeriod(n)))
		w.seq.DisconnectSubscribers(n)
	}
	w.ResolveProbes()
	w.AnnounceFaults()
	m.checkPauseExpiry(w)
	w.UpdateSDown()
}

// judgeData decides whether the master's dataset is authoritative, and tells the servers that wait for that
// decision. It is safe even in tilt mode, because it relies on replication offsets.
func (m *Machine) judgeData(w *watch) {
	w.noLoss.ConfirmSite()
	m.confirmMaster(w)
	w.guards.updateGuards()
}

// judgeLiveness combines the sentinels' reports into ODOWN, and sends this sentinel's report.
func (m *Machine) judgeLiveness(w *watch) {
	m.updateODown(w)
	w.Report()
}

// act changes the roles of servers. A master has at most one Raft proposal in flight, so the order is also a
// priority.
func (m *Machine) act(w *watch) {
	// A failover without a leader blocks everything else.
	w.seq.Supervise()

	w.shard.RemoveDepartedNodes()
	m.maintain(w)

	// Replace it. A master that has only moved, or that asks for a handover, needs no automatic failover.
	m.tryConfiguredAddr(w)
	m.handOver(w)
	w.seq.Drive()

	// Register the other servers, and correct the roles that no failover is about to change.
	m.proposeReplicas(w)
	if m.clock.Recovered() && w.mayRepair() {
		w.repairs.repair(w.seq.LastEnded())
	}
}

// maintain keeps the current master able to serve. These steps do nothing between a claim and its switch.
// Terms and epochs fence them, so they need no clock.
func (m *Machine) maintain(w *watch) {
	w.noLoss.TrackLoneRequest()
	w.noLoss.TrackActiveSite()
	// A master that failed during a stall may have asked to remove the replicas that its successor needs from
	// the in-sync set.
	if w.RepliedSinceStall(w.Master) {
		w.noLoss.Reconcile()
	}
	w.voters.CheckPermissions()
	w.voters.Admit(w.seq.LastEnded())
	w.shard.Reconcile()
	w.noLoss.UpdateAlerts()
}

// record proposes what can wait for any decision about roles: settings and the failover history.
func (m *Machine) record(w *watch) {
	m.proposePendingSettings(w)
	m.proposeLostWrites(w)
	m.recordDiscards(w)
	w.noLoss.RecordRoster()
	if m.quorum.Leader != "" && !m.quorum.Behind {
		w.voters.RecordStarts()
	}
}

func (m *Machine) updateODown(w *watch) {
	if !w.UpdateODown() {
		return
	}
	w.refused = "" // a refusal is recorded once per outage
	if !w.ODown {
		w.seq.StopClaiming()
	}
}

// tick processes all expired timers.
func (m *Machine) tick() {
	defer m.clock.EndTick()
	if exitedTilt := m.clock.BeginTick(); exitedTilt {
		m.publish(Warning, "-tilt", "#tilt mode exited", "")
		m.reconcileAll()
		return
	}
	m.mon.PollDuePeers()
	for _, due := range m.mon.DueWatches() {
		if due.Active() {
			m.reconcile(m.watch(due.Name))
		}
	}
	m.announceQuorum()
	m.checkReachability()
	m.reconcileClusters()
}

func (m *Machine) reconcileAll() {
	for _, p := range m.mon.Peers {
		m.mon.PollPeer(p)
	}
	for _, w := range m.watches {
		m.reconcile(w)
	}
}

// reconcileForPeer reconciles every master that p also monitors.
func (m *Machine) reconcileForPeer(p *monitor.Peer) {
	for _, w := range m.watches {
		if w.PeerView(p.ID) != nil {
			m.reconcile(w)
		}
	}
}

// reconcileAfterPeerReply reconciles the masters for which sentinel p was considered down or
// unreachable. Other masters keep their schedule.
func (m *Machine) reconcileAfterPeerReply(p *monitor.Peer) {
	for _, w := range m.watches {
		if s := w.PeerView(p.ID); s != nil && s.InDoubt() {
			m.reconcile(w)
		}
	}
}
