// Package proxyreg is a sentinel's registry of proxies: those that send heartbeats, those that have vanished, and
// the ports that cannot be reached. It does no I/O.
//
// Proxies send heartbeats to every sentinel, so registrations are neither replicated nor persisted.
package proxyreg

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

const (
	MaxProxies        = 1024 // per master
	TTL               = 3 * time.Second
	maxHeartbeatBytes = 32 << 10
	// silentAfter is longer than the time between the heartbeats of any version.
	silentAfter = 1500 * time.Millisecond
	// maxPartitionedProxies keeps a report to the peers within its size limit.
	maxPartitionedProxies = 16
	// A vanished proxy is shown after GoneAfter, which allows it to reconnect, and until goneFor.
	GoneAfter, goneFor = 5 * time.Second, 15 * time.Minute
	maxGoneProxies     = 16
)

var (
	errBadHeartbeat   = resp.NewError("ERR Invalid proxy heartbeat")
	errTooManyProxies = resp.NewError("ERR Too many proxies are registered for this master")
)

// Peer describes another sentinel.
type Peer struct {
	Addr              string
	Known, Responsive bool
}

// Config holds what a Registry asks of its sentinel.
type Config struct {
	Connected func(session int64) bool // whether the client with this ID is still connected
	Monitored func(master string) bool
	Peer      func(id string) Peer
	Wall      func(time.Time) time.Time
}

// Registry holds the proxies of all masters. It is not safe for concurrent use.
type Registry struct {
	cfg    Config
	groups map[string]*Group // by master name
}

// New returns an empty registry.
func New(cfg Config) *Registry { return &Registry{cfg: cfg, groups: map[string]*Group{}} }

// Masters returns the sorted names of the masters for which a proxy has registered.
func (reg *Registry) Masters() []string { return slices.Sorted(maps.Keys(reg.groups)) }

// Group returns the group of a master, or nil if no proxy has registered for it.
func (reg *Registry) Group(name string) *Group { return reg.groups[name] }

// Group holds the proxies of one master.
type Group struct {
	members map[string]*Registration // by proxy ID
	gone    []*Registration          // vanished or stopped, oldest first
	created time.Time
	ports   map[string]*proxyPort // of the peers' proxies, by sentinel ID
	Order   proxymsg.DrainOrder   // set by a drain, and sent in reply to each heartbeat
	changed chan struct{}         // closed by Notify; nil unless a drain waits
}

// Size returns the number of proxies, including those that have ended since the last call of [Registry.Live].
func (g *Group) Size() int { return len(g.members) }

// NextChange returns a channel that the next call of Notify closes. g may be nil.
func (g *Group) NextChange() <-chan struct{} {
	if g == nil {
		return nil
	}
	if g.changed == nil {
		g.changed = make(chan struct{})
	}
	return g.changed
}

