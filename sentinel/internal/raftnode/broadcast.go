package raftnode

import "sync"

// broadcaster sends RPCs with at most one in flight per follower. Queued RPCs are coalesced, so a slow
// follower gets only the newest. The zero value is ready and safe for concurrent use.
type broadcaster struct {
	mu     sync.Mutex // guards the fields below; not held while sending
	next   map[string]*pendingRPC
	closed bool
	calls  sync.WaitGroup
}

// pendingRPC is the latest RPC queued for one follower.
type pendingRPC struct {
	to     Member
	index  uint64
	send   func(to Member)
	unsent bool
}

// broadcast queues send for each follower unless a higher index is already queued. It does not block.
func (s *broadcaster) broadcast(followers []Member, index uint64, send func(to Member)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	for _, f := range followers {
		if n := s.next[f.ID]; n != nil {
			if index >= n.index {
				*n = pendingRPC{f, index, send, true}
			}
			continue
		}
		if s.next == nil {
			s.next = map[string]*pendingRPC{}
		}
		s.next[f.ID] = &pendingRPC{f, index, send, true}
		s.calls.Go(func() { s.run(f.ID) })
	}
}

// run sends RPCs to one follower until none is queued.
func (s *broadcaster) run(id string) {
	for {
		s.mu.Lock()
		n := s.next[id]
		if !n.unsent {
			delete(s.next, id)
			s.mu.Unlock()
			return
		}
		n.unsent = false
		to, send := n.to, n.send
		s.mu.Unlock()
		send(to)
	}
}

// close rejects new RPCs and waits for the outstanding ones.
func (s *broadcaster) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.calls.Wait()
}
