package noloss

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

type successors = modelcheck.Next[state]

// Each step is a condition, and a method that returns the next state.
func (c spec) steps(s state, next *successors) {
	c.raftSteps(&s, next)
	c.siteSteps(&s, next)
	for i := range c.servers() {
		if n := &s.servers[i]; n.leads() {
			c.writeSteps(&s, i, next)
			c.readSteps(&s, i, next)
			c.keyReadSteps(&s, i, next)
			c.membershipSteps(&s, i, next)
		} else if n.replicaOf != none {
			c.replicaSteps(&s, i, next)
		}
		c.commandSteps(&s, i, next)
		c.faultSteps(&s, i, next)
	}
}

// raftSteps are the Raft commands ChangeInSyncSet, and Select or StartTerm.
func (c spec) raftSteps(s *state, next *successors) {
	now := s.current()
	for _, p := range s.proposals[:s.proposed] {
		upToDate := p.term == now.term && p.version == now.version
		if upToDate || c.Bug == commitStaleProposal && p.set != now.set && s.entries < 5 {
			a := assignment{term: now.term, version: now.version + 1, master: now.master, set: p.set}
			next.Step(s.commit(a), "Raft commits the in-sync set %v", p.set)
		}
	}
	if now.term > c.Failovers {
		return
	}
	for i := range c.servers() {
		target := s.copyOf(i)
		if !now.set.has(target) && c.Bug != promoteAnyReplica && !(c.Bug == switchBeforeJoin && s.sites.switching && i == distant) {
			continue
		}
		a := assignment{term: now.term + 1, master: target, set: now.set | target}
		if c.Bug == reuseTerm && now.term > 1 && s.entries < 3 {
			a.term = now.term
		}
		next.Step(s.commit(a), "Raft starts term %d with master %v", a.term, i)
		if target != now.master && a.set.size() > c.minInSync() {
			a.set &^= now.master
			next.Step(s.commit(a), "Raft starts term %d with master %v and the in-sync set %v", a.term, i, a.set)
		}
	}
}

func (s state) commit(a assignment) state {
	s.raft[s.entries] = a
	s.entries++
	return s
}

// commandSteps deliver the NOLOSS commands for any past entry of the Raft log.
func (c spec) commandSteps(s *state, i id, next *successors) {
	n := &s.servers[i]
	for _, a := range s.raft[:s.entries] {
		newTerm := a.term > n.highestTerm || c.Bug == resumeTerm && a.term == n.highestTerm && !n.leads()
		if a.master == s.copyOf(i) && newTerm {
			next.Step(c.lead(*s, i, a), "%v executes NOLOSS LEAD %d", i, a.term)
		}
		if a.term == n.active.term && a.version > n.active.version {
			next.Step(s.learnSet(i, a), "%v executes NOLOSS SET %v", i, a.set)
		}
		m := a.master.server()
		superseded := a.term < n.highestTerm && c.Bug != followOldTerm
		duplicate := a.term <= n.highestTerm && n.replicaOf == m
		if m != i && !superseded && !duplicate && a.term != n.active.term {
			next.Step(s.follow(i, m, a.term), "%v executes NOLOSS FOLLOW %d %v", i, a.term, m)
		}
	}
}

func (c spec) lead(s state, i id, a assignment) state {
	s = s.stepDown(i, a.term)
	n := &s.servers[i]
	n.active, n.replicaOf, n.connected = activeMaster{term: a.term, version: a.version, committed: a.set}, none, false
	if c.KeyReads && c.Bug != ignoreTail {
		n.active.floor = n.data.end
	}
	return s
}

// learnSet settles the master's proposals: they name an older version, and can no longer be committed.
func (s state) learnSet(i id, a assignment) state {
	m := &s.servers[i].active
	m.version, m.committed, m.proposed, m.joining = a.version, a.set, 0, m.joining&^a.set
	return s
}

func (s state) follow(i, master id, term uint8) state {
	s = s.stepDown(i, term)
	s.servers[i].replicaOf, s.servers[i].connected = master, false
	return s
}

// stepDown drops the held replies and the replicas' connections, which are valid for one term.
func (s state) stepDown(i id, term uint8) state {
	n := &s.servers[i]
	n.highestTerm, n.active = max(n.highestTerm, term), activeMaster{}
	for r := range s.servers {
		if s.servers[r].replicaOf == i {
			s.servers[r].connected = false
		}
	}
	return s
}

