package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

const (
	// maxAttempts limits concurrent connection attempts, so that a mass reconnect does not overflow the
	// server's accept queue. A dropped SYN would cost a second.
	maxAttempts = 128
	// Idle clients reconnect last. For activeHeadStart after an outage, they start an attempt only while
	// fewer than maxIdleAttempts run, so that their TLS handshakes do not delay any request.
	activeHeadStart, maxIdleAttempts = time.Second, 4
	// attemptTimeout limits one dial together with its handshake.
	attemptTimeout = 5 * time.Second
	// probeInterval is the time between connection attempts while the server is unavailable. It rises
	// to slowProbeInterval after fastProbes failures.
	probeInterval, slowProbeInterval = 2 * time.Millisecond, 20 * time.Millisecond
	fastProbes                       = 50
	// subscriberHeadStart is how long other clients wait after an outage for the subscribers to
	// resubscribe, so that no message is published before they listen.
	subscriberHeadStart = 500 * time.Millisecond
	// closeRedialDelay is the wait before reconnecting after a replica, or a master in a planned failover, has
	// closed a connection. If a failover was the cause, the sentinels can report it meanwhile.
	closeRedialDelay = 50 * time.Millisecond
)

// dialer schedules an event loop's connection attempts. It is a circuit breaker: after a failure, one session
// at a time probes the server while the others wait.
type dialer struct {
	subscribers, others, idle ordered.Map[*conn, struct{}] // FIFO queues of clients without an upstream connection
	attempts                  int
	running                   sync.WaitGroup
	next                      int // round-robin position in route.servers

	failure   string        // why the last attempt failed; empty if it succeeded
	failures  int           // consecutive failed attempts
	failedAt  time.Duration // when an attempt last failed; 0 if none has
	notBefore time.Duration

	waitingSubscribers int
	headStartUntil     time.Duration
	activeFirstUntil   time.Duration
	routedAt           time.Duration // when route.servers last changed
	// end of the period after a failover in which sentinels may disconnect the clients of replicas
	reconfiguredUntil time.Duration
}

func (d *dialer) queued() int { return d.subscribers.Len() + d.others.Len() + d.idle.Len() }

// recover lets all waiting sessions connect, subscribers first.
func (d *dialer) recover(now time.Duration) {
	d.failure, d.failures, d.notBefore, d.headStartUntil = "", 0, 0, now+subscriberHeadStart
	d.activeFirstUntil = now + activeHeadStart
}

// obstacle explains why sessions have no usable connection to a data server.
func (l *eventLoop) obstacle() string {
	if len(l.route.servers) == 0 {
		return cmp.Or(l.route.problem, "no sentinel has responded yet")
	}
	if fault := l.markers.fault(); fault != "" && l.dialer.failure == "" && len(l.shared.Members) == 0 {
		return "no member delivers markers: " + fault
	}
	return cmp.Or(l.dialer.failure, "no response from "+l.route.servers[0])
}

func (l *eventLoop) setWaiting(c *conn, on bool) {
	if on && !c.waiting {
		c.waitingAt = l.now()
	}
	subscriber := on && (c.subscriber || session.Subscribes(c.session))
	l.stats.Waiting += bit.Of(on) - bit.Of(c.waiting)
	l.dialer.waitingSubscribers += bit.Of(subscriber) - bit.Of(c.subscriber)
	c.waiting, c.subscriber = on, subscriber
}

// enqueue schedules a connection attempt for a session that has no upstream connection.
func (l *eventLoop) enqueue(c *conn) {
	switch {
	case c.attempting:
	case c.subscriber:
		l.dialer.others.Delete(c)
		l.dialer.idle.Delete(c)
		l.dialer.subscribers.Set(c, struct{}{})
	case c.served && c.session.Dormant():
		l.dialer.others.Delete(c)
		l.dialer.idle.Set(c, struct{}{})
	default:
		l.dialer.idle.Delete(c)
		l.dialer.others.Set(c, struct{}{})
	}
}

