package proxy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// In no-loss mode over Redis, each event loop of the main port subscribes to its own marker channel on the members other
// than the master. It reads those connections itself, so that a delivery releases its replies without waking another
// goroutine. Package session decides what a marker confirms.

const (
	// A subscription is pinged after markerPingInterval of silence, and replaced if that gets no reply for markerPatience.
	markerPingInterval, markerPatience = 500 * time.Millisecond, time.Second
	// The delay between attempts to subscribe doubles from minResubscribeDelay to redialInterval.
	minResubscribeDelay = 5 * time.Millisecond
	// maxMarkerBytes limits an incomplete message. Only an application could publish a longer one.
	maxMarkerBytes = 64 << 10
)

// markerSubscriptions are those of one event loop, by the member's address.
type markerSubscriptions struct {
	ordered.Map[string, *markerSubscription]
}

// markerSubscription is the subscription to one member. It is either open or being dialed.
type markerSubscription struct {
	member     session.Member
	conn       netpoll.Conn       // nil during the dial
	cancelDial context.CancelFunc // nil unless a dial is running
	fault      string             // why the last attempt failed; empty once one has succeeded

	input                       session.Buffer
	parser                      resp.Parser
	openedAt, heardAt, pingedAt time.Duration
}

// setMarkerMode applies a new route's mode. The subscriptions follow in maintainMarkers.
func (l *eventLoop) setMarkerMode(r *markerRoute) {
	mode := session.MarkerMode{On: r.on, Reads: r.reads}
	if mode == l.shared.Markers {
		return
	}
	l.shared.Markers = mode
	for c := range l.conns.All() {
		c.session.ReviewMarkers()
		l.touch(c)
	}
}

// wantsMarkersFrom reports whether the loop should be subscribed at addr.
func (l *eventLoop) wantsMarkersFrom(addr string) bool {
	other := addr != l.route.master || failpoint.Enabled(failpoint.OwnMarker)
	return other && !l.readOnly && slices.Contains(l.route.markers.members, addr)
}

// maintainMarkers starts, checks and ends subscriptions. It runs in every iteration of the event loop.
func (l *eventLoop) maintainMarkers(ctx context.Context) {
	if l.markers.Len() == 0 && !l.route.markers.on {
		return
	}
	for _, addr := range l.route.markers.members {
		if l.wantsMarkersFrom(addr) && l.markers.Get(addr) == nil {
			l.markers.Set(addr, &markerSubscription{member: session.Member{Addr: addr}})
		}
	}
	for addr, m := range l.markers.All() {
		pinged := m.pingedAt > m.heardAt
		switch {
		case !l.wantsMarkersFrom(addr):
			l.closeSubscription(m)
			l.markers.Delete(addr)
			continue
		case m.conn == nil:
		case pinged && l.now()-m.pingedAt >= markerPatience:
			l.closeSubscription(m)
			m.fault = "no response"
		case !pinged && l.now()-m.heardAt >= markerPingInterval:
			m.pingedAt = l.now()
			_, _ = m.conn.Write([]byte("*1\r\n$4\r\nPING\r\n")) // a failure shows as a missing reply
		}
		if m.conn == nil && m.cancelDial == nil {
			l.subscribe(ctx, m)
		}
	}
}

// subscribe dials m in the background, until that succeeds or m is closed.
func (l *eventLoop) subscribe(ctx context.Context, m *markerSubscription) {
	ctx, m.cancelDial = context.WithCancel(ctx)
	opts, addr, channel := l.upstream(), m.member.Addr, l.shared.MarkerChannel()
	var delay time.Duration
	if m.openedAt != 0 && l.now()-m.openedAt < redialInterval {
		delay = minResubscribeDelay // a server that closes each subscription must not cause a busy loop
	}
	l.dialer.running.Go(func() {
		for sleep(ctx, delay, nil) {
			c, runID, err := dialSubscription(ctx, opts, addr, channel)
			if err == nil {
				if !l.post(func() { l.subscribed(ctx, m, c, runID) }) {
					c.Close()
				}
				return
			}
			l.post(func() {
				if ctx.Err() == nil {
					l.noteMarkerFault(m, describeSubscription(err))
				}
			})
			delay = retryDelay(err, min(max(2*delay, minResubscribeDelay), redialInterval))
		}
	})
}

