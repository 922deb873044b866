package proxy

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A firewall that forgets a connection drops its packets without telling either end. The proxy listens to
// the heartbeats of the servers that it uses, and reopens a connection only on evidence that the server is
// reachable and the connection is not. A slow reply is no such evidence.

const (
	// While a failover is likely, sentinels are polled every alertPollInterval for up to alertPeriod, so
	// that a lost event delays nothing.
	alertPollInterval, alertPeriod = 50 * time.Millisecond, 3 * time.Second
	// subscribeDelay lets the clients connect to a new master first.
	subscribeDelay = 200 * time.Millisecond
	// noHeartbeatsRetry is the time between attempts to subscribe to a server that refuses.
	noHeartbeatsRetry = 5 * time.Minute
	// unackedPatience is how long a server's TCP stack may ignore a request while its heartbeats arrive.
	// The time that it takes to connect is added.
	unackedPatience = 400 * time.Millisecond
)

// listenToServer acts on the heartbeats of a data server until ctx is canceled.
func (d *router) listenToServer(ctx context.Context, addr string) {
	for delay := subscribeDelay; sleep(ctx, delay, nil); delay = noHeartbeatsRetry {
		listening, stop := context.WithCancel(ctx)
		l := serverListener{d: d, addr: addr, stop: stop}
		heartbeat.Listener{Addr: addr, Options: d.opts.serverOptions(),
			Report: func(r heartbeat.Report) { l.report(listening, d.relay.Review(addr, r)) },
			// One late heartbeat would otherwise cost the server a TLS handshake for every proxy, and make the next one late.
			MayDial: func() bool { return d.opts.fleet.drawsTurn() || d.hasWaitingClients(addr) },
		}.Run(listening)
		stop()
	}
}

// hasWaitingClients reports whether a client waits for a reply, a message or an invalidation from the server at addr.
func (d *router) hasWaitingClients(addr string) (found bool) {
	for _, l := range loopsOf(d.ports) {
		if found || l.clients.Load() == 0 {
			continue
		}
		l.call(func() {
			for c := range l.conns.All() {
				if c.addr == addr && (c.raw || !c.session.Dormant()) {
					found = true
					return
				}
			}
		})
	}
	return found
}

// serverListener is the state of one subscription to a server's heartbeats.
type serverListener struct {
	d    *router
	addr string
	stop context.CancelFunc

	aliveSince time.Time // start of the current series of heartbeats; zero if there is none
	checkedAt  time.Time
	named      bool // the last heartbeat named a request
}

func (l *serverListener) report(ctx context.Context, r heartbeat.Report) {
	switch {
	case r.State == heartbeat.Alive:
		l.alive(ctx, r)
		return
	case r.State == heartbeat.Unsupported:
		l.stop()
	case r.State == heartbeat.Denied && !client.IsTransient(r.Err):
		l.d.opts.Log.Info().Str("server", l.addr).Str("cause", describe(r.Err)).
			Msg("The proxy gets no heartbeats from a data server, so only TCP keepalive detects dead connections")
		l.stop()
	case !l.aliveSince.IsZero():
		l.d.call(ctx, func() { l.d.expectFailover(l.addr) })
	}
	l.aliveSince = time.Time{}
}

func (l *serverListener) alive(ctx context.Context, r heartbeat.Report) {
	if l.aliveSince.IsZero() {
		l.aliveSince = r.At
	}
	if r.Beat.Request.ID != "" || l.named {
		l.noteRunning(ctx, r.Beat.Request)
	}
	if !r.Forgotten.IsZero() {
		for _, loop := range loopsOf(l.d.ports) {
			loop.post(func() { loop.reopenForgotten(l.addr, r.Forgotten) })
		}
		l.d.call(ctx, l.d.reopenLinks)
	}
	patience := unackedPatience + r.Setup
	if r.At.Sub(l.checkedAt) >= 2*heartbeat.Interval && r.At.Sub(l.aliveSince) >= patience {
		l.checkedAt = r.At
		for _, loop := range loopsOf(l.d.ports) {
			if !loop.hasActiveClients() {
				continue
			}
			loop.post(func() {
				loop.reopenUnacked(l.addr, patience)
				loop.repeatStuckDial(l.addr, patience+r.Setup)
			})
		}
	}
}

// noteRunning passes on which request is blocking the server. The zero value means that none is anymore.
func (l *serverListener) noteRunning(ctx context.Context, r info.RunningRequest) {
	l.named = r.ID != ""
	for _, loop := range loopsOf(l.d.ports) {
		loop.post(func() { loop.shared.NoteRunning(l.addr, r) })
	}
	l.d.call(ctx, func() { l.d.blockedAt[l.addr] = time.Now() })
}

// listenedTo returns the servers whose heartbeats the proxy needs. That includes a blocked replica that has left the
// read port, because the session that blocks it stays.
func (d *router) listenedTo() []string {
	maps.DeleteFunc(d.blockedAt, func(_ string, at time.Time) bool { return time.Since(at) > session.NamingLifetime })
	return slices.Concat(d.readers, []string{d.topology.master().Addr}, slices.Sorted(maps.Keys(d.blockedAt)))
}

