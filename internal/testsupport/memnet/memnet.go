package memnet

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Network connects hosts. Safe for concurrent use.
type Network struct {
	mu    sync.Mutex // guards everything in the network; never held while waiting
	hosts map[string]*Host
	paths map[[2]*Host]*path
	links []*link       // connections with at least one open end, in creation order
	wake  chan struct{} // closed and replaced to wake blocked dialers
	rand  *rand.Rand

	loss       float64 // see Lose
	retransmit time.Duration
}

// path is one direction between two hosts.
type path struct {
	cut           bool
	delay, jitter time.Duration
	Degradation
}

// Degradation describes a path that works badly. The zero value is a healthy path.
type Degradation struct {
	BytesPerSecond int     // limits each connection
	Loss           float64 // as for [Network.Lose], with Linux's minimum retransmission timeout
	MTU            int     // a larger write is held, with all that follows it, as in an MTU black hole
}

const minRetransmit = 200 * time.Millisecond

// Degrade applies d to both directions between two hosts, until [Network.HealAll].
func (n *Network) Degrade(a, b string, d Degradation) {
	n.change(func() {
		n.path(n.host(a), n.host(b)).Degradation = d
		n.path(n.host(b), n.host(a)).Degradation = d
	})
}

// New returns an empty network. seed makes its jitter deterministic.
func New(seed uint64) *Network {
	return &Network{
		hosts: make(map[string]*Host),
		paths: make(map[[2]*Host]*path),
		wake:  make(chan struct{}),
		rand:  rand.New(rand.NewPCG(seed, 0)),
	}
}

// Host returns the host with the given IP address, creating it on first use.
func (n *Network) Host(ip string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.host(ip)
	if !h.exists {
		h.exists = true
		n.wakeDialers()
	}
	return h
}

// Cut partitions two hosts in both directions. Dials block until their deadline, and data in flight is
// held until [Network.Heal].
func (n *Network) Cut(a, b string) {
	n.change(func() {
		n.path(n.host(a), n.host(b)).cut = true
		n.path(n.host(b), n.host(a)).cut = true
	})
}

// CutOneWay blocks traffic from one host to another, but not in the reverse direction.
func (n *Network) CutOneWay(from, to string) {
	n.change(func() { n.path(n.host(from), n.host(to)).cut = true })
}

// Heal removes any partition between two hosts. Held data is then delivered.
func (n *Network) Heal(a, b string) {
	n.change(func() {
		n.path(n.host(a), n.host(b)).cut = false
		n.path(n.host(b), n.host(a)).cut = false
	})
}

// Forget simulates a firewall that loses its state: the established connections between two hosts drop
// all packets from now on, while new ones work.
func (n *Network) Forget(a, b string) {
	n.change(func() {
		for _, l := range n.links {
			x, y := l.ends[0].host.ip, l.ends[1].host.ip
			l.forgotten = l.forgotten || x == a && y == b || x == b && y == a
		}
	})
}

// HealAll removes all partitions and degradations.
func (n *Network) HealAll() {
	n.change(func() {
		for _, p := range n.paths {
			p.cut, p.Degradation = false, Degradation{}
		}
	})
}

// Isolate partitions a host from all other existing hosts.
func (n *Network) Isolate(ip string) {
	n.change(func() {
		alone := n.host(ip)
		for _, h := range n.hosts {
			n.path(alone, h).cut = h != alone
			n.path(h, alone).cut = h != alone
		}
	})
}

// Reaches reports whether two hosts can communicate in both directions.
func (n *Network) Reaches(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.reachable(n.host(a), n.host(b)) && n.reachable(n.host(b), n.host(a))
}

// Delay sets the one-way latency between two hosts to delay plus a random amount below jitter. Delivery
// stays in order. The default latency is zero.
func (n *Network) Delay(from, to string, delay, jitter time.Duration) {
	n.change(func() {
		p := n.path(n.host(from), n.host(to))
		p.delay, p.jitter = delay, jitter
	})
}

// Lose drops each packet on every path with the given probability, which must be below 1. The packet is
// retransmitted after a timeout that doubles each time, and delays the data behind it.
func (n *Network) Lose(probability float64, retransmit time.Duration) {
	n.change(func() { n.loss, n.retransmit = probability, retransmit })
}

// change delivers all due segments, runs do with the network locked, and wakes all blocked operations.
func (n *Network) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	for _, l := range n.links {
		l.deliverDue(now)
	}
	do()
	for _, l := range n.links {
		l.notify()
	}
	close(n.wake)
	n.wake = make(chan struct{})
}

// The methods below require mu.

func (n *Network) host(ip string) *Host {
	h := n.hosts[ip]
	if h == nil {
		h = &Host{net: n, ip: ip, listeners: make(map[int]*listener), nextPort: firstEphemeral}
		n.hosts[ip] = h
	}
	return h
}

func (n *Network) path(from, to *Host) *path {
	key := [2]*Host{from, to}
	p := n.paths[key]
	if p == nil {
		p = &path{}
		n.paths[key] = p
	}
	return p
}

// reachable reports whether traffic can flow in the given direction.
func (n *Network) reachable(from, to *Host) bool {
	return from.up() && to.up() && !n.path(from, to).cut
}

// latency returns a one-way latency between two hosts, including random jitter.
func (n *Network) latency(from, to *Host) time.Duration {
	p := n.path(from, to)
	d := p.delay
	if p.jitter > 0 {
		d += time.Duration(n.rand.Int64N(int64(p.jitter)))
	}
	loss, timeout := n.loss, n.retransmit
	if p.Loss > 0 {
		loss, timeout = p.Loss, minRetransmit
	}
	for ; loss > 0 && n.rand.Float64() < loss; timeout *= 2 {
		d += timeout
	}
	return d
}

// removeLink removes l after both of its ends have closed.
func (n *Network) removeLink(l *link) {
	for i, other := range n.links {
		if other == l {
			n.links = append(n.links[:i], n.links[i+1:]...)
			return
		}
	}
}
