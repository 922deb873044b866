package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/rawsock"
)

const (
	// minSpacing and maxSpacing bound the time between handshakes with a peer that has overdue ones.
	minSpacing, maxSpacing = 100 * time.Millisecond, 2 * time.Second
	// offerTime is how long the connection of an overdue handshake waits for a caller. It is short, because
	// callers take a new connection as evidence that the peer is alive.
	offerTime = 20 * time.Millisecond
	// maxIdlePeers is the number of peers from which a Pacer forgets those that it is not dialing.
	maxIdlePeers = 4096
)

// Pacer keeps a slow peer from getting ever more handshakes. A caller that times out and retries would discard
// the work of both sides, and might never connect. Instead its handshake continues as an overdue one, and the
// connection goes to the next caller. While a peer has overdue handshakes, new ones back off exponentially.
//
// Faults other than slowness cause no back-off. A crash ends the overdue handshakes, a partition lets none
// begin, and those that a firewall has forgotten stop counting once a later one succeeds.
//
// The zero value is ready to use, and safe for concurrent use. All its connections to one address must be
// interchangeable.
type Pacer struct {
	running sync.WaitGroup

	mu    sync.Mutex // guards peers and their fields; never held during I/O
	peers map[string]*pacedPeer
}

// pacedPeer is the state of one address.
type pacedPeer struct {
	callers  int
	overdue  map[*pacedHandshake]struct{}
	finished chan net.Conn // passes the connection of an overdue handshake to a caller; never closed
	changed  chan struct{} // closed and replaced when a handshake ends

	dialedAt  time.Time
	succeeded time.Time     // when the latest successful handshake began
	took      time.Duration // how long it took
	speaksTLS bool          // a handshake has succeeded, and later attempts have at worst timed out
	probedAt  time.Time
}

// pacedHandshake is one handshake in progress.
type pacedHandshake struct {
	began time.Time
	abort context.CancelFunc
	done  chan struct{} // closed once conn and err are set
	conn  net.Conn
	err   error
}

// Dialer wraps dial with TLS. config returns the configuration for an address.
func (p *Pacer) Dialer(dial Dial, config func(addr string) *tls.Config) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		peer := p.enter(addr)
		defer p.locked(func() { peer.callers-- })
		if conn, err := p.awaitTurn(ctx, peer); conn != nil || err != nil {
			return conn, err
		}
		nc, err := dial(ctx, network, addr)
		if err != nil {
			p.locked(func() { peer.speaksTLS = peer.speaksTLS && ctx.Err() != nil })
			return nil, err
		}
		detached, abort := context.WithCancel(context.WithoutCancel(ctx))
		h := &pacedHandshake{began: time.Now(), abort: abort, done: make(chan struct{})}
		go func() { // the caller or adopt waits for it
			defer close(h.done)
			defer abort()
			h.conn, h.err = secure(detached, tls.Client(rawsock.Wrap(nc), config(addr)), probeDelayWithin(ctx), func(ctx context.Context) bool {
				return p.mayProbe(peer) && acceptsPlaintext(ctx, dial, network, addr)
			})
		}()
		return p.await(ctx, peer, h)
	}
}

// Close aborts the overdue handshakes, which otherwise end within seconds. No dial may be in progress.
func (p *Pacer) Close() {
	p.locked(func() {
		for _, peer := range p.peers {
			for h := range peer.overdue {
				h.abort()
			}
		}
	})
	p.running.Wait()
}

func (p *Pacer) locked(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

// enter counts a caller.
func (p *Pacer) enter(addr string) *pacedPeer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.peers == nil {
		p.peers = map[string]*pacedPeer{}
	}
	if p.peers[addr] == nil {
		if len(p.peers) >= maxIdlePeers {
			maps.DeleteFunc(p.peers, func(_ string, peer *pacedPeer) bool { return peer.callers+len(peer.overdue) == 0 })
		}
		p.peers[addr] = &pacedPeer{overdue: map[*pacedHandshake]struct{}{}, finished: make(chan net.Conn), changed: make(chan struct{})}
	}
	p.peers[addr].callers++
	return p.peers[addr]
}

// mayProbe limits the probes for plaintext of a peer that is probably just slow.
func (p *Pacer) mayProbe(peer *pacedPeer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer.speaksTLS && min(time.Since(peer.succeeded), time.Since(peer.probedAt)) < handshakeTimeout {
		return false
	}
	peer.probedAt = time.Now()
	return true
}

// spacing returns the time between dials. It starts at twice the duration of the last handshake.
func (peer *pacedPeer) spacing() (d time.Duration) {
	for h := range peer.overdue {
		if !h.began.Before(peer.succeeded) {
			d = min(max(2*d, 2*peer.took, minSpacing), maxSpacing)
		}
	}
	return d
}

// awaitTurn returns neither a connection nor an error once the caller may dial.
func (p *Pacer) awaitTurn(ctx context.Context, peer *pacedPeer) (net.Conn, error) {
	for {
		var wait time.Duration
		var changed <-chan struct{}
		p.locked(func() {
			if wait, changed = time.Until(peer.dialedAt.Add(peer.spacing())), peer.changed; wait <= 0 {
				peer.dialedAt = time.Now()
			}
		})
		if wait <= 0 {
			return nil, nil
		}
		select {
		case conn := <-peer.finished:
			return conn, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// await returns the result of h, or the connection of an overdue handshake that ends first.
func (p *Pacer) await(ctx context.Context, peer *pacedPeer, h *pacedHandshake) (conn net.Conn, err error) {
	select {
	case <-h.done:
		p.record(peer, h)
		return h.conn, h.err
	case conn = <-peer.finished:
	case <-ctx.Done():
		if err = ctx.Err(); errors.Is(err, context.Canceled) {
			h.abort()
		}
	}
	p.locked(func() { peer.overdue[h] = struct{}{} })
	p.running.Go(func() { p.adopt(peer, h) })
	return conn, err
}

// adopt completes a handshake whose caller has left.
func (p *Pacer) adopt(peer *pacedPeer, h *pacedHandshake) {
	defer p.record(peer, h)
	if <-h.done; h.err != nil {
		return
	}
	select {
	case peer.finished <- h.conn:
	case <-time.After(offerTime):
		h.conn.Close()
	}
}

// record notes the end of h.
func (p *Pacer) record(peer *pacedPeer, h *pacedHandshake) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(peer.overdue, h)
	if !h.began.Before(peer.succeeded) && !errors.Is(h.err, context.Canceled) && h.err != errNoResponse {
		if peer.speaksTLS = h.err == nil; h.err == nil {
			peer.succeeded, peer.took = h.began, time.Since(h.began)
		}
	}
	close(peer.changed)
	peer.changed = make(chan struct{})
}
