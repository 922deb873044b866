// Package relay connects a proxy to a master that only its own host cannot reach. A sentinel then forwards
// the bytes (SENTINEL RELAY).
//
// The [Dialer] sits below TLS, and has one route to the master: direct, or through one sentinel. A dial never
// tries a second route, so a failed master causes the same errors as without this package. A dial that
// fails or is slow only starts a search in the background (search.go). If that finds another route, the
// pending dials start again on it.
package relay

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/proxymsg"
)

const (
	// direct is the route that uses no sentinel. The other routes are the addresses of sentinels.
	direct = ""
	// patience is how long a route may take to connect before others are considered.
	patience = 50 * time.Millisecond
	// formerMasterGrace is how long relayed connections to a former master stay open for their replies.
	formerMasterGrace = 2 * time.Second
)

var errRerouted = errors.New("the route has changed")

// Options configure a [Dialer].
type Options struct {
	Master   string          // name of the replica set
	Direct   client.DialFunc // must not use TLS
	Sentinel client.Options
	Timeout  time.Duration // for a search
	Log      zerolog.Logger
	// Hesitation, if set, returns how long a search waits before it tries the sentinels. At most half of Timeout applies.
	Hesitation func() time.Duration
}

// Dialer connects to data servers. It is safe for concurrent use.
type Dialer struct {
	opts   Options
	master atomic.Pointer[string]
	doubts chan struct{} // holds one pending request for a search; never closed

	mu    sync.Mutex // guards what follows, and the fields of each path; never held during I/O
	path  *path
	dials map[*context.CancelCauseFunc]string // the addresses of the pending dials
}

// path is what the Dialer knows about reaching one master.
type path struct {
	addr      string   // constant; empty until a master is known
	sentinels []string // those that see no fault in the master
	route     string
	status    proxymsg.LinkFault

	relayed     map[*conn]struct{}
	connectedAt time.Time // when route last worked
	failingAt   time.Time // start of the first of consecutive searches that found no route; zero if none
	abandonedAt time.Time // when a route was last replaced because it had failed

	lastBeat time.Time // zero if the master has sent no heartbeat
	beating  bool      // the latest report was a heartbeat
}

func newPath(addr string) *path {
	return &path{addr: addr, relayed: map[*conn]struct{}{}}
}

// New returns a Dialer that dials directly until [Dialer.Run] finds a reason not to.
func New(o Options) *Dialer {
	o.Sentinel.Hurry, o.Sentinel.BufferBytes = true, 512
	d := &Dialer{opts: o, doubts: make(chan struct{}, 1), path: newPath(""), dials: map[*context.CancelCauseFunc]string{}}
	d.SetMaster(o.Master)
	return d
}

// SetMaster replaces [Options.Master].
func (d *Dialer) SetMaster(name string) { d.master.Store(&name) }

func (d *Dialer) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

// Follow sets the master's address, and the sentinels that may relay to it.
func (d *Dialer) Follow(master string, sentinels []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if master != d.path.addr {
		d.path.closeRelayed(formerMasterGrace)
		if d.path.route != direct {
			d.restartDials(d.path.addr)
		}
		d.path = newPath(master)
		d.restartDials(master) // they began as dials to a replica, which start no search
	}
	d.path.sentinels = sentinels
}

// Status describes the fault of the direct route to the master. It is zero if there is none.
func (d *Dialer) Status() proxymsg.LinkFault {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.path.status
}

// Dial implements [client.DialFunc] for TCP. Only connections to the master are ever relayed.
func (d *Dialer) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	for {
		if nc, err := d.dialOnce(ctx, addr); err != errRerouted {
			return nc, err
		}
	}
}

// dialOnce dials on the current route to addr. It returns errRerouted if that changes meanwhile.
func (d *Dialer) dialOnce(ctx context.Context, addr string) (net.Conn, error) {
	attempt, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var p *path
	route := direct
	d.locked(func() {
		if d.dials[&cancel] = addr; addr == d.path.addr {
			p, route = d.path, d.path.route
		}
	})
	if p != nil {
		defer time.AfterFunc(patience, d.doubt).Stop()
	}
	nc, err := d.connect(attempt, route, addr)
	rerouted := false
	d.locked(func() {
		delete(d.dials, &cancel)
		if rerouted = context.Cause(attempt) == errRerouted; !rerouted && err == nil && p != nil {
			d.connected(p, nc)
		}
	})
	switch {
	case rerouted && err == nil:
		nc.Close()
		fallthrough
	case rerouted:
		return nil, errRerouted
	case err != nil && p != nil && ctx.Err() == nil:
		d.doubt()
	}
	return nc, err
}

// connected records a new connection on p. d.mu must be held.
func (d *Dialer) connected(p *path, nc net.Conn) {
	p.connectedAt = time.Now()
	if c, ok := nc.(*conn); ok {
		p.relayed[c] = struct{}{}
		c.forget = func() { d.locked(func() { delete(p.relayed, c) }) }
	}
}

// restartDials makes the pending dials to addr start again. d.mu must be held.
func (d *Dialer) restartDials(addr string) {
	for cancel, to := range d.dials {
		if to == addr {
			(*cancel)(errRerouted)
		}
	}
}

// doubt requests a search.
func (d *Dialer) doubt() {
	select {
	case d.doubts <- struct{}{}:
	default:
	}
}

// setRoute moves the pending dials of p to another route. d.mu must be held.
func (d *Dialer) setRoute(p *path, route string) {
	p.route = route
	d.restartDials(p.addr)
	// Without heartbeats the master may be Redis, where closing would fail the writes in flight.
	if route == direct && !p.lastBeat.IsZero() {
		p.closeRelayed(0)
	}
}

// closeRelayed closes the relayed connections in the background, since TLS may block.
func (p *path) closeRelayed(delay time.Duration) {
	for c := range p.relayed {
		time.AfterFunc(delay, func() { c.Close() })
	}
	clear(p.relayed)
}

// Review records a report on the heartbeats of addr. If they begin or resume after their route has failed, it sets
// [heartbeat.Report.Forgotten], since the other connections on that route are dead too. The listener cannot
// conclude that if a firewall has reset its own connection.
func (d *Dialer) Review(addr string, r heartbeat.Report) heartbeat.Report {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch p := d.path; {
	case p.addr != addr:
	case r.State != heartbeat.Alive:
		p.beating = false
	default:
		if !p.beating && p.abandonedAt.After(p.lastBeat) {
			// That covers all that was silent when the route changed, even if it outlived the heartbeats.
			r.Forgotten = p.abandonedAt.Add(-heartbeat.SilentAfter)
		}
		p.lastBeat, p.beating = r.At, true
	}
	return r
}
