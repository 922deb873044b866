package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A council is the sentinels of a world, as far as nodes see them: what their log says, and orders
// that come late, twice, or in another order than they were given.
type council struct {
	w      *world
	change uint64
	phase  phase
	given  uint64 // epochs in this change
	heard  map[*machine][]worldClaim
	shards []*councilShard
	free   map[*machine]bool // in this end of a change
	wrong  map[*machine]int  // for how many looks it has answered for what is another's
}

type phase int

const (
	idle    phase = iota
	begun         // masters are asked to promise
	decided       // the map is in the log
	ending        // nodes are told that they are free
)

// worldClaim is who owns a slot, as a node knew it when it promised.
type worldClaim struct {
	owner string
	epoch uint64
}

type councilShard struct {
	leader  *machine
	epoch   uint64
	slots   []int
	since   time.Time // when this leader was chosen
	missing time.Time // since when it says nothing; zero: it does
}

const councilID = "c0ffee"

func newCouncil(w *world) *council {
	c := &council{w: w, wrong: map[*machine]int{}}
	var each func()
	each = func() { c.work(); w.after(100*time.Millisecond, each) }
	each()
	return c
}

func (c *council) note(format string, args ...any) {
	c.w.log = append(c.w.log, fmt.Sprintf("%7.3f log %s", c.w.now.Sub(start).Seconds(), fmt.Sprintf(format, args...)))
}

// takeOver begins a change to the log.
func (c *council) takeOver() {
	for _, m := range c.w.machines {
		if m.State != nil {
			c.change = max(c.change, m.authority.change, m.highestEpoch()/changeEpochs)
		}
	}
	c.change = c.change + 1 + c.change%2
	c.phase, c.given, c.heard, c.shards = begun, 0, map[*machine][]worldClaim{}, nil
	c.note("begins change %d", c.change)
}

// giveBack ends it.
func (c *council) giveBack() {
	c.change++
	c.phase, c.free = ending, map[*machine]bool{}
	c.note("ends, change %d", c.change)
}

func (c *council) order() Order { return Order{councilID, c.change} }

// tell has an order carried out, now or later, perhaps twice. done hears of it when it is on disk.
func (c *council) tell(m *machine, do func() error, done func()) {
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
				if !errors.Is(err, ErrNotYet) && err != errOldOrder {
					m.note("refuses an order: " + err.Error())
				}
				return
			}
			m.act()
			if done != nil {
				c.await(m, m.life, done)
			}
		})
	}
}

// await calls done when what m knows is on its disk.
func (c *council) await(m *machine, life int, done func()) {
	c.w.after(time.Millisecond, func() {
		switch {
		case m.State == nil || m.life != life || m.saving.failed:
		case m.Saving():
			c.await(m, life, done)
		default:
			done()
		}
	})
}

// obeys reports whether a machine has promised, in this change.
func (c *council) obeys(m *machine) bool {
	return m.State != nil && m.authority.log == councilID && m.authority.change == c.change
}

func (c *council) work() {
	for _, m := range c.w.machines {
		if m.State == nil || c.w.now.Before(m.stalled) {
			continue
		}
		switch o := c.order(); c.phase {
		case begun:
			if c.heard[m] == nil && m.self.IsMaster() {
				c.tell(m, func() error { return m.Obey(o) }, func() { c.promised(m, o) })
			}
		case decided:
			c.correct(m)
		case ending:
			if !c.free[m] {
				last := c.last(m)
				c.tell(m, func() error { return m.Free(o, last) }, func() {
					if o == c.order() {
						c.free[m] = true
					}
				})
			}
		}
	}
	switch c.phase {
	case begun:
		c.decide()
	case decided:
		c.failOver()
		c.check()
	}
}

// promised notes what a master says of the slots.
func (c *council) promised(m *machine, o Order) {
	if c.phase != begun || o != c.order() || !c.obeys(m) {
		return
	}
	claims := make([]worldClaim, Slots)
	for slot := range claims {
		if owner := m.Owner(slot); owner != nil {
			claims[slot] = worldClaim{owner.ID, owner.ConfigEpoch}
		}
	}
	c.heard[m] = claims
}

