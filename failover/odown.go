package failover

import (
	"strconv"
	"time"
)

// judgeObjectively counts the sentinels, this one included, that say that the master is subjectively
// down. They tell each other in reports. With a quorum of them the master is objectively down.
func (m *Machine) judgeObjectively(w *watch) {
	votes := m.votes(w)
	odown := w.master.sdown.down && !m.abstains(w) && votes >= w.settings().Quorum
	if odown == w.odown {
		return
	}
	w.odown, w.odownSince, w.refused = odown, m.now, ""
	if !odown {
		w.wantSince = time.Time{}
		m.onMaster(Warning, "-odown", w)
		return
	}
	m.onMaster(Warning, "+odown", w, "#quorum", strconv.Itoa(votes)+"/"+strconv.Itoa(w.settings().Quorum))
}

func (m *Machine) votes(w *watch) int {
	votes := 0
	if w.master.sdown.down && !m.abstains(w) {
		votes++
	}
	for _, s := range w.sights {
		until, down := m.reportsDown(w, s, m.now)
		if !down {
			continue
		}
		w.wake(until)
		votes++
	}
	return votes
}

// reportsDown reports whether a peer's last report says that the master, as it is
// agreed now, is down, and until when that report is valid.
func (m *Machine) reportsDown(w *watch, s *sight, now time.Time) (until time.Time, down bool) {
	if !s.saysDown || s.saidOf != w.agreed.Addr {
		return time.Time{}, false
	}
	if !s.peer.foreign && s.saidIn != w.agreed.ConfigEpoch {
		return time.Time{}, false
	}
	until = s.saidAt.Add(reportExpiry * m.timers.AskPeriod)
	return until, now.Before(until)
}

// report tells peers at once when the master is down, then again every ask period,
// and once when it is back. Foreign sentinels are asked instead.
func (m *Machine) report(w *watch) {
	if !w.master.sdown.down || m.abstains(w) {
		if w.reported {
			w.reported = false
			m.do(m.reportFor(w, "", false))
		}
		return
	}
	if !m.now.Before(w.reportDue) {
		w.reported = true
		w.reportDue = m.now.Add(m.timers.AskPeriod)
		m.do(m.reportFor(w, "", true))
	}
	w.wake(w.reportDue)
	for _, s := range w.sights {
		if s.peer.foreign {
			m.askMasterDown(w, s)
		}
	}
}

// askMasterDown asks a peer for its view, at most once per ask period.
func (m *Machine) askMasterDown(w *watch, s *sight) {
	if !s.peer.up {
		return
	}
	if !m.now.Before(s.askDue) {
		s.askDue = m.now.Add(m.timers.AskPeriod)
		m.do(AskMasterDown{To: s.peer.id, Master: w.name, Addr: w.agreed.Addr, CurrentEpoch: m.state.Epoch})
	}
	w.wake(s.askDue)
}

func (m *Machine) reportFor(w *watch, to string, down bool) Report {
	return Report{To: to, Master: w.name, Addr: w.agreed.Addr, Epoch: w.agreed.ConfigEpoch, Down: down}
}

// repeatReports tells a peer that was away what it missed.
func (m *Machine) repeatReports(p *peer) {
	for _, w := range m.watches {
		if w.reported && !p.foreign {
			m.do(m.reportFor(w, p.id, true))
		}
	}
}

func (m *Machine) peerReport(ev PeerReport) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	s := w.sight(ev.From)
	if s == nil {
		return // not known yet: its hello will come
	}
	if ev.Solicited {
		ev.Epoch = s.saidIn
	}
	switch {
	case !ev.Down:
		s.verifiedAt = time.Time{}
	case ev.Solicited:
		s.verifiedAt = m.now
	case !s.saysDown && w.master.unanswered.IsZero():
		m.askInfo(w, w.master) // it replies to us, so the reason may be in its INFO
	}
	s.saysDown, s.saidAt, s.saidOf, s.saidIn = ev.Down, m.now, ev.Addr, ev.Epoch
	m.review(w)
}
