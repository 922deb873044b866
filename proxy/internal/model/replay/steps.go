package replay

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

type successors = modelcheck.Next[state]

func (c spec) steps(s state, next *successors) {
	if s.proxy.closed {
		return
	}
	c.publisherSteps(s, next)
	c.subscriberSteps(s, next)
	if s.faults++; s.faults <= c.Faults {
		c.faultSteps(s, next)
	}
}

func (c spec) publisherSteps(s state, next *successors) {
	if t := s; int(s.sent) < len(c.Program) && s.master.end < maxOffset {
		t.sent++
		t.master.append(t.sent)
		if t.master.synced = t.master.end; t.conn.open && c.matches(t.sent, t.conn.hasB) {
			t.conn.push(frame{kind: message, message: t.sent})
		}
		next.Step(t, "the master publishes %d", t.sent)
	}
	if t := s; s.replica.end < s.master.end {
		t.replica.append(s.master.stream[s.replica.end])
		next.Step(t, "the replica applies offset %d", t.replica.end)
	}
	if t := s; s.replica.synced < s.replica.end {
		t.replica.synced = t.replica.end
		next.Step(t, "the replica fsyncs")
	}
	confirmed := s.replica.synced
	switch c.Bug {
	case earlyReply:
		confirmed = s.master.end
	case replyBeforeFsync:
		confirmed = s.replica.end
	}
	if t := s; s.acked < s.sent && slices.Contains(s.master.stream[:confirmed], s.acked+1) {
		t.acked++
		next.Step(t, "the publisher gets the reply to %d", t.acked)
	}
}

func (s *server) append(m uint8) {
	if s.stream[s.end] = m; s.history[s.end] == 0 {
		s.history[s.end] = m
	}
	s.end++
}

func (c *conn) push(f frame) {
	c.output[c.n] = f
	c.n++
}

func (s *state) checkpoint() frame {
	return frame{kind: checkpoint, position: position{branch: s.branch, offset: s.master.end}}
}

func (c spec) subscriberSteps(s state, next *successors) {
	if !s.conn.open {
		next.Step(c.resume(s), "the subscriber resumes at %v", s.proxy.position)
		return
	}
	if s.conn.n > 0 {
		next.Step(s.receive(), "the proxy reads %v", s.conn.output[0])
	}
	if t := s; !slices.ContainsFunc(s.conn.output[:], func(f frame) bool { return f.kind == checkpoint }) {
		t.conn.push(s.checkpoint())
		next.Step(t, "the master sends a checkpoint")
	}
	if t := s; !s.conn.hasB {
		first, second := s.checkpoint(), frame{kind: subscribed, message: s.sent}
		if c.Bug == lateCheckpoint {
			first, second = second, first
		}
		t.conn.hasB = true
		t.conn.push(first)
		t.conn.push(second)
		next.Step(t, "the master executes SUBSCRIBE b")
	}
}

// receive is session.receivePush.
func (s state) receive() state {
	f, p := s.conn.output[0], &s.proxy
	s.conn.n = uint8(len(slices.Delete(s.conn.output[:s.conn.n], 0, 1)))
	switch f.kind {
	case message:
		p.received[f.message]++
		p.position.delivered++
	case checkpoint:
		p.position = f.position
	case subscribed:
		p.hasB, p.bAfter = true, f.message
	case gap:
		p.closed = true
	}
	return s
}

// resume is replay.History.resume.
func (c spec) resume(s state) state {
	p, m := s.proxy.position, &s.master
	s.conn = conn{open: true, hasB: s.proxy.hasB}
	fork := m.end
	if p.branch < s.branch && c.Bug != ignoreFork {
		fork = slices.Min(s.forks[p.branch+1 : s.branch+1])
	}
	start := position{branch: s.branch, offset: min(p.offset, fork)}
	if start.offset < m.floor {
		s.conn.push(frame{kind: gap})
		return s
	}
	var missed []uint8
	for at := start.offset; at < m.end && c.Bug != noReplay; at++ {
		switch {
		case !c.matches(m.history[at], s.conn.hasB):
		case start.delivered < p.delivered && (at < fork || c.Bug == skipBeyondFork) && c.Bug != noCount:
			start.delivered++
		default:
			missed = append(missed, m.history[at])
		}
	}
	if c.Bug != noTranslation {
		s.conn.push(frame{kind: checkpoint, position: start})
	}
	for _, number := range missed {
		s.conn.push(frame{kind: message, message: number})
	}
	s.conn.push(s.checkpoint())
	return s
}

func (c spec) faultSteps(s state, next *successors) {
	if t := s; s.conn.open {
		t.conn = conn{}
		next.Step(t, "the subscriber's connection breaks")
	}
	next.Step(c.failOver(s, true), "the replica is promoted, and the publisher resumes")
	next.Step(c.failOver(s, false), "the replica is promoted, and the publisher gives up")
	s.dropped = true
	if t := s; s.master.floor < s.master.end {
		if t.master.history[s.master.floor] = 0; c.Bug != evictionKeepsFloor {
			t.master.floor++
		}
		next.Step(t, "the master evicts a message")
	}
	r := &s.replica
	r.end, r.history = r.synced, [maxOffset]uint8{}
	if clear(r.stream[r.end:]); c.Bug != restartKeepsFloor {
		r.floor = r.end
	}
	next.Step(s, "the replica restarts")
}

// failOver swaps the roles. The old master rewinds to the fork point. If resends is set, the publisher's proxy
// repeats the messages without a receipt. Otherwise their publisher has given up, and later ones take their offsets.
func (c spec) failOver(s state, resends bool) state {
	fork := s.replica.end
	s.lost = s.lost || fork < s.master.end
	s.master, s.replica, s.conn = s.replica, s.master, conn{}
	s.branch++
	s.forks[s.branch], s.master.synced = fork, fork
	r := &s.replica
	r.end, r.synced, r.floor = fork, fork, min(r.floor, fork)
	if clear(r.stream[fork:]); c.Bug != rewindKeepsHistory {
		clear(r.history[fork:])
	}
	switch {
	case !resends:
		for m := s.acked + 1; m <= s.sent; m++ {
			s.abandoned[m] = true
		}
		s.acked = s.sent
	case c.Bug == noReceipt:
		s.sent = s.acked
	default:
		s.sent = max(s.acked, slices.Max(s.master.stream[:]))
	}
	return s
}