// expectFailover makes the links poll often, if addr, which has stopped sending heartbeats, is the master.
func (d *router) expectFailover(addr string) {
	if addr != d.topology.master().Addr {
		return
	}
	d.alertUntil.Store(new(time.Now().Add(alertPeriod)))
	d.wakeLinks()
}

// wakeLinks makes every link poll its sentinel.
func (d *router) wakeLinks() {
	for _, wake := range d.wakes {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

// pollInterval returns the time between polls of a sentinel. A fault shortens the usual interval, and a large fleet
// lengthens it. Any goroutine may call it.
func (d *router) pollInterval(usual time.Duration) time.Duration {
	switch until := d.alertUntil.Load(); {
	case d.migration.watchedBy(d):
		return alertPollInterval
	case until != nil && time.Now().Before(*until):
		return d.alertInterval()
	}
	return d.opts.fleet.stretch(usual, maxPollInterval)
}

// alertInterval is the time between polls while a failover is likely or running.
func (d *router) alertInterval() time.Duration {
	return d.opts.fleet.stretch(alertPollInterval, maxPollInterval)
}

// reopenLinks replaces the connections to all sentinels, which pass the same firewall as those to a server.
func (d *router) reopenLinks() {
	for addr, stop := range d.links {
		stop()
		delete(d.links, addr) // updateLinks starts another
	}
}

// reopenForgotten replaces the connections to addr that have been silent for as long as a heartbeat
// connection, whose last heartbeat arrived at lastBeat. It also replaces the unused tunnels, which pass the same
// firewall, so that a failover does not find them dead.
func (l *eventLoop) reopenForgotten(addr string, lastBeat time.Time) {
	// The next heartbeat may have been late, or the last input read late. The new heartbeat connection has also
	// overtaken the dials up to this time.
	silentBy := lastBeat.Sub(l.started) + heartbeat.SilentAfter
	l.dialer.activeFirstUntil = l.now() + activeHeadStart
	redial := false
	if s := l.tunnels.servers.Get(addr); s != nil && s.dial != nil && s.dial.startedAt <= silentBy {
		s.cancelDial()
		redial = true
	}
	for c := range l.conns.All() {
		heardAt := c.heardAt
		if c.server.Conn != nil && c.server.tunnel != nil {
			heardAt = c.server.tunnel.HeardAt().Sub(l.started)
		}
		dialing := c.attempting && c.server.Conn == nil
		if c.addr == addr && ((c.server.Conn != nil || dialing) && heardAt <= silentBy || dialing && redial) {
			l.reopen(c)
		}
	}
	for t := range l.tunnels.open.All() {
		if (t.server.addr == addr || t.Streams() == 0) && t.HeardAt().Sub(l.started) <= silentBy {
			l.dropTunnel(t)
		}
	}
}

// reopenUnacked replaces single connections to addr on which not even TCP gets a response. Lost packets can
// look the same, so it spares the sessions for which reconnecting has a cost. Those stay in their tunnel,
// while the others move to a new one.
func (l *eventLoop) reopenUnacked(addr string, patience time.Duration) {
	for c := range l.conns.All() {
		if c.sentAt == 0 || c.addr != addr || c.server.Conn == nil {
			continue
		}
		t := c.server.tunnel
		if t != nil { // TCP may have nothing else to retransmit
			l.pingIfSilent(t, heartbeat.Interval)
		}
		switch {
		case l.now()-c.sentAt < patience:
		case t != nil && l.now()-t.HeardAt().Sub(l.started) < patience, netpoll.Unacked(c.server.Conn) < patience:
		case t != nil:
			l.abandon(t)
		case c.reopensCheaply():
			l.reopen(c)
		}
	}
}

// repeatStuckDial starts the dial of a tunnel to addr again, if sessions have waited too long for it. It does so
// only once, so that a busy server can finish the next one.
func (l *eventLoop) repeatStuckDial(addr string, patience time.Duration) {
	s := l.tunnels.servers.Get(addr)
	if s == nil || s.dial == nil || s.redialed || len(s.dial.waiting) == 0 || l.now()-s.dial.startedAt < patience {
		return
	}
	waiting := s.dial.waiting
	s.cancelDial()
	s.redialed = true
	l.sampledLog.Warn().Str("server", addr).Msg("Repeating a slow connection attempt to a data server that is reachable: it is busy, or packets were lost")
	for _, a := range waiting {
		if a.current() {
			l.reconnect(a.conn)
		}
	}
}

func (l *eventLoop) abandon(t *upstreamTunnel) {
	t.retire()
	for c := range l.conns.All() {
		if c.server.Conn != nil && c.server.tunnel == t && c.reopensCheaply() {
			l.reopen(c)
		}
	}
}

// reopensCheaply reports whether c loses nothing by reconnecting. That includes a subscriber that is still resuming.
func (c *conn) reopensCheaply() bool {
	return c.waiting || !c.raw && !c.session.Subscribed() && c.session.CanMove()
}

func (l *eventLoop) reopen(c *conn) {
	l.sampledLog.Warn().Str("server", c.addr).Msg("Reopening a silent connection to a data server that is reachable: a firewall may have forgotten it")
	l.reconnect(c)
}

func (l *eventLoop) reconnect(c *conn) {
	c.session.Leave(false)
	c.server.reset()
	l.stopDialing(c)
	l.touch(c)
}
