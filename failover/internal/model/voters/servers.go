package voters

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

// This file has the steps of the servers and proxies.

type next = modelcheck.Next[state]

func (sp spec) steps(s state, next *next) {
	if s.phase == disabled {
		sp.enable(s, next)
		return
	}
	sp.claim(s, next)
	for i := range sp.count() {
		sp.write(s, i, next)
		sp.replicate(s, i, next)
		sp.restart(s, i, next)
		sp.deliverLate(s, i, next)
		sp.failOver(s, i, next)
		sp.admit(s, i, next)
	}
}

func (sp spec) write(s state, i uint8, next *next) {
	n := &s.at[i]
	if n.role != master || s.used.Writes == sp.Writes {
		return
	}
	s.used.Writes++
	n.data = n.data.with(s.used.Writes)
	s.counted[s.used.Writes] = n.counted | s.members
	next.Step(s, "write on %d", i)
}

// deliverMarker lets a proxy release the reply to the last write that server i has applied.
func (s *state) deliverMarker(i uint8) {
	seen := s.at[i].data
	switch {
	case !s.kept, !(s.counted[seen.last()] | s.members).has(i):
	case seen.extends(s.acked):
		s.acked = seen
	case !s.acked.extends(seen):
		s.forked = true
	}
}

// replicate follows Redis: a replica syncs from whatever runs at its master's address, unless that is a replica
// without a link.
func (sp spec) replicate(s state, i uint8, next *next) {
	n := s.at[i]
	if n.role >= parked {
		return
	}
	source := s.at[n.role]
	if n.linked && source.data.offset() > n.data.offset() {
		t := s
		t.at[i].data = source.data.prefix(n.data.offset() + 1)
		t.deliverMarker(i)
		next.Step(t, "a marker reaches %d", i)
	}
	if source.role != master && !source.linked {
		return
	}
	s.at[i].linked, s.at[i].blank = true, false
	if !n.blank && source.data.extends(n.data) {
		next.Step(s, "partial resync of %d", i)
	}
	s.dropReplicasOf(i)
	s.at[i].data = source.data
	next.Step(s, "full sync of %d", i)
	if s.used.Restarts < sp.Restarts {
		s.used.Restarts++
		s.at[i].data, s.at[i].linked, s.at[i].blank = 0, false, true
		next.Step(s, "failed load on %d", i)
	}
}

func (s *state) dropReplicasOf(i uint8) {
	for j := range s.at {
		if s.at[j].role == i {
			s.at[j].linked = false
		}
	}
}

// restart starts a new process with any prefix of the data.
func (sp spec) restart(s state, i uint8, next *next) {
	if s.used.Restarts == sp.Restarts {
		return
	}
	s.used.Restarts++
	old, n := s.at[i], &s.at[i]
	s.dropReplicasOf(i)
	*n = server{role: parked, report: old.report, targeted: old.targeted}
	if sp.Bug == restartsAsMaster && old.role == master {
		n.role = master
	}
	if sp.Bug == restartedVotes {
		n.voter = old.voter
	}
	for length := range old.data.offset() + 1 {
		n.data = old.data.prefix(length)
		next.Step(s, "restart of %d with %d writes", i, length)
	}
}

func (sp spec) setRole(s *state, i, role uint8) {
	n := &s.at[i]
	if n.role == role {
		return
	}
	n.role, n.linked = role, false
	if role != master {
		return
	}
	s.dropReplicasOf(i)
	if sp.Bug != staleMembers {
		n.counted = 0 // its replication ID changes, and proxies check that when they connect
	}
}

func (sp spec) deliverLate(s state, i uint8, next *next) {
	for role := range uint8(master + 1) {
		if s.at[i].late.has(role) {
			t := s
			sp.setRole(&t, i, role)
			next.Step(t, "a delayed command gives %d role %d", i, role)
		}
	}
}
