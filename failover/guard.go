package failover

import (
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Orders for the guard of Vedette servers, all of the form REPLICAOF GUARD word. The word is the confirmed
// replication ID, which opens the startup gate of that master and lets a replica discard data for it; or
// HOLD, which keeps the gate of an unconfirmed master closed; or OFF.

const (
	guardHold = "HOLD"
	guardOff  = "OFF"
	// guardRetry is the time between two equal orders: less than the shortest startup-gate-timeout.
	guardRetry = 500 * time.Millisecond
)

// guardOrder is the last order to a node.
type guardOrder struct {
	word, runID string
	at          time.Time
}

// guard sends the orders that are due.
func (m *Machine) guard(w *watch) {
	if w.agreed.Lineage == nil {
		return
	}
	for _, n := range w.nodes {
		if n.info.Guard == "" || n.info.Guard == lineage.GuardOn || !n.heard() || n.info.Loading || n.probe || w.alias(n) {
			continue
		}
		word := m.guardWord(w, n)
		if word == "" {
			continue
		}
		if last := n.guarded; last.word != word || last.runID != n.runID || m.now.Sub(last.at) >= guardRetry {
			n.guarded = guardOrder{word, n.runID, m.now}
			// Only a permit can do harm if this sentinel's state is outdated.
			m.send(n, PurposeGuard, n.info.Role != RoleMaster, w.guardCommand(word))
			m.askInfo(w, n)
		}
		w.wake(n.guarded.at.Add(guardRetry))
	}
}

// guardWord returns the order for a server whose guard is not simply on, empty if there is none.
func (m *Machine) guardWord(w *watch, n *node) string {
	head, waiting := w.agreed.Lineage.Chain.ID(), n.info.Guard == lineage.GuardWaiting
	switch {
	case n.info.Role != RoleMaster:
		if m.leads() && w.undecided() == nil && m.follows(w, n) && m.mayOverwrite(w, n) {
			return head
		}
	case n != w.master:
		if waiting && m.identify(w, n) == identityOurs {
			return guardHold
		}
	case !m.unconfirmed(w):
		if n.info.ReplID == head && w.undecided() == nil {
			return head
		}
	case m.stale(w), m.lacks(w, n), waiting && (n.guarded.runID != n.runID || m.quorum.Leader != ""):
		return guardHold
	}
	return ""
}

func (w *watch) guardCommand(word string) []string {
	return []string{w.settings().Command("SLAVEOF"), "GUARD", word}
}

// permitOrder returns the command, if n knows it, that limits a SLAVEOF to the confirmed master. Otherwise n
// would copy whatever is at that address by the time it connects.
func (w *watch) permitOrder(n *node) [][]string {
	if n.info.Guard == "" || w.agreed.Lineage == nil {
		return nil
	}
	return [][]string{w.guardCommand(w.agreed.Lineage.Chain.ID())}
}

// mayOverwrite reports whether n may be made to copy the master.
func (m *Machine) mayOverwrite(w *watch, n *node) bool {
	if m.challenges(w, n) && w.master.infoAsked.Before(n.changed) {
		return false // not compared yet: see keepInformed
	}
	return m.looksSane(w) && !m.unconfirmed(w) && !m.betterIsBack(w)
}

// release turns the guards off when an operator removes a healthy set: without sentinels its servers
// behave as Redis does.
func (m *Machine) release(w *watch) {
	if !m.looksSane(w) || m.unconfirmed(w) || w.passive() {
		return
	}
	for _, n := range w.nodes {
		if n.up && !n.probe && n.info.Guard != "" && m.identify(w, n) != identityStranger {
			m.send(n, PurposeRelease, false, w.guardCommand(guardOff))
		}
	}
}

// handOver starts a planned failover, once, for a master that has received SIGTERM and asks for one.
// Whatever holds back an automatic failover holds back this one.
func (m *Machine) handOver(w *watch) {
	n := w.master
	if !n.info.Handover || n.handedOver || !m.leads() || w.claim() != nil || !m.looksSane(w) || !m.outnumbers(w) {
		return
	}
	if why, _ := m.hold(w); why != "" || m.best(w, nil) == nil || !m.scriptConsents(w) {
		return
	}
	n.handedOver = m.propose(w, Claim{Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch,
		Claimant: m.id, Manual: true, Coordinated: true, Evidence: m.evidence(w)})
}

// handoverAsked looks at a set whose master may be stopping: clients can publish the request, too.
func (m *Machine) handoverAsked(ev HandoverAsked) {
	if w, n := m.dataNode(ev.Node); n != nil && n == w.master && m.leads() {
		m.askAll(w)
	}
}