// writeSteps count a write as acknowledged as soon as it is confirmed, which is the earliest that its
// reply can be sent.
func (c spec) writeSteps(s *state, i id, next *successors) {
	n := &s.servers[i]
	if s.writes < c.Writes {
		next.Step(s.write(i, 0), "%v executes a write", i)
		if c.KeyReads {
			next.Step(s.write(i, 1), "%v executes a write to key 1", i)
		}
	}
	if offset := c.ackedByAll(s, i); offset > n.active.confirmed {
		next.Step(s.confirm(i, offset), "%v acknowledges the writes up to offset %d", i, offset)
	}
}

func (s state) write(i id, key uint8) state {
	n := &s.servers[i]
	n.data = n.data.append(entry(n.active.term*numKeys + key))
	s.writes++
	return s
}

// ackedByAll is replication.Node.Confirmed.
func (c spec) ackedByAll(s *state, i id) uint8 {
	m, offset := &s.servers[i].active, s.servers[i].data.end
	awaited := m.members() &^ s.copyOf(i)
	switch c.Bug {
	case replyBeforeAcks:
		awaited = 0
	case awaitOnlyCommitted:
		awaited &= m.committed
	}
	for _, l := range m.links {
		if awaited&l.copyID != 0 {
			offset, awaited = min(offset, l.acked), awaited&^l.copyID
		}
	}
	if awaited != 0 && c.Bug != skipDisconnected {
		return 0
	}
	return offset
}

func (s state) confirm(i id, offset uint8) state {
	s.servers[i].active.confirmed = offset
	if s.givenUp(i) {
		return s
	}
	return s.reply(s.servers[i].data.upTo(offset))
}

// reply records that a client has seen the dataset seen.
func (s state) reply(seen stream) state {
	switch {
	case seen.contains(s.acknowledged):
		s.acknowledged = seen
	case !s.acknowledged.contains(seen):
		s.forked = true
	}
	return s
}

// readSteps model no-loss-reads confirm. A read waits for the ACKs of an entry that follows it: a write,
// or a REPLCONF GETACK, which the model treats as a write.
func (c spec) readSteps(s *state, i id, next *successors) {
	m := &s.servers[i].active
	if c.Reads && !m.read.held {
		next.Step(s.executeRead(i), "%v executes a read", i)
	}
	confirmed := m.confirmed > m.read.offset || m.members().size() == 1 // replication.Node.Alone
	switch c.Bug {
	case readWithoutBarrier:
		confirmed = m.confirmed >= m.read.offset
	case readAloneWhileJoining:
		confirmed = confirmed || m.committed.size() == 1 && m.confirmed >= m.read.offset
	case readUnconfirmed:
		confirmed = true
	}
	if m.read.held && !m.read.isKeyRead && confirmed {
		next.Step(s.replyToRead(i), "%v replies to the read", i)
	}
	if c.Bug == readLocally {
		t := s.executeRead(i)
		t.servers[i].active.read.offset = m.confirmed
		next.Step(t.replyToRead(i), "%v replies to a read with its confirmed data", i)
	}
}

func (s state) executeRead(i id) state {
	n := &s.servers[i]
	n.active.read = read{held: true, offset: n.data.end, stale: !n.data.contains(s.acknowledged)}
	return s
}

func (s state) replyToRead(i id) state {
	n := &s.servers[i]
	r := n.active.read
	if n.active.read = (read{}); s.givenUp(i) {
		return s
	}
	s.staleRead = s.staleRead || r.stale
	return s.reply(n.data.upTo(r.offset))
}

// membershipSteps are replication.Node.admitReplicas and updateProposal. Any replica may seem
// unresponsive at any time.
func (c spec) membershipSteps(s *state, i id, next *successors) {
	if s.proposed == c.Proposals {
		return
	}
	m := &s.servers[i].active
	for r := range numServers {
		l := m.links[r]
		if smaller := m.committed &^ copiesOf(r); r != i && smaller != m.committed && smaller.size() >= c.minInSync() {
			next.Step(s.propose(i, smaller), "%v proposes to remove %v", i, r)
		}
		switch {
		case l.copyID == 0:
		case !m.members().has(l.copyID):
			if !s.sites.keepsOut(i, r) || c.Bug == admitStandby {
				next.Step(s.admit(i, r), "%v starts to wait for %v", i, r)
			}
		case m.joining.has(l.copyID) && (l.acked >= l.joinOffset || c.Bug == joinBeforeCatchUp):
			next.Step(s.propose(i, m.committed&^copiesOf(r)|l.copyID), "%v proposes to add %v", i, l.copyID)
		}
		if m.joining&copiesOf(r) != 0 {
			next.Step(s.dismiss(i, r), "%v stops waiting for %v, which it has not proposed", i, r)
		}
	}
}

