package sentinel

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/secure"
)

const (
	// mostPending is how many commands of a link may be without a reply, as in Redis. A node
	// that does not answer gets no more commands.
	mostPending = 100
	// mostToSentinel is the same for a sentinel: a thousand masters may die at once, and it is told of each.
	mostToSentinel = 4096
	// dialTimeout is how long a dial may take if the host neither accepts nor refuses. TCP
	// retries at growing intervals; a new dial tries at once, so a host that is back is found
	// within this time.
	dialTimeout = time.Second
	// longestRetry is the longest pause between attempts to reach a node that refuses, so that
	// one that is back is found soon.
	longestRetry = 200 * time.Millisecond
	// linkBuffer is the size of a link's read buffer in bytes. It has room for a hello only,
	// since there may be thousands of links; INFO is read without it.
	linkBuffer = 1024
	// openingMax is how many links are opened for the first time at once. A sentinel that
	// starts may have thousands to open, and too many at once would make all answers late.
	openingMax = 64
	// openingTurn is how long one of them may keep the others waiting: a node that answers does
	// so within milliseconds, and hundreds may be unreachable.
	openingTurn = 200 * time.Millisecond
	// quietPeriods is how many hello periods a Pub/Sub link may be silent: our own hellos
	// arrive on it.
	quietPeriods = 3
	// helloPeriod is how often a sentinel introduces itself, unless SENTINEL DEBUG changes it.
	helloPeriod = 2 * time.Second
)

// linkChannel tells the two links to a data node apart.
type linkChannel string

const (
	commandLink linkChannel = "cmd"
	pubsubLink  linkChannel = "pubsub"
)

// The reports of a link, in the order in which they happened. The time of a report is when the loop reads
// it from its queue.
type (
	linkUp   struct{ l *link }
	linkDown struct {
		l     *link
		cause error
	}
	linkReply struct {
		l      *link
		tag    any          // as given to send
		values []resp.Value // one for each command
	}
	linkMessage struct { // a hello on the Pub/Sub link
		l       *link
		payload []byte
	}
)

// linkEnv is what links need from outside. The functions may be called by any
// goroutine.
type linkEnv struct {
	dial   client.DialFunc
	greet  func(l *link) []opening                 // the first commands of a connection: AUTH, CLIENT SETNAME
	listen func() string                           // the name that SUBSCRIBE has there; Pub/Sub links only
	retry  func(l *link) time.Duration             // pause before dialling again
	quiet  func() time.Duration                    // how long a Pub/Sub link may bring nothing
	turns  chan struct{}                           // holds a token for each link that is being opened for the first time
	echo   func(payload []byte, at time.Time) bool // whether a message was heard a moment ago
	report func(ctx context.Context, ev any)
}

// link keeps one connection to a data node or another sentinel open. It dials, introduces itself, sends
// commands, reports the replies, and dials again when the connection ends. It decides nothing. Safe for
// concurrent use.
type link struct {
	node    failover.Node
	channel linkChannel
	env     linkEnv
	redial  chan struct{} // a token ends the pause before the next attempt
	opened  func()        // gives the turn of the first connection back
	// A Pub/Sub link is dialled only while the command link is up, so that a node that is away is
	// not dialled twice. The command link has the Pub/Sub link in leads, and that has the command
	// link in follows; nil if there is no other. Both are set before run.
	leads, follows *link
	// unanswered is how many connections in a row, with the present one, have brought no reply.
	unanswered atomic.Int32

	mu      sync.Mutex   // guards what follows
	target  string       // host:port; a sentinel may change its own
	conn    *client.Conn // nil while there is no connection
	lk      *client.Link // over conn
	ctx     context.Context
	dropped bool   // reset ended the connection
	told    string // the error with which the other side ended this connection
}

// toldError is the end of a connection with the reason that the other side gave.
type toldError struct {
	text string
	error
}

func (e toldError) Unwrap() error { return e.error }

// noteRefusal notes the reply to a greeting if it is an error after which the other side closes the
// connection.
func (l *link) noteRefusal(r client.Reply) {
	err := r.Value.Err()
	if err != nil && secure.TurnedAway([]byte("-"+err.Error()+"\r\n")) != nil {
		return // the next connections find out, see unansweredMost
	}
	if r.Err == nil {
		l.unanswered.Store(0)
	}
	if err != nil && (strings.HasPrefix(err.Error(), "DENIED") || strings.Contains(err.Error(), "max number of clients")) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.told = err.Error()
	}
}

func newLink(node failover.Node, channel linkChannel, target string, env linkEnv) *link {
	return &link{node: node, channel: channel, env: env, target: target, redial: make(chan struct{}, 1)}
}

// run keeps the link until ctx ends.
func (l *link) run(ctx context.Context) {
	l.awaitLead(ctx)
	l.takeTurn(ctx)
	for ctx.Err() == nil {
		begun, every := time.Now(), min(l.env.retry(l), longestRetry)
		err := l.connection(ctx)
		l.opened()
		l.env.report(ctx, linkDown{l, err})
		pause := time.NewTimer(every - time.Since(begun))
		select {
		case <-pause.C:
		case <-l.redial:
		case <-ctx.Done():
		}
		pause.Stop()
		l.awaitLead(ctx)
	}
}

// awaitLead waits until the link that this one follows is up.
func (l *link) awaitLead(ctx context.Context) {
	for l.follows != nil && !l.follows.up() {
		select {
		case <-l.redial:
		case <-ctx.Done():
			return
		}
	}
}

func (l *link) up() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lk != nil
}

