package session

import "time"

// A stopping proxy waits for a client only while it makes progress.
const (
	clientPatience = time.Second
	// watchPatience applies if the client has only sent WATCH. Pools keep idle connections in that state.
	watchPatience = 200 * time.Millisecond
)

// Stop takes one session through the two steps of the proxy's shutdown. First the session finishes what it had begun,
// while the proxy serves all clients. Then it settles: it stops forwarding, and learns the outcome of its requests.
type Stop struct {
	s   *Session
	end uint64 // the number after the last request that had begun
	// Their change shows that the client takes its replies.
	first    uint64
	unread   int
	activeAt time.Duration
}

// BeginStop starts the first step.
func BeginStop(s *Session) *Stop {
	st := &Stop{s: s, end: s.first + uint64(len(s.pending())), first: s.first}
	if s.stall.stopping = true; s.in.Len() > s.parsed {
		st.end++
	}
	return st
}

// Finished reports whether the first step is complete. It never waits for a blocking command.
func (st *Stop) Finished() bool {
	s := st.s
	open := s.first < st.end || s.state.multi != nil || s.state.watching || s.ToClient.Len() > 0 && !s.Subscribed()
	return !open || s.phase == Passthrough || st.blocks() || !st.awaitsServer() && st.ClientIsIdle()
}

func (st *Stop) blocks() bool {
	p := st.s.pending()
	return len(p) > 0 && p[0].kind == kindBlocking && st.s.state.multi == nil
}

// awaitsServer reports whether the next step is a reply that a healthy server sends promptly.
func (st *Stop) awaitsServer() bool {
	p := st.s.pending()
	return len(p) > 0 && !p[0].mayBlock() && st.s.phase != Closed && st.s.WantsReplies()
}

// ClientIsIdle reports whether the client has neither sent nor read anything for too long.
func (st *Stop) ClientIsIdle() bool {
	s, patience := st.s, clientPatience
	if s.first != st.first || s.ToClient.Len() != st.unread {
		st.first, st.unread, st.activeAt = s.first, s.ToClient.Len(), s.now()
	}
	if s.state.multi == nil && s.in.Len()+st.unread == 0 {
		patience = watchPatience
	}
	return s.now()-max(st.activeAt, s.input.lastAt) >= patience
}

// Settle advances the second step. It either closes the session eventually, or reports that it is ready for [Save],
// which needs handover. Once overdue, it waits only for outcomes that would otherwise remain unknown.
func (st *Stop) Settle(handover, overdue bool) (ready bool) {
	s := st.s
	keep := handover && isPortable(s)
	if !s.stall.parked && (overdue || s.Idle() || st.blocks() || keep && !s.state.watching || st.ClientIsIdle()) {
		s.stall.parked = true
		s.Hold(true)
	}
	if s.phase == Closed || !s.stall.parked {
		return false
	}
	// Resuming cancels a blocking command, and recovers the element that it may just have taken. That matters with
	// handover too, because there may be no successor.
	if s.blocked() && s.CanMove() && !s.state.pinned {
		s.detach()
	}
	known := s.sent == 0 && !s.mayHaveRun()
	switch {
	case keep && canSave(s):
		return known || overdue
	case known, overdue && !st.awaitsServer() && !s.mayHaveRun():
		if r := s.waitingBlocker(); r != nil && s.nilTimeout(r) > 0 {
			s.deliver(s.nullReply())
		}
		s.Close(Shutdown)
	}
	return false
}
