package voters

// This file has the steps of the sentinels.

// enable begins the mode. An earlier failover may have left a second master with a replica, and delayed commands
// to all servers but the master, whose promotion has closed their connections.
func (sp spec) enable(s state, next *next) {
	s.phase, s.kept = switched, sp.Bug == keptAtOnce
	for _, roles := range [][2]uint8{{0, 0}, {master, 0}, {master, 1}, {parked, 1}} {
		s.at[1] = server{role: roles[0], late: 1<<master | 1<<0}
		s.at[2] = server{role: roles[1], late: 1<<1 | 1<<0}
		next.Step(s, "enable the mode with roles %v", roles)
	}
}

// command changes a role in the current epoch. That cancels all delayed commands.
func (sp spec) command(s *state, i, role uint8) {
	sp.setRole(s, i, role)
	if sp.Bug != lateCommandsSurvive {
		s.at[i].late = 0
	}
}

// claim starts a new epoch at any time. Whatever the last epoch could send may be in flight.
func (sp spec) claim(s state, next *next) {
	if s.used.Claims == sp.Claims {
		return
	}
	s.used.Claims++
	for i := range sp.count() {
		n := &s.at[i]
		switch {
		case s.phase == switched && i != s.master:
			n.late |= 1 << s.master
		case s.phase == selected && i == s.target && n.fenced:
			n.late |= 1 << master
		}
		if s.phase != switched {
			n.late |= 1 << parked
		}
		n.report, n.goal, n.fenced = 0, 0, false
	}
	s.phase, s.target = claimed, 0
	next.Step(s, "Claim")
}

func (sp spec) failOver(s state, i uint8, next *next) {
	n := &s.at[i]
	switch {
	case s.phase == claimed && !n.fenced && n.report == 0:
		sp.park(s, i, next)
	case s.phase == claimed && sp.maySelect(&s, i):
		s.phase, s.target = selected, i
		n.targeted = true
		for j := range s.at {
			s.at[j].report = 0
		}
		next.Step(s, "Select %d", i)
	case s.phase == selected && i == s.target && n.fenced:
		sp.command(&s, i, master)
		s.phase = promoted
		next.Step(s, "promote %d", i)
	case s.phase == promoted && i == s.target:
		sp.switchMaster(s, next)
	}
}

func (sp spec) park(s state, i uint8, next *next) {
	n := &s.at[i]
	if sp.Bug == countsWithoutPark {
		sp.command(&s, i, n.role)
	} else {
		sp.command(&s, i, parked)
	}
	n.fenced = true
	if n.voter && (!n.blank || sp.Bug == blankVotes) {
		n.report = 1 + n.data.offset()
	}
	next.Step(s, "park %d", i)
}

func (sp spec) maySelect(s *state, target uint8) bool {
	reports, otherTargets := 0, false
	for i, n := range s.at {
		if n.report > s.at[target].report && sp.Bug != priorityFirst {
			return false
		}
		if n.report > 0 {
			reports++
		}
		otherTargets = otherTargets || (n.targeted && uint8(i) != target)
	}
	n := &s.at[target]
	continuesAlone := n.incumbent && (!otherTargets || sp.Bug == incumbentAlways)
	return n.report > 0 && (reports >= 2 || continuesAlone || sp.Bug == oneVoterSuffices)
}

// switchMaster leaves the target as the only voter. It may replace a member, if the old master and the spare are parked.
func (sp spec) switchMaster(s state, next *next) {
	mayReplace := sp.Replaces && s.members == firstMembers && s.at[s.master].fenced && (s.at[spare].fenced || sp.Bug == spareNotParked)
	for i := range sp.count() {
		n := &s.at[i]
		n.voter = n.voter && i == s.target
		n.incumbent, n.targeted, n.fenced = n.voter, false, false
	}
	s.master, s.phase = s.target, switched
	next.Step(s, "Switch to %d", s.target)
	for leaving := range uint8(spare) {
		if mayReplace && leaving != s.master {
			t := s
			for i := range t.at {
				if i != int(s.master) || sp.Bug == staleMembers {
					t.at[i].counted = firstMembers
				}
			}
			t.members = firstMembers&^(1<<leaving) | 1<<spare
			next.Step(t, "Switch to %d, replacing %d", s.target, leaving)
		}
	}
}

// admit points a server to the master. A member becomes a voter once it has the master's offset as of then.
func (sp spec) admit(s state, i uint8, next *next) {
	n, m := &s.at[i], &s.at[s.master]
	if s.phase != switched || i == s.master {
		return
	}
	if n.goal > 0 && n.linked && (1+n.data.offset() >= n.goal || sp.Bug == admitsEarly) {
		t := s
		t.at[i].voter, t.at[i].goal = true, 0
		t.kept = true
		next.Step(t, "admit %d", i)
	}
	sp.command(&s, i, s.master)
	if !n.voter && s.members.has(i) && m.role == master && m.incumbent {
		n.goal = 1 + m.data.offset()
	}
	next.Step(s, "repoint %d", i)
}
