// Package link maintains a sentinel's connections to data nodes and peers, and reports their replies
// and failures. It contains no failover logic. [Names] is a DNS cache, and [Echoes] deduplicates hello
// messages.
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
	"github.com/vedette-ha/vedette/internal/platform/rawsock"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

const (
	// MostPending is the maximum number of commands awaiting a reply on a link to a data node, as in
	// Redis. Beyond it, Send fails.
	MostPending = 100
	// maxPendingToSentinel is the limit for peers, which receive one report per master when a thousand
	// masters fail simultaneously.
	maxPendingToSentinel = 4096
	// dialTimeout bounds a dial to an unresponsive host. Redialing avoids TCP's SYN backoff, so a
	// recovered host is detected within this time.
	dialTimeout = time.Second
	// maxRetryInterval caps the usual interval between dials, so that a restarted node is detected quickly.
	maxRetryInterval = 200 * time.Millisecond
	// BufferBytes is the size of a link's read buffer. It fits only a hello message, since there may be
	// thousands of links; large INFO replies bypass it.
	BufferBytes = 1024
	// OpeningMax limits how many links make their first connection concurrently. Opening thousands
	// together at startup would delay all replies.
	OpeningMax = 64
	// openingSlotTimeout is how long a link may hold one of the OpeningMax slots. Healthy nodes reply
	// within milliseconds, but hundreds may be unreachable.
	openingSlotTimeout = 200 * time.Millisecond
	// QuietPeriods is a Pub/Sub link's idle timeout, in hello periods. A working link receives at least
	// this sentinel's own hello messages.
	QuietPeriods = 3
	// HelloPeriod is the default interval between hello messages. SENTINEL DEBUG can change it.
	HelloPeriod = 2 * time.Second
)

// Channel distinguishes the two links to a data node.
type Channel string

// Link types. Peer sentinels have only a Command link.
const (
	Command Channel = "cmd"
	PubSub  Channel = "pubsub"
)

// Reports that a link passes to Env.Report, in order. The event loop timestamps them when it dequeues
// them.
type (
	// Up reports that a connection was established.
	Up struct{ Link *Link }
	// Down reports a disconnect or a failed dial.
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

// Env holds a link's dependencies. The functions may be called from any goroutine.
type Env struct {
	Dial   client.DialFunc
	Greet  func(l *Link) []Opening                 // returns the handshake commands: AUTH, CLIENT SETNAME
	Listen func() string                           // returns the node's name for SUBSCRIBE, which may be renamed
	Retry  func(l *Link) time.Duration             // returns the interval between dials
	Quiet  func() time.Duration                    // returns the idle timeout of a Pub/Sub link
	Turns  chan struct{}                           // semaphore that limits concurrent first connections
	Echo   func(payload []byte, at time.Time) bool // reports whether a message is a recent duplicate
	Report func(ctx context.Context, ev any)
	// Outages is shared by the command links to data nodes, and adapts their interval between dials. It
	// may be nil.
	Outages *Outages
}

// Link maintains one connection to a data node or peer. It dials, performs the handshake, pipelines
// commands, reports replies and reconnects. It is safe for concurrent use.
type Link struct {
	Node        failover.Node
	Channel     Channel
	env         Env
	redial      chan struct{} // signaled to skip the retry delay
	releaseSlot func()        // releases the Env.Turns slot; idempotent
	// A Pub/Sub link dials only while its command link is up, so that a down node is not dialed twice.
	// These fields point to the other link of the pair, and are set before Run.
	pubsubLink, commandLink *Link
	// failedAttempts counts consecutive connection attempts, including the current one, that have
	// received no reply.
	failedAttempts atomic.Int32
	outage         outage
	yielding       atomic.Bool

	mu          sync.Mutex   // guards what follows
	target      string       // host:port; changes if a peer moves
	conn        *client.Conn // nil while there is no connection
	lk          *client.Link // pipelines commands over conn
	ctx         context.Context
	connections uint64 // how many there have been
	dropped     bool   // Reset closed the connection
	remoteErr   string // error reply sent by the node before it closed the connection
}

// checkHandshakeReply resets failedAttempts on a reply, and records errors after which the node closes
// the connection (protected mode, maxclients).
func (l *Link) checkHandshakeReply(r client.Reply) {
	err := r.Value.Err()
	if err != nil && tlsconfig.MismatchFromReply([]byte("-"+err.Error()+"\r\n")) != nil {
		return // a later dial diagnoses the TLS mismatch; see maxQuickAttempts
	}
	if r.Err == nil {
		l.failedAttempts.Store(0)
	}
	if err != nil && (strings.HasPrefix(err.Error(), "DENIED") || strings.Contains(err.Error(), "max number of clients")) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.remoteErr = err.Error()
	}
}

