package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// With appendfsync always, every reply waits for the slowest disk in the in-sync set. Replicas therefore
// report their fsync times with their ACKs, and the master proposes to remove one whose disk is much slower
// than those that would remain. Network latency does not count: the operator chose where replicas run.

const (
	// minReportedFsync is the duration below which fsyncs count as equally fast, and are not reported.
	minReportedFsync = 10 * time.Millisecond
	// An fsync is slow if it takes minSlowFsync, and slowFactor times as long as a write would without
	// that replica.
	minSlowFsync, slowFactor = 80 * time.Millisecond, 4
	// A disk is slow after minSlowFsyncs consecutive slow fsyncs that span slowAfter.
	minSlowFsyncs, slowAfter = 4, 3 * time.Second
	// It has recovered after a time without slow fsyncs that starts at minRecovery, and doubles with each
	// relapse that follows within relapseWindow.
	minRecovery, maxRecovery = 5 * time.Second, 80 * time.Second
	relapseWindow            = 5 * time.Minute
	// The sentinels refuse a removal that no-loss-other-zone forbids. The master therefore proposes it for
	// only removalOffer of each removalPeriod.
	removalOffer, removalPeriod = time.Second, 15 * time.Second
)

// ownDisk is what this server reports about its disk: its latest fsync with appendfsync always, and its room.
type ownDisk struct {
	room   info.Room
	stored storedState
	took   time.Duration
	report bool // the next ACK carries took
}

// Fsynced records the duration of an fsync for which replies or ACKs waited.
func (n *Node) Fsynced(took time.Duration) {
	f := &n.disk
	f.took, f.report = took, f.report || max(took, f.took) >= minReportedFsync
}

// replicaDisk is what a master knows about one replica's disk.
type replicaDisk struct {
	took        time.Duration // the latest fsync
	streak      int           // consecutive slow fsyncs
	streakBegan time.Time
	lastSlow    time.Time

	slowSince, slowUntil time.Time // the latest period in which the disk counted as slow
	recovery             time.Duration
}

func (d *replicaDisk) isSlow(now time.Time) bool { return d != nil && now.Before(d.slowUntil) }

// observe records an fsync. baseline is how long writes would take without this replica.
func (d *replicaDisk) observe(took, baseline time.Duration, now time.Time) {
	if d.took = took; took < minSlowFsync || took/slowFactor < baseline {
		d.streak = 0
		return
	}
	if d.streak == 0 || now.Sub(d.lastSlow) > max(minRecovery, d.recovery)+took {
		d.streak, d.streakBegan = 0, now
	}
	d.streak, d.lastSlow = d.streak+1, now
	switch {
	case d.isSlow(now) && d.streak > 1: // a single slow fsync does not delay the return
	case d.streak < minSlowFsyncs || now.Sub(d.streakBegan) < slowAfter:
		return
	case now.Sub(d.slowUntil) < relapseWindow:
		d.slowSince, d.recovery = now, min(2*d.recovery, maxRecovery)
	default:
		d.slowSince, d.recovery = now, minRecovery
	}
	d.slowUntil = now.Add(d.recovery)
}

// noteFsync processes the FSYNC option of r's ACK.
func (n *Node) noteFsync(r *Replica, took time.Duration, now time.Time) {
	k := &n.noLoss
	if k.term == 0 || r.copyID == "" {
		return
	}
	if k.disks[r.copyID] == nil {
		if k.disks == nil {
			k.disks = map[string]*replicaDisk{}
		}
		maps.DeleteFunc(k.disks, func(id string, _ *replicaDisk) bool { return n.replicaByCopyID(id) == nil })
		k.disks[r.copyID] = new(replicaDisk)
	}
	k.disks[r.copyID].observe(took, n.fsyncBaseline(r.copyID), now)
}

// fsyncBaseline returns how long a write would wait for the disks of the master and of the fastest members
// that must remain, without the given one. It is an hour if too few would remain.
func (n *Node) fsyncBaseline(without string) time.Duration {
	k := &n.noLoss
	var others []time.Duration
	for _, m := range k.members {
		if !m.committed || m.ID == without || m.ID == k.copyID {
			continue
		}
		took := minReportedFsync
		if d := k.disks[m.ID]; d != nil {
			took = max(took, d.took)
		}
		others = append(others, took)
	}
	if len(others) < k.minFastReplicas() {
		return time.Hour
	}
	slices.Sort(others)
	return max(others[k.minFastReplicas()-1], n.disk.took)
}

// minFastReplicas returns how many replicas must remain. Mere slowness never leaves the master alone, even
// with no-loss-prefer availability.
func (l *masterState) minFastReplicas() int { return max(l.minReplicas, 1) }

// canSpareSlow reports whether all members respond, and enough would remain after the given number of
// removals. Otherwise a slow replica is better than none.
func (n *Node) canSpareSlow(removals int, now time.Time) bool {
	k := &n.noLoss
	return k.committedSize()-removals > k.minFastReplicas() && !n.hasUnresponsiveMember(now)
}

// shouldLeaveAsSlow reports whether to propose the removal of m, in addition to the given number of others.
func (n *Node) shouldLeaveAsSlow(m *member, removed int, now time.Time) bool {
	d := n.noLoss.disks[m.ID]
	return d.isSlow(now) && now.Sub(d.slowSince)%removalPeriod < removalOffer && n.canSpareSlow(removed+1, now)
}

// slowReplicas returns the replicas whose disks are slow, for INFO.
func (n *Node) slowReplicas(now time.Time) (slow []Copy) {
	for _, r := range n.replicas {
		if n.noLoss.disks[r.copyID].isSlow(now) {
			slow = append(slow, Copy{ID: r.copyID, Addr: addrOf(r.Addr())})
		}
	}
	return slow
}
