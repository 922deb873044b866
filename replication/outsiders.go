package replication

import (
	"maps"
	"slices"
	"time"
)

// An outsider is a replica of a no-loss master that is neither in the in-sync set nor joining it. Nothing waits for
// one. Where flow control would begin, its stream is retained instead. If it exceeds the limits of retention too, it
// needs a full sync, and will probably fall behind again. Those syncs cost the master, so they back off.

const (
	// The delay before a full sync starts with the second consecutive overrun, and then doubles.
	minSyncDelay, maxSyncDelay = 10 * time.Second, 5 * time.Minute
	// overrunMemory is how long the overruns of a replica that never catches up are remembered.
	overrunMemory = 24 * time.Hour
	// minReportedLag is the lag in bytes from which INFO lists an outsider.
	minReportedLag = 1 << 20
)

func (l *masterState) isOutsider(r *Replica) bool { return l.term != 0 && l.member(r.copyID) == nil }

// AwaitedReplicas returns the replicas that an operation may wait for. In no-loss mode, those are the members of
// the in-sync set.
func (n *Node) AwaitedReplicas() []*Replica {
	return slices.DeleteFunc(slices.Clone(n.replicas), n.noLoss.isOutsider)
}

// laggingOutsiders returns the outsiders that are far from the end of the stream, and do not slow writers down.
func laggingOutsiders(replicas []*Replica, end Offset) (lagging []Copy) {
	for _, r := range replicas {
		if r.unpaced && !r.standby.is && r.copyID != "" && r.hasAcked && end-r.ackOffset >= minReportedLag {
			lagging = append(lagging, Copy{ID: r.copyID, Addr: addrOf(r.Addr())})
		}
	}
	return lagging
}

// overruns lists, by name, the outsiders that were disconnected for their lag and have not caught up since.
type overruns map[string]syncDelay

type syncDelay struct {
	length time.Duration
	until  time.Time
}

// add records that r is being disconnected for its lag.
func (o *overruns) add(r *Replica, log Log, now time.Time) {
	d, repeated := (*o)[r.Name()]
	switch {
	case !r.unpaced || !r.resumes():
		return
	case repeated:
		d.length = min(max(2*d.length, minSyncDelay), maxSyncDelay)
		log.printf(Warning, "Replica %s keeps falling behind: its next full sync waits for %s, unless writes need it", r.Name(), d.length)
	case *o == nil:
		*o = overruns{}
	}
	(*o)[r.Name()] = syncDelay{d.length, now.Add(d.length)}
}

// wait returns the time until r may have a full sync, which is not positive if it may now.
func (o overruns) wait(r *Replica, now time.Time) time.Duration { return o[r.Name()].until.Sub(now) }

// expire forgets the replicas that have caught up or are gone.
func (o overruns) expire(replicas []*Replica, now time.Time) {
	maps.DeleteFunc(o, func(name string, d syncDelay) bool {
		return now.Sub(d.until) > overrunMemory || slices.ContainsFunc(replicas, func(r *Replica) bool {
			return r.streaming && r.hasAcked && r.Pending() <= maxJoinLag && r.Name() == name
		})
	})
}

// canSpareOutsiders reports whether the in-sync set confirms writes as it is.
func (n *Node) canSpareOutsiders(now time.Time) bool {
	return n.noLoss.committedSize() > n.noLoss.minReplicas && !n.hasUnresponsiveMember(now)
}
