package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// This file maintains the in-sync set on the master: whose ACKs it waits for, and which membership
// changes it proposes.

// Confirmed returns the offset acknowledged by the whole in-sync set. The master may send any reply
// that depends on no later write.
func (n *Node) Confirmed() Offset {
	k := &n.noLoss
	k.confirmed = max(k.confirmed, n.reachedByAll((*Replica).AckOffset))
	if failpoint.Enabled(failpoint.SeenConfirms) {
		return n.Seen()
	}
	return k.confirmed
}

// reachedByAll returns the lowest offset of any member, or 0 if the members can confirm nothing now.
func (n *Node) reachedByAll(offset func(*Replica) Offset) Offset {
	k := &n.noLoss
	if k.committedSize() <= k.minReplicas {
		return 0
	}
	at := n.stream.Offset()
	for _, m := range k.members {
		if m.ID == k.copyID || !m.committed && failpoint.Enabled(failpoint.NoUnion) {
			continue
		}
		r := n.replicaByCopyID(m.ID)
		if r == nil && failpoint.Enabled(failpoint.SilentDrop) {
			continue
		}
		if r == nil {
			return 0
		}
		at = min(at, offset(r))
	}
	if at < k.barrier {
		return 0
	}
	return at
}

// renewAcks requires fresh ACKs from all in-sync replicas when one of them, r, reconnects. Earlier ACKs
// may be stale: another replica may have restarted although its old connection still appears to be up.
// While r was disconnected, sentinels may have verified that replica's data against r's alone.
func (n *Node) renewAcks(r *Replica) {
	if m := n.noLoss.member(r.copyID); m != nil {
		n.RequestAcks()
		barrier := n.stream.Offset()
		if n.control.acksDeferred {
			barrier++
		}
		n.noLoss.barrier, m.barrier = barrier, barrier
	}
}

// Alone reports whether the master may reply without waiting for any replica.
func (n *Node) Alone() bool {
	k := &n.noLoss
	return k.minReplicas == 0 && !slices.ContainsFunc(k.members, func(m *member) bool { return m.ID != k.copyID })
}

// committedSize returns the size of the committed in-sync set, including the master.
func (l *masterState) committedSize() (c int) {
	for _, m := range l.members {
		if m.committed {
			c++
		}
	}
	return c
}

func (l *masterState) member(id string) *member {
	for _, m := range l.members {
		if m.ID == id {
			return m
		}
	}
	return nil
}

// replicaByCopyID returns the online replica whose dataset has the given ID (see [Copy]), or nil.
func (n *Node) replicaByCopyID(id string) *Replica {
	for _, r := range n.replicas {
		if r.state == Online && r.copyID == id {
			return r
		}
	}
	return nil
}

// maintainInSyncSet runs once per event-loop iteration. On a master in no-loss mode, it detects
// unresponsive in-sync replicas and updates the in-sync set that it proposes to the sentinels.
func (n *Node) maintainInSyncSet(now time.Time) {
	for _, r := range n.replicas {
		n.noLoss.classify(r, n.conf.Zone, n.stream.Offset(), now)
	}
	if n.noLoss.term == 0 {
		return
	}
	n.trackProgress(now)
	if n.noLoss.proposal != nil || !n.inSyncSetStable(now) {
		n.admitReplicas(now)
		n.updateProposal(now)
		n.eachConsumer(func(r *Replica) {
			if r.leaving && n.noLoss.mayRelease(r) {
				n.logf(Notice, "Replica %s is shutting down", r.Name())
				n.drop(r, now)
			}
		})
	}
}

// inSyncSetStable reports whether the in-sync set needs no change, which is the common case.
func (n *Node) inSyncSetStable(now time.Time) bool {
	for _, m := range n.noLoss.members {
		if !m.committed || m.addrChanged || n.isUnresponsive(m, now) || n.shouldLeaveAsSlow(m, 0, now) {
			return false
		}
	}
	for _, r := range n.replicas {
		if r.leaving || r.copyID != "" && r.hasAcked && n.noLoss.member(r.copyID) == nil && !n.staysOut(r, now) {
			return false
		}
	}
	return true
}

// isUnresponsive reports whether m has disconnected, is silent or lags, and so should leave the in-sync set.
func (n *Node) isUnresponsive(m *member, now time.Time) bool {
	switch {
	case m.ID == n.noLoss.copyID || m.waitingSince.IsZero():
		return false
	case m.wasConnected && n.replicaByCopyID(m.ID) == nil:
		// Do not wait for ackTimeout: a disconnected replica has exited, or will rejoin when it
		// reconnects.
		return true
	}
	return now.Sub(m.lateSince()) >= n.noLoss.ackTimeout
}

// UntilAckTimeout returns the time until the next member exceeds ackTimeout, or a negative duration if no
// such deadline is ahead. [Node.Turn] must run by then: while clients wait for that member, no event may wake
// the event loop.
func (n *Node) UntilAckTimeout(now time.Time) time.Duration {
	next := time.Duration(-1)
	for _, m := range n.noLoss.members {
		if m.waitingSince.IsZero() {
			continue
		}
		if left := n.noLoss.ackTimeout - now.Sub(m.lateSince()); left > 0 && (next < 0 || left < next) {
			next = left
		}
	}
	return next
}

