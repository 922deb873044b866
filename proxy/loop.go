package proxy

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

const (
	readBytes = 64 << 10
	// inboxSize limits the work queued for the event loop. Senders block while it is full.
	inboxSize = 1024
	// sweepInterval is the resolution of timeouts, and the idle time after which buffers are released.
	sweepInterval = 250 * time.Millisecond
	// timerResolution is the resolution of the shorter delays of stalled sessions.
	timerResolution = 10 * time.Millisecond
	// keepAlive is the idle time after which TCP keepalive probes detect a dead peer.
	keepAlive = 15 * time.Second
)

// eventLoop serves some of the clients of a port. Other goroutines may use only the post and call methods,
// and the atomic fields.
type eventLoop struct {
	port *port
	opts *Options
	// a sampled logger, for events that can affect thousands of clients simultaneously
	sampledLog zerolog.Logger
	readOnly   bool
	maxMemory  int // this loop's share of Options.MaxMemory
	poller     *netpoll.Poller
	inbox      chan func()
	done       chan struct{} // closed when the event loop has ended
	posting    sync.RWMutex  // read-locked by post, so that the poller is not closed meanwhile

	started time.Time
	// state common to all sessions; shared.Now is the time since the port started
	shared      *session.Shared
	conns       ordered.Map[*conn, struct{}]
	dirty       []*conn                           // connections to update at the end of this iteration
	timers      ordered.Map[*conn, time.Duration] // when each stalled session needs attention
	timersRanAt time.Duration
	closing     closingSockets
	readBuf     []byte
	peak        bufferPeak
	sweptAt     time.Duration
	symptoms    loopSymptoms
	stall       loopStall
	stop        loopStop
	quiet       quietState

	clients atomic.Int64 // including those in the inbox
	// resubscribedOn is the master on which no subscriber waits for a connection; nil if one does.
	resubscribedOn atomic.Pointer[string]

	route     route
	dialer    dialer
	tunnels   tunnels
	markers   markerSubscriptions
	processes processChecks
	stats     loopStats
}

// loopStats are the counters and gauges of an event loop.
type loopStats struct {
	Clients       int // open client connections
	Waiting       int // clients without a usable upstream connection
	BufferedBytes int
	Tunnels       int
	Streams       int // upstream connections within tunnels
	Unconfirmed   int // clients with a reply that waits for a marker
	Accepted      uint64
	Rejected      uint64 // connections refused at the client limit
	Requests      uint64
	Recovered     uint64 // requests answered from the server's stored replies after a reconnect
	Resumed       uint64 // sessions that continued on a new upstream connection
	Closed        map[session.Reason]uint64
}

func newEventLoop(p *port, shared *session.Shared, maxMemory int) (*eventLoop, error) {
	l := &eventLoop{port: p, opts: p.opts, readOnly: p.readOnly, maxMemory: maxMemory, inbox: make(chan func(), inboxSize),
		done: make(chan struct{}), started: p.started, shared: shared, readBuf: make([]byte, readBytes)}
	l.stats.Closed, l.stop.finished = map[session.Reason]uint64{}, make(chan struct{})
	l.sampledLog = l.opts.Log.Sample(&zerolog.BurstSampler{Burst: 10, Period: 10 * time.Second})
	if l.opts.Listen != nil {
		l.poller = netpoll.NewChannelPoller()
		return l, nil
	}
	var err error
	l.poller, err = netpoll.NewPoller()
	return l, err
}

// post runs do on the event loop. It returns false if the event loop has ended.
func (l *eventLoop) post(do func()) bool {
	l.posting.RLock()
	defer l.posting.RUnlock()
	if l.ended() {
		return false
	}
	select {
	case l.inbox <- do:
		l.poller.Wake()
		return true
	case <-l.done:
		return false
	}
}

// wake starts an iteration of the event loop. Unlike post, it never waits for the loop.
func (l *eventLoop) wake() {
	if l.posting.TryRLock() {
		defer l.posting.RUnlock()
		if !l.ended() {
			l.poller.Wake()
		}
	}
}

// call is like post, but waits for do to return.
func (l *eventLoop) call(do func()) {
	returned := make(chan struct{})
	if l.post(func() { do(); close(returned) }) {
		<-returned
	}
}

func (l *eventLoop) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// run is the event loop. It returns at the end of the shutdown. ctx is for dialing.
func (l *eventLoop) run(ctx context.Context) error {
	defer l.cleanUp()
	var events []netpoll.Event
	for !l.advanceStop() {
		var err error
		previous, timeout := l.now(), l.pollTimeout()
		if events, err = l.poller.Wait(events[:0], timeout); err != nil {
			return err
		}
		l.shared.Now = time.Since(l.started)
		l.stall.observe(previous, l.now(), timeout)
		for _, ev := range events {
			if s, ok := ev.Owner.(*socket); ok && s.Conn != nil {
				l.handle(s, ev)
			} else if t, ok := ev.Owner.(*upstreamTunnel); ok {
				l.handleTunnel(t)
			} else if p, ok := ev.Owner.(*probeStream); ok {
				p.read(l)
			} else if m, ok := ev.Owner.(*markerSubscription); ok {
				l.readMarkers(m)
			}
		}
		l.runInbox()
		l.runTimers()
		l.sweep(ctx)
		l.updateDirty()
		l.limitMemory()
		l.announceSubscribers()
		l.startDials(ctx)
		l.maintainMarkers(ctx)
		l.checkProcesses(ctx)
	}
	return nil
}

func (l *eventLoop) now() time.Duration { return l.shared.Now }

