package failover

import (
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// A Vedette server can wait for the sentinels' permission before it serves as master after a start (the
// startup gate), or discards its data to sync (the replica guard). Sentinels control both with
// REPLICAOF GUARD <arg>. The replication ID of the master confirmed in the Raft log lets that master
// serve, or a replica sync from it. HOLD keeps an unconfirmed master waiting. OFF disables the guard.

const (
	guardHold = "HOLD"
	guardOff  = "OFF"
	// guardRetry is the resend interval for REPLICAOF GUARD. It is shorter than the minimum
	// startup-gate-timeout, which limits how long a newly started master waits for the sentinels.
	guardRetry = 500 * time.Millisecond
)

// sentGuard is the last REPLICAOF GUARD command sent to a node.
type sentGuard struct {
	arg, runID string
	at         time.Time
}

// updateGuards sends the REPLICAOF GUARD commands that are due. They tell a master whether it may
// serve, and a replica whether it may discard its data to sync.
func (m *Machine) updateGuards(w *watch) {
	if w.agreed.Lineage == nil {
		return
	}
	for _, n := range w.nodes {
		if n.info.Guard == "" || n.info.Guard == lineage.GuardOn || !n.hasLiveInfo() || n.info.Loading || n.probe || w.isAlias(n) {
			continue
		}
		arg := m.guardArg(w, n)
		if arg == "" {
			continue
		}
		if last := n.lastGuard; last.arg != arg || last.runID != n.runID || m.now.Sub(last.at) >= guardRetry {
			n.lastGuard = sentGuard{arg, n.runID, m.now}
			// Verify Raft leadership only when sending to a replica. There the command permits
			// discarding data, which is harmful if our state is stale.
			m.send(n, PurposeGuard, n.info.Role != RoleMaster, w.guardCommand(arg))
			m.requestInfo(w, n)
		}
		w.wakeAt(n.lastGuard.at.Add(guardRetry))
	}
}

// guardArg returns the REPLICAOF GUARD argument to send to a server that is not in state GuardOn, or ""
// to send nothing. The argument controls whether a master may serve, or a replica may discard its data.
func (m *Machine) guardArg(w *watch, n *node) string {
	head, waiting := w.agreed.Lineage.Chain.ID(), n.info.Guard == lineage.GuardWaiting
	switch {
	case n.info.Role != RoleMaster:
		if m.isLeader() && w.claimBeforeSwitch() == nil && m.followsMaster(w, n) && m.mayOverwrite(w, n) {
			return head
		}
	case n != w.master:
		if waiting && m.identify(w, n) == identityOurs {
			return guardHold
		}
	case !m.unconfirmed(w):
		if n.info.ReplID == head && w.claimBeforeSwitch() == nil {
			return head
		}
	case m.masterStale(w), m.lacksAckedWrites(w, n), waiting && (n.lastGuard.runID != n.runID || m.quorum.Leader != ""):
		return guardHold
	}
	return ""
}

func (w *watch) guardCommand(arg string) []string {
	return []string{w.settings().Command("SLAVEOF"), "GUARD", arg}
}

// permitCommands returns the command that lets n sync only from the master recorded in the Raft log, if
// n supports that command. Otherwise SLAVEOF makes n sync from whichever process has the master's
// address when n connects.
func (w *watch) permitCommands(n *node) [][]string {
	if n.info.Guard == "" || w.agreed.Lineage == nil {
		return nil
	}
	return [][]string{w.guardCommand(w.agreed.Lineage.Chain.ID())}
}

// mayOverwrite reports whether it is safe to replace the data of n with the master's.
func (m *Machine) mayOverwrite(w *watch, n *node) bool {
	if m.isFailbackCandidate(w, n) && w.master.infoSentAt.Before(n.changed) {
		return false // datasets not compared yet; see pollInfo
	}
	return m.masterLooksSane(w) && !m.unconfirmed(w) && !m.shouldFailBack(w)
}

// releaseGuards sends REPLICAOF GUARD OFF when an operator removes a healthy replica set, so that its
// servers start and sync without the sentinels' permission again, like Redis.
func (m *Machine) releaseGuards(w *watch) {
	if !m.masterLooksSane(w) || m.unconfirmed(w) || w.observeOnly() {
		return
	}
	for _, n := range w.nodes {
		if n.up && !n.probe && n.info.Guard != "" && m.identify(w, n) != identityForeign {
			m.send(n, PurposeRelease, false, w.guardCommand(guardOff))
		}
	}
}

// handOver starts one planned failover for a master that requests it after SIGTERM. It is suppressed
// under the same conditions as an automatic failover.
func (m *Machine) handOver(w *watch) {
	n := w.master
	if !n.info.Handover || n.handedOver || !m.isLeader() || w.claim() != nil || !m.masterLooksSane(w) || !m.outnumbersForeign(w) {
		return
	}
	if reason, _ := m.suppression(w); reason != "" || m.bestReplica(w, nil) == nil || !m.scriptApproves(w) {
		return
	}
	n.handedOver = m.propose(w, Claim{Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch,
		Claimant: m.id, Manual: true, Coordinated: true, Evidence: m.evidence(w)})
}

// handoverAsked verifies a handover request through INFO, because any client could have published it.
func (m *Machine) handoverAsked(ev HandoverAsked) {
	if w, n := m.dataNode(ev.Node); n != nil && n == w.master && m.isLeader() {
		m.requestAllInfo(w)
	}
}