// New returns an unconnected link. Call Run to start it.
func New(node failover.Node, channel Channel, target string, env Env) *Link {
	return &Link{Node: node, Channel: channel, env: env, target: target, redial: make(chan struct{}, 1)}
}

// Follow makes a Pub/Sub link wait for the command link to the same node. It is called before either runs.
func (l *Link) Follow(command *Link) { l.commandLink, command.pubsubLink = command, l }

// wakeDialer interrupts the delay before the next dial.
func (l *Link) wakeDialer() {
	select {
	case l.redial <- struct{}{}:
	default:
	}
}

// Run connects, and reconnects as needed, until ctx is canceled.
func (l *Link) Run(ctx context.Context) {
	l.awaitCommandLink(ctx)
	l.acquireOpeningSlot(ctx)
	if l.Channel == Command {
		l.outage.all = l.env.Outages
	}
	defer l.outage.end()
	for ctx.Err() == nil {
		begun := time.Now()
		lasted, err := l.runConnection(ctx)
		l.releaseSlot()
		interval := l.outage.failed(time.Now(), lasted, min(l.env.Retry(l), maxRetryInterval))
		l.env.Report(ctx, Down{l, err})
		pause := time.NewTimer(interval - time.Since(begun))
		select {
		case <-pause.C:
		case <-l.redial:
		case <-ctx.Done():
		}
		if pause.Stop(); lasted >= minStableConnection {
			l.yield(ctx)
		}
		l.awaitCommandLink(ctx)
	}
}

