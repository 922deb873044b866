package failover

import (
	"strconv"
	"time"
)

// updateODown marks the master objectively down while a quorum of sentinels, including this one,
// reports it SDOWN.
func (m *Machine) updateODown(w *watch) {
	votes := m.votes(w)
	odown := w.master.sdown.down && !m.abstains(w) && votes >= w.settings().Quorum
	if odown == w.odown {
		return
	}
	w.odown, w.odownSince, w.refused = odown, m.now, ""
	if !odown {
		w.claimingSince = time.Time{}
		m.masterEvent(Warning, "-odown", w)
		return
	}
	m.masterEvent(Warning, "+odown", w, "#quorum", strconv.Itoa(votes)+"/"+strconv.Itoa(w.settings().Quorum))
}

func (m *Machine) votes(w *watch) int {
	votes := 0
	if w.master.sdown.down && !m.abstains(w) {
		votes++
	}
	for _, s := range w.peerViews {
		until, down := m.reportsDown(w, s, m.now)
		if !down {
			continue
		}
		w.wakeAt(until)
		votes++
	}
	return votes
}

// reportsDown reports whether a peer has a valid down report for the current master, and when that
// report expires.
func (m *Machine) reportsDown(w *watch, s *peerView, now time.Time) (until time.Time, down bool) {
	if !s.reportedDown || s.reportedAddr != w.agreed.Addr {
		return time.Time{}, false
	}
	if !s.peer.foreign && s.reportedEpoch != w.agreed.ConfigEpoch {
		return time.Time{}, false
	}
	until = s.reportedAt.Add(reportExpiry * m.timers.AskPeriod)
	return until, now.Before(until)
}

// report notifies the peers when the master goes down, every AskPeriod while it is down, and once when
// it recovers. Redis Sentinels are polled instead.
func (m *Machine) report(w *watch) {
	if !w.master.sdown.down || m.abstains(w) {
		if w.reported {
			w.reported = false
			m.emit(m.reportFor(w, "", false))
		}
		return
	}
	if !m.now.Before(w.reportDue) {
		w.reported = true
		w.reportDue = m.now.Add(m.timers.AskPeriod)
		m.emit(m.reportFor(w, "", true))
	}
	w.wakeAt(w.reportDue)
	for _, s := range w.peerViews {
		if s.peer.foreign {
			m.askMasterDown(w, s)
		}
	}
}

// askMasterDown asks a peer for its view, at most once per ask period.
func (m *Machine) askMasterDown(w *watch, s *peerView) {
	if !s.peer.up {
		return
	}
	if !m.now.Before(s.askDue) {
		s.askDue = m.now.Add(m.timers.AskPeriod)
		m.emit(AskMasterDown{To: s.peer.id, Master: w.name, Addr: w.agreed.Addr, CurrentEpoch: m.state.Epoch})
	}
	w.wakeAt(s.askDue)
}

func (m *Machine) reportFor(w *watch, to string, down bool) Report {
	return Report{To: to, Master: w.name, Addr: w.agreed.Addr, Epoch: w.agreed.ConfigEpoch, Down: down}
}

// repeatReports resends the current down reports to a peer that has reconnected.
func (m *Machine) repeatReports(p *peer) {
	for _, w := range m.watches {
		if w.reported && !p.foreign {
			m.emit(m.reportFor(w, p.id, true))
		}
	}
}

func (m *Machine) peerReport(ev PeerReport) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	s := w.peerView(ev.From)
	if s == nil {
		return // the peer is unknown until its hello message arrives
	}
	if ev.Solicited {
		ev.Epoch = s.reportedEpoch
	}
	switch {
	case !ev.Down:
		s.verifiedAt = time.Time{}
	case ev.Solicited:
		s.verifiedAt = m.now
	case !s.reportedDown && w.master.awaitingSince.IsZero():
		// The master replies to us, so its INFO may show why the peer considers it down.
		m.requestInfo(w, w.master)
	}
	s.reportedDown, s.reportedAt, s.reportedAddr, s.reportedEpoch = ev.Down, m.now, ev.Addr, ev.Epoch
	m.reconcile(w)
}
