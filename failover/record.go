package failover

import (
	"slices"
	"time"
)

// This file defines the failover record shown by SENTINEL HISTORY: the cause, the failover leader's
// observations, the candidates, a timeline and the outcome.

const (
	maxMoments   = 64 // timeline entries per attempt; typically fewer than ten
	maxEvidence  = 64 // sentinels or replicas listed per failover record
	unknownBytes = -1
)

// Evidence holds what the sentinel that started a failover observed at that time.
type Evidence struct {
	// Trouble is the master's fault.
	Trouble Trouble `json:"trouble,omitempty"`
	// DownSince is when the failover leader marked the master SDOWN.
	DownSince time.Time `json:"down_since,omitzero"`
	// Seen holds each sentinel's report, starting with the failover leader's.
	Seen []Sighting `json:"seen,omitempty"`
	// Opinions holds the replicas' link status, as independent evidence of the outage.
	Opinions []Opinion `json:"opinions,omitempty"`
	// MasterOffset is the master's last reported offset, or -1 if there is none.
	MasterOffset   int64     `json:"master_offset"`
	MasterOffsetAt time.Time `json:"master_offset_at,omitzero"`
	// Voters are the Raft voters at the start of the failover.
	Voters []string `json:"voters,omitempty"`
}

// Sighting is a sentinel's last report on whether the master is down.
type Sighting struct {
	Sentinel string    `json:"sentinel"`
	Down     bool      `json:"down"`
	At       time.Time `json:"at"` // time of the report
}

// Opinion is a replica's last reported master link status.
type Opinion struct {
	Addr   Addr      `json:"addr"`
	LinkUp bool      `json:"link_up"`
	At     time.Time `json:"at"`
}

// Candidate is the state of a replica at target selection.
type Candidate struct {
	Addr     Addr   `json:"addr"`
	RunID    string `json:"run_id,omitempty"`
	Priority int    `json:"priority"`
	Offset   int64  `json:"offset"`
	// Lag is the distance in bytes to the master's highest known offset, or -1 if unknown.
	Lag int64 `json:"lag"`
	// Why is the reason the replica could not be promoted, or empty if it was eligible.
	Why string `json:"why,omitempty"`
}

// sharedOffset returns how much of the master's replication stream a server has: its offset or, if it
// was promoted manually, its offset at promotion.
func sharedOffset(i *Info, master *Info) (offset int64, known bool) {
	if i.Role != RoleMaster {
		return i.Offset, true
	}
	return i.SecondOffset - 1, i.SecondOffset > 0 && i.ReplID2 != "" && i.ReplID2 == master.ReplID
}

// Moment is an entry in a failover's timeline.
type Moment struct {
	At     time.Time `json:"at"`
	What   string    `json:"what"`
	By     string    `json:"by,omitempty"` // sentinel ID
	Detail string    `json:"detail,omitempty"`
}

// note appends an entry to the timeline.
func (c *Attempt) note(at time.Time, what, by, detail string) {
	if len(c.Moments) < maxMoments {
		c.Moments = append(c.Moments, Moment{At: at, What: what, By: by, Detail: detail})
	}
}

// lossOf returns the target's lag in bytes, or -1 if the lag is zero or the target is not a candidate.
// Zero lag does not prove zero loss, because a crashed or partitioned master may have accepted further
// writes.
func lossOf(candidates []Candidate, target Addr) int64 {
	i := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Addr == target })
	if i < 0 || candidates[i].Lag == 0 {
		return unknownBytes
	}
	return candidates[i].Lag
}

func (e Evidence) clone() Evidence {
	e.Seen = slices.Clone(e.Seen)
	e.Opinions = slices.Clone(e.Opinions)
	e.Voters = slices.Clone(e.Voters)
	return e
}

// evidence collects this sentinel's current observations of the master.
func (m *Machine) evidence(w *watch) Evidence {
	e := Evidence{Trouble: m.classifyFault(w, w.master), MasterOffset: unknownBytes, Voters: slices.Clone(m.quorum.Voters)}
	if w.master.sdown.down {
		e.DownSince = w.master.sdown.since
	}
	if n := w.master; !n.infoAt.IsZero() && n.info.Role == RoleMaster {
		e.MasterOffset, e.MasterOffsetAt = n.info.MasterOffset, n.infoAt
	}
	e.Seen = append(e.Seen, Sighting{Sentinel: m.id, Down: w.master.sdown.down, At: m.now})
	for _, s := range w.peerViews {
		if s.reportedAt.IsZero() || len(e.Seen) >= maxEvidence {
			continue
		}
		_, down := m.reportsDown(w, s, m.now)
		e.Seen = append(e.Seen, Sighting{Sentinel: s.peer.id, Down: down, At: s.reportedAt})
	}
	for _, n := range w.nodes {
		if n.isReplica() && !n.infoAt.IsZero() && len(e.Opinions) < maxEvidence {
			e.Opinions = append(e.Opinions, Opinion{Addr: n.id.Addr, LinkUp: n.info.MasterLinkUp, At: n.infoAt})
		}
	}
	return e
}

// candidates lists the replicas with their selection criteria.
func (m *Machine) candidates(w *watch, c *Attempt) []Candidate {
	known := c.Evidence.MasterOffset
	for _, n := range w.nodes {
		if n.isReplica() && !n.infoAt.IsZero() && !m.otherHistory(w, n) {
			known = max(known, n.info.Offset)
		}
	}
	var out []Candidate
	for _, n := range w.nodes {
		if !n.isReplica() || len(out) >= maxEvidence {
			continue
		}
		one := Candidate{Addr: n.id.Addr, RunID: n.runID, Priority: n.info.Priority, Offset: n.info.Offset,
			Lag: unknownBytes, Why: m.exclusionReason(w, n, c)}
		if has, ok := sharedOffset(&n.info, &w.master.info); ok && !n.infoAt.IsZero() && known >= 0 {
			one.Lag = max(0, known-has)
		}
		out = append(out, one)
	}
	return out
}
