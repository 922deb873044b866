package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// simSentinels simulates a supervising sentinel cluster: its replicated state, and commands that may be
// delayed, duplicated or reordered.
type simSentinels struct {
	w      *simulation
	change uint64
	phase  phase
	// assignments counts the epochs that the sentinels have assigned since they last took control of
	// failovers.
	assignments uint64
	slotViews   map[*simNode][]simClaim
	shards      []*simShard
	free        map[*simNode]bool // nodes that acknowledged the end of supervision
	violations  map[*simNode]int  // consecutive checks in which a node served another master's slots
}

type phase int

const (
	idle       phase = iota
	collecting       // masters are being asked to accept supervision
	decided          // the slot map is committed
	ending           // nodes are being released from supervision
)

// simClaim is a slot's owner and epoch, as a node saw them when it gave the sentinels control of
// failovers.
type simClaim struct {
	owner string
	epoch uint64
}

type simShard struct {
	master    *simNode
	epoch     uint64
	slots     []int
	since     time.Time // when this master was chosen
	downSince time.Time // zero while the master is responsive
}

const simSentinelsID = "c0ffee"

func newSimSentinels(w *simulation) *simSentinels {
	c := &simSentinels{w: w, violations: map[*simNode]int{}}
	var each func()
	each = func() { c.tick(); w.after(100*time.Millisecond, each) }
	each()
	return c
}

func (c *simSentinels) logf(format string, args ...any) {
	c.w.log = append(c.w.log, fmt.Sprintf("%7.3f sentinels: %s", c.w.now.Sub(start).Seconds(), fmt.Sprintf(format, args...)))
}

// startSupervision makes the sentinels take control of failovers. Each switch of control has a sequence
// number, which is odd for a switch to the sentinels.
func (c *simSentinels) startSupervision() {
	for _, m := range c.w.nodes {
		if m.State != nil {
			c.change = max(c.change, m.authority.change, m.highestEpoch()/epochsPerChange)
		}
	}
	c.change = c.change + 1 + c.change%2
	c.phase, c.assignments, c.slotViews, c.shards = collecting, 0, map[*simNode][]simClaim{}, nil
	c.logf("starting supervision, change %d", c.change)
}

func (c *simSentinels) endSupervision() {
	c.change++
	c.phase, c.free = ending, map[*simNode]bool{}
	c.logf("ending supervision, change %d", c.change)
}

func (c *simSentinels) order() Order { return Order{simSentinelsID, c.change} }

// send runs a command on m after a random delay, sometimes twice. It calls done once the result is
// persisted.
func (c *simSentinels) send(m *simNode, do func() error, done func()) {
	for range 1 + c.w.rand.IntN(5)/4 {
		d := c.w.ms(1, 5)
		if c.w.rand.IntN(10) == 0 {
			d = c.w.ms(1, 10000)
		}
		c.w.after(d, func() {
			if m.State == nil || c.w.now.Before(m.stalled) {
				return
			}
			m.now = c.w.now
			if err := do(); err != nil {
				if !errors.Is(err, ErrNotYet) && err != errStaleCommand {
					m.log("rejects a command: " + err.Error())
				}
				return
			}
			m.runActions()
			if done != nil {
				c.await(m, m.incarnation, done)
			}
		})
	}
}

// await calls done once m has saved nodes.conf, unless m crashes or the save fails.
func (c *simSentinels) await(m *simNode, incarnation int, done func()) {
	c.w.after(time.Millisecond, func() {
		switch {
		case m.State == nil || m.incarnation != incarnation || m.persist.failed:
		case m.Saving():
			c.await(m, incarnation, done)
		default:
			done()
		}
	})
}

// supervises reports whether m has accepted the sentinels' latest request to control its failovers.
func (c *simSentinels) supervises(m *simNode) bool {
	return m.State != nil && m.authority.supervisor == simSentinelsID && m.authority.change == c.change
}

func (c *simSentinels) tick() {
	for _, m := range c.w.nodes {
		if m.State == nil || c.w.now.Before(m.stalled) {
			continue
		}
		switch o := c.order(); c.phase {
		case collecting:
			if c.slotViews[m] == nil && m.self.IsMaster() {
				c.send(m, func() error { return m.Obey(o) }, func() { c.recordSlotView(m, o) })
			}
		case decided:
			c.sendRole(m)
		case ending:
			if !c.free[m] {
				last := c.last(m)
				c.send(m, func() error { return m.Free(o, last) }, func() {
					if o == c.order() {
						c.free[m] = true
					}
				})
			}
		}
	}
	switch c.phase {
	case collecting:
		c.decide()
	case decided:
		c.failOver()
		c.checkFencing()
	}
}

// recordSlotView stores the slot map of a master that has accepted supervision.
func (c *simSentinels) recordSlotView(m *simNode, o Order) {
	if c.phase != collecting || o != c.order() || !c.supervises(m) {
		return
	}
	claims := make([]simClaim, Slots)
	for slot := range claims {
		if owner := m.Owner(slot); owner != nil {
			claims[slot] = simClaim{owner.ID, owner.ConfigEpoch}
		}
	}
	c.slotViews[m] = claims
}

