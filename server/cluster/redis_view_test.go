package cluster

import (
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// redisView models the slot map that a Redis node would derive from the packets that a simNode
// receives. It tracks only slots with keys. The last packet read wins, subject only to the epoch check.
type redisView struct {
	slots    []int
	owner    map[int]string // node ID by slot
	epoch    map[string]uint64
	isMaster map[string]bool
}

// watchAsRedis attaches a redisView initialized from m's current state. The roles in m's own shard must
// not change afterward.
func (m *simNode) watchAsRedis() {
	v := &redisView{slots: m.w.slots, owner: map[int]string{}, epoch: map[string]uint64{}, isMaster: map[string]bool{}}
	for _, n := range m.nodes {
		v.epoch[n.ID], v.isMaster[n.ID] = n.ConfigEpoch, n.IsMaster()
	}
	for _, slot := range m.w.slots {
		v.owner[slot] = m.Owner(slot).ID
	}
	m.redis = v
}

// readAsRedis feeds all queued packets to the redisView, as Redis drains a link before serving clients,
// and checks that every slot has an owner.
func (c *conn) readAsRedis() {
	v := c.m.redis
	for _, p := range c.queue[c.ahead:] {
		v.received(p)
	}
	if none := v.unassigned(); len(none) > 0 {
		c.m.w.failf("a Redis node in place of m%d would see slots %v as unassigned", c.m.n, none)
	}
	c.ahead = len(c.queue) - 1 // the caller dequeues the first packet next
}

func (v *redisView) received(p *wire.Packet) {
	v.epoch[p.Sender] = max(v.epoch[p.Sender], p.ConfigEpoch)
	switch p.Type {
	case wire.Ping, wire.Pong:
		if p.Master == "" {
			v.claimed(p.Sender, p.ConfigEpoch, &p.Slots)
			return
		}
		if v.isMaster[p.Sender] {
			v.isMaster[p.Sender] = false
			maps.DeleteFunc(v.owner, func(_ int, id string) bool { return id == p.Sender })
		}
	case wire.Update:
		if c := p.Claim; v.epoch[c.Owner] < c.ConfigEpoch {
			v.epoch[c.Owner] = c.ConfigEpoch
			v.claimed(c.Owner, c.ConfigEpoch, &c.Slots)
		}
	}
}

func (v *redisView) claimed(by string, epoch uint64, slots *wire.Slots) {
	v.isMaster[by] = true
	for _, slot := range v.slots {
		if id, owned := v.owner[slot]; slots.Has(slot) && (!owned || v.epoch[id] < epoch) {
			v.owner[slot] = by
		}
	}
}

// unassigned returns the tracked slots that have no owner.
func (v *redisView) unassigned() (slots []int) {
	return slices.DeleteFunc(slices.Clone(v.slots), func(slot int) bool { return v.owner[slot] != "" })
}
