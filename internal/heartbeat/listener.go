package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// State is what a [Listener] knows about its server.
type State int

// States of a subscription.
const (
	// Alive means that a heartbeat arrived.
	Alive State = iota + 1
	// Silent means that no heartbeat has arrived for SilentAfter, although the connection is open.
	Silent
	// Disconnected means that the connection ended, or that a new one failed.
	Disconnected
	// Unsupported means that the server is Redis or an older version.
	Unsupported
	// Denied means that the server refused the login or the subscription, or has too many subscribers.
	Denied
)

// Report is one observation of a [Listener].
type Report struct {
	State State
	At    time.Time
	Beat  info.Beat // if Alive
	// Setup is how long the connection took from the dial to its first heartbeat: two to four round
	// trips. It is set if Alive.
	Setup time.Duration
	// Reopened is set on the first heartbeat of a connection that replaces a silent one. The server is
	// reachable, so other established connections to it may be dead too.
	Reopened bool
	// Forgotten is stronger evidence, which lost packets rarely produce. It is set on one later heartbeat
	// if the replaced connection has stayed silent, and is the time of that connection's last heartbeat.
	Forgotten time.Time
	Err       error // the cause of Disconnected, Unsupported or Denied
}

const (
	// attemptTimeout bounds the time from a dial to the first heartbeat.
	attemptTimeout = 3 * time.Second
	// Attempts start at intervals that double from minRetry to maxRetry. While a server is silent they
	// overlap, because an attempt on a slow path must be allowed to finish, and one that lost a packet must
	// not delay the next.
	minRetry, maxRetry = 50 * time.Millisecond, time.Second
	// refusedRetry is the wait after Unsupported or Denied. An upgrade or an ACL change ends those.
	refusedRetry = 10 * time.Second
	// confirmAfter is how long a replaced connection stays open, in case it recovers.
	confirmAfter = Interval * 3 / 2
)

var errUnsupported = errors.New("the server does not send heartbeats")

// Listener keeps a subscription to one server's heartbeats.
type Listener struct {
	Addr    string         // host:port
	Options client.Options // dialer, TLS and login; RESP3 and Name are ignored
	// Report is called for every heartbeat, once when they stop, and for every failed connection. The calls do
	// not overlap. It must not block for long.
	Report func(Report)
	// Order, if set, returns the line to send with the next acknowledgement, or "". Any goroutine may call it.
	Order func() string
	// MayDial, if set, can postpone a connection attempt. It is then asked again after Interval.
	MayDial func() bool
}

// Run listens until ctx is done. It keeps a silent connection open until another delivers a heartbeat.
func (l Listener) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	s := subscription{Listener: l, turn: make(chan struct{}, 1), timer: time.NewTimer(0), retry: minRetry, conns: map[*conn]bool{}}
	defer s.timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.timer.C:
			s.inTurn(ctx, func() {
				if c := s.timeout(ctx); c != nil {
					wg.Go(func() { s.receive(ctx, c) })
				}
			})
		}
	}
}

// subscription is the state of one Run. Each connection's goroutine handles its own events, because waking
// another would cost more than a heartbeat.
type subscription struct {
	Listener
	turn chan struct{} // full while a goroutine uses the fields below

	timer   *time.Timer // starts the next attempt
	due     time.Time   // of timer
	retry   time.Duration
	conns   map[*conn]bool // open connections, including current
	current *conn          // delivered the last heartbeat; nil once it has ended
	silent  bool           // Silent was reported for current
	setup   time.Duration  // of the last connection that succeeded
	// replaced is the silent connection that current has replaced, until it recovers or is Forgotten.
	replaced *conn
}

// conn is one connection attempt.
type conn struct {
	ctx     context.Context
	cancel  context.CancelFunc
	started time.Time
	heardAt time.Time // its last heartbeat
}

// event is a heartbeat or, with err, the end of a connection.
type event struct {
	from *conn
	at   time.Time
	beat info.Beat
	err  error
}

// inTurn runs do with exclusive access to s, unless ctx is done.
func (s *subscription) inTurn(ctx context.Context, do func()) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if ctx.Err() == nil {
		do()
	}
}

func (s *subscription) attemptIn(d time.Duration) {
	s.due = time.Now().Add(d)
	s.timer.Reset(d)
}

// timeout reports silence, if it is new, and registers another attempt. It returns nil if none is due.
func (s *subscription) timeout(ctx context.Context) *conn {
	c := &conn{started: time.Now()}
	if c.started.Before(s.due) { // a heartbeat has overtaken the timer
		return nil
	}
	if s.current != nil && !s.silent {
		s.silent = true
		s.Report(Report{State: Silent, At: c.started})
	}
	if s.MayDial != nil && !s.MayDial() {
		s.attemptIn(Interval)
		return nil
	}
	c.ctx, c.cancel = context.WithCancel(ctx)
	s.conns[c] = true
	switch s.retry = min(2*s.retry, maxRetry); {
	case s.current != nil:
		s.attemptIn(min(s.retry+s.setup, maxRetry))
	case len(s.conns) == 1:
		s.attemptIn(SilentAfter + s.setup) // only another dial reveals a link that fails during this handshake
	default:
		s.attemptIn(maxRetry) // a new master is busy enough with its clients' handshakes
	}
	return c
}

