package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/symptoms"
	"github.com/vedette-ha/vedette/internal/tunnel"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// An event loop reaches each Vedette server through one tunnel, in which each session has a stream. It
// keeps tunnels to the replicas too, so that a failover needs no dial. If a server refuses the tunnel, each
// session gets a connection of its own.

const (
	// maxStandbyTunnels limits the replicas to which an unused tunnel is kept.
	maxStandbyTunnels = 8
	// pingInterval is the silence after which a tunnel is pinged. That keeps it known to firewalls.
	pingInterval = time.Second
	// pingPatience is the silence after which a tunnel is replaced. One with streams is replaced only once the
	// server responds on another connection.
	pingPatience = 3 * time.Second
	// deadTimeout is how long the server's TCP stack may ignore a tunnel with streams. Keepalive probes take
	// as long, but are not sent while a ping is unacknowledged.
	deadTimeout = 2 * keepAlive
	// A server is asked for a tunnel again after standbyRetry if it was unavailable, and after refusalRetry
	// if it has refused.
	standbyRetry, refusalRetry = time.Second, 5 * time.Minute
	// minTunnelBudget is the least unread input that a tunnel may hold, in bytes.
	minTunnelBudget = 16 << 20
)

// tunnels are those of one event loop.
type tunnels struct {
	servers ordered.Map[string, *tunnelServer] // by address
	open    ordered.Map[*upstreamTunnel, struct{}]
}

// tunnelServer is the state of the tunnel to one data server.
type tunnelServer struct {
	addr    string
	current *upstreamTunnel // gets the new streams; nil if there is none
	dial    *tunnelDial     // nil unless a dial is running
	refused bool            // sessions use connections of their own
	retryAt time.Duration   // no dial starts before this, unless a session waits for it
	// redialed is set from the repetition of a stuck dial until a dial ends.
	redialed bool
}

type tunnelDial struct {
	cancel    context.CancelFunc
	startedAt time.Duration
	waiting   []attempt
}

// unclaimed reports whether no session has waited for d, or only before the route changed. Sessions that merely gave
// up still count, so that a busy server can finish the dial.
func (d *tunnelDial) unclaimed(routedAt time.Duration) bool {
	return len(d.waiting) == 0 || d.startedAt < routedAt && !slices.ContainsFunc(d.waiting, attempt.current)
}

// upstreamTunnel is an open tunnel. Unless it is its server's current one, it closes with its last stream.
type upstreamTunnel struct {
	*netpoll.Tunnel
	server   *tunnelServer
	pingedAt time.Duration
	tcp      symptoms.Conn
}

func (t *upstreamTunnel) retire() {
	if t.server.current == t {
		t.server.current = nil
	}
}

// ignoresPing reports whether t has been silent for pingPatience, despite a ping.
func (l *eventLoop) ignoresPing(t *upstreamTunnel) bool {
	heardAt := t.HeardAt().Sub(l.started)
	return l.now()-heardAt >= pingPatience && t.pingedAt > heardAt
}

func (ts *tunnels) server(addr string) *tunnelServer {
	s := ts.servers.Get(addr)
	if s == nil {
		s = &tunnelServer{addr: addr}
		ts.servers.Set(addr, s)
	}
	return s
}

// connect starts the attempt a, through a tunnel if possible.
func (l *eventLoop) connect(ctx context.Context, a attempt) {
	if l.opts.NoTunnels {
		l.dialDirect(ctx, a)
		return
	}
	switch s := l.tunnels.server(a.conn.addr); {
	case s.refused:
		l.dialDirect(ctx, a)
	case s.current != nil && s.current.Err() == nil:
		l.openStream(a.conn, s.current)
	default:
		if d := s.dial; d != nil && l.now()-d.startedAt >= standbyRetry && d.unclaimed(l.dialer.routedAt) {
			s.cancelDial() // TCP has backed off
			s.redialed = false
		}
		l.dialTunnel(ctx, s)
		s.dial.waiting = append(s.dial.waiting, a)
	}
}

func (l *eventLoop) openStream(c *conn, t *upstreamTunnel) {
	from, _ := netip.ParseAddrPort(c.session.ClientAddr())
	*c.server = socket{Conn: t.Open(from, c.session.CertificateNames(), c.server), owner: c, tunnel: t}
	l.connected(c, session.Upstream{})
}

// dialTunnel opens a tunnel to s in the background, unless a dial is running.
func (l *eventLoop) dialTunnel(loopCtx context.Context, s *tunnelServer) {
	if s.dial != nil {
		return
	}
	ctx, cancel := context.WithTimeout(loopCtx, attemptTimeout)
	d := &tunnelDial{cancel: cancel, startedAt: l.now()}
	s.dial = d
	opts := l.upstream()
	replaces := s.current != nil && s.current.Err() == nil
	l.dialer.running.Go(func() {
		defer cancel()
		nc, version, err := requestTunnel(ctx, s.addr, opts.serverOptions(), l.opts.TLSHandshake != nil)
		if replaces { // a server that has stalled may reply here just before it responds to the ping
			sleep(loopCtx, sweepInterval, nil)
		}
		posted := l.post(func() {
			if s.dial == d && !l.ended() {
				l.tunnelDialed(loopCtx, s, nc, version, err)
			} else if err == nil {
				nc.Close()
			}
		})
		if !posted && err == nil {
			nc.Close()
		}
	})
}

