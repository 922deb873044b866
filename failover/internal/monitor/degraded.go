package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A master is also isolated if its link carries heartbeats but not the replication stream, because it loses many
// packets or all large ones. A failover helps only if the other links are better, so each sentinel judges its own
// links to the successors. It cannot see the links between them, so a failover is tried once, and then backs off.
//
// With two in-sync servers of which either may continue alone, removing the replica ends the stall too. That is
// preferred, unless a quorum finds that the master has the worse links.

const (
	// A heartbeat is late if it follows the previous one by lateBeatGap, as after a lost packet.
	lateBeatGap = beatInterval * 9 / 5
	// Late heartbeats are counted over two periods: heavy loss shows quickly, and light loss over time.
	shortLossPeriod, longLossPeriod = 5 * time.Second, 30 * time.Second
	// maxProbeDelay is how long after the start of a stall a replica with a good link has replied to INFO.
	maxProbeDelay = 500 * time.Millisecond
	// The backoff doubles with each failover that follows its end within maxLinkBackoff.
	minLinkBackoff, maxLinkBackoff = time.Minute, 16 * time.Minute
)

// linkQuality describes this sentinel's link to a server.
type linkQuality struct {
	lateAt [4]time.Time // when the last late heartbeats arrived, oldest first
	// probedAt is when the first reply to INFO arrived during a stall. Unlike a heartbeat, it needs large packets.
	probedAt time.Time
	// outsideAt is when the last heartbeat arrived while the server was not an in-sync replica.
	outsideAt time.Time
}

// noteBeat records a heartbeat that has followed the previous one by gap.
func (q *linkQuality) noteBeat(gap time.Duration, now time.Time) {
	if gap >= lateBeatGap {
		q.lateAt[copy(q.lateAt[:], q.lateAt[1:])] = now
	}
}

// hasLate reports whether at least count heartbeats were late within the period.
func (q *linkQuality) hasLate(count int, period time.Duration, now time.Time) bool {
	return now.Sub(q.lateAt[len(q.lateAt)-count]) < period
}

func (q *linkQuality) isGood(now time.Time) bool {
	return !q.hasLate(2, shortLossPeriod, now) && !q.hasLate(4, longLossPeriod, now)
}

// degradedLink is the part of the detection rule that applies to such a link.
type degradedLink struct{ *ReplicaSet }

// suspect returns the evidence that too few in-sync replicas receive the stream, if enough replicas to acknowledge
// writes have good links. silentWait is the current wait for a silent master, which explains a stall that long.
func (d degradedLink) suspect(silentWait time.Duration) Suspicion {
	since, stalled := d.stalledSince()
	if !stalled || d.eitherMayContinue() && d.hasGoodLink(d.Master, since) {
		return Suspicion{}
	}
	s, now, began := d.Settings(), d.Now(), since
	successors, candidate, onlyMasterLossy := 0, false, d.Master.beats.link.hasLate(4, shortLossPeriod, now)
	for _, n := range d.Servers {
		if q := &n.beats.link; d.isRunningReplica(n) && d.hasGoodLink(n, began) {
			successors++
			candidate = candidate || d.isWitness(n)
			onlyMasterLossy = onlyMasterLossy && !q.hasLate(1, shortLossPeriod, now)
			since = clock.Later(since, q.probedAt.Add(-maxProbeDelay)) // a late reply suggests that all links are healing
		}
	}
	switch {
	case !candidate || successors < s.MinCopies():
		return Suspicion{}
	case onlyMasterLossy:
		return Suspicion{topology.VerdictIsolated, since, min(silentWait+s.SilentAfter()/2, s.DownAfter)}
	}
	return Suspicion{topology.VerdictIsolated, since, min(silentWait+2*s.SilentAfter(), s.DownAfter)}
}

// stalledSince reports whether the rule applies, and since when the links of so many in-sync replicas have been
// stalled that the rest cannot acknowledge a write.
func (d degradedLink) stalledSince() (since time.Time, stalled bool) {
	working := 1 // the master
	for _, n := range d.Servers {
		switch {
		case !d.isWitness(n) || n.SDown.Down:
		case !d.isStalled(n):
			if working++; working >= d.Settings().MinCopies() {
				return since, false
			}
		default:
			since, stalled = clock.Later(since, n.beats.stalledSince()), true
		}
	}
	stalled = stalled && d.fastVerdictsAllowed() && d.Agreed.FailoverIsLossless() && d.linkBackoff.left(d.Now()) == 0
	return clock.Later(since, d.evidenceValidSince()), stalled
}

