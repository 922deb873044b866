package quorum

import "sync"

// spreader makes one call at a time to each follower. A slow follower gets only the newest of the
// calls that are waiting. The zero value is ready, and safe for concurrent use.
type spreader struct {
	mu     sync.Mutex // guards what follows; not held while sending
	next   map[string]*news
	closed bool
	calls  sync.WaitGroup
}

// news is what one follower is still to be told.
type news struct {
	to    member
	index uint64
	send  func(to member)
	fresh bool // not yet sent
}

// tell starts or extends the calls to these followers. It does not wait.
func (s *spreader) tell(followers []member, index uint64, send func(to member)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	for _, f := range followers {
		if n := s.next[f.ID]; n != nil {
			if index >= n.index {
				*n = news{f, index, send, true}
			}
			continue
		}
		if s.next == nil {
			s.next = map[string]*news{}
		}
		s.next[f.ID] = &news{f, index, send, true}
		s.calls.Go(func() { s.run(f.ID) })
	}
}

// run sends to one follower until there is nothing fresh for it.
func (s *spreader) run(id string) {
	for {
		s.mu.Lock()
		n := s.next[id]
		if !n.fresh {
			delete(s.next, id)
			s.mu.Unlock()
			return
		}
		n.fresh = false
		to, send := n.to, n.send
		s.mu.Unlock()
		send(to)
	}
}

// close returns when no call is in progress, and none will be.
func (s *spreader) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.calls.Wait()
}