func (s *subscription) handle(ev event) {
	switch {
	case !s.conns[ev.from]: // superseded
	case ev.from == s.replaced:
		s.replaced = nil
		s.close(ev.from)
	case ev.err == nil:
		s.heard(ev)
	default:
		s.ended(ev)
	}
}

func (s *subscription) heard(ev event) {
	r := Report{State: Alive, At: ev.at, Beat: ev.beat}
	switch {
	case s.current != ev.from:
		r.Reopened = s.current != nil
		s.replaced, s.current, s.setup = s.current, ev.from, ev.at.Sub(ev.from.started)
	case s.replaced != nil && ev.at.Sub(s.current.started) >= s.setup+confirmAfter:
		r.Forgotten, s.replaced = s.replaced.heardAt, nil
	}
	s.closeAttempts()
	s.current.heardAt, s.silent, s.retry, r.Setup = ev.at, false, minRetry, s.setup
	s.attemptIn(SilentAfter)
	s.Report(r)
}

func (s *subscription) ended(ev event) {
	s.close(ev.from)
	state := stateOf(ev.err)
	switch {
	case state == Denied && client.IsTransient(ev.err):
		s.attemptIn(maxRetry)
	case state != Disconnected:
		s.closeAttempts()
		s.attemptIn(refusedRetry)
	case ev.from == s.current && ev.at.Sub(ev.from.started) > maxRetry:
		s.attemptIn(0) // a refusal is evidence that the process has exited
	case ev.from == s.current, len(s.conns) == 0:
		s.attemptIn(s.retry)
	}
	if ev.from == s.current {
		s.current = nil
	}
	s.Report(Report{State: state, At: ev.at, Err: ev.err})
}

func (s *subscription) close(c *conn) {
	c.cancel()
	delete(s.conns, c)
}

// closeAttempts closes all connections but current and replaced.
func (s *subscription) closeAttempts() {
	for c := range s.conns {
		if c != s.current && c != s.replaced {
			s.close(c)
		}
	}
}

// stateOf classifies the error that ended a connection.
func stateOf(err error) State {
	var reply *resp.Error
	switch {
	case errors.Is(err, errUnsupported), errors.Is(err, info.ErrBadBeat):
		return Unsupported
	case errors.As(err, &reply):
		return Denied
	}
	return Disconnected
}

// receive subscribes on c, and handles its heartbeats and its end.
func (s *subscription) receive(ctx context.Context, c *conn) {
	handle := func(b info.Beat, err error) {
		ev := event{from: c, at: time.Now(), beat: b, err: err}
		s.inTurn(ctx, func() { s.handle(ev) })
	}
	server, beat, err := s.subscribe(ctx, c.ctx)
	if err != nil {
		handle(beat, err)
		return
	}
	defer server.Close()
	defer context.AfterFunc(c.ctx, func() { server.Close() })()
	_ = server.NetConn().SetDeadline(time.Time{})
	for err == nil {
		_, _ = server.NetConn().Write(s.acknowledgement()) // the next read reports a failure
		handle(beat, nil)
		beat, err = parse(server.Receive(context.Background()))
	}
	handle(beat, err)
}

func (l Listener) acknowledgement() []byte {
	if l.Order == nil {
		return []byte{'\n'}
	}
	return []byte(l.Order() + "\n")
}

// subscribe connects and returns the first heartbeat. It pipelines AUTH and the request, which is the
// form that a server recognizes while its event loop is busy. The end of wanted does not interrupt a TLS
// handshake, because the server would log that as a rejected certificate.
func (l Listener) subscribe(ctx, wanted context.Context) (*client.Conn, info.Beat, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	o := l.Options
	if o.Reload != nil {
		o = o.Reload(o)
	}
	c, err := client.Dial(ctx, "tcp", l.Addr, client.Options{Dial: o.Dial, TLS: o.TLS, Limits: o.Limits, Hurry: true, BufferBytes: 512})
	if err != nil {
		return nil, info.Beat{}, err
	}
	defer context.AfterFunc(wanted, cancel)()
	beat, err := request(ctx, c, o)
	if err != nil {
		c.Close()
	}
	return c, beat, err
}

func request(ctx context.Context, c *client.Conn, o client.Options) (info.Beat, error) {
	switch { // Send cannot fail on a new connection
	case o.Password == "":
	case o.Username == "":
		_ = c.Send("AUTH", o.Password)
	default:
		_ = c.Send("AUTH", o.Username, o.Password)
	}
	_ = c.Send("PING", Request)
	if err := c.Flush(ctx); err != nil {
		return info.Beat{}, err
	}
	if o.Password != "" {
		if _, err := c.Receive(ctx); err != nil && !strings.Contains(err.Error(), "without any password configured") {
			return info.Beat{}, fmt.Errorf("AUTH: %w", err)
		}
	}
	return parse(c.Receive(ctx))
}

func parse(v resp.Value, err error) (info.Beat, error) {
	switch {
	case err != nil:
		return info.Beat{}, err
	case string(v.Str) == Request:
		return info.Beat{}, errUnsupported
	}
	return info.ParseBeat(string(v.Str))
}
