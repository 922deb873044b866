package monitor

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Two sentinel clusters may monitor the same servers under different names. The first one supervises
// them. The other is on standby: it observes, but sends no commands or hello messages.
//
// Hello messages are the only evidence available with all servers and sentinels, and another cluster's
// cannot be authenticated. They are therefore trusted only during probation, the first hello period of
// a new master. Standby is recorded in the history so that it survives restarts.

const (
	// helloReplyDelay gives a sentinel of a newer cluster time to subscribe before the supervising
	// sentinels reply to its hello message.
	helloReplyDelay = 100 * time.Millisecond
	// helloReplyLimit is how soon a sentinel cluster that already supervises the servers must reply to
	// our hello message. A cluster first heard later may be newer than ours.
	helloReplyLimit = 500 * time.Millisecond
	// standbyPeriods is the number of hello periods without a hello message after which another
	// sentinel cluster counts as gone.
	standbyPeriods = 10
	// SupervisedAs precedes the other cluster's name for the master in the reason of a refusal.
	SupervisedAs = "supervised by another sentinel cluster as "
)

// supervision tracks other sentinel clusters that monitor the same servers.
type supervision struct {
	probation bool
	// Time of the master's first INFO, when we began listening for other sentinel clusters.
	since   time.Time
	standby bool
	// name is the master's name in the sentinel cluster that monitored it first. It is kept after we
	// stop deferring to that cluster.
	name     string
	recorded bool   // the failover history records the name above
	sender   string // ID of a sentinel of the other cluster
	// heardAt is when the other sentinel cluster last sent a hello message, or when we last could have
	// missed one.
	heardAt   time.Time
	repliedAt time.Time // when we last replied to a hello
}

// LoadSupervision derives from the replicated state whether this sentinel cluster has only just begun
// to monitor the master of the set.
func (w *Watch) LoadSupervision() {
	s := &w.supervision
	s.recorded = false
	for i := range w.Replicated().History {
		if r := &w.Replicated().History[i]; r.Name == w.Name {
			if name, ok := strings.CutPrefix(r.Outcome, "refused: "+SupervisedAs); ok {
				s.name, s.recorded = name, true
			}
		}
	}
	if s.probation = !w.established() && (s.recorded || w.Agreed.Lineage == nil); !s.probation {
		w.endStandby()
		*s = supervision{}
	}
}

// established reports whether the servers have been failed over, or supervised as a Redis Cluster
// shard, under the master name that this sentinel cluster uses.
func (rs *ReplicaSet) established() bool { return rs.Agreed.ConfigEpoch > 0 || rs.Agreed.Shard != nil }

// ObserveOnly reports whether this sentinel must not reconfigure the servers, because another sentinel
// cluster runs their failovers. During the first hello period of monitoring, signs of such a cluster
// are enough.
func (rs *ReplicaSet) ObserveOnly() bool {
	s, in := &rs.supervision, &rs.Master.Info
	switch {
	case rs.Claim() != nil:
		return false
	case s.standby:
		return true
	case !s.probation, s.since.IsZero():
		return false
	}
	looksSupervised := rs.Agreed.Lineage == nil && (in.Role == info.RoleSlave || in.Guard == lineage.GuardOn)
	return s.recorded || looksSupervised
}

// Supervisor returns the name under which another sentinel cluster runs this master's failovers, or ""
// if none does.
func (rs *ReplicaSet) Supervisor() string {
	if !rs.supervision.standby {
		return ""
	}
	return rs.supervision.name
}

// OnStandby reports whether another sentinel cluster is known to supervise the servers.
func (rs *ReplicaSet) OnStandby() bool { return rs.supervision.standby }

