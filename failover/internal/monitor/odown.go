package monitor

import (
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const reportExpiry = 5 // lifetime of a peer's report, in units of AskPeriod

// UpdateODown marks the master objectively down while a quorum of sentinels, including this one,
// reports it SDOWN. It reports whether that has changed.
func (w *Watch) UpdateODown() (changed bool) {
	votes := w.Votes()
	odown := w.Master.SDown.Down && !w.Abstains() && votes >= w.Settings().Quorum
	if odown == w.ODown {
		return false
	}
	if w.ODown, w.ODownSince = odown, w.Now(); odown {
		w.MasterEvent(Warning, "+odown", "#quorum", strconv.Itoa(votes)+"/"+strconv.Itoa(w.Settings().Quorum))
	} else {
		w.MasterEvent(Warning, "-odown")
	}
	return true
}

// Votes counts the sentinels that report the master down, including this one.
func (w *Watch) Votes() int {
	votes := 0
	if w.Master.SDown.Down && !w.Abstains() {
		votes++
	}
	for _, s := range w.PeerViews {
		until, down := w.ReportsDown(s, w.Now())
		if !down {
			continue
		}
		w.WakeAt(until)
		votes++
	}
	return votes
}

// ReportsDown reports whether a peer has a valid down report for the current master, and when that
// report expires.
func (rs *ReplicaSet) ReportsDown(s *PeerView, now time.Time) (until time.Time, down bool) {
	if !s.reportedDown || s.reportedAddr != rs.Agreed.Addr {
		return time.Time{}, false
	}
	if !s.Peer.Foreign && s.reportedEpoch != rs.Agreed.ConfigEpoch {
		return time.Time{}, false
	}
	until = s.reportedAt.Add(reportExpiry * rs.Timers().AskPeriod)
	return until, now.Before(until)
}

// maxPeerDelay is how long a peer may leave a PING without a reply, and still count as responsive.
const maxPeerDelay = 500 * time.Millisecond

// Opinions sorts the other sentinels by their view of the master.
type Opinions struct {
	Down     int      // how many report it down
	CanPause []string // the responsive voters among those that still have a working connection to it
	NotDown  []string // the responsive voters that do not report it down, and may reach some server
}

// PeerOpinions returns the other sentinels' views of the master.
func (rs *ReplicaSet) PeerOpinions() (o Opinions) {
	for _, s := range rs.PeerViews {
		p := s.Peer
		_, down := rs.ReportsDown(s, rs.Now())
		if down {
			o.Down++
		}
		overdue := !p.AwaitingSince.IsZero() && rs.Now().Sub(p.AwaitingSince) > maxPeerDelay
		switch {
		case !p.Voter, !p.Up, s.SDown.Down, overdue:
		case down && rs.Now().Before(s.canPauseUntil):
			o.CanPause = append(o.CanPause, p.ID)
		case !down && (p.Reachable > 0 || !rs.mon.ReportsReachability(p)):
			o.NotDown = append(o.NotDown, p.ID)
		}
	}
	return o
}

// Report notifies the peers when the master goes down, every AskPeriod while it is down, and once when
// it recovers. Redis Sentinels are polled instead.
func (w *Watch) Report() {
	if !w.Master.SDown.Down || w.Abstains() {
		if w.reported {
			w.reported = false
			w.mon.host.Report("", &w.Agreed, false)
		}
		return
	}
	if !w.Now().Before(w.reportDue) {
		w.reported = true
		w.reportDue = w.Now().Add(w.Timers().AskPeriod)
		w.mon.host.Report("", &w.Agreed, true)
	}
	w.WakeAt(w.reportDue)
	for _, s := range w.PeerViews {
		if s.Peer.Foreign {
			w.askMasterDown(s)
		}
	}
}

// askMasterDown asks a peer for its view, at most once per ask period.
func (w *Watch) askMasterDown(s *PeerView) {
	if !s.Peer.Up {
		return
	}
	if !w.Now().Before(s.askDue) {
		s.askDue = w.Now().Add(w.Timers().AskPeriod)
		w.mon.host.AskMasterDown(s.Peer.ID, &w.Agreed)
	}
	w.WakeAt(s.askDue)
}

// RepeatReports resends the current down reports to a peer that has reconnected.
func (mon *Monitor) RepeatReports(p *Peer) {
	for _, w := range mon.watches {
		if w.reported && !p.Foreign {
			w.mon.host.Report(p.ID, &w.Agreed, true)
		}
	}
}

// DownReport is a peer's view of a master.
type DownReport struct {
	Addr      info.Addr
	Epoch     uint64 // config epoch
	Down      bool
	CanPause  bool // the master accepts no new connections, but responds on the peer's
	Solicited bool // a reply to SENTINEL IS-MASTER-DOWN-BY-ADDR, which has no epoch
}

// PeerReport records the report of the peer s.
func (w *Watch) PeerReport(s *PeerView, r DownReport) {
	if r.Solicited {
		r.Epoch = s.reportedEpoch
	}
	switch {
	case !r.Down:
		s.verifiedAt = time.Time{}
	case r.Solicited:
		s.verifiedAt = w.Now()
	case !s.reportedDown && w.Master.AwaitingSince.IsZero():
		// The master replies to us, so its INFO may show why the peer considers it down.
		w.RequestInfo(w.Master)
	}
	if r.CanPause {
		s.canPauseUntil = w.Now().Add(2 * w.Timers().AskPeriod)
	}
	s.reportedDown, s.reportedAt, s.reportedAddr, s.reportedEpoch = r.Down, w.Now(), r.Addr, r.Epoch
}

// Evidence collects this sentinel's current observations of the master.
func (w *Watch) Evidence() state.Evidence {
	e := state.Evidence{Trouble: w.ClassifyFault(w.Master), MasterOffset: state.UnknownBytes, Voters: slices.Clone(w.Raft().Voters)}
	if w.Master.SDown.Down {
		e.DownSince = w.Master.SDown.Since
	}
	if e.Verdict = w.Master.SDown.Verdict; e.Verdict != topology.VerdictNone {
		e.VerdictWait = w.Suspect(w.Master).Wait
	}
	if n := w.Master; !n.InfoAt.IsZero() && n.Info.Role == info.RoleMaster {
		e.MasterOffset, e.MasterOffsetAt = n.Info.MasterOffset, n.InfoAt
	}
	e.Seen = append(e.Seen, state.DownReport{Sentinel: w.Raft().ID, Down: w.Master.SDown.Down, At: w.Now()})
	for _, s := range w.PeerViews {
		if s.reportedAt.IsZero() || len(e.Seen) >= state.MaxEvidence {
			continue
		}
		_, down := w.ReportsDown(s, w.Now())
		e.Seen = append(e.Seen, state.DownReport{Sentinel: s.Peer.ID, Down: down, At: s.reportedAt})
	}
	for _, n := range w.Servers {
		if n.IsReplica() && !n.InfoAt.IsZero() && len(e.Opinions) < state.MaxEvidence {
			e.Opinions = append(e.Opinions, state.LinkReport{Addr: n.ID.Addr, LinkUp: n.Info.MasterLinkUp, At: n.InfoAt})
		}
	}
	return e
}