// admitReplicas adds nearly caught-up replicas to members, so that the master starts waiting for their
// ACKs. It removes unresponsive ones unless they may already be in the committed in-sync set.
func (n *Node) admitReplicas(now time.Time) {
	k := &n.noLoss
	k.members = slices.DeleteFunc(k.members, func(m *member) bool {
		if m.committed || m.proposed || !n.isUnresponsive(m, now) {
			return false
		}
		k.backOff(m.ID, now)
		return true
	})
	end := n.stream.Offset()
	for _, r := range n.replicas {
		if r.copyID == "" || r.leaving || !r.hasAcked || r.state != Online || end-r.ackOffset > maxJoinLag && !r.standby.prompt ||
			k.member(r.copyID) != nil || len(k.members) >= maxMembers || n.staysOut(r, now) {
			continue
		}
		if failpoint.Enabled(failpoint.ShortBase) {
			end = r.ackOffset
		}
		c := Copy{ID: r.copyID, Addr: addrOf(r.Addr())}
		// Drop the read lease, because the joining replica has not granted it.
		k.lease = lease{}
		k.members = append(k.members, &member{Copy: c, joinOffset: end,
			ackProgress: ackProgress{wasConnected: true, acked: r.ackOffset, waitingSince: now, excusedAt: now}})
	}
}

// staysOut reports whether r may not join the in-sync set, because it would probably delay replies again. That
// is the lesser risk if r responds, and a member that cannot be removed does not.
func (n *Node) staysOut(r *Replica, now time.Time) bool {
	k := &n.noLoss
	if r.standby.is && !k.admitsStandby(r, n.replicas) {
		return true
	}
	if k.committedSize() <= k.minReplicas+1 && n.hasUnresponsiveMember(now) && now.Sub(r.ackAt) < k.ackTimeout {
		return false
	}
	if s := k.backoffs[r.copyID]; s != nil && now.Before(s.until) {
		return true
	}
	return (k.disks[r.copyID].isSlow(now) || k.losses[r.copyID].isLossy()) && n.canSpareSlow(0, now)
}

func (n *Node) hasUnresponsiveMember(now time.Time) bool {
	return slices.ContainsFunc(n.noLoss.members, func(m *member) bool { return m.committed && n.isUnresponsive(m, now) })
}

// updateProposal computes the in-sync set that the master requests from the sentinels.
func (n *Node) updateProposal(now time.Time) {
	k := &n.noLoss
	var want []Copy
	removed, reason := 0, ""
	for _, m := range k.members {
		switch {
		case !m.committed:
			continue
		case n.isUnresponsive(m, now) && k.committedSize()-removed > k.minReplicas+1:
			removed++
			reason = "disconnected"
			if n.replicaByCopyID(m.ID) != nil {
				reason = "silent"
			}
			if reason == "silent" || k.losses[m.ID].isLossy() { // a replica reopens a lossy link itself
				k.backOff(m.ID, now)
			}
			continue
		// An unresponsive member goes first, because the set may have room for only one removal.
		case n.replicaByCopyID(m.ID).isLeaving() && m.ID != k.copyID && k.committedSize()-removed > k.minReplicas+1 && !n.hasUnresponsiveMember(now):
			removed, reason = removed+1, "stopping"
			continue
		case n.shouldLeaveAsSlow(m, removed, now):
			removed, reason = removed+1, "slow"
			continue
		}
		want = append(want, m.Copy)
	}
	change := removed > 0
	for _, m := range k.members {
		if m.committed {
			change = change || m.addrChanged
			continue
		}
		if r := n.replicaByCopyID(m.ID); r != nil && r.ackOffset >= m.joinOffset && !n.isUnresponsive(m, now) {
			m.proposed = true
			want = slices.DeleteFunc(want, func(o Copy) bool { return o.Addr == m.Addr && n.replicaByCopyID(o.ID) == nil && o.ID != k.copyID })
			want = append(want, m.Copy) // replaces any entry for the same server's earlier dataset
		}
		// An earlier request to add m may still be committed, so the master must wait for m's ACKs.
		// Keep requesting a change until the sentinels commit a new in-sync set, which settles that.
		change = change || m.proposed
	}
	if !change {
		want = nil
	}
	k.proposal, k.proposalReason = want, reason
}

// backOff temporarily bars a slow replica from rejoining the in-sync set. A relapse within the longest delay doubles it.
func (l *masterState) backOff(id string, now time.Time) {
	s, longest := l.backoffs[id], maxBackoff*l.ackTimeout
	switch {
	case s == nil || now.Sub(s.until) > longest:
		maps.DeleteFunc(l.backoffs, func(_ string, s *backoff) bool { return now.Sub(s.until) > longest })
		s = &backoff{delay: minBackoff * l.ackTimeout}
		l.backoffs[id] = s
	case now.Before(s.until):
		return
	default:
		s.delay = min(2*s.delay, longest)
	}
	s.until = now.Add(s.delay)
}

// Wishes reports whether the master is requesting a change to the in-sync set.
func (n *Node) Wishes() bool { return n.noLoss.proposal != nil }
