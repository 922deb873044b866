package noloss

// distant is the only server of the second site.
const distant id = 2

// sites is the state of distant-zones.
type sites struct {
	two bool
	// switching is set once an operator has asked for a planned switch. It stays set, which covers a master that
	// learns of the end arbitrarily late.
	switching  bool
	evicted    bool  // the sentinels have removed the other site's members
	forcedTerm uint8 // the term in which an operator gave up the first site, or 0
}

func (s sites) keepsOut(master, r id) bool {
	return s.two && !s.switching && (master == distant) != (r == distant)
}

// givenUp reports whether i leads a term from before the loss of its site. Nothing fences it, and the guarantee
// does not cover its replies.
func (s *state) givenUp(i id) bool { return s.servers[i].active.term < s.sites.forcedTerm }

// siteOf returns the copy IDs in the site of i.
func siteOf(i id) copySet {
	if i == distant {
		return copiesOf(distant)
	}
	return ^copiesOf(distant)
}

// siteSteps are the operator's two commands, and the removal that no master has requested.
func (c spec) siteSteps(s *state, next *successors) {
	if !c.Standby {
		return
	}
	now := s.current()
	master := now.master.server()
	if t := *s; !s.sites.switching {
		t.sites.switching = true
		next.Step(t, "an operator asks for a site switch")
	}
	if t, local := *s, now.set&siteOf(master); local != now.set && !s.sites.evicted {
		if t.sites.evicted = true; c.Bug == evictOnMaster {
			t.servers[master].active.committed &= local
		} else {
			t = t.commit(assignment{term: now.term, version: now.version + 1, master: now.master, set: local})
		}
		next.Step(t, "the in-sync set shrinks to the master's site, %v", local)
	}
	if t, target := *s, s.copyOf(distant); now.term <= c.Failovers && master != distant {
		a := assignment{term: now.term + 1, master: target, set: target}
		if c.Bug == forceInSameTerm {
			a.term = now.term
		}
		t.sites.forcedTerm, t.acknowledged = a.term, stream{}
		next.Step(t.commit(a), "an operator gives up the active site, and Raft starts term %d", a.term)
	}
}

// No master waits for a server in the other site, unless an operator has asked for a switch.
func standbyDelaysNoClient(s state) bool {
	for i := range numServers {
		if s.sites.two && !s.sites.switching && !siteOf(i).has(s.servers[i].active.members()) {
			return false
		}
	}
	return true
}