// requestTunnel opens a tunnel. With withNames, it prefers the version that carries the names in the clients'
// certificates.
func requestTunnel(ctx context.Context, addr string, o client.Options, withNames bool) (nc net.Conn, version string, err error) {
	c, err := client.Dial(ctx, "tcp", addr, o)
	if err != nil {
		return nil, "", err
	}
	if version = tunnel.Version; withNames {
		version = tunnel.VersionWithNames
	}
	if _, err = c.Do(ctx, "PROXY.TUNNEL", version); err != nil && withNames && strings.Contains(err.Error(), "unsupported tunnel version") {
		version = tunnel.Version
		_, err = c.Do(ctx, "PROXY.TUNNEL", version)
	}
	if err == nil {
		err = c.NetConn().SetDeadline(time.Time{})
	}
	if err != nil {
		c.Close()
		return nil, "", err
	}
	return c.NetConn(), version, nil
}

func (l *eventLoop) tunnelDialed(ctx context.Context, s *tunnelServer, nc net.Conn, version string, err error) {
	waiting := s.dial.waiting
	s.dial, s.retryAt, s.redialed = nil, l.now()+standbyRetry, false
	_, replied := errors.AsType[*resp.Error](err)
	switch old := s.current; {
	case old == nil || old.Err() != nil:
	case !l.ignoresPing(old): // the server had only stalled; no attempt waits while there is a current tunnel
		if err == nil {
			nc.Close()
		}
		return
	case err == nil || replied:
		l.abandon(old)
	}
	if err == nil {
		err = l.addTunnel(s, nc, version)
	}
	if replied && !client.IsTransient(err) {
		s.retryAt = l.now() + refusalRetry
		if isDenied(err) {
			l.sampledLog.Info().Str("server", s.addr).Str("cause", describe(err)).
				Msg("A data server denies the proxy a tunnel, so each client gets a connection of its own; the proxy's user needs +proxy.tunnel")
		}
	}
	s.refused = replied
	l.noteRestart(s.addr, err)
	for _, a := range waiting {
		switch {
		case !a.current():
		case err == nil || replied:
			l.connect(ctx, a)
		default:
			l.dialFailed(a.conn, err)
		}
	}
}

func (l *eventLoop) addTunnel(s *tunnelServer, nc net.Conn, version string) error {
	t := &upstreamTunnel{server: s}
	c, err := l.poller.Add(nc, t)
	if err != nil {
		return err
	}
	c.SetKeepAlive(keepAlive)
	t.Tunnel = l.poller.Multiplex(c, t, t, tunnel.Proxy, max(l.maxMemory/2, minTunnelBudget))
	if version == tunnel.VersionWithNames {
		t.CarryNames()
	}
	s.current = t
	l.tunnels.open.Set(t, struct{}{})
	return nil
}

// cancelDial ends the dial of s, if there is one. The caller must restart the attempts that waited for it.
func (s *tunnelServer) cancelDial() {
	if s.dial != nil {
		s.dial.cancel()
		s.dial = nil
	}
}

// handleTunnel handles the only event of a tunnel, its failure. Its streams report that too.
func (l *eventLoop) handleTunnel(t *upstreamTunnel) {
	if violation, ok := errors.AsType[tunnel.ProtocolError](t.Err()); ok {
		l.sampledLog.Warn().Str("server", t.server.addr).Str("cause", string(violation)).Msg("Closing a tunnel after a protocol error; its clients will resume")
	}
	if t.Err() != nil {
		l.dropTunnel(t)
	}
}

func (l *eventLoop) dropTunnel(t *upstreamTunnel) {
	t.retire()
	netpoll.Reset(t.Tunnel)
	l.tunnels.open.Delete(t)
}

// maintainTunnels opens the tunnels that the route calls for, and closes those that are dead or not needed.
// An event loop that has never had a client needs none.
func (l *eventLoop) maintainTunnels(ctx context.Context) {
	if l.opts.NoTunnels || l.stats.Accepted == 0 {
		return
	}
	wanted := slices.Concat(l.route.servers, l.route.standby[:min(len(l.route.standby), maxStandbyTunnels)])
	for _, addr := range wanted {
		if s := l.tunnels.server(addr); (s.current == nil || s.current.Streams() > 0 && l.ignoresPing(s.current)) && l.now() >= s.retryAt {
			l.dialTunnel(ctx, s)
		}
	}
	for addr, s := range l.tunnels.servers.All() {
		// The sentinels list a former master as a replica a little later.
		if !slices.Contains(wanted, addr) && s.dial == nil && l.now()-l.dialer.routedAt >= reconfigureTime {
			s.current = nil
			l.tunnels.servers.Delete(addr)
		}
	}
	for t := range l.tunnels.open.All() {
		switch silence := l.now() - t.HeardAt().Sub(l.started); {
		case t.Streams() == 0 && (t.server.current != t || l.ignoresPing(t)),
			silence >= deadTimeout && netpoll.Unacked(t) >= deadTimeout:
			l.dropTunnel(t)
		default:
			l.pingIfSilent(t, pingInterval)
		}
	}
}

// pingIfSilent pings t if it has been silent for the given time, and no ping is outstanding.
func (l *eventLoop) pingIfSilent(t *upstreamTunnel, silence time.Duration) {
	if heardAt := t.HeardAt().Sub(l.started); l.now()-heardAt >= silence && t.pingedAt <= heardAt {
		t.Ping()
		t.pingedAt = l.now()
	}
}

// closeTunnels runs when the event loop has closed all sessions.
func (l *eventLoop) closeTunnels() {
	for _, s := range l.tunnels.servers.All() {
		s.cancelDial()
	}
	for t := range l.tunnels.open.All() {
		t.Close()
	}
}
