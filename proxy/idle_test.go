package proxy

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/tick"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// stoppedLoop returns an event loop that only collects what is posted to it, and its port.
func stoppedLoop() (*eventLoop, []*port) {
	l := &eventLoop{inbox: make(chan func(), inboxSize), poller: netpoll.NewChannelPoller()}
	return l, []*port{{loops: []*eventLoop{l}}}
}

func TestUnchangedRouteWakesNoLoop(t *testing.T) {
	l, ports := stoppedLoop()
	for _, c := range []struct {
		route route
		posts int
	}{
		{route{master: "a:1"}, 1},
		{route{master: "a:1", standby: []string{"b:1"}}, 1},
		{route{master: "a:1"}, 1},
		{route{master: "a:1", migrating: true}, 2},
	} {
		before := len(l.inbox)
		postRoutes(ports, []route{c.route})
		postRoutes(ports, []route{c.route})
		if got := len(l.inbox) - before; got != c.posts {
			t.Errorf("%+v was posted %d times, want %d", c.route, got, c.posts)
		}
	}
}

func TestHeartbeatWakesOnlyLoopsWithActiveClients(t *testing.T) {
	for _, c := range []struct {
		clients int64
		quiet   *loopSummary
		posts   int
	}{{0, nil, 0}, {1, nil, 1}, {1, &loopSummary{}, 0}} {
		l, ports := stoppedLoop()
		l.clients.Store(c.clients)
		l.quiet.summary.Store(c.quiet)
		listener := serverListener{d: &router{ports: ports}, aliveSince: time.Unix(1, 0)}
		listener.alive(t.Context(), heartbeat.Report{State: heartbeat.Alive, At: time.Unix(2, 0)})
		if len(l.inbox) != c.posts {
			t.Errorf("%+v: %d checks", c, len(l.inbox))
		}
	}
}

func TestPostedWorkEndsQuiet(t *testing.T) {
	l, _ := stoppedLoop()
	l.quiet.summary.Store(&loopSummary{master: "a:1"})
	if got := l.summary(); got.master != "a:1" || len(l.inbox) > 0 {
		t.Errorf("a quiet loop reports %+v after %d calls", got, len(l.inbox))
	}
	l.post(func() {})
	if l.quietSummary() != nil {
		t.Error("the loop is quiet with work in its inbox")
	}
	l.runInbox()
	if l.quietSummary() != nil {
		t.Error("the loop is quiet before the next sweep")
	}
}

// A session that awaits anything needs the checks for dead connections, however long ago it was active.
func TestOnlyIdleConnectionsAreQuiet(t *testing.T) {
	const sweptAt = time.Minute
	for c, want := range map[*conn]bool{{}: true, {sentAt: 1}: false, {waiting: true}: false, {dirty: true}: false, {updatedAt: sweptAt}: false} {
		if c.isQuietSince(sweptAt) != want {
			t.Errorf("%+v: quiet is %t", c, !want)
		}
	}
}

func TestLoopSleepsUntilItMayDial(t *testing.T) {
	for _, c := range []struct {
		servers         []string
		notBefore, want time.Duration
	}{
		{[]string{"a:1"}, 0, probeInterval},
		{[]string{"a:1"}, 100 * time.Millisecond, 100 * time.Millisecond},
		{[]string{"a:1"}, time.Second, sweepInterval},
		{nil, 0, sweepInterval},
	} {
		l, waiting := &eventLoop{shared: new(session.Shared), route: route{servers: c.servers}}, new(conn)
		l.conns.Set(waiting, struct{}{})
		l.dialer.idle.Set(waiting, struct{}{})
		if l.dialer.notBefore = c.notBefore; l.pollTimeout() != c.want {
			t.Errorf("%+v: got %v", c, l.pollTimeout())
		}
	}
}

// A large fleet samples less often, but notices a restart as soon as a small one.
func TestSamplerWakesWhenItsServerCloses(t *testing.T) {
	for closeAfter, want := range map[time.Duration]time.Duration{time.Hour: time.Second, 400 * time.Millisecond: 400 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			go io.Copy(io.Discard, far)
			conn, err := client.Dial(t.Context(), "tcp", "a:1", client.Options{Dial: func(context.Context, string, string) (net.Conn, error) { return near, nil }})
			if err != nil {
				t.Fatal(err)
			}
			defer time.AfterFunc(closeAfter, func() { far.Close() }).Stop()
			s, start := sampler{conn: conn}, time.Now()
			defer s.close()
			s.wait(t.Context(), time.Second)
			if waited := time.Since(start); waited > want || waited < want-tick.Period || (s.conn == nil) != (closeAfter == want) {
				t.Errorf("closed after %v: waited %v, and has the connection %v", closeAfter, waited, s.conn)
			}
		})
	}
}

// Servers count and throttle failed logins.
func TestDeniedSamplerBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const attempts = 5
		dials := 0
		deny := func(context.Context, string, string) (net.Conn, error) {
			dials++
			near, far := net.Pipe()
			go io.Copy(io.Discard, far)
			go io.WriteString(far, "-WRONGPASS invalid username-password pair\r\n")
			return near, nil
		}
		d := newRouter(&Options{MaxLag: DefaultMaxLag, Timeout: DefaultTimeout, ServerPassword: "old", DialServer: deny}, nil, nil)
		close(d.stopped) // so it discards the samples
		ctx, cancel := context.WithTimeout(t.Context(), attempts*deniedInterval-tick.Period)
		defer cancel()
		d.sampleServer(ctx, "a:1")
		if dials != attempts {
			t.Errorf("got %d logins, want %d", dials, attempts)
		}
	})
}
