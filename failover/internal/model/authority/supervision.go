package authority

import "math/bits"

// This file specifies the sentinels' Raft commands, and the commands that they send to the nodes.

func (c spec) supervisionSteps(s *state, l source, next *successors) {
	if !s.log(l).lost {
		c.raftSteps(s, l, next)
	}
	for i := range numNodes {
		if !s.nodes[i].dead {
			c.changeSteps(s, l, i, next)
			c.assignmentSteps(s, l, i, next)
		}
	}
}

func (c spec) raftSteps(s *state, l source, next *successors) {
	log := s.log(l)
	switch log.phase {
	case idle:
		if change := s.nextChange(); s.begins < c.Begins && change < maxChange {
			next.Step(c.begin(*s, l, change), "%v: ClusterBegin, change %d", l, change)
		}
		return
	case collecting:
		missing := bits.OnesCount8(uint8(log.named &^ log.promised))
		if log.newest.epoch != 0 && (missing == 0 || missing == 1 && c.Bug == majorityPromises) {
			next.Step(c.commitMap(*s, l), "%v: ClusterMap, with master %v", l, log.newest.node)
		}
	case supervising:
		c.failoverSteps(s, l, next)
	case releasing:
		released := func(_ id, n node) bool {
			return n.supervisor != l && (n.supervisor != unsupervised || n.change >= log.change)
		}
		if s.all(released) || c.Bug == forgetBeforeRelease {
			next.Step(c.forget(*s, l), "%v: ClusterFreed for the last node", l)
		}
	}
	mayEnd := log.phase == supervising || log.phase == collecting && c.Bug != neverAbort
	if mayEnd && s.ends < c.Ends {
		next.Step(s.end(l), "%v: ClusterEnd", l)
	}
	if s.logLosses < c.LogLosses {
		t := *s
		*t.log(l) = raftLog{lost: true, pendingObey: log.pendingObey, pendingFree: log.pendingFree}
		t.logLosses++
		next.Step(t, "%v is lost", l)
	}
}

// nextChange returns the next odd number above the change numbers that the masters know.
func (s *state) nextChange() (last uint8) {
	for i := range numNodes {
		if n := &s.nodes[i]; s.isMaster(i) {
			last = max(last, n.change, n.currentEpoch.change())
		}
	}
	return last + 1 + last%2
}

func (c spec) begin(s state, l source, change uint8) state {
	log := s.log(l)
	log.phase, log.change, log.named = collecting, change, nodeB.set()|nodeC.set()
	log.pendingObey |= 1 << change
	if c.Bug == readBeforePromise {
		log.merge(s.nodes[nodeB])
	}
	s.begins++
	return s
}

// merge adds a node's CLUSTER NODES to the slot map.
func (log *raftLog) merge(n node) {
	log.named |= n.owner.set()
	if n.ownerEpoch > log.newest.epoch {
		log.newest = claim{epoch: n.ownerEpoch, node: n.owner}
	}
}

// commitMap assigns epochs to A's shard and to B's. C's would add nothing.
func (c spec) commitMap(s state, l source) state {
	log := s.log(l)
	base := epoch(log.change) * perChange
	switch c.Bug {
	case reuseEpochs:
		base = perChange
	case incrementSeenEpoch:
		base = s.nodes[nodeB].currentEpoch + 1 - perAssignment
	}
	s.record(claim{epoch: base + perAssignment, node: log.newest.node, by: l, change: log.change})
	s.record(claim{epoch: base + 2*perAssignment, node: nodeB, by: l, change: log.change})
	passedOver := !s.all(func(i id, n node) bool {
		return log.promised&i.set() == 0 || n.owner != i || n.ownerEpoch <= log.newest.epoch
	})
	*log = raftLog{phase: supervising, change: log.change, pendingObey: log.pendingObey, pendingFree: log.pendingFree, passedOver: passedOver}
	return s
}

// failoverSteps assign a new epoch to any supervised node of the shard. For the master itself, that is an
// aborted failover.
func (c spec) failoverSteps(s *state, l source, next *successors) {
	log := s.log(l)
	for i := range nodeB {
		if n := &s.nodes[i]; s.failovers < c.Failovers && n.supervisor == l && n.change == log.change {
			next.Step(s.failOver(l, i), "%v: Select %v", l, i)
		}
	}
	first := epoch(log.change) * perChange
	if !log.timedOut && s.all(func(i id, n node) bool { return i.inShard() || n.ownerEpoch > first }) {
		next.Step(s.timeOut(l), "the node timeout passes")
	}
}

func (s state) failOver(l source, target id) state {
	var last epoch
	for _, c := range s.history() {
		if c.by == l {
			last = c.epoch
		}
	}
	s.record(claim{epoch: last + perAssignment, node: target, by: l, change: s.log(l).change})
	s.failovers++
	return s
}

