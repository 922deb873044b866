// Package link keeps the connections of a sentinel to data nodes and other sentinels open, and reports what
// happens on them. It decides nothing. [Names] finds their addresses, [Echoes] drops copies of a hello.
package link

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

const (
	// MostPending is how many commands of a link may be without a reply, as in Redis. A node
	// that does not answer gets no more commands.
	MostPending = 100
	// mostToSentinel is the same for a sentinel: a thousand masters may die at once, and it is told of each.
	mostToSentinel = 4096
	// dialTimeout is how long a dial may take if the host neither accepts nor refuses. TCP
	// retries at growing intervals; a new dial tries at once, so a host that is back is found
	// within this time.
	dialTimeout = time.Second
	// longestRetry is the longest pause between attempts to reach a node that refuses, so that
	// one that is back is found soon.
	longestRetry = 200 * time.Millisecond
	// BufferBytes is the size of a link's read buffer in bytes. It has room for a hello only,
	// since there may be thousands of links; INFO is read without it.
	BufferBytes = 1024
	// OpeningMax is how many links are opened for the first time at once. A sentinel that
	// starts may have thousands to open, and too many at once would make all answers late.
	OpeningMax = 64
	// openingTurn is how long one of them may keep the others waiting: a node that answers does
	// so within milliseconds, and hundreds may be unreachable.
	openingTurn = 200 * time.Millisecond
	// QuietPeriods is how many hello periods a Pub/Sub link may be silent: our own hellos
	// arrive on it.
	QuietPeriods = 3
	// HelloPeriod is how often a sentinel introduces itself, unless SENTINEL DEBUG changes it.
	HelloPeriod = 2 * time.Second
)

// Channel tells the two links to a data node apart.
type Channel string

// The channels. A sentinel has the first only.
const (
	Command Channel = "cmd"
	PubSub  Channel = "pubsub"
)

// The reports of a link, in the order in which they happened. The time of a report is when the loop reads
// it from its queue.
type (
	// Up says that there is a connection.
	Up struct{ Link *Link }
	// Down says that it has ended, or that a dial has failed.
	Down struct {
		Link  *Link
		Cause error
	}
	// Reply has the replies to one [Link.Send].
	Reply struct {
		Link   *Link
		Tag    any
		Values []resp.Value // one for each command
	}
	// Message is a hello on the Pub/Sub link.
	Message struct {
		Link    *Link
		Payload []byte
	}
)

// Env is what links need from outside. The functions may be called by any
// goroutine.
type Env struct {
	Dial   client.DialFunc
	Greet  func(l *Link) []Opening                 // the first commands of a connection: AUTH, CLIENT SETNAME
	Listen func() string                           // the name that SUBSCRIBE has there; Pub/Sub links only
	Retry  func(l *Link) time.Duration             // pause before dialling again
	Quiet  func() time.Duration                    // how long a Pub/Sub link may bring nothing
	Turns  chan struct{}                           // holds a token for each link that is being opened for the first time
	Echo   func(payload []byte, at time.Time) bool // whether a message was heard a moment ago
	Report func(ctx context.Context, ev any)
}