func (l *eventLoop) pollTimeout() time.Duration {
	timeout := l.housekeepingTimeout()
	switch {
	case len(l.dirty) > 0:
		return 0
	case l.dialer.queued() > 0 && len(l.route.servers) > 0: // so there is a connection, and a timeout
		return min(max(l.dialer.notBefore-l.now(), probeInterval), timeout)
	}
	return timeout
}

// housekeepingTimeout returns the time until the timers or the sweep need to run, or -1 if they do not.
func (l *eventLoop) housekeepingTimeout() time.Duration {
	switch {
	case l.timers.Len() > 0, l.processes.waiting.Len() > 0, l.stop.step != serving:
		return timerResolution
	case l.conns.Len()+l.closing.Len()+l.tunnels.servers.Len()+l.markers.Len() > 0, l.peak.bytes >= minReleasedBytes, l.symptoms.clients.Watching():
		return sweepInterval
	}
	return -1
}

func (l *eventLoop) runInbox() {
	for range len(l.inbox) {
		l.quiet.end()
		(<-l.inbox)()
	}
}

func (l *eventLoop) updateDirty() {
	for _, c := range l.dirty {
		l.quiet.end()
		c.dirty = false
		l.update(c)
	}
	clear(l.dirty)
	l.dirty = l.dirty[:0]
}

func (l *eventLoop) cleanUp() {
	close(l.done)
	l.posting.Lock()
	l.runInbox()
	l.posting.Unlock()
	for _, c := range l.conns.Keys() {
		if !l.save(c) {
			c.session.Close(session.Shutdown)
			l.remove(c)
		}
	}
	l.closing.trim(l.now(), 0)
	l.closeTunnels()
	l.processes.close()
	for _, m := range l.markers.All() {
		l.closeSubscription(m)
	}
	l.dialer.running.Wait()
	l.poller.Close()
}

func (l *eventLoop) add(nc net.Conn) {
	free := l.opts.MaxClients - int(l.port.clients.Add(1))
	if !l.findSlot(fairshare.HostOf(clientAddr(nc)), free+1) {
		l.release()
		l.stats.Rejected++
		signals.Of(&l.opts.Log).Connection(nc, frontend.ErrTooMany)
		frontend.Refuse(nc, frontend.ErrTooMany)
		return
	}
	l.closing.trim(l.now(), max(free, 0)/len(l.port.loops)) // they use file descriptors too
	_, secured := nc.(*tls.Conn)
	c := &conn{client: new(socket), local: frontend.IsLocal(nc), secured: secured}
	cfg := l.sessionConfig(c, nc.LocalAddr().String())
	cfg.ClientAddr, cfg.Secret, cfg.CertificateNames = clientAddr(nc), rand.Text(), string(tlsconfig.ClientNamesOf(nc))
	c.session = session.New(l.shared, cfg)
	if err := c.client.open(l.poller, nc, c); err != nil {
		l.opts.Log.Warn().Err(err).Msg("Failed to register a client connection")
		l.release()
		return
	}
	l.symptoms.clients.Connected(cfg.ClientAddr)
	l.register(c)
}

func (l *eventLoop) sessionConfig(c *conn, localAddr string) session.Config {
	return session.Config{ReadOnly: l.readOnly, CloseSubscribers: l.opts.CloseSubscribers, Host: l.opts.announcedHost(localAddr), Owner: c}
}

// register starts serving c, which is already counted as a client.
func (l *eventLoop) register(c *conn) {
	c.server, c.clientAddr = new(socket), c.session.ClientAddr()
	c.host = fairshare.HostOf(c.clientAddr)
	l.port.hosts.with(func(h *fairshare.Hosts) { h.Add(c.host) })
	c.session.Hold(l.route.draining)
	l.conns.Set(c, struct{}{})
	l.stats.Accepted++
	l.touch(c)
}

// release stops counting a client.
func (l *eventLoop) release() {
	l.port.clients.Add(-1)
	l.clients.Add(-1)
}

// clientAddr returns the client's ip:port. A client of the Unix socket is on this host, and has no port.
func clientAddr(nc net.Conn) string {
	if _, ok := nc.(*net.UnixConn); ok {
		return "127.0.0.1:0"
	}
	return nc.RemoteAddr().String()
}

// sweep applies timeouts and releases the buffers of idle connections.
func (l *eventLoop) sweep(ctx context.Context) {
	if l.now()-l.sweptAt < sweepInterval {
		return
	}
	isQuiet := true
	for c := range l.conns.All() {
		l.applyTimeouts(c)
		isQuiet = isQuiet && c.isQuietSince(l.sweptAt)
		if c.updatedAt < l.sweptAt && !c.trimmed {
			c.session.Trim()
			l.account(c)
			c.trimmed = true
		}
	}
	l.closing.trim(l.now(), l.opts.MaxClients)
	l.maintainTunnels(ctx)
	l.recordSymptoms()
	l.reportShares()
	l.sweptAt = l.now()
	if isQuiet {
		l.quiet.summary.Store(new(l.currentSummary()))
	}
}

// snapshot returns the loop's statistics. Any goroutine may call it.
func (l *eventLoop) snapshot() (s loopStats) {
	l.call(func() {
		s = l.stats
		for c := range l.conns.All() {
			s.Unconfirmed += bit.Of(c.session.AwaitsMarker())
		}
		s.Tunnels, s.Streams, _ = l.poller.TunnelStats()
		s.Clients, s.Requests, s.Recovered, s.Closed = l.conns.Len(), l.shared.Requests, l.shared.Recovered, maps.Clone(s.Closed)
	})
	return s
}