// shareFailure tells a queued session if an attempt has failed while it waited, or just before. It reports
// whether one has.
func (l *eventLoop) shareFailure(c *conn) bool {
	d := &l.dialer
	failed := c.waiting && !c.attempting && (d.failedAt > c.waitingAt || d.failure != "" && l.now()-d.failedAt <= 2*slowProbeInterval)
	if failed {
		c.session.NoteOutage()
	}
	return failed
}

// announceSubscribers tells the port's event loops whether subscribers of this one wait for a connection.
func (l *eventLoop) announceSubscribers() {
	switch on := l.resubscribedOn.Load(); {
	case l.dialer.waitingSubscribers > 0:
		l.resubscribedOn.Store(nil)
	case on == nil || *on != l.route.master:
		l.resubscribedOn.Store(new(l.route.master))
		for _, other := range l.port.loops {
			if other != l {
				other.wake()
			}
		}
	}
}

func (l *eventLoop) startDials(ctx context.Context) {
	d := &l.dialer
	if d.queued() == 0 || len(l.route.servers) == 0 {
		return
	}
	for _, queue := range []*ordered.Map[*conn, struct{}]{&d.subscribers, &d.others, &d.idle} {
		for c := range queue.All() {
			if queue == &d.idle && d.attempts >= maxIdleAttempts && l.now() < d.activeFirstUntil {
				break
			}
			if d.attempts >= maxAttempts || l.now() < d.notBefore {
				return
			}
			if queue.Delete(c); l.shareFailure(c) {
				l.touch(c)
			}
			if c.session.Phase() == session.Closed {
				continue
			}
			l.dial(ctx, c)
			if d.failure != "" {
				break // while dials fail, try one client per queue, so that no queue starves
			}
		}
		if l.now() < d.headStartUntil && !l.port.resubscribed(l.route.master) {
			break
		}
	}
	if d.failure != "" && l.now() >= d.notBefore {
		d.backOff(l.now())
	}
}

func (d *dialer) backOff(now time.Duration) {
	if d.notBefore = now + probeInterval; d.failures > fastProbes {
		d.notBefore = now + slowProbeInterval
	}
}

func (l *eventLoop) dial(ctx context.Context, c *conn) {
	d := &l.dialer
	if servers, wanted := l.route.servers, c.session.WantedServer(); wanted != "" {
		c.addr = wanted
	} else if !slices.Contains(servers, c.addr) {
		d.next = (d.next + 1) % len(servers)
		c.addr = servers[d.next]
	}
	d.attempts++
	c.attempt++
	c.attempting, c.attemptAt, c.heardAt, c.sentAt = true, l.now(), l.now(), 0
	l.connect(ctx, attempt{c, c.attempt})
}

// attempt identifies one attempt to give a session an upstream connection.
type attempt struct {
	conn   *conn
	number int
}

// current reports whether the session still waits for this attempt.
func (a attempt) current() bool {
	return a.conn.attempting && a.conn.attempt == a.number && a.conn.session.Phase() == session.Detached
}

// dialDirect opens a connection for one session, in the background.
func (l *eventLoop) dialDirect(ctx context.Context, a attempt) {
	ctx, a.conn.cancelDial = context.WithCancel(ctx)
	addr, opts := a.conn.addr, l.upstream()
	l.dialer.running.Go(func() {
		nc, err := opts.DialServer(ctx, "tcp", addr)
		if !l.post(func() { l.dialed(a, nc, err) }) && err == nil {
			nc.Close()
		}
	})
}

func (l *eventLoop) dialed(a attempt, nc net.Conn, err error) {
	if !a.current() {
		if err == nil {
			nc.Close()
		}
		return
	}
	c, u := a.conn, session.Upstream{Secured: mayPresentCertificate(nc)}
	if err == nil {
		from, _ := nc.LocalAddr().(*net.TCPAddr)
		u.LooksLocal = !c.local && (from == nil || from.IP.IsLoopback() || frontend.IsLocal(nc))
		err = c.server.open(l.poller, nc, c)
	}
	if l.noteRestart(c.addr, err); err != nil {
		l.dialFailed(c, err)
		return
	}
	l.connected(c, u)
}