// Notify wakes the drains that wait for a heartbeat or a commit. g may be nil.
func (g *Group) Notify() {
	if g != nil && g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

// Registration is the last heartbeat of a proxy.
type Registration struct {
	proxymsg.Heartbeat
	at       time.Time
	Session  int64 // CLIENT ID of the heartbeat's connection
	Embedded bool  // the heartbeat came from this process

	name        string // in the roster, now or formerly
	lastClients int    // before it began to shut down
	// addedAt is when the proxy started at a new address. It is zero once the proxy has replaced another.
	addedAt time.Time
}

// IsSilent reports whether the next heartbeat is overdue.
func (r *Registration) IsSilent() bool { return time.Since(r.at) > silentAfter }

func (r *Registration) sharesAddress(other *Registration) bool {
	return r.Host == other.Host && r.Port == other.Port
}

// Register records a heartbeat, and returns the master's drain order. Its error is a reply for the proxy.
func (reg *Registry) Register(name string, r *Registration) (proxymsg.DrainOrder, error) {
	r.at = time.Now()
	g := reg.ensureGroup(name)
	if old := g.members[r.ID]; old != nil {
		r.name, r.lastClients, r.addedAt = old.name, old.lastClients, old.addedAt
	} else if g.isAddition(r) {
		r.addedAt = r.at
	}
	if !r.Leaving {
		r.lastClients = r.Clients
	}
	if g.members[r.ID] == nil && len(reg.Live(name)) >= MaxProxies {
		return proxymsg.DrainOrder{}, errTooManyProxies
	}
	if !g.Order.Active {
		r.Blocked = nil
	}
	// An embedded proxy also reaches this sentinel over the network, because the peers list it.
	if old := g.members[r.ID]; r.Embedded || old == nil || !old.Embedded {
		g.members[r.ID] = r
	}
	g.gone = slices.DeleteFunc(g.gone, r.sharesAddress)
	g.Notify()
	return g.Order, nil
}

func (reg *Registry) ensureGroup(name string) *Group {
	if reg.groups[name] == nil {
		maps.DeleteFunc(reg.groups, func(name string, _ *Group) bool { return !reg.cfg.Monitored(name) })
		reg.groups[name] = &Group{members: map[string]*Registration{}, ports: map[string]*proxyPort{}, created: time.Now()}
	}
	return reg.groups[name]
}

// Live returns a master's proxies, after dropping those that have disconnected or expired.
func (reg *Registry) Live(name string) map[string]*Registration {
	g, now := reg.groups[name], time.Now()
	if g == nil {
		return nil
	}
	maps.DeleteFunc(g.members, func(_ string, r *Registration) bool {
		ended := !reg.cfg.Connected(r.Session) || now.Sub(r.at) > TTL
		if ended {
			g.noteEnded(r)
		}
		return ended
	})
	return g.members
}

// List describes a master's proxies, sorted by address.
func (reg *Registry) List(name string) (list []topology.Proxy) {
	for _, r := range reg.Live(name) {
		list = append(list, reg.describe(r))
	}
	slices.SortFunc(list, func(a, b topology.Proxy) int { return cmp.Or(cmp.Compare(a.Addr, b.Addr), cmp.Compare(a.ID, b.ID)) })
	return list
}

// Partitioned returns some of the proxies that cannot reach the master directly.
func (reg *Registry) Partitioned(name string) []topology.Proxy {
	if reg.groups[name] == nil {
		return nil
	}
	list := slices.DeleteFunc(reg.List(name), func(p topology.Proxy) bool { return p.LinkFault.Cause == "" })
	return list[:min(len(list), maxPartitionedProxies)]
}

// Gone returns the proxies that have vanished, and have no successor at their address.
func (reg *Registry) Gone(name string) (list []topology.Proxy) {
	g := reg.groups[name]
	if g == nil {
		return nil
	}
	reg.Live(name)
	for _, r := range g.gone {
		p := reg.describe(r)
		if sentinelRemoved := r.Sentinel != p.Sentinel; !sentinelRemoved && !r.Leaving && time.Since(r.at) >= GoneAfter && time.Since(r.at) <= goneFor {
			p.LastSeen = reg.cfg.Wall(r.at).Round(0)
			list = append(list, p)
		}
	}
	return list
}

// noteEnded is called with a registration that has expired. Older proxies cannot say that they are leaving.
func (g *Group) noteEnded(r *Registration) {
	if r.Probe != nil && (!r.Leaving || r.Sentinel == "") {
		// The roster bounds those that have a name.
		if i := slices.IndexFunc(g.gone, func(old *Registration) bool { return old.name == "" }); i >= 0 && len(g.gone) >= maxGoneProxies {
			g.gone = slices.Delete(g.gone, i, i+1)
		}
		g.gone = append(g.gone, r)
	}
}

func (reg *Registry) describe(r *Registration) topology.Proxy {
	p := topology.Proxy{ID: r.ID, Addr: net.JoinHostPort(r.Host, strconv.Itoa(r.Port)), ReadPort: r.ReadPort,
		Version: r.Version, Master: r.Master, Clients: r.Clients, Waiting: r.Waiting, Local: r.Local, Embedded: r.Embedded,
		LinkFault: topology.LinkFault(r.LinkFault), BundleSerial: r.BundleSerial, Name: r.name, Markers: r.Markers, MarkerFault: r.MarkerFault}
	peer := reg.cfg.Peer(r.Sentinel)
	if r.Embedded || peer.Known {
		p.Sentinel = r.Sentinel
	}
	if host, _, _ := net.SplitHostPort(peer.Addr); peer.Known && host != "" && net.ParseIP(host) == nil {
		p.Name = net.JoinHostPort(host, strconv.Itoa(r.Port))
	}
	if r.Probe != nil {
		p.Probe = topology.Probe(*r.Probe)
	}
	return p
}

// ParseHeartbeat decodes and validates a heartbeat. Its error is a reply for the proxy.
func ParseHeartbeat(text []byte) (h proxymsg.Heartbeat, err error) {
	invalid := func(s string) bool { return len(s) > proxymsg.MaxText || resp.Printable(s) != s }
	switch {
	case len(text) > maxHeartbeatBytes || json.Unmarshal(text, &h) != nil,
		!parse.IsWord(h.ID) || slices.ContainsFunc([]string{h.ID, h.Host, h.Hostname, h.Version, h.Master, h.Drain}, invalid),
		slices.ContainsFunc([]string{h.LinkFault.Cause, h.LinkFault.Relay, h.LinkFault.RelayFault, h.Markers, h.MarkerFault}, invalid),
		min(h.Port, h.ReadPort, h.Clients, h.Waiting) < 0 || max(h.Port, h.ReadPort) > math.MaxUint16,
		invalid(h.Sentinel) || h.Probe != nil && (invalid(h.Probe.Result) || invalid(h.Probe.Detail)),
		len(h.Blocked) > proxymsg.MaxBlocked:
		return h, errBadHeartbeat
	}
	return h, nil
}
