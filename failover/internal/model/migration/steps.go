package migration

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

type successors = modelcheck.Next[state]

// Each step is a condition, and a method that returns the next state.
func (c spec) steps(s state, next *successors) {
	c.sourceSteps(s, next)
	c.targetSteps(s, next)
	c.transferSteps(s, next)
	for _, i := range [...]shard{source, target} {
		if s.serves(i) && s.writes < c.Writes {
			next.Step(s.write(i), "the %v acknowledges a write", i)
		}
		if s.restarts < c.Restarts {
			next.Step(c.restart(s, i), "the %v restarts", i)
		}
		c.epochSteps(s, i, next)
	}
}

func (s state) write(i shard) state {
	s.nodes[i].keys |= 1 << s.writes
	s.acknowledged |= 1 << s.writes
	s.writes++
	return s
}

// sourceSteps are node.outgoingMigration.run and handOver.
func (c spec) sourceSteps(s state, next *successors) {
	n, t := s.nodes[source], s
	switch s.out.phase {
	case idle:
		if s.serves(source) && c.mayImport(s) {
			t = s.stage(n.keys)
			t.out.phase, t.in.connected = copying, true
			next.Step(t, "the source sends RECEIVESLOTS BEGIN and a snapshot")
		}
		return
	case copying:
		if !n.pending {
			t.out, t.nodes[source].pending = outgoing{phase: prepared, sourceEpoch: n.epoch}, true
			next.Step(t, "the source records a pending decision in epoch %d", n.epoch)
		}
	case prepared:
		if s.in.connected {
			t = s.await(s.out.sourceEpoch)
			t.out = outgoing{phase: awaited, targetEpoch: s.nodes[target].epoch}
			next.Step(t, "the target executes RECEIVESLOTS AWAIT in epoch %d", t.out.targetEpoch)
		}
	case awaited:
		if n.pending && s.in.connected {
			t.out.phase, t.nodes[target].keys = paused, n.keys
			next.Step(t, "the source pauses the slot, and sends the last writes")
		}
	case paused:
		if n.pending {
			t.out, t.request.sourceEpoch, t.request.targetEpoch = outgoing{phase: committing}, n.epoch, s.out.targetEpoch
			next.Step(t, "the source requests the transfer")
		}
	case committing:
		if c.Bug != pauseTimesOut {
			return // only a new epoch ends the pause
		}
	}
	t = c.closeMigration(s)
	t.nodes[source].wantsEpoch = n.pending && c.Bug != abortWithoutEpoch
	next.Step(t, "the source aborts the migration")
}

// closeMigration ends the source's migration. After AWAIT, the target keeps the keys.
func (c spec) closeMigration(s state) state {
	if s.in.connected && (s.in.sourceEpoch == 0 || c.Bug == discardOnClose) {
		s = s.resolveStaged()
	}
	s.out, s.in.connected = outgoing{}, false
	return s
}

func (c spec) targetSteps(s state, next *successors) {
	// A replaced master of the source shard may still be running a migration, with old keys.
	if s.nodes[source].master > 0 && c.mayImport(s) {
		next.Step(s.stage(0).await(1), "a former master of the source sends BEGIN, a snapshot and AWAIT")
	}
	// This is cluster.State.Overruled. It is only a hint, so the target asks the sentinels.
	if from := s.nodes[source]; s.in.sourceEpoch != 0 && from.owns && from.epoch > s.in.sourceEpoch {
		s.nodes[target].wantsEpoch = true
		next.Step(s, "the target sees the slot claimed in a newer epoch, and requests an epoch")
	}
}

func (c spec) mayImport(s state) bool {
	return s.attempts < c.Attempts && !s.nodes[target].owns && (!s.in.staged || c.Bug == importOverStaged)
}

func (s state) stage(keys writeSet) state {
	s.in, s.nodes[target].keys = incoming{staged: true}, keys
	s.attempts++
	return s
}

func (s state) await(sourceEpoch uint8) state {
	s.in.sourceEpoch, s.nodes[target].pending = sourceEpoch, true
	return s
}

// resolveStaged reveals the hidden keys if the target owns the slot, and deletes them otherwise.
func (s state) resolveStaged() state {
	if s.in = (incoming{}); !s.nodes[target].owns {
		s.nodes[target].keys = 0
	}
	return s
}

// transferSteps are state.TransferSlots. The source gets a new epoch even if the slot stays.
func (c spec) transferSteps(s state, next *successors) {
	from, to := &s.logs[source], &s.logs[target]
	switch {
	case s.request.sourceEpoch == 0 || s.owner() != source:
	case s.request.sourceEpoch != from.epoch && c.Bug != ignoreSourceEpoch:
	case s.request.targetEpoch == to.epoch || c.Bug == ignoreTargetEpoch:
		from.assign(assignment{master: from.current().master, owns: false})
		to.assign(assignment{master: to.current().master, owns: true})
		next.Step(s, "Raft transfers the slot")
	case s.request.sourceEpoch == from.epoch:
		from.assign(from.current())
		next.Step(s, "Raft rejects the transfer, and gives the source epoch %d", from.epoch)
	}
}

func (l *shardLog) assign(a assignment) {
	l.epoch++
	l.byEpoch[l.epoch] = a
}

// epochSteps commit the other causes of a new epoch, and deliver CLUSTER LEAD.
func (c spec) epochSteps(s state, i shard, next *successors) {
	n, log := s.nodes[i], s.logs[i]
	if requested := n.wantsEpoch && n.epoch == log.epoch; requested || s.renewals < c.Renewals {
		t := s
		if t.logs[i].assign(log.current()); !requested {
			t.renewals++
		}
		next.Step(t, "Raft gives the %v epoch %d", i, log.epoch+1)
	}
	if s.failovers < c.Failovers {
		t := s
		t.logs[i].assign(assignment{master: log.current().master + 1, owns: log.current().owns})
		t.failovers++
		next.Step(t, "Raft gives the %v a new master in epoch %d", i, log.epoch+1)
	}
	for epoch := uint8(1); epoch <= log.epoch; epoch++ {
		if epoch > n.epoch || epoch < n.epoch && c.Bug == acceptOldLead {
			next.Step(c.lead(s, i, epoch), "the %v executes CLUSTER LEAD %d", i, epoch)
		}
	}
}

// lead is cluster.State.LeadBy and node.Node.applySentinelDecision. Any newer epoch decides the migration,
// because a request that names the old one can no longer be committed.
func (c spec) lead(s state, i shard, epoch uint8) state {
	old, a := s.nodes[i], s.logs[i].byEpoch[epoch]
	s.nodes[i] = node{assignment: a, epoch: epoch, keys: old.keys}
	promoted := a.master != old.master
	switch {
	case i == target && (promoted || old.pending):
		s = s.resolveStaged()
	case i == source && (promoted || s.out.phase == committing):
		s = c.closeMigration(s)
	}
	if i == source && !a.owns {
		s.nodes[source].keys = 0
	}
	return s
}

// restart keeps the pending decision. The node then serves only in a new epoch, which it requests.
func (c spec) restart(s state, i shard) state {
	if i == source && c.Bug == sourceForgets || i == target && c.Bug == targetForgets {
		s.nodes[i].pending = false
	}
	pending := s.nodes[i].pending
	s.nodes[i].restarted, s.nodes[i].wantsEpoch = pending, pending
	s.restarts++
	switch {
	case i == source:
		return c.closeMigration(s)
	case pending:
		s.in = incoming{staged: s.in.staged}
		return s
	}
	return s.resolveStaged()
}