// mayPresentCertificate reports whether nc uses TLS, unless its dialer has declared that it has no certificate.
func mayPresentCertificate(nc net.Conn) bool {
	secured, ok := nc.(*tls.Conn)
	if !ok {
		return false
	}
	transport, ok := secured.NetConn().(*netpoll.TLSTransport)
	return !ok || !transport.Anonymous
}

// connected starts c's handshake on its new upstream connection. u describes the transport.
func (l *eventLoop) connected(c *conn, u session.Upstream) {
	l.touch(c)
	u.Addr, u.Server, u.Reconfigured = c.addr, l.shared.ProcessAt(c.addr), l.reconfiguring()
	c.session.Connect(u)
}

// reconfiguring reports whether the sentinels may just have disconnected all clients of a server, which has kept its role.
// In no-loss mode over Redis they do that to each replica that they admit, and to a master that they park and promote again.
func (l *eventLoop) reconfiguring() bool {
	d := &l.dialer
	if l.readOnly {
		return l.now() < d.reconfiguredUntil || l.route.markers.on
	}
	justFailed := d.failedAt != 0 && l.now()-d.failedAt < attemptTimeout
	return l.route.markers.on && (l.route.draining || justFailed)
}

func (l *eventLoop) dialFailed(c *conn, err error) {
	l.touch(c)
	c.session.Disconnected()
	l.detached(c, client.Reason(err))
	if d := &l.dialer; d.failure != "" && !l.readOnly { // a read port tries its next replica
		d.notBefore = max(d.notBefore, l.now()+l.opts.fleet.redialDelay())
	}
}

// noteRestart checks the result of a dial. A server that refuses connections has restarted when it returns,
// possibly as another version.
func (l *eventLoop) noteRestart(addr string, err error) {
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return
	}
	if l.shared.NoteRestart(addr); addr == l.route.master {
		l.shared.NoteNewMaster()
	}
	if s := l.tunnels.servers.Get(addr); s != nil {
		s.refused, s.retryAt = false, l.now()+standbyRetry
	}
}

// stopDialing takes c out of the queues and ends its connection attempt.
func (l *eventLoop) stopDialing(c *conn) {
	d := &l.dialer
	d.subscribers.Delete(c)
	d.others.Delete(c)
	d.idle.Delete(c)
	if c.cancelDial != nil {
		c.cancelDial()
	}
	if c.attempting {
		d.attempts--
	}
	c.attempting, c.cancelDial = false, nil
}

// detached records that c has lost its upstream connection, or has failed to establish one.
func (l *eventLoop) detached(c *conn, cause string) {
	d := &l.dialer
	c.server.reset()
	l.stopDialing(c)
	switch {
	case c.leaving || c.session.Phase() == session.Closed && c.session.Reason() != session.Abandoned:
	case c.waiting || c.session.Cause() != "":
		if d.failure == "" {
			l.sampledLog.Warn().Str("server", c.addr).Str("cause", cause).Msg("Holding requests: the data server is unavailable")
		}
		d.failure, d.failures, d.failedAt, c.addr = c.addr+": "+cause, d.failures+1, l.now(), ""
		d.backOff(l.now())
		l.pollIfUnconfirmed(cause)
	case l.readOnly && l.now() >= max(d.reconfiguredUntil, d.notBefore), l.route.draining && l.now() >= d.notBefore:
		d.notBefore = l.now() + closeRedialDelay
		if l.readOnly && l.shared.NeedsRunID() {
			l.port.requestPoll() // the start of no-loss mode over Redis disconnects the replicas' clients too
		}
	}
}

// established records that c has a usable upstream connection.
func (l *eventLoop) established(c *conn) {
	if c.attempting && c.served {
		l.stats.Resumed++
	}
	c.served = true
	l.stopDialing(c)
	l.setWaiting(c, false)
	if l.dialer.failure != "" {
		l.dialer.recover(l.now())
	}
}
