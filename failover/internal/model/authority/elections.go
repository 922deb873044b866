package authority

import "math/bits"

// This file specifies the cluster bus: Redis's rules, and how supervision restricts them.

// votesDecide is cluster.State.VotesDecide. A node that has seen a supervised epoch knows that sentinels
// are in control, even if they have not reached it.
func (c spec) votesDecide(n node) bool {
	return n.supervisor == unsupervised && (!n.currentEpoch.supervised() || c.Bug == bumpAssignedEpoch)
}

func (c spec) busSteps(s *state, i id, next *successors) {
	n := &s.nodes[i]
	for _, newer := range s.history() {
		if newer.announced && newer.node.inShard() && newer.node != i && newer.epoch > n.ownerEpoch {
			next.Step(c.hear(*s, i, newer), "%v learns that %v is master in epoch %d", i, newer.node, newer.epoch)
		}
	}
	highest := n.currentEpoch
	for _, other := range s.nodes {
		highest = max(highest, other.currentEpoch)
	}
	if highest > n.currentEpoch {
		t := *s
		t.nodes[i].currentEpoch = highest
		next.Step(t, "%v learns of epoch %d", i, highest)
	}
}

// hear is cluster.State.filterClaim. A supervised master keeps its slots and keys, but stops serving.
func (c spec) hear(s state, i id, newer claim) state {
	n := &s.nodes[i]
	if n.owner != i || n.supervisor == unsupervised || c.Bug == busTakesSlots {
		n.adopt(newer)
		return s
	}
	n.currentEpoch = max(n.currentEpoch, newer.epoch)
	n.serving = n.serving && s.hasAssignment(i) && newer.by != n.supervisor
	return s
}

// adopt makes c the node's view of the shard. A master that adopts another node's claim loses its keys.
func (n *node) adopt(c claim) {
	n.owner, n.ownerEpoch, n.currentEpoch = c.node, c.epoch, max(n.currentEpoch, c.epoch)
	n.serving, n.election, n.votes = false, 0, 0
}

func (c spec) electionSteps(s *state, i id, next *successors) {
	n := &s.nodes[i]
	if bits.OnesCount8(uint8(n.votes)) >= 2 {
		next.Step(s.claim(i, n.election, election), "%v wins the election in epoch %d", i, n.election)
	}
	if !c.votesDecide(*n) {
		return
	}
	bumped := n.currentEpoch + 1
	if !s.isMaster(i) && s.elections < c.Elections {
		next.Step(s.startElection(i), "%v starts an election in epoch %d", i, bumped)
	}
	if s.takeovers < c.Takeovers && i != nodeC { // C would add nothing to B
		t := s.claim(i, bumped, takeover)
		t.takeovers++
		next.Step(t, "%v takes epoch %d at an operator's request", i, bumped)
	}
	if !s.isMaster(i) {
		return
	}
	for j := range nodeB {
		other := &s.nodes[j]
		newElection := other.election > n.lastVote && other.election >= n.currentEpoch
		if newElection && other.ownerEpoch >= n.ownerEpoch {
			next.Step(s.vote(i, j), "%v votes for %v in epoch %d", i, j, other.election)
		}
		collision := i.inShard() && j != i && !other.dead && other.owner == j && other.ownerEpoch == n.ownerEpoch
		if collision {
			next.Step(s.claim(i, bumped, takeover), "%v takes epoch %d after a collision with %v", i, bumped, j)
		}
	}
}

func (s state) startElection(i id) state {
	n := &s.nodes[i]
	n.currentEpoch++
	n.election, n.votes = n.currentEpoch, 0
	s.elections++
	return s
}

func (s state) vote(i, candidate id) state {
	e := s.nodes[candidate].election
	s.nodes[i].lastVote, s.nodes[i].currentEpoch = e, e
	s.nodes[candidate].votes |= i.set()
	return s
}

// claim makes node i a master without the sentinels.
func (s state) claim(i id, e epoch, by source) state {
	s.record(claim{epoch: e, node: i, by: by})
	return s.announce(int(s.numClaims) - 1)
}

// announce makes a node adopt its own claim, and send it over the bus.
func (s state) announce(k int) state {
	c := &s.claims[k]
	c.announced = true
	if n := &s.nodes[c.node]; c.node.inShard() {
		n.adopt(*c)
	} else {
		n.currentEpoch = max(n.currentEpoch, c.epoch)
	}
	return s
}

// servingSteps are cluster.State.updateHealth and mayServe. Both conditions depend on timeouts, which the
// model assumes to work: the check and the start of serving are one step.
func (c spec) servingSteps(s *state, i id, next *successors) {
	n := &s.nodes[i]
	if n.owner != i || n.serving {
		return
	}
	t := *s
	t.nodes[i].serving = true
	if s.hasAssignment(i) {
		l := s.log(n.supervisor)
		if l.phase == supervising && l.change == n.change && s.claims[s.assignment(n.supervisor, n.change)].epoch == n.ownerEpoch {
			next.Step(t, "%v gets a lease from a sentinel, and serves", i)
		}
		return
	}
	// A majority is this node and one other master, which sends any newer claim before its PONG.
	for j := nodeB; j < numNodes; j++ {
		if other := &s.nodes[j]; !other.dead && (other.ownerEpoch <= n.ownerEpoch || c.Bug == pongBeforeUpdate) {
			next.Step(t, "%v gets a PONG from %v, and serves", i, j)
			return
		}
	}
}

func (c spec) faultSteps(s *state, i id, next *successors) {
	if n := c.restart(s.nodes[i]); n != s.nodes[i] {
		t := *s
		t.nodes[i] = n
		next.Step(t, "%v restarts", i)
	}
	if s.deaths < c.Deaths && i != nodeC {
		t := *s
		t.nodes[i] = node{dead: true}
		t.deaths++
		next.Step(t, "%v fails permanently", i)
	}
}

func (c spec) restart(n node) node {
	n.serving, n.election, n.votes = false, 0, 0
	switch c.Bug {
	case forgetSupervisor:
		n.supervisor, n.change = unsupervised, 0
	case forgetVote:
		n.lastVote = 0
	}
	return n
}