// stalledSince returns when the stall that an in-sync replica reports began to count against the master.
func (b *heartbeats) stalledSince() time.Time {
	began := clock.Later(b.at.Add(-b.last.LinkStall), b.link.outsideAt) // it can rejoin before it reports the end of a stall
	if b.link.outsideAt.Before(b.resumedAt) {
		// After a wider partition, the replica gets time to reconnect. One that has rejoined since then needs none.
		return clock.Later(began, b.resumedAt.Add(maxBeatRedial))
	}
	return began
}

// eitherMayContinue reports whether the in-sync set has two members, and needs only one.
func (d degradedLink) eitherMayContinue() bool {
	return d.Agreed.NoLossEnforced() && d.Settings().MinCopies() == 1 && len(d.Agreed.Safety.Set) == 2
}

// hasGoodLink reports whether this sentinel's link to n loses few packets, and has carried large ones during the
// stall that began at t.
func (d degradedLink) hasGoodLink(n *Server, t time.Time) bool {
	return n.beats.link.probedAt.After(surelyStalled(t)) && n.beats.link.isGood(d.Now())
}

// surelyStalled returns when a stall had certainly begun. Heartbeats date it only to within one interval, and a reply
// from just before it proves nothing.
func surelyStalled(since time.Time) time.Time { return since.Add(beatInterval) }

// awaitsVerdict reports whether the last replica, stalled since the given time, must stay in the in-sync set for a
// failover. A sentinel with a bad link to either server may be at the faulty end itself, so it gives the others time
// to decide. That wait is bounded, because they may have no quorum or no eligible replica.
func (d degradedLink) awaitsVerdict(since time.Time) bool {
	return d.Now().Sub(since) < d.SilentWait()+3*d.Settings().SilentAfter() && slices.ContainsFunc(d.Servers, func(n *Server) bool {
		return (n == d.Master || d.isWitness(n)) && !d.hasGoodLink(n, since)
	})
}

// stallsAllReplicas reports whether no change of the in-sync set would let the master acknowledge writes.
func (d degradedLink) stallsAllReplicas() bool {
	if _, stalled := d.stalledSince(); !stalled {
		return false
	}
	copies := 1
	for _, n := range d.Servers {
		if d.isRunningReplica(n) && !d.isStalled(n) {
			copies++
		}
	}
	return copies < d.Settings().MinCopies()
}

func (d degradedLink) isStalled(n *Server) bool {
	return n.beats.last.LinkStall > 0 && d.beating(n) && d.listensToMaster(n)
}

func (d degradedLink) isRunningReplica(n *Server) bool {
	return n.IsReplica() && !d.IsAlias(n) && d.beating(n) && n.Info.NoLoss.On && !n.beats.last.Loading && d.listensToMaster(n) && !n.IsAsyncStandby(d.Settings())
}

// probeLinks requests and records the INFO that [degradedLink.suspect] needs.
func (w *Watch) probeLinks() {
	d := degradedLink{w.ReplicaSet}
	since, stalled := d.stalledSince()
	since = surelyStalled(since)
	if !stalled || !w.Now().After(since) {
		return
	}
	for _, n := range w.Servers {
		needed := d.isRunningReplica(n) || n == w.Master && d.eitherMayContinue()
		switch q := &n.beats.link; {
		case !needed || q.probedAt.After(since):
		case n.InfoSentAt.After(since):
			q.probedAt = n.InfoAt
		case !n.LastInfoRequest.After(since):
			w.RequestInfo(n)
		}
	}
}

// linkBackoff suspends the rule after an isolated master has been replaced.
type linkBackoff struct {
	epoch  uint64 // of that failover
	length time.Duration
	until  time.Time
}

// observe starts the backoff if c, which may be nil, is such a failover.
func (b *linkBackoff) observe(c *state.Attempt, now time.Time) {
	if c == nil || c.Step != state.StepSwitched || c.Evidence.Verdict != topology.VerdictIsolated || c.Epoch == b.epoch {
		return
	}
	if now.Sub(b.until) > maxLinkBackoff {
		b.length = 0
	}
	b.length = min(max(2*b.length, minLinkBackoff), maxLinkBackoff)
	b.epoch, b.until = c.Epoch, now.Add(b.length)
}

func (b *linkBackoff) left(now time.Time) time.Duration { return max(b.until.Sub(now), 0) }
