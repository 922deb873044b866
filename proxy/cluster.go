package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/proxy/internal/facade"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// maxShardPorts is the sentinels' limit of shards.
const maxShardPorts = 1000

// PortRange is an inclusive range of ports.
type PortRange struct{ First, Last int }

// ParsePortRange parses FIRST-LAST.
func ParsePortRange(text string) (PortRange, error) {
	from, to, _ := strings.Cut(text, "-")
	first, err1 := strconv.ParseUint(from, 10, 16)
	last, err2 := strconv.ParseUint(to, 10, 16)
	if err1 != nil || err2 != nil || first == 0 || last < first || last-first >= maxShardPorts {
		return PortRange{}, fmt.Errorf("must be a range of at most %d ports, such as 6401-6500", maxShardPorts)
	}
	return PortRange{int(first), int(last)}, nil
}

// Contains reports whether a port is in the range. 0 never is.
func (r PortRange) Contains(port int) bool { return port != 0 && r.First <= port && port <= r.Last }

func (r PortRange) len() int { return r.Last - r.First + 1 }

// cluster gives each shard of a Redis Cluster an endpoint, which it keeps when the shard is removed. The endpoints'
// routers drive it. It is safe for concurrent use.
type cluster struct {
	opts Options
	ctx  context.Context // of the endpoints
	fail func(error)

	presented atomic.Pointer[facade.Cluster]
	seeds     atomic.Pointer[[]string] // the configured sentinels
	scripts   session.ScriptPool

	mu       sync.Mutex
	byNumber map[int]*endpoint
	failed   map[int]listenFailure
	shards   shardTracker
	frozen   bool // it is shutting down, and opens no more ports
}

// openCluster opens the entry port, and the shards' ports that the previous process had. Unless the cluster is
// started, only the entry must be discarded after an error.
func openCluster(ctx context.Context, o Options, refuse, fail func(error)) (*cluster, *endpoint, error) {
	o.Threads = cmp.Or(o.Threads, 1) // the shards spread the load
	c := &cluster{opts: o, ctx: ctx, fail: fail, byNumber: map[int]*endpoint{}, failed: map[int]listenFailure{}}
	c.seeds.Store(&o.Sentinels)
	if reload := o.ReloadSentinels; reload != nil {
		o.ReloadSentinels = func() []string {
			if next := reload(); len(next) > 0 {
				c.seeds.Store(&next)
			}
			return *c.seeds.Load()
		}
	}
	c.present()
	entry := newEndpoint(o)
	err := entry.open(ctx, refuse)
	c.add(facade.Entry, entry)
	for n := 1; err == nil && o.Store != nil && n <= o.ShardPorts.len(); n++ {
		if slices.ContainsFunc(o.Bind, func(host string) bool {
			return o.Store.Has(fmt.Sprintf("%s:%d", strings.TrimPrefix(host, "-"), c.presented.Load().Port(n)))
		}) {
			c.openShard(n)
		}
	}
	return c, entry, err
}

// openShard returns the new endpoint of a shard. It returns nil if the shard has one, or cannot get one now.
func (c *cluster) openShard(number int) *endpoint {
	if c.byNumber[number] != nil || c.frozen || c.failed[number].recent() {
		return nil
	}
	o := c.opts
	o.Master, o.Port, o.UnixSocket = slot.ShardName(o.Master, number), c.presented.Load().Port(number), ""
	o.Sentinels, o.ReloadSentinels = *c.seeds.Load(), func() []string { return *c.seeds.Load() }
	o.Log = o.Log.With().Int("shard", number).Logger()
	err := errors.New("--shard-ports has no port for it")
	if o.ShardPorts.Contains(o.Port) {
		x := newEndpoint(o)
		if err = x.open(c.ctx, func(error) {}); err == nil {
			c.add(number, x)
			return x
		}
		x.discard()
	}
	c.failed[number] = listenFailure{err, time.Now()}
	o.Log.Error().Err(err).Str("master", o.Master).Msg("Cannot serve a shard; retrying")
	return nil
}

func (c *cluster) add(number int, x *endpoint) {
	c.byNumber[number], x.router.shard = x, &shardRouter{cluster: c, number: number}
	for _, l := range loopsOf(x.ports) {
		l.shared.ShareScripts(&c.scripts)
	}
}

// startShard starts an endpoint whose sessions are on the given shard.
func (c *cluster) startShard(x *endpoint, upstream int, previous *savedEndpoint, sentinels []string) {
	d := x.router
	d.follow(upstream, sentinels)
	for _, l := range loopsOf(x.ports) {
		l.shared.Shard = &session.Shard{Number: d.shard.number, Upstream: upstream, Cluster: c.presented.Load, Refresh: d.requestPoll}
	}
	x.start(c.ctx, previous, c.fail)
}

func (c *cluster) start(previous *inheritance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for number, x := range c.byNumber {
		saved, upstream := previous.claim(x), max(number, 1)
		if saved != nil {
			if upstream = saved.Upstream; saved.Map != nil && x.sameDeployment(&saved.State) {
				c.shards.current = saved.Map
				c.present()
			}
		}
		c.startShard(x, upstream, saved, nil)
	}
}

// freeze fixes the list of endpoints. c may be nil.
func (c *cluster) freeze() {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.frozen = true
	}
}

func (c *cluster) endpoints() (list []*endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(c.byNumber)) {
		list = append(list, c.byNumber[number])
	}
	return list
}

// slotMap returns nil until a sentinel has reported one.
func (c *cluster) slotMap() *slot.Map {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shards.current
}

// failure returns why a shard has no port, or nil. c may be nil.
func (c *cluster) failure() error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards.all() {
		if err := c.failed[s.Number].err; err != nil && c.byNumber[s.Number] == nil {
			return fmt.Errorf("%s: %w", slot.ShardName(c.opts.Master, s.Number), err)
		}
	}
	return nil
}

// observe applies what a router knows, and returns the shard that it should follow. It opens a new shard's port
// before any reply can name it.
func (c *cluster) observe(d *router) (upstream int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := c.shards.observe(time.Now(), d.shard.upstream, d.topology.shardReport())
	for _, s := range c.shards.all() {
		if x := c.openShard(s.Number); x != nil {
			c.startShard(x, s.Number, nil, d.topology.tracker.Sentinels())
			changed = true
		}
	}
	if changed {
		c.present()
		for _, x := range c.byNumber {
			x.router.requestPoll()
		}
	}
	return c.shards.upstream(time.Now(), d.shard.number, d.shard.upstream)
}

func (c *cluster) present() {
	o := &c.opts
	named := slices.DeleteFunc(slices.Clone(c.shards.all()), func(s slot.Shard) bool { return len(s.Slots) == 0 || c.byNumber[s.Number] == nil })
	c.presented.Store(&facade.Cluster{Name: o.Master, EntryPort: o.Port, FirstPort: o.ShardPorts.First, TLS: o.TLSHandshake != nil, Map: slot.Map{Shards: named}})
}

// announcedHost returns the host of the shards' ports for a client that has connected to the address local.
func (o *Options) announcedHost(local string) string {
	const loopback = "127.0.0.1"
	addr, err := netip.ParseAddrPort(local)
	switch {
	case o.AnnounceHost != "" || o.ShardPorts == PortRange{}:
		return o.AnnounceHost
	case err != nil: // the Unix socket
		return cmp.Or(boundHost(o.Bind), loopback)
	case addr.Addr() == netip.IPv6Loopback() && slices.Contains(o.Bind, loopback):
		return loopback // some libraries cannot parse an IPv6 address in a redirection
	}
	return addr.Addr().Unmap().String()
}