// awaitCommandLink blocks a Pub/Sub link until its command link is up.
func (l *Link) awaitCommandLink(ctx context.Context) {
	for l.commandLink != nil && !l.commandLink.Up() {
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

// acquireOpeningSlot waits for a slot to make the first connection. The slot is released on the first
// reply or after openingSlotTimeout.
func (l *Link) acquireOpeningSlot(ctx context.Context) {
	select {
	case l.env.Turns <- struct{}{}:
	case <-ctx.Done():
		return
	}
	l.releaseSlot = sync.OnceFunc(func() { <-l.env.Turns })
	time.AfterFunc(openingSlotTimeout, l.releaseSlot)
}

// runConnection dials and serves one connection, and returns how long it lasted and why it ended.
func (l *Link) runConnection(ctx context.Context) (time.Duration, error) {
	conn, err := l.dial(ctx)
	if IsRefused(err) {
		l.failedAttempts.Store(0) // the cause is known
	}
	if err != nil {
		return 0, err
	}
	l.outage.end()
	connected := time.Now()
	err = l.serve(ctx, conn)
	return time.Since(connected), err
}

// serve performs the handshake and dispatches replies, and returns the reason the connection ended.
func (l *Link) serve(ctx context.Context, conn *client.Conn) error {
	opts := client.LinkOptions{MaxPending: 2 * l.maxPending()}
	if l.Channel == PubSub {
		idleTimer := time.AfterFunc(l.env.Quiet(), l.Reset)
		defer idleTimer.Stop()
		opts.Push = func(v resp.Value, at time.Time) {
			idleTimer.Reset(l.env.Quiet())
			if a := v.Array; len(a) == 3 && a[0].Text() == "message" && !l.env.Echo(a[2].Bytes(), at) {
				l.env.Report(ctx, Message{l, a[2].Bytes()})
			}
		}
	}
	lk := client.NewLink(conn, opts)
	// Handshake errors are not fatal: a healthy node without a password rejects AUTH. A real problem
	// will also make PING fail.
	for _, first := range l.env.Greet(l) {
		_ = lk.Go(func(r client.Reply) {
			l.releaseSlot()
			l.checkHandshakeReply(r)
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
	err := lk.Run(ctx)
	dropped, remoteErr := l.detach()
	if dropped {
		return errLinkReset
	}
	err = fmt.Errorf("%w: %w", errLinkEnded, err)
	if remoteErr != "" {
		return remoteCloseError{remoteErr, err}
	}
	return err
}

func (l *Link) dial(ctx context.Context) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return client.Dial(ctx, "tcp", l.Address(), client.Options{
		Dial: l.dialSocket, Limits: ReaderLimits(), BufferBytes: BufferBytes,
		// The first attempts skip the slow probe for a TLS mismatch, since the node may just be
		// restarting.
		Hurry: l.failedAttempts.Add(1) <= maxQuickAttempts,
	})
}

func (l *Link) dialSocket(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := l.env.Dial(ctx, network, addr)
	return rawsock.Wrap(conn), err
}

// maxQuickAttempts is the number of attempts without a reply after which dials spend up to a second
// diagnosing the cause, such as a TLS mismatch.
const maxQuickAttempts = 3

func (l *Link) attach(ctx context.Context, conn *client.Conn, lk *client.Link) {
	l.mu.Lock()
	l.ctx, l.conn, l.lk, l.dropped, l.remoteErr = ctx, conn, lk, false, ""
	l.connections++
	l.mu.Unlock()
	if l.pubsubLink != nil {
		l.pubsubLink.wakeDialer()
	}
}

// detach clears the closed connection. It returns whether Reset closed it, and the node's final error
// reply, if any.
func (l *Link) detach() (dropped bool, remoteErr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.lk = nil, nil
	return l.dropped, l.remoteErr
}

// Address returns the target's host:port.
func (l *Link) Address() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.target
}

// Send pipelines commands without blocking. It returns false, and sends nothing, if the link is down or
// has too many pending commands. The replies arrive in one [Reply] with tag, or are discarded if tag is
// nil. If the connection closes first, only [Down] is reported.
func (l *Link) Send(tag any, cmds ...[]any) bool { return l.SendOn(0, tag, cmds...) }

// SendOn is like Send, but uses only the connection of the nth [Up] report, or any if n is 0. The caller may not have
// received the report of a later one yet.
func (l *Link) SendOn(n uint64, tag any, cmds ...[]any) bool {
	l.mu.Lock()
	lk, ctx, replaced := l.lk, l.ctx, n != 0 && n != l.connections
	l.mu.Unlock()
	if lk == nil || replaced || lk.Pending()+len(cmds) > l.maxPending() {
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

func (l *Link) maxPending() int {
	if l.Node.IsSentinel() {
		return maxPendingToSentinel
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

// Reset closes the current connection and reconnects immediately.
func (l *Link) Reset() {
	l.mu.Lock()
	conn := l.conn
	l.dropped = conn != nil
	l.mu.Unlock()
	if conn != nil {
		conn.Close()
	}
	l.wakeDialer()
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

// Unread reports whether the socket has unread data, in which case an overdue reply may already have
// arrived. It returns false if this cannot be determined.
func (l *Link) Unread() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && hasUnread(l.conn.NetConn())
}

// TCPStats holds the kernel's statistics of a connection.
type TCPStats struct {
	Retransmits uint32        // segments retransmitted since it was opened
	RTT         time.Duration // smoothed round-trip time
}

// TCPStats returns the statistics of the current connection, or zeros if they are not available.
func (l *Link) TCPStats() TCPStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		return TCPStats{}
	}
	return tcpStatsOf(l.conn.NetConn())
}

// unreadReporter is implemented by simulated connections, which have no socket to query.
type unreadReporter interface{ Unread() bool }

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

// Opening is a handshake command, sent at the start of each connection.
type Opening struct {
	Args     []any
	Answered func(client.Reply) // optional callback for the reply
}
