package proxy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/proxy/internal/facade"
)

// The router of a shard's port follows that shard. The entry port and the port of a removed shard *borrow* another
// one, which authenticates their clients and runs the commands without keys.

// mapResetDelay is how long a majority of sentinels must report an older slot map before the proxy concludes that
// the cluster was rebuilt.
const mapResetDelay = 5 * time.Second

// borrowPatience is how long a borrowed shard may fail before another is chosen. It outlasts a failover, which
// resolves the requests in flight.
const borrowPatience = 3 * time.Second

// shardReport is what a router knows about the shard that it follows.
type shardReport struct {
	slots    *slot.Map // the newest of a trusted sentinel; nil if none responds
	majority bool      // a majority of the sentinels responds
	failing  bool
}

func (t *topology) shardReport() (s shardReport) {
	for _, member := range t.tracker.Members() {
		if m := t.reports[member.Sentinel].slots; m != nil && m.NewerThan(s.slots) {
			s.slots = m
		}
	}
	members, known := t.tracker.Count()
	blocked := len(slices.DeleteFunc(t.current(), func(r report) bool { return r.noLoss != "blocked" }))
	s.majority = 2*members > known
	s.failing = !t.masterSilentSince().IsZero() || 2*blocked > known
	return s
}

// shardTracker chooses the slot map, and the shard that each port uses. It does no I/O.
type shardTracker struct {
	current        *slot.Map
	contradictedAt time.Time         // since when only older maps have been reported, or zero
	failingSince   map[int]time.Time // by shard
}

func (t *shardTracker) all() []slot.Shard {
	if t.current == nil {
		return nil
	}
	return t.current.Shards
}

// observe applies a report about a shard, and returns whether the slot map has changed.
func (t *shardTracker) observe(now time.Time, number int, r shardReport) (changed bool) {
	if r.slots == nil {
		return false
	}
	if t.failingSince == nil {
		t.failingSince = map[int]time.Time{}
	}
	if !r.failing {
		delete(t.failingSince, number)
	} else if t.failingSince[number].IsZero() {
		t.failingSince[number] = now
	}
	switch {
	case r.slots.NewerThan(t.current):
	case r.slots.Equal(t.current) || !r.majority:
		t.contradictedAt = time.Time{}
		return false
	case t.contradictedAt.IsZero():
		t.contradictedAt = now
		return false
	case now.Sub(t.contradictedAt) < mapResetDelay:
		return false
	}
	t.current, t.contradictedAt = r.slots, time.Time{}
	return true
}

// upstream returns the shard for the port with that number, which now uses the shard using. An emptied shard keeps
// its own port for as long as it exists, because it has the receipts.
func (t *shardTracker) upstream(now time.Time, number, using int) int {
	if len(t.all()) == 0 {
		return using
	}
	if t.current.Shard(number) != nil {
		return number
	}
	rank := func(s slot.Shard) int {
		since, failing := t.failingSince[s.Number]
		return 4*bit.Of(!failing || now.Sub(since) < borrowPatience) + 2*bit.Of(len(s.Slots) > 0) + bit.Of(s.Number == using)
	}
	return slices.MaxFunc(t.all(), func(a, b slot.Shard) int { return rank(a) - rank(b) }).Number
}

// shardRouter is the part of a router that only a cluster needs.
type shardRouter struct {
	cluster  *cluster
	number   int // of the port
	upstream int // the shard that the router follows
}

func (s *shardRouter) borrows() bool { return s != nil && s.upstream != s.number }

// isEntry reports whether the port is the one that applications are configured with. s may be nil.
func (s *shardRouter) isEntry() bool { return s == nil || s.number == facade.Entry }

// follow makes the router start over with another shard. sentinels are known besides the configured ones.
func (d *router) follow(upstream int, sentinels []string) {
	c := d.shard.cluster
	d.shard.upstream, d.master = upstream, slot.ShardName(c.opts.Master, upstream)
	d.topology, d.problems = newTopology(*c.seeds.Load()), nil
	d.topology.tracker.Learn(time.Now(), sentinels)
	d.relay.SetMaster(d.master)
	d.reopenLinks()
}

// observeShard runs after each report r.
func (d *router) observeShard(r *report) {
	upstream := d.shard.cluster.observe(d)
	if r.otherShard != 0 && d.shard.cluster.slotMap() == nil {
		upstream = r.otherShard
	}
	if upstream != d.shard.upstream {
		d.follow(upstream, d.topology.tracker.Sentinels())
	}
}

// unknownShardError means that a sentinel does not monitor the shard that a router follows.
type unknownShardError struct {
	name  string
	other int // a shard that it does monitor; 0 if none was found
}

func (e unknownShardError) Error() string {
	return fmt.Sprintf("it does not monitor the shard %q; --shard-ports needs a supervised Redis Cluster", e.name)
}

// findShard explains an unknown shard. Any shard can be removed, so a proxy that has no slot map looks for another.
func (l *sentinelLink) findShard(ctx context.Context, c *client.Conn) error {
	cluster, unknown := l.d.shard.cluster, unknownShardError{name: l.master}
	if !l.d.shard.isEntry() || cluster.slotMap() != nil {
		return unknown
	}
	for n := 1; n <= cluster.opts.ShardPorts.len() && unknown.other == 0 && ctx.Err() == nil; n++ {
		if l.monitorsShard(ctx, c, cluster.opts.Master, n) {
			unknown.other = n
		}
	}
	return unknown
}

func (l *sentinelLink) monitorsShard(ctx context.Context, c *client.Conn, cluster string, number int) bool {
	replies, err := pipeline(ctx, c, discovery.Commands(slot.ShardName(cluster, number)))
	if err != nil {
		return false
	}
	r, err := discovery.Parse(l.addr, replies)
	return err == nil && r.Field(slot.MapField) != ""
}

// parseSlotMap returns the map in a reply to SENTINEL MASTER. It seldom changes.
func (l *sentinelLink) parseSlotMap(master resp.Value) (_ *slot.Map, err error) {
	if text := field(master, slot.MapField); l.slots == nil || text != l.slotsText {
		if l.slots, err = slot.ParseMap(text); err != nil {
			return nil, fmt.Errorf("it reports no slots for %s, and may need an upgrade", l.master)
		}
		l.slotsText = text
	}
	return l.slots, nil
}
