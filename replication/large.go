package replication

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/rope"
)

// A replica acknowledges a command only after it has received, applied and perhaps fsynced all of it. For a
// large command that can take longer than the ACK timeout, and the command alone can exceed the output
// limit. Neither means that the replica has failed, so the master looks for other evidence of progress.

// The slowest rates that count as progress on a large command that has been sent, in bytes per second.
const (
	// minApplyRate applies to a silent replica, whose event loop may be executing the command.
	minApplyRate = 64 << 20
	// minSyncRate applies to a replica that repeats its ACK, which may be waiting for its disk.
	minSyncRate = 8 << 20
)

// maxLargeExcuse limits how much longer than the ACK timeout a member may take for a large command than others.
const maxLargeExcuse = time.Second

// span is a range of the stream.
type span struct{ start, end Offset }

// timeAt returns how long it takes to process s at a rate in bytes per second.
func (s span) timeAt(rate int64) time.Duration {
	return time.Duration(int64(s.end-s.start)*1000/rate) * time.Millisecond
}

// largeCommands lists the commands and transactions of at least rope.Large bytes in a stream, in order.
type largeCommands []span

// after returns those that end after pos.
func (l largeCommands) after(pos Offset) largeCommands {
	i, _ := slices.BinarySearchFunc(l, pos+1, func(s span, end Offset) int { return cmp.Compare(s.end, end) })
	return l[i:]
}

// largestAfter returns the most bytes that any one of them has after pos.
func (l largeCommands) largestAfter(pos Offset) (n int64) {
	for _, s := range l.after(pos) {
		n = max(n, int64(s.end-max(s.start, pos)))
	}
	return n
}

// AppendBuffer is like Append, or like AppendMessages unless changesData is set. It references the pieces of b
// instead of copying them. b must hold a whole command or the whole body of a transaction.
func (s *Stream) AppendBuffer(b *rope.Buffer, changesData bool) {
	if !s.active || b.Len() == 0 {
		return
	}
	s.endsWithControl = false
	if pieces := b.Pieces(); len(pieces) == 0 {
		s.add(b.Tail)
	} else {
		s.large = append(s.large, span{s.ring.end, s.ring.end + Offset(b.Len())})
		for _, p := range pieces {
			s.ring.share(p)
		}
		s.ring.append(b.Tail)
		s.trim()
	}
	s.endCommand(changesData)
}

// largeTransfer is a replica's progress on the oldest large command that it has not acknowledged. It is the
// zero value if there is none.
type largeTransfer struct {
	command span
	sent    Offset    // the cursor's position, up to the end of the command
	sentAt  time.Time // when command or sent last changed, or TCP delivered some of the command
}

// trackLargeCommands updates the progress of the replicas, and forgets the commands that are history.
func (n *Node) trackLargeCommands(now time.Time) {
	s := n.stream
	if len(s.large) == 0 {
		return
	}
	needed := s.ring.first
	for _, r := range n.replicas {
		unacked := s.large.after(r.ackOffset)
		if !r.streaming || !r.hasAcked || len(unacked) == 0 {
			r.large = largeTransfer{}
			continue
		}
		needed = min(needed, r.ackOffset)
		if next := unacked[0]; next != r.large.command || min(r.cursor.pos, next.end) != r.large.sent {
			r.large = largeTransfer{next, min(r.cursor.pos, next.end), now}
		}
	}
	s.large = s.large.after(needed)
}

// largeProgressAt returns the last time at which r was making progress on a large command, or the zero time
// if it has none. A frozen replica stops as soon as its socket is full, or gets the time to apply the command.
func (r *Replica) largeProgressAt(now time.Time) time.Time {
	t := &r.large
	if t.sent < t.command.end || t.sentAt.IsZero() {
		return t.sentAt
	}
	silentUntil := latest(t.sentAt, r.ackAt).Add(t.command.timeAt(minApplyRate))
	return earliest(now, earliest(silentUntil, t.sentAt.Add(t.command.timeAt(minSyncRate))))
}

// creditLargeProgress restarts the wait for m's ACK while its connection r is making progress on a large command.
func (l *masterState) creditLargeProgress(m *member, r *Replica, now time.Time) {
	at := r.largeProgressAt(now)
	if at.IsZero() || m.waitingSince.IsZero() {
		return
	}
	if at.After(m.waitingSince) {
		m.stalls = 0
	}
	m.waitingSince, l.progressAt = latest(at, m.waitingSince), latest(at, l.progressAt)
	if !m.behindSince.IsZero() {
		at = earliest(at, m.behindSince.Add(l.largeExcuse(r.large.command)))
	}
	m.excusedAt = latest(at, m.excusedAt)
}

// largeExcuse returns for how long work on a large command excuses a member that has been overtaken.
func (l *masterState) largeExcuse(command span) time.Duration {
	excuse := command.timeAt(minApplyRate)
	if l.minReplicas == 0 { // the master overtakes it before the transfer begins
		return excuse
	}
	return min(excuse, maxLargeExcuse)
}

// LargeProgressAt returns the last time at which held replies came closer to being confirmed.
//
// Deprecated: Use [Node.ProgressAt], which also accounts for a stall of the event loop that has just ended.
func (n *Node) LargeProgressAt() time.Time { return n.noLoss.progressAt }

// repeatAckDuringLarge runs on every tick of a replica. While it has received much that it cannot
// acknowledge yet, it repeats its ACK to show that it is alive.
func (n *Node) repeatAckDuringLarge() {
	if n.noLoss.enabled && n.link.state == LinkConnected && n.link.readOffset-n.durableOffset() >= rope.Large {
		n.SendAck()
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
