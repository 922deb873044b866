package replication

import (
	"fmt"
	"slices"

	agreed "github.com/vedette-ha/vedette/failover"
)

// proposeInSyncSet queues n's in-sync set proposal, if any, and may commit a random queued proposal.
func (m *model) proposeInSyncSet(n *modelNode) {
	if n.Leads() && n.noLoss.proposal != nil && len(m.proposals) < 3 {
		w := agreed.CopySet{Name: "m", Term: n.noLoss.term, Version: n.noLoss.version}
		for _, c := range n.noLoss.proposal {
			w.Set = append(w.Set, agreed.Copy{Addr: m.nodeAt(c.Addr[:len("10.0.0.1")]).addr(), ID: c.ID})
		}
		m.proposals = append(m.proposals, w)
	}
	if len(m.proposals) > 0 && m.r.IntN(2) == 0 {
		i := m.r.IntN(len(m.proposals))
		w := m.proposals[i]
		m.proposals = slices.Delete(m.proposals, i, i+1)
		if slices.ContainsFunc(w.Set, m.copyExists) {
			m.commit(w)
		}
	}
}

func (m *model) copyExists(c agreed.Copy) bool {
	return slices.ContainsFunc(m.nodes, func(n *modelNode) bool { return n.noLoss.copyID == c.ID })
}

// appoint simulates the sentinels appointing the master for a new term, if the master has no term yet.
func (m *model) appoint() {
	master := m.state.Master("m")
	n := m.nodeAt(master.Addr.Host)
	if n.noLoss.highestTerm >= master.Safety.Term && !n.Leads() && n.IsMaster() {
		m.commit(agreed.Lead{Name: "m", Copy: n.currentCopy(), Term: master.Safety.Term, Above: n.noLoss.highestTerm})
	}
}

// maybeFailOver occasionally commits the Raft entries of a failover. The first target may fail.
func (m *model) maybeFailOver() {
	m.appoint()
	if !m.faults || m.r.IntN(6) > 0 {
		return
	}
	master := m.state.Master("m")
	if m.commit(agreed.Claim{Name: "m", Addr: master.Addr, ConfigEpoch: master.ConfigEpoch, Claimant: "s1"}).Reason != "" {
		return
	}
	phase := func() agreed.Stand { return m.state.Master("m").Claim.Stand("m") }
	dead := "" // ID of the in-sync member that the sentinels consider dead, possibly wrongly
	if m.r.IntN(2) == 0 {
		dead = m.nodeAt(master.Addr.Host).noLoss.copyID
	}
	for _, i := range m.r.Perm(3) {
		n := m.nodes[i]
		if m.commit(agreed.Select{Stand: phase(), Pick: n.addr(), Copy: n.noLoss.copyID, Dead: dead}).Reason != "" {
			continue
		}
		if m.r.IntN(3) > 0 {
			m.commit(agreed.Switch{Stand: phase()})
			m.commit(agreed.End{Stand: phase()})
			return
		}
		// The failover target may have been promoted even though the sentinels consider it failed.
		m.sendNoLossCommand(n)
		m.runActions()
		m.commit(agreed.TargetFailed{Stand: phase(), Why: "silent"})
	}
	m.commit(agreed.Abort{Stand: phase(), Why: "no-good-slave"})
}

// sendNoLossCommand sends n the NOLOSS command for the current term or a random earlier one.
func (m *model) sendNoLossCommand(n *modelNode) {
	newest := m.state.Master("m").Safety.Term
	term := newest
	if m.r.IntN(3) == 0 {
		term = 1 + m.r.Uint64N(newest)
	}
	s, ok := m.terms[term]
	if !ok {
		return
	}
	minReplicas := 0
	if s.Kept {
		minReplicas = 1
	}
	set := fmt.Sprintf("%d %d 500 %s", s.Version, minReplicas, m.reads)
	for _, c := range s.Set {
		set += " " + c.String()
	}
	line := fmt.Sprintf("FOLLOW %d %s 6379", term, s.Leader.Addr.Host)
	switch {
	case s.Leader.Addr.Host != n.host:
	case n.noLoss.term == term:
		line = fmt.Sprintf("SET %d %s", term, set)
	default:
		line = fmt.Sprintf("LEAD %d %s %s", term, s.Leader.ID, set)
	}
	_ = n.NoLoss(splitArgs(line), m.now) // stale commands are rejected
}