// Link keeps one connection to a data node or another sentinel open. It dials, introduces itself, sends
// commands, reports the replies, and dials again when the connection ends. It decides nothing. Safe for
// concurrent use.
type Link struct {
	Node    failover.Node
	Channel Channel
	env     Env
	redial  chan struct{} // a token ends the pause before the next attempt
	opened  func()        // gives the turn of the first connection back
	// A Pub/Sub link is dialled only while the command link is up, so that a node that is away is
	// not dialled twice. The command link has the Pub/Sub link in leads, and that has the command
	// link in follows; nil if there is no other. Both are set before Run.
	leads, follows *Link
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

// noteRefusal notes the reply to a greeting if it is an error after which the other side closes the
// connection.
func (l *Link) noteRefusal(r client.Reply) {
	err := r.Value.Err()
	if err != nil && tlsconfig.MismatchFromReply([]byte("-"+err.Error()+"\r\n")) != nil {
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

// New returns a link that does nothing before Run.
func New(node failover.Node, channel Channel, target string, env Env) *Link {
	return &Link{Node: node, Channel: channel, env: env, target: target, redial: make(chan struct{}, 1)}
}

// Follow makes a Pub/Sub link wait for the command link to the same node. It is called before either runs.
func (l *Link) Follow(command *Link) { l.follows, command.leads = command, l }

// hurry ends the pause before the next attempt.
func (l *Link) hurry() {
	select {
	case l.redial <- struct{}{}:
	default:
	}
}

// Run keeps the link until ctx ends.
func (l *Link) Run(ctx context.Context) {
	l.awaitLead(ctx)
	l.takeTurn(ctx)
	for ctx.Err() == nil {
		begun, every := time.Now(), min(l.env.Retry(l), longestRetry)
		err := l.connection(ctx)
		l.opened()
		l.env.Report(ctx, Down{l, err})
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
func (l *Link) awaitLead(ctx context.Context) {
	for l.follows != nil && !l.follows.Up() {
		select {
		case <-l.redial:
		case <-ctx.Done():
			return
		}
	}
}

// Up reports whether there is a connection.
func (l *Link) Up() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lk != nil
}

// takeTurn waits until the first connection may be made. The turn ends with the first
// reply, or after openingTurn.
func (l *Link) takeTurn(ctx context.Context) {
	select {
	case l.env.Turns <- struct{}{}:
	case <-ctx.Done():
		return
	}
	l.opened = sync.OnceFunc(func() { <-l.env.Turns })
	time.AfterFunc(openingTurn, l.opened)
}

// connection is the life of one connection; it returns why that ended.
func (l *Link) connection(ctx context.Context) error {
	conn, err := l.dial(ctx)
	if err != nil {
		return err
	}
	opts := client.LinkOptions{MaxPending: 2 * l.pendingMax()}
	if l.Channel == PubSub {
		quiet := time.AfterFunc(l.env.Quiet(), l.Reset)
		defer quiet.Stop()
		opts.Push = func(v resp.Value, at time.Time) {
			quiet.Reset(l.env.Quiet())
			if a := v.Array; len(a) == 3 && a[0].Text() == "message" && !l.env.Echo(a[2].Bytes(), at) {
				l.env.Report(ctx, Message{l, a[2].Bytes()})
			}
		}
	}
	lk := client.NewLink(conn, opts)
	// An error here does not end the connection: a node without a password refuses AUTH and is
	// well. If something is wrong, PING has an error, too.
	for _, first := range l.env.Greet(l) {
		_ = lk.Go(func(r client.Reply) {
			l.opened()
			l.noteRefusal(r)
			if first.Answered != nil {
				first.Answered(r)
			}
		}, first.Args...)
	}
	if l.Channel == PubSub {
		_ = lk.Subscribe(l.env.Listen(), frontend.HelloChannel)
	}
	l.attach(ctx, conn, lk)
	l.env.Report(ctx, Up{l})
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

func (l *Link) dial(ctx context.Context) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return client.Dial(ctx, "tcp", l.Address(), client.Options{
		Dial: l.env.Dial, Limits: ReaderLimits(), BufferBytes: BufferBytes,
		Hurry: l.unanswered.Add(1) <= unansweredMost, // it may just be restarting
	})
}

// unansweredMost is how many connections may end without a reply before the next one takes up to a second
// to find out why.
const unansweredMost = 3

func (l *Link) attach(ctx context.Context, conn *client.Conn, lk *client.Link) {
	l.mu.Lock()
	l.ctx, l.conn, l.lk, l.dropped, l.told = ctx, conn, lk, false, ""
	l.mu.Unlock()
	if l.leads != nil {
		l.leads.hurry()
	}
}

// detach is called when the connection has ended. It returns whether reset closed it, and the reason that
// the other side gave, if any.
func (l *Link) detach() (dropped bool, told string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.lk = nil, nil
	return l.dropped, l.told
}

// Address is host:port.
func (l *Link) Address() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.target
}

// Send sends commands, one after the other, without blocking. It returns false, and sends nothing, if the
// link is down or too many commands have no reply. The replies are reported together with tag, or not at
// all if tag is nil. If the connection ends first, Down is the only report.
func (l *Link) Send(tag any, cmds ...[]any) bool {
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
				l.env.Report(ctx, Reply{l, tag, values})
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

func (l *Link) pendingMax() int {
	if l.Node.IsSentinel() {
		return mostToSentinel
	}
	return MostPending
}

// MoveTo changes the address; a connection to the old one is dropped.
func (l *Link) MoveTo(target string) {
	l.mu.Lock()
	changed := l.target != target
	l.target = target
	l.mu.Unlock()
	if changed {
		l.Reset()
	}
}

// Reset drops the current connection, and a new one is made at once.
func (l *Link) Reset() {
	l.mu.Lock()
	conn := l.conn
	l.dropped = conn != nil
	l.mu.Unlock()
	if conn != nil {
		conn.Close()
	}
	l.hurry()
}

// Pending is the number of commands without a reply.
func (l *Link) Pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lk == nil {
		return 0
	}
	return l.lk.Pending()
}

// Unread reports whether bytes wait in the socket: then a missing reply proves nothing. It is false if the
// connection cannot tell.
func (l *Link) Unread() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && hasUnread(l.conn.NetConn())
}

// unreader is a connection of a simulated network, which is no socket.
type unreader interface{ Unread() bool }

// ReaderLimits returns the limits of one reply; INFO is the longest.
func ReaderLimits() resp.ReaderLimits {
	lim := resp.DefaultReaderLimits()
	lim.BytesMax = info.Longest
	lim.ElemsMax = 1024
	return lim
}

// LocalIP is this sentinel's own address on the link, empty while it is down.
func (l *Link) LocalIP() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil || l.conn.NetConn().LocalAddr() == nil {
		return ""
	}
	host, _, _ := net.SplitHostPort(l.conn.NetConn().LocalAddr().String())
	return host
}

// Opening is a command that a new connection begins with.
type Opening struct {
	Args     []any
	Answered func(client.Reply) // called with the reply; nil: not needed
}