// decide commits the slot map once the newest known owner of every slot has accepted supervision.
func (c *simSentinels) decide() {
	newest := make([]simClaim, Slots)
	for _, claims := range c.slotViews {
		for slot, claim := range claims {
			if claim.epoch > newest[slot].epoch {
				newest[slot] = claim
			}
		}
	}
	slots := map[*simNode][]int{}
	for slot, claim := range newest {
		i := slices.IndexFunc(c.w.nodes, func(m *simNode) bool { return m.id == claim.owner })
		if i < 0 || c.slotViews[c.w.nodes[i]] == nil {
			return
		}
		slots[c.w.nodes[i]] = append(slots[c.w.nodes[i]], slot)
	}
	c.phase = decided
	for _, m := range c.w.nodes {
		if slots[m] != nil {
			c.shards = append(c.shards, &simShard{master: m, epoch: c.nextEpoch(), slots: slots[m], since: c.w.now})
			c.logf("m%d is assigned %d slots, epoch %d", m.n, len(slots[m]), c.shards[len(c.shards)-1].epoch)
		}
	}
}

func (c *simSentinels) nextEpoch() uint64 {
	c.assignments++
	return c.change*epochsPerChange + c.assignments*epochsPerAssignment
}

// sendRole sends m its assignment as a master or a replica.
func (c *simSentinels) sendRole(m *simNode) {
	o := c.order()
	for _, s := range c.shards {
		epoch, slots, assigned := s.epoch, s.slots, s.master
		if assigned == m {
			asked, _ := m.Question()
			c.send(m, func() error { return m.LeadBy(o, epoch, asked, slots) }, nil)
			return
		}
	}
	for _, s := range c.shards {
		epoch, assigned := s.epoch, s.master
		promoted := assigned.State != nil && assigned.self.IsMaster() && assigned.persist.saved.epoch >= epoch // promote the master before repointing replicas
		orphan := m.VotesDecide() && !s.downSince.IsZero() && m.self.Master != nil && m.self.Master.ID == assigned.id
		if master := m.self.shardMaster(); orphan || promoted && (master == m.Owner(s.slots[0]) || master.ID == assigned.id) {
			c.send(m, func() error { return m.FollowBy(o, epoch, assigned.id) }, nil)
		}
	}
}

// failOver replaces masters that have been unresponsive for one second.
func (c *simSentinels) failOver() {
	for _, s := range c.shards {
		if s.master.State != nil && !c.w.now.Before(s.master.stalled) && c.supervises(s.master) {
			s.downSince = time.Time{}
			continue
		}
		if s.downSince.IsZero() {
			s.downSince = c.w.now
		}
		if c.w.now.Sub(s.downSince) < time.Second {
			continue
		}
		for _, m := range c.w.nodes {
			if m != s.master && c.supervises(m) && !c.w.now.Before(m.stalled) && m.self.Master != nil && m.self.Master.ID == s.master.id {
				s.master, s.epoch, s.since, s.downSince = m, c.nextEpoch(), c.w.now, time.Time{}
				c.logf("m%d is promoted, epoch %d", m.n, s.epoch)
				break
			}
		}
	}
}

// checkFencing fails the test if a replaced master still serves slots after its lease has expired.
func (c *simSentinels) checkFencing() {
	for _, m := range c.w.nodes {
		if m.State == nil || c.w.now.Before(m.stalled) {
			continue
		}
		wrong := slices.ContainsFunc(c.shards, func(s *simShard) bool {
			return m != s.master && m.Route(s.slots[0])&Serve != 0 && c.w.now.Sub(s.since) > m.leaseDuration()+time.Second
		})
		if c.violations[m]++; !wrong {
			c.violations[m] = 0
		}
		if c.violations[m] > 3 { // allow a stalled node time to notice that its lease expired
			c.w.failf("m%d serves slots that the sentinels assigned to another master", m.n)
		}
	}
}

// last returns the final epoch and slots that the sentinels assign to m when they give up control of
// failovers.
func (c *simSentinels) last(m *simNode) Last {
	last := Last{Decided: len(c.shards) > 0}
	for _, s := range c.shards {
		if s.master == m {
			last.Epoch, last.Slots = s.epoch, s.slots
		}
	}
	return last
}

// convergenceProblem describes why the start or end of supervision is incomplete, or returns "".
func (c *simSentinels) convergenceProblem() string {
	for _, m := range c.w.nodes {
		switch {
		case c.phase == collecting:
			return "the slot map is not committed"
		case c.phase == decided && !c.supervises(m), c.phase == ending && !c.free[m]:
			return fmt.Sprintf("m%d has not converged: supervisor %q, change %d", m.n, m.authority.supervisor, m.authority.change)
		}
	}
	return c.w.disagreement()
}