// ResolvePrecedence makes this sentinel only observe the servers (standby) if the cluster that sent h
// monitored them first. It reports whether standby began.
func (w *Watch) ResolvePrecedence(h Hello) (began bool) {
	s, now := &w.supervision, w.Now()
	if w.defersTo(h) {
		began = !s.standby
		s.recorded = s.recorded && s.name == h.Name
		s.standby, s.name, s.sender, s.heardAt = true, h.Name, h.ID, now
	} else if w.contests(h) && s.sender == "" {
		s.sender, s.heardAt = h.ID, now
	}
	if now.Sub(s.repliedAt) >= helloReplyLimit/2 { // the rate limit prevents a reply loop
		s.repliedAt = now
		w.Master.helloDue = clock.Earlier(w.Master.helloDue, now.Add(helloReplyDelay))
	}
	return began
}

// overlaps reports whether h is about our master. One that names another master may be meant for a server
// that has left the sender's set.
func (rs *ReplicaSet) overlaps(h Hello) bool {
	return rs.Master.Info.Role == info.RoleSlave || rs.SameAddr(h.Master, rs.Agreed.Addr)
}

// contests reports whether h raises the question of which cluster monitored the servers first.
func (rs *ReplicaSet) contests(h Hello) bool {
	return !rs.established() && rs.supervision.probation && !rs.supervision.standby && rs.overlaps(h)
}

// defersTo reports whether the cluster that sent h monitored the servers first.
func (rs *ReplicaSet) defersTo(h Hello) bool {
	s := &rs.supervision
	switch {
	case rs.established():
		return false
	case h.Name == s.name && (s.standby || rs.overlaps(h) || rs.AnyOfOurs([]info.Addr{h.Master})):
		return true
	case !rs.contests(h):
		return false
	}
	repliedInTime := s.since.IsZero() || rs.Now().Sub(s.since) < helloReplyLimit
	ignoredOurHello := h.ID == s.sender && rs.Now().Sub(s.heardAt) > rs.Timers().PublishPeriod/2
	return rs.ObserveOnly() || repliedInTime || ignoredOurHello
}

// StandbyRecorded notes that the failover history names the supervising cluster.
func (w *Watch) StandbyRecorded(name string) {
	w.supervision.name, w.supervision.recorded = name, true
}

// UpdateStandby ends standby once the other sentinel cluster is gone. It reports whether standby continues,
// and is not in the failover history yet.
func (w *Watch) UpdateStandby() (unrecorded bool) {
	s := &w.supervision
	if !s.standby {
		return false
	}
	if w.mon.clock.InTilt() || slices.ContainsFunc(w.Servers, func(n *Server) bool {
		return !n.Probe && (!w.RepliedRecently(n) || w.ReplLinkDown(n))
	}) {
		s.heardAt = w.Now() // the other cluster may be behind a partition
	}
	periods := time.Duration(standbyPeriods)
	if w.Name > s.name {
		// Two sentinel clusters that start simultaneously defer to each other. The one with the greater
		// master name waits longer, so that the other resumes first.
		periods += 2
	}
	switch {
	case w.mon.KnowsSentinel(s.sender): // the sender is our own peer, not another cluster
		w.endStandby()
		s.name = ""
	case w.Now().Sub(s.heardAt) >= periods*w.Timers().PublishPeriod:
		w.endStandby()
	}
	return s.standby && !s.recorded
}

// UpdateProbation ends the initial period of listening for other sentinel clusters.
func (w *Watch) UpdateProbation() {
	s := &w.supervision
	if !s.probation || w.Master.InfoAt.IsZero() {
		return
	}
	if s.since.IsZero() {
		s.since = w.Now()
	}
	if !w.established() && !w.expired(clock.Later(s.since, s.heardAt).Add(w.Timers().PublishPeriod*5/4)) {
		return
	}
	if w.ObserveOnly() {
		w.RequestInfo(w.Master) // if INFO shows a replica, its master is adopted
	}
	s.probation = false
}

func (w *Watch) endStandby() {
	if w.supervision.standby {
		w.supervision.standby = false
		// If the monitored server is a replica, allow time to adopt its master before it counts as
		// down.
		w.Master.ReportedAt = w.Now()
		w.MasterEvent(Warning, "-standby")
	}
}