// takeTurn waits until the first connection may be made. The turn ends with the first
// reply, or after openingTurn.
func (l *link) takeTurn(ctx context.Context) {
	select {
	case l.env.turns <- struct{}{}:
	case <-ctx.Done():
		return
	}
	l.opened = sync.OnceFunc(func() { <-l.env.turns })
	time.AfterFunc(openingTurn, l.opened)
}

// connection is the life of one connection; it returns why that ended.
func (l *link) connection(ctx context.Context) error {
	conn, err := l.dial(ctx)
	if err != nil {
		return err
	}
	opts := client.LinkOptions{PendingMax: 2 * l.pendingMax()}
	if l.channel == pubsubLink {
		quiet := time.AfterFunc(l.env.quiet(), l.reset)
		defer quiet.Stop()
		opts.Push = func(v resp.Value, at time.Time) {
			quiet.Reset(l.env.quiet())
			if a := v.Array; len(a) == 3 && a[0].Text() == "message" && !l.env.echo(a[2].Bytes(), at) {
				l.env.report(ctx, linkMessage{l, a[2].Bytes()})
			}
		}
	}
	lk := client.NewLink(conn, opts)
	// An error here does not end the connection: a node without a password refuses AUTH and is
	// well. If something is wrong, PING has an error, too.
	for _, first := range l.env.greet(l) {
		_ = lk.Go(func(r client.Reply) {
			l.opened()
			l.noteRefusal(r)
			if first.answered != nil {
				first.answered(r)
			}
		}, first.args...)
	}
	if l.channel == pubsubLink {
		_ = lk.Subscribe(l.env.listen(), port.HelloChannel)
	}
	l.attach(ctx, conn, lk)
	l.env.report(ctx, linkUp{l})
	err = lk.Run(ctx)
	dropped, told := l.detach()
	if dropped {
		return errLinkReset
	}
	err = fmt.Errorf("%w: %w", errLinkEnded, err)
	if told != "" {
		return toldError{told, err}
	}
	return err
}

func (l *link) dial(ctx context.Context) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return client.Dial(ctx, "tcp", l.address(), client.Options{
		Dial: l.env.dial, Limits: linkReaderLimits(), BufferBytes: linkBuffer,
		Hurry: l.unanswered.Add(1) <= unansweredMost, // it may just be restarting
	})
}

// unansweredMost is how many connections may end without a reply before the next one takes up to a second
// to find out why.
const unansweredMost = 3

// Why a connection ended, apart from what the network says.
var (
	errLinkReset = errors.New("closed for a new connection")
	errLinkEnded = errors.New("connection lost")
)

func (l *link) attach(ctx context.Context, conn *client.Conn, lk *client.Link) {
	l.mu.Lock()
	l.ctx, l.conn, l.lk, l.dropped, l.told = ctx, conn, lk, false, ""
	l.mu.Unlock()
	if l.leads != nil {
		signal(l.leads.redial)
	}
}

// detach is called when the connection has ended. It returns whether reset closed it, and the reason that
// the other side gave, if any.
func (l *link) detach() (dropped bool, told string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.lk = nil, nil
	return l.dropped, l.told
}

func (l *link) address() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.target
}

// send sends commands, one after the other, without blocking. It returns false, and sends nothing, if the
// link is down or too many commands have no reply. The replies are reported together with tag, or not at
// all if tag is nil. If the connection ends first, linkDown is the only report.
func (l *link) send(tag any, cmds ...[]any) bool {
	l.mu.Lock()
	lk, ctx := l.lk, l.ctx
	l.mu.Unlock()
	if lk == nil || lk.Pending()+len(cmds) > l.pendingMax() {
		return false
	}
	var done func(client.Reply)
	if tag != nil {
		values := make([]resp.Value, 0, len(cmds))
		done = func(r client.Reply) {
			if r.Err != nil {
				return
			}
			values = append(values, r.Value)
			if len(values) == cap(values) {
				l.env.report(ctx, linkReply{l, tag, values})
			}
		}
	}
	for _, args := range cmds {
		if lk.Go(done, args...) != nil {
			return false
		}
	}
	return true
}

func (l *link) pendingMax() int {
	if l.node.IsSentinel() {
		return mostToSentinel
	}
	return mostPending
}

// moveTo changes the address; a connection to the old one is dropped.
func (l *link) moveTo(target string) {
	l.mu.Lock()
	changed := l.target != target
	l.target = target
	l.mu.Unlock()
	if changed {
		l.reset()
	}
}

// reset drops the current connection, and a new one is made at once.
func (l *link) reset() {
	l.mu.Lock()
	conn := l.conn
	l.dropped = conn != nil
	l.mu.Unlock()
	if conn != nil {
		conn.Close()
	}
	signal(l.redial)
}

// pending is the number of commands without a reply.
func (l *link) pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lk == nil {
		return 0
	}
	return l.lk.Pending()
}

// unread reports whether bytes wait in the socket: then a missing reply proves nothing. It is false if the
// connection cannot tell.
func (l *link) unread() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && hasUnread(l.conn.NetConn())
}

// unreader is a connection of a simulated network, which is no socket.
type unreader interface{ Unread() bool }

// linkReaderLimits returns the limits of one reply; INFO is the longest.
func linkReaderLimits() resp.ReaderLimits {
	lim := resp.DefaultReaderLimits()
	lim.BytesMax = info.Longest
	lim.ElemsMax = 1024
	return lim
}

// isRefused reports whether a host is alive and no process listens at the port: a stronger sign than
// silence.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED)
}