// decide puts the map into the log when each owner that anybody names has promised.
func (c *council) decide() {
	newest := make([]worldClaim, Slots)
	for _, claims := range c.heard {
		for slot, claim := range claims {
			if claim.epoch > newest[slot].epoch {
				newest[slot] = claim
			}
		}
	}
	slots := map[*machine][]int{}
	for slot, claim := range newest {
		i := slices.IndexFunc(c.w.machines, func(m *machine) bool { return m.id == claim.owner })
		if i < 0 || c.heard[c.w.machines[i]] == nil {
			return
		}
		slots[c.w.machines[i]] = append(slots[c.w.machines[i]], slot)
	}
	c.phase = decided
	for _, m := range c.w.machines {
		if slots[m] != nil {
			c.shards = append(c.shards, &councilShard{leader: m, epoch: c.nextEpoch(), slots: slots[m], since: c.w.now})
			c.note("m%d leads %d slots, epoch %d", m.n, len(slots[m]), c.shards[len(c.shards)-1].epoch)
		}
	}
}

func (c *council) nextEpoch() uint64 {
	c.given++
	return c.change*changeEpochs + c.given*givenEpochs
}

// correct tells a machine its role.
func (c *council) correct(m *machine) {
	o := c.order()
	for _, s := range c.shards {
		epoch, slots, leader := s.epoch, s.slots, s.leader
		if leader == m {
			asked, _ := m.Question()
			c.tell(m, func() error { return m.LeadBy(o, epoch, asked, slots) }, nil)
			return
		}
	}
	for _, s := range c.shards {
		epoch, leader := s.epoch, s.leader
		told := leader.State != nil && leader.self.IsMaster() && leader.saving.shown.epoch >= epoch // the leader first
		orphan := m.VotesDecide() && !s.missing.IsZero() && m.self.Master != nil && m.self.Master.ID == leader.id
		if master := m.self.leader(); orphan || told && (master == m.Owner(s.slots[0]) || master.ID == leader.id) {
			c.tell(m, func() error { return m.FollowBy(o, epoch, leader.id) }, nil)
		}
	}
}

// failOver replaces leaders that have said nothing for a second.
func (c *council) failOver() {
	for _, s := range c.shards {
		if s.leader.State != nil && !c.w.now.Before(s.leader.stalled) && c.obeys(s.leader) {
			s.missing = time.Time{}
			continue
		}
		if s.missing.IsZero() {
			s.missing = c.w.now
		}
		if c.w.now.Sub(s.missing) < time.Second {
			continue
		}
		for _, m := range c.w.machines {
			if m != s.leader && c.obeys(m) && !c.w.now.Before(m.stalled) && m.self.Master != nil && m.self.Master.ID == s.leader.id {
				s.leader, s.epoch, s.since, s.missing = m, c.nextEpoch(), c.w.now, time.Time{}
				c.note("m%d is chosen, epoch %d", m.n, s.epoch)
				break
			}
		}
	}
}

// check finds a machine that goes on to answer for slots that the log has given to another one long ago.
func (c *council) check() {
	for _, m := range c.w.machines {
		if m.State == nil || c.w.now.Before(m.stalled) {
			continue
		}
		wrong := slices.ContainsFunc(c.shards, func(s *councilShard) bool {
			return m != s.leader && m.Route(s.slots[0])&Serve != 0 && c.w.now.Sub(s.since) > m.trust()+time.Second
		})
		if c.wrong[m]++; !wrong {
			c.wrong[m] = 0
		}
		if c.wrong[m] > 3 { // after a stall it has to look at the time first
			c.w.failf("m%d answers for slots that another one leads by the log", m.n)
		}
	}
}

// last is what the log says of a machine at the end.
func (c *council) last(m *machine) Last {
	last := Last{Decided: len(c.shards) > 0}
	for _, s := range c.shards {
		if s.leader == m {
			last.Epoch, last.Slots = s.epoch, s.slots
		}
	}
	return last
}

// settled says why not all machines obey the log, or are free of it; empty: they are.
func (c *council) settled() string {
	for _, m := range c.w.machines {
		switch {
		case c.phase == begun:
			return "the map is not decided"
		case c.phase == decided && !c.obeys(m), c.phase == ending && !c.free[m]:
			return fmt.Sprintf("m%d is not there yet: %q %d", m.n, m.authority.log, m.authority.change)
		}
	}
	return c.w.disagreement()
}
