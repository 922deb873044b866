package replication

import (
	"cmp"
	"slices"
	"time"
)

// A master's timeouts measure a lack of progress, not duration, so that overload does not look like failure:
//
//   - A member is silent if it owes an ACK and has acknowledged nothing new for ackTimeout. Only silence makes
//     the master reject commands.
//   - A member lags if it was overtaken ackTimeout ago: it lacks a write that enough others have to confirm it.
//     Removing it then helps, which it would not if all were equally slow.
//   - Neither counts the time in which the master stalled, or the member was working on a large command. For an
//     overtaken member, both excuses are limited, however steady its progress.

// maxExcusedStalls is how many stalls of the master a member may pass without progress, or after it was
// overtaken. The master reads ACKs between them, so further stalls do not explain the delay.
const maxExcusedStalls = 4

// ackHistory records when enough members to confirm a write reached each offset, oldest first.
type ackHistory []ackMark

type ackMark struct {
	offset Offset
	at     time.Time
}

// The resolution and the maximum length of an ackHistory.
const ackMarksPerTimeout, maxAckMarks = 32, 2048

// record adds an offset. It drops the marks up to confirmed, which all members have passed.
func (h *ackHistory) record(offset, confirmed Offset, timeout time.Duration, now time.Time) {
	marks := *h
	switch last := len(marks) - 1; {
	case last >= 0 && offset <= marks[last].offset:
	case last >= 0 && now.Sub(marks[last].at) < timeout/ackMarksPerTimeout:
		marks[last].offset = offset
	default:
		for len(marks) >= maxAckMarks || len(marks) > 0 && marks[0].offset <= confirmed {
			marks = slices.Delete(marks, 0, 1)
		}
		*h = append(marks, ackMark{offset, now})
	}
}

// passedAt returns when enough members passed offset, or the zero time if they have not.
func (h ackHistory) passedAt(offset Offset) time.Time {
	i, _ := slices.BinarySearchFunc(h, offset+1, func(m ackMark, o Offset) int { return cmp.Compare(m.offset, o) })
	if i == len(h) {
		return time.Time{}
	}
	return h[i].at
}

// ackProgress is a master's record of one member's ACKs.
type ackProgress struct {
	wasConnected bool      // it has been connected during this term
	acked        Offset    // the highest offset that it has acknowledged on any connection
	waitingSince time.Time // when it last made progress, or began to owe an ACK; zero if it is caught up
	behindSince  time.Time // when it was overtaken; zero if it is not behind
	excusedAt    time.Time // the end of the latest delay that does not count as lag
	stalls       int       // of the master, since its last progress
	// barrier is the masterState.barrier that its reconnection caused. Until it gets there, its ACKs release no reply.
	barrier Offset
}

// lateSince returns the start of the member's silence or lag, whichever is earlier. It is zero if there is neither.
func (p *ackProgress) lateSince() time.Time {
	if p.waitingSince.IsZero() || p.behindSince.IsZero() {
		return p.waitingSince
	}
	return earliest(p.waitingSince, latest(p.behindSince, p.excusedAt))
}

// hasStalled reports whether the event loop has just stalled, so that ACKs may be unread and writes unsent.
func (l *masterState) hasStalled(now time.Time) bool { return now.Sub(l.lastCheck) >= stallThreshold }

// trackProgress runs once per event-loop iteration of the active master.
func (n *Node) trackProgress(now time.Time) {
	k := &n.noLoss
	if k.hasStalled(now) {
		for _, m := range k.members {
			if m.stalls++; m.stalls > maxExcusedStalls && !m.waitingSince.IsZero() {
				continue
			}
			// A member that had already made the master reject commands gets no new time.
			if k.lastCheck.Sub(m.waitingSince) < k.ackTimeout+removalGracePeriod {
				m.waitingSince = time.Time{}
			}
			if m.behindSince.IsZero() || !m.behindSince.Before(k.stalledAt[0]) {
				m.excusedAt = now
			}
		}
		copy(k.stalledAt[:], k.stalledAt[1:])
		k.stalledAt[maxExcusedStalls-1] = now
	}
	if k.hasStalled(now) || k.confirmed > k.lastConfirmed {
		k.progressAt = now
	}
	k.lastCheck, k.lastConfirmed = now, k.confirmed
	n.trackMemberAcks(now)
}

// ProgressAt returns the last time at which held replies came closer to being confirmed, or were delayed by the
// master itself.
func (n *Node) ProgressAt(now time.Time) time.Time {
	if k := &n.noLoss; !k.hasStalled(now) {
		return k.progressAt
	}
	return now
}

// trackMemberAcks records how long the master has been waiting for each member's ACK.
func (n *Node) trackMemberAcks(now time.Time) {
	k := &n.noLoss
	offsets := append(make([]Offset, 0, maxMembers+1), n.stream.Offset())
	for _, m := range k.members {
		if m.ID != k.copyID {
			n.trackMember(m, now)
			offsets = append(offsets, m.acked)
		}
	}
	slices.Sort(offsets)
	k.acks.record(offsets[max(len(offsets)-1-k.minReplicas, 0)], k.confirmed, k.ackTimeout, now)
	for _, m := range k.members {
		if m.acked < m.barrier {
			m.behindSince = k.acks.passedAt(min(m.acked, k.confirmed))
		} else if m.ID != k.copyID {
			m.behindSince = k.acks.passedAt(m.acked)
		}
	}
}

func (n *Node) trackMember(m *member, now time.Time) {
	r := n.replicaByCopyID(m.ID)
	if r == nil {
		if m.waitingSince.IsZero() {
			m.waitingSince = now
		}
		return
	}
	// A replica with appendfsync always stays in the in-sync set across a restart, so check whether it has
	// returned at a new address.
	if !r.addrChecked {
		addr := addrOf(r.Addr())
		m.Addr, m.addrChanged, r.addrChecked = addr, m.addrChanged || m.Addr != addr, true
	}
	n.noLoss.creditLargeProgress(m, r, now)
	if !m.wasConnected {
		m.wasConnected, m.waitingSince, m.excusedAt, m.stalls = true, now, now, 0
	}
	if r.ackOffset > m.acked || r.ackOffset >= n.stream.Offset() {
		m.stalls = 0
	}
	switch {
	case r.ackOffset >= n.stream.Offset():
		m.waitingSince = time.Time{}
	case m.waitingSince.IsZero() || r.ackOffset > m.acked:
		m.waitingSince = now
	}
	m.acked = max(m.acked, r.ackOffset)
}
