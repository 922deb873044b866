package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Which copies a leader waits for before it answers, and which it wants in the set.

// Confirmed returns the offset up to which all copies of the set have the stream. A leader may send an answer
// that depends on no later write.
func (n *Node) Confirmed() Offset {
	k := &n.keep
	if k.size() <= k.least {
		return k.confirmed // too few copies
	}
	at := n.stream.Offset()
	for _, m := range k.members {
		if m.ID == k.copy || !m.agreed && failpoint.Made(failpoint.NoUnion) {
			continue
		}
		r := n.holder(m.ID)
		if r == nil && failpoint.Made(failpoint.SilentDrop) {
			continue
		}
		if r == nil {
			return k.confirmed
		}
		at = min(at, r.ackOffset)
	}
	if at >= k.barrier {
		k.confirmed = max(k.confirmed, at)
	}
	return k.confirmed
}

// renewAcks voids the acknowledgements so far when a member reconnects. Meanwhile it may have vouched for
// another member that restarted, and whose old connection still looks alive.
func (n *Node) renewAcks(r *Replica) {
	if n.keep.member(r.copy) != nil {
		n.RequestAcks()
		n.keep.barrier = n.stream.Offset()
	}
}

// Alone reports whether a leader may answer without waiting for any replica.
func (n *Node) Alone() bool {
	k := &n.keep
	return k.least == 0 && !slices.ContainsFunc(k.members, func(m *member) bool { return m.ID != k.copy })
}

// size returns how many copies are in the set of the log.
func (l *leading) size() (c int) {
	for _, m := range l.members {
		if m.agreed {
			c++
		}
	}
	return c
}

func (l *leading) member(id string) *member {
	for _, m := range l.members {
		if m.ID == id {
			return m
		}
	}
	return nil
}

// holder returns the online replica that has a copy; nil if there is none.
func (n *Node) holder(id string) *Replica {
	for _, r := range n.replicas {
		if r.state == Online && r.copy == id {
			return r
		}
	}
	return nil
}

// keepSet is called once in each turn of the loop. A leader checks which copies are late, and decides which
// set it wants.
func (n *Node) keepSet(now time.Time) {
	if n.keep.term == 0 {
		return
	}
	if now.Sub(n.keep.looked) >= heldUp { // we were held up: acknowledgements may wait in the sockets
		for _, m := range n.keep.members {
			m.since = time.Time{}
		}
	}
	n.keep.looked = now
	n.watchMembers(now)
	if n.keep.wish != nil || !n.allSettled(now) {
		n.letIn(now)
		n.wishSet(now)
	}
}

// allSettled reports whether the set needs no change: the common case.
func (n *Node) allSettled(now time.Time) bool {
	for _, m := range n.keep.members {
		if !m.agreed || m.moved || n.late(m, now) {
			return false
		}
	}
	for _, r := range n.replicas {
		if r.copy != "" && r.acks && n.keep.member(r.copy) == nil {
			return false
		}
	}
	return true
}

// watchMembers notes since when each member has been late.
func (n *Node) watchMembers(now time.Time) {
	end := n.stream.Offset()
	for _, m := range n.keep.members {
		if m.ID == n.keep.copy {
			continue
		}
		r := n.holder(m.ID)
		if r != nil && !r.located { // a durable copy keeps its ID at a new address
			addr := addrOf(r.Addr())
			m.Addr, m.moved, r.located = addr, m.moved || m.Addr != addr, true
		}
		switch {
		case r == nil:
			if m.since.IsZero() {
				m.since = now
			}
			continue
		case r.ackOffset >= end:
			m.since = time.Time{}
		case m.since.IsZero() || r.ackOffset >= m.owes:
			m.since = now
		default:
			continue // it is still late with the same offset
		}
		m.seen, m.owes = true, end
	}
}

// late reports whether the leader wants a member out of the set.
func (n *Node) late(m *member, now time.Time) bool {
	switch {
	case m.ID == n.keep.copy || m.since.IsZero():
		return false
	case m.seen && n.holder(m.ID) == nil:
		return true // not waited for: its process has ended, or it joins again when it is back
	}
	return now.Sub(m.since) >= n.keep.patience
}

// letIn makes replicas members that keep up, so that the leader waits for them. It removes those that are
// late, unless they may be in the set of the log already.
func (n *Node) letIn(now time.Time) {
	k := &n.keep
	k.members = slices.DeleteFunc(k.members, func(m *member) bool {
		if m.agreed || m.wished || !n.late(m, now) {
			return false
		}
		k.tooSlow(m.ID, now)
		return true
	})
	end := n.stream.Offset()
	for _, r := range n.replicas {
		if r.copy == "" || !r.acks || r.state != Online || end-r.ackOffset > joinLag ||
			k.member(r.copy) != nil || len(k.members) >= membersMost {
			continue
		}
		if s := k.backoffs[r.copy]; s != nil && now.Before(s.until) {
			continue
		}
		if failpoint.Made(failpoint.ShortBase) {
			end = r.ackOffset
		}
		c := Copy{ID: r.copy, Addr: addrOf(r.Addr())}
		k.lease = lease{} // it has promised nothing
		k.members = append(k.members, &member{Copy: c, joins: end, seen: true, owes: end, since: now})
	}
}

// wishSet decides which set the leader wants.
func (n *Node) wishSet(now time.Time) {
	k := &n.keep
	var want []Copy
	out, why := 0, ""
	for _, m := range k.members {
		switch {
		case !m.agreed:
			continue
		case n.late(m, now) && k.size()-out > k.least+1:
			out++
			why = "disconnected"
			if n.holder(m.ID) != nil {
				why = "silent"
				k.tooSlow(m.ID, now)
			}
			continue
		}
		want = append(want, m.Copy)
	}
	change := out > 0
	for _, m := range k.members {
		if m.agreed {
			change = change || m.moved
			continue
		}
		if r := n.holder(m.ID); r != nil && r.ackOffset >= m.joins && !n.late(m, now) {
			m.wished = true
			want = slices.DeleteFunc(want, func(o Copy) bool { return o.Addr == m.Addr && n.holder(o.ID) == nil && o.ID != k.copy })
			want = append(want, m.Copy) // instead of an older copy of the same server
		}
		change = change || m.wished // the log must say whether it is in
	}
	if !change {
		want = nil
	}
	k.wish, k.why = want, why
}

// tooSlow keeps a copy out of the set for a while.
func (l *leading) tooSlow(id string, now time.Time) {
	s := l.backoffs[id]
	switch {
	case s == nil:
		maps.DeleteFunc(l.backoffs, func(_ string, s *backoff) bool { return now.Sub(s.until) > backoffMost })
		s = &backoff{pause: backoffFirst}
		l.backoffs[id] = s
	case now.Before(s.until):
		return
	default:
		s.pause = min(2*s.pause, backoffMost)
	}
	s.until = now.Add(s.pause)
}

// Wishes reports whether the leader wants another set than the last one that sentinels have told it.
func (n *Node) Wishes() bool { return n.keep.wish != nil }
