package replication

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A standby is a replica in the other site of distant-zones. It is an outsider that stays one, so nothing waits for
// it. Only a planned site switch admits the standbys to the in-sync set, and the sentinels remove the other site's
// members afterwards.

// standbyState is what a master knows about a replica's site.
type standbyState struct {
	is bool
	// During a site switch, the master times how long the standby takes to acknowledge the offset probe.
	probe    Offset
	probedAt time.Time
	prompt   bool // the last probe was acknowledged in time
}

// IsStandby reports whether r is in the other site of distant-zones.
func (r *Replica) IsStandby() bool { return r.standby.is }

// classify updates the state of r. own is this server's zone, and end its offset. The lag that permits joining is a
// time, because a long link has more than maxJoinLag bytes in flight.
func (l *masterState) classify(r *Replica, own info.ZoneID, end Offset, now time.Time) {
	s := &r.standby
	switch s.is = l.sites.Separates(own, r.peer.zone); {
	case !s.is || !l.sites.Switching || r.state != Online || !r.hasAcked:
		*s = standbyState{is: s.is}
	case r.ackOffset >= s.probe:
		s.prompt = now.Sub(s.probedAt) < l.ackTimeout*3/4
		s.probe, s.probedAt = end, now
	case now.Sub(s.probedAt) >= l.ackTimeout*3/4:
		s.prompt = false
	}
}

// admitsStandby reports whether r has caught up for a site switch. Clients would wait for it in vain unless enough
// others have too.
func (l *masterState) admitsStandby(r *Replica, replicas []*Replica) bool {
	prompt := 0
	for _, o := range replicas {
		if o.standby.prompt {
			prompt++
		}
	}
	return r.standby.prompt && prompt > max(l.minReplicas, 1)
}

// mayConfirm reports whether r is in the in-sync set, or can join it without a site switch.
func (l *masterState) mayConfirm(r *Replica) bool {
	return r.copyID != "" && (!r.standby.is || l.member(r.copyID) != nil)
}

// standbysLast returns the consumers that may share the next snapshot. It moves at the pace of its slowest
// reader, so the standbys get their own.
func standbysLast(consumers []*Replica) []*Replica {
	if slices.ContainsFunc(consumers, func(r *Replica) bool { return r.state == WaitStart && !r.standby.is }) {
		return slices.DeleteFunc(slices.Clone(consumers), (*Replica).IsStandby)
	}
	return consumers
}