func (s state) admit(i, r id) state {
	n := &s.servers[i]
	n.active.joining |= n.active.links[r].copyID
	n.active.links[r].joinOffset = n.data.end
	return s
}

func (s state) dismiss(i, r id) state {
	m := &s.servers[i].active
	m.joining, m.links[r].joinOffset = m.joining&^copiesOf(r), 0
	return s
}

func (s state) propose(i id, set copySet) state {
	m := &s.servers[i].active
	p := assignment{term: m.term, version: m.version, set: set}
	if !slices.Contains(s.proposals[:], p) {
		s.proposals[s.proposed] = p
		s.proposed++
	}
	m.proposed, m.joining = m.proposed|set&m.joining, m.joining&^set
	return s
}

// replicaSteps are REPLCONF noloss, PSYNC and the replication stream. PSYNC is trusted to continue only
// from a prefix of the master's stream. Loading a snapshot is one step, because a loading server accepts
// no NOLOSS LEAD.
func (c spec) replicaSteps(s *state, r id, next *successors) {
	n := &s.servers[r]
	i := n.replicaOf
	master := &s.servers[i]
	switch {
	case !master.leads():
	case n.connected:
		if n.data.end < master.data.end {
			next.Step(s.replicate(r), "%v applies and acknowledges the next entry from %v", r, i)
		}
		if s.resyncs < c.Resyncs {
			t := s.fullSync(r, c.Durable)
			t.resyncs++
			next.Step(t, "%v reconnects, and loads a snapshot from %v", r, i)
		}
	case master.active.term < n.highestTerm && c.Bug != followOldTerm:
		next.Step(s.stepDown(i, n.highestTerm), "%v learns of term %d from %v, and steps down", i, n.highestTerm, r)
	case master.data.contains(n.data), c.Bug == keepDivergedTail && n.data.end <= master.data.end:
		next.Step(s.connect(r), "%v continues the stream of %v", r, i)
	default:
		next.Step(s.fullSync(r, c.Durable), "%v loads a snapshot from %v", r, i)
	}
}

func (s state) connect(r id) state {
	n := &s.servers[r]
	m := &s.servers[n.replicaOf].active
	n.connected, n.highestTerm = true, max(n.highestTerm, m.term)
	m.links[r].copyID, m.links[r].acked = s.copyOf(r), n.data.end
	m.read.seenBy &^= 1 << r
	return s
}

func (s state) fullSync(r id, keepsID bool) state {
	n := &s.servers[r]
	if n.data = s.servers[n.replicaOf].data; !keepsID {
		n.copies++
	}
	return s.connect(r)
}

func (s state) replicate(r id) state {
	n := &s.servers[r]
	master := &s.servers[n.replicaOf]
	n.data = n.data.append(master.data.entries[n.data.end])
	master.active.links[r].acked = n.data.end
	return s
}

func (c spec) faultSteps(s *state, i id, next *successors) {
	if s.crashes < c.Crashes {
		next.Step(c.crash(*s, i, stream{}), "%v crashes, and restarts empty", i)
		next.Step(c.crash(*s, i, s.servers[i].data), "%v crashes, and restarts from a snapshot", i)
	}
	if s.restarts < c.Restarts {
		next.Step(s.restart(i), "%v restarts with its data and copy ID", i)
	}
}

// crash also loses the highest term, so the server may then follow a deposed master.
func (c spec) crash(s state, i id, data stream) state {
	s = s.stepDown(i, 0)
	n := &s.servers[i]
	n.data, n.highestTerm, n.connected = data, 0, false
	if c.Bug != keepCopyID {
		n.copies++
	}
	s.crashes++
	return s
}

// restart is a graceful restart, or a crash with appendfsync always.
func (s state) restart(i id) state {
	s = s.follow(i, none, 0)
	s.restarts++
	return s
}