// dialSubscription returns a connection that is subscribed to channel, and the run ID of its process.
func dialSubscription(ctx context.Context, opts *Options, addr, channel string) (c *client.Conn, runID string, err error) {
	ctx, cancel := context.WithTimeout(ctx, max(opts.Timeout, attemptTimeout/2))
	defer cancel()
	if c, err = client.Dial(ctx, "tcp", addr, opts.serverOptions()); err != nil {
		return nil, "", err
	}
	p, err := askProcess(ctx, c, session.MarkerMode{})
	if err == nil {
		_, err = c.Do(ctx, "SUBSCRIBE", channel)
	}
	if err == nil {
		err = c.NetConn().SetDeadline(time.Time{})
	}
	if err != nil {
		c.Close()
		return nil, "", err
	}
	return c, p.RunID, nil
}

// describeSubscription explains why the proxy cannot subscribe to markers.
func describeSubscription(err error) string {
	if errorPrefix(err) == "NOPERM" {
		return "the proxy's user needs +info +ping +subscribe &" + proxymsg.MarkerPrefix + "* (NOPERM)"
	}
	return describe(err)
}

func (l *eventLoop) noteMarkerFault(m *markerSubscription, fault string) {
	if m.fault == "" {
		l.sampledLog.Warn().Str("server", m.member.Addr).Str("cause", fault).Msg("The proxy cannot receive markers from a member")
	}
	m.fault = fault
}

// subscribed takes over a connection from dialSubscription. ctx is that of the dial.
func (l *eventLoop) subscribed(ctx context.Context, m *markerSubscription, c *client.Conn, runID string) {
	if ctx.Err() != nil || l.ended() {
		c.Close()
		return
	}
	l.closeSubscription(m) // ends the dial
	early, _ := c.Reader().Peek(c.Reader().Buffered())
	m.input.Append(early)
	m.openedAt, m.heardAt = l.now(), l.now()
	conn, err := l.poller.Add(c.NetConn(), m)
	if err != nil {
		l.noteMarkerFault(m, err.Error())
		return
	}
	m.conn, m.fault = conn, ""
	m.member.RunID = runID
	l.shared.Members = append(l.shared.Members, m.member)
	l.deliverMarkers(m)
	for c := range l.conns.All() {
		if c.session.AwaitsMarker() {
			c.session.RepeatMarker()
			l.touch(c)
		}
	}
}

// closeSubscription ends m's connection or dial.
func (l *eventLoop) closeSubscription(m *markerSubscription) {
	if m.cancelDial != nil {
		m.cancelDial()
	}
	if m.conn != nil {
		netpoll.Reset(m.conn)
		l.shared.Members = slices.DeleteFunc(l.shared.Members, func(other session.Member) bool { return other == m.member })
	}
	*m = markerSubscription{member: session.Member{Addr: m.member.Addr}, fault: m.fault, openedAt: m.openedAt}
}

// readMarkers handles an event of m's connection.
func (l *eventLoop) readMarkers(m *markerSubscription) {
	if m.conn == nil {
		return
	}
	switch n, err := m.conn.Read(l.readBuf); {
	case err == nil:
		m.heardAt = l.now()
		m.input.Append(l.readBuf[:n])
		l.deliverMarkers(m)
	case !errors.Is(err, netpoll.ErrAgain):
		l.closeSubscription(m)
	}
}

// deliverMarkers handles the complete messages in m.input. They have the form of requests.
func (l *eventLoop) deliverMarkers(m *markerSubscription) {
	limits := resp.DefaultLimits()
	for {
		args, n, err := m.parser.Next(m.input.Bytes(), &limits)
		if err != nil || (n == 0 && m.input.Len() > maxMarkerBytes) {
			l.closeSubscription(m)
		}
		if err != nil || n == 0 {
			return
		}
		if len(args) == 3 && string(args[0]) == "message" {
			if s := l.shared.DeliverMarker(m.member, args[2]); s != nil {
				l.touch(s.Owner().(*conn))
			}
		}
		m.input.Discard(n)
	}
}

// fault says why members deliver no markers, or returns "".
func (ms *markerSubscriptions) fault() string {
	var faults []string
	for addr, m := range ms.All() {
		if m.fault != "" {
			faults = append(faults, addr+": "+m.fault)
		}
	}
	return strings.Join(faults, "; ")
}