// timeOut stops the masters without an assignment: each has been corrected, or reaches no majority.
func (s state) timeOut(l source) state {
	for i := range nodeB {
		s.nodes[i].serving = s.nodes[i].serving && s.hasAssignment(i)
	}
	s.log(l).timedOut = true
	return s
}

func (s state) end(l source) state {
	log := s.log(l)
	change := log.change + 1
	*log = raftLog{phase: releasing, change: change, pendingObey: log.pendingObey, pendingFree: log.pendingFree | 1<<change}
	s.ends++
	return s
}

func (c spec) forget(s state, l source) state {
	log := s.log(l)
	if log.phase, log.change = idle, 0; c.Bug == forgetBeforeRelease {
		log.pendingFree = 0
	}
	return s
}

// changeSteps deliver CLUSTER OBEY and CLUSTER FREE. Sentinels send OBEY only to slot owners, but any node
// may have been one.
func (c spec) changeSteps(s *state, l source, i id, next *successors) {
	n, log := &s.nodes[i], s.log(l)
	ours := n.supervisor == unsupervised || n.supervisor == l
	for change := uint8(1); change <= maxChange; change++ {
		newer := change > n.change || c.Bug == ignoreChangeNumber
		aboveEpochs := change > n.currentEpoch.change() || c.Bug == ignoreChangeNumber || c.Bug == abortRaisesEpoch
		if log.pendingObey&(1<<change) != 0 && newer && aboveEpochs && (ours || c.Bug == obeyAnyLog) {
			next.Step(c.executeObey(*s, l, i, change), "%v executes CLUSTER OBEY %d from %v", i, change, l)
		}
		if log.pendingFree&(1<<change) != 0 && newer && ours {
			next.Step(c.executeFree(*s, l, i, change), "%v executes CLUSTER FREE %d from %v", i, change, l)
		}
	}
	if log.lost && n.supervisor == l {
		t := *s
		t.nodes[i].release(n.change+1, c.Bug != forcedFreeKeepsEpoch)
		next.Step(t, "%v executes an operator's CLUSTER FREE FORCE", i)
	}
}

func (c spec) executeObey(s state, l source, i id, change uint8) state {
	n, log := &s.nodes[i], s.log(l)
	if n.supervisor, n.change = l, change; c.Bug != countLateVotes {
		n.election, n.votes = 0, 0
	}
	if log.phase == collecting && log.change == change {
		if log.promised |= i.set(); c.Bug != readBeforePromise {
			log.merge(*n)
		}
	}
	return s
}

// executeFree delivers the final assignment, if there was a slot map. An unsupervised node only records the
// change number, so that it rejects a delayed CLUSTER OBEY.
func (c spec) executeFree(s state, l source, i id, change uint8) state {
	if s.nodes[i].supervisor == unsupervised {
		s.nodes[i].change = change
		return s
	}
	k := s.assignment(l, change-1)
	decided := k >= 0 && c.Bug != freeForgetsMap
	if decided && s.claims[k].node == i && s.claims[k].epoch > s.nodes[i].ownerEpoch {
		s = s.announce(k)
	}
	s.nodes[i].release(change, decided || c.Bug == abortRaisesEpoch)
	return s
}

func (n *node) release(change uint8, raiseEpoch bool) {
	if n.supervisor, n.change = unsupervised, change; raiseEpoch {
		n.currentEpoch = max(n.currentEpoch, epoch(change)*perChange+1)
	}
}

// assignmentSteps deliver CLUSTER LEAD and CLUSTER FOLLOW for any past assignment.
func (c spec) assignmentSteps(s *state, l source, i id, next *successors) {
	n := &s.nodes[i]
	for k, a := range s.history() {
		if a.by != l {
			continue
		}
		accepted := n.supervisor == l && (n.change == a.change || c.Bug == ignoreChangeNumber)
		switch {
		case a.node == i:
			if accepted && !a.announced && a.epoch > n.ownerEpoch {
				next.Step(s.announce(k), "%v executes CLUSTER LEAD %d", i, a.epoch)
			}
		case !i.inShard() || !a.node.inShard():
		case accepted:
			// The sentinels reconfigure other nodes only once the new master has its epoch.
			if (a.announced || c.Bug == followBeforeLead) && a.epoch >= n.ownerEpoch && n.owner != a.node {
				t := *s
				t.nodes[i].adopt(a)
				next.Step(t, "%v executes CLUSTER FOLLOW %v", i, a.node)
			}
		case n.joins(a):
			t := *s
			r := &t.nodes[i]
			r.supervisor, r.change, r.election, r.votes = l, a.change, 0, 0
			next.Step(t, "%v executes CLUSTER FOLLOW %v, and accepts supervision", i, a.node)
		}
	}
}

// joins is cluster.State.joinAsReplica: the bus must confirm that the command's change is in effect.
func (n *node) joins(a claim) bool {
	confirmed := n.ownerEpoch == a.epoch || n.currentEpoch.change() == a.change
	return n.supervisor == unsupervised && a.change > n.change && n.owner == a.node && confirmed
}
