package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Errors of a [Link].
var (
	// ErrBusy means that the command was not sent, because LinkOptions.MaxPending commands await
	// replies or the output buffer is full.
	ErrBusy = errors.New("too many commands pending")
	// ErrLinkDown means that Run has returned. It is wrapped together with the cause.
	ErrLinkDown = errors.New("link is down")
)

// Reply is the outcome of one command on a [Link].
type Reply struct {
	Value resp.Value
	// Err is set if the link failed before the reply arrived. For an error reply it is nil; see
	// Value.Err.
	Err error
	// At is when the reply had arrived, or the link ended.
	At time.Time
}

// LinkOptions configure a [Link].
type LinkOptions struct {
	// MaxPending limits the number of commands awaiting replies; 0 means 1024.
	MaxPending int
	// Push receives RESP3 push messages and their RESP2 Pub/Sub equivalents: message, pmessage,
	// smessage and (un)subscribe confirmations. It runs on Run's goroutine and must not block for long.
	// If Push is nil, they are dropped.
	Push func(v resp.Value, at time.Time)
}

const (
	defaultMaxPending = 1024
	// maxOutputBytes limits the output buffered for a peer that is not reading.
	maxOutputBytes = 1 << 20
	// maxRetainedBuffer is the largest output buffer kept for reuse. It is small because there may be
	// thousands of links.
	maxRetainedBuffer = 4 << 10
)

// Link is an asynchronous connection: [Link.Go] queues a command without blocking, and a callback
// receives the reply. It takes ownership of a [Conn], which must have no outstanding replies. It is
// safe for concurrent use.
type Link struct {
	conn *Conn
	opts LinkOptions

	mu      sync.Mutex     // guards the rest; never held while writing or in a callback
	out     []byte         // encoded commands that the writer has not taken
	writing bool           // a writer is running; also set before Run and after a write error
	writers sync.WaitGroup // tracks the on-demand writer goroutine
	pending []pending      // commands without a reply, oldest first
	down    error          // why Run has ended
	subs    bool           // Subscribe was called, so arrays may be Pub/Sub messages
}

// pending is a command that awaits its reply.
type pending struct {
	done func(Reply)
	// confirms is the number of confirmations still expected for an (un)subscribe command, which has no
	// regular reply. It is 0 for other commands.
	confirms int
}

// NewLink returns a link that owns c. Call [Link.Run] to start it.
func NewLink(c *Conn, o LinkOptions) *Link {
	if o.MaxPending == 0 {
		o.MaxPending = defaultMaxPending
	}
	return &Link{conn: c, opts: o, writing: true}
}

// Run sends commands and dispatches replies until the connection fails or ctx is done, and returns the
// cause. Before returning, it closes the connection and fails all pending commands in order. Callbacks
// run on its goroutine and must not block; they may call Go. Run may be called only once.
//
// If the server rejects a subscription or sends an unsolicited error ("ERR max number of clients
// reached"), Run returns that [*resp.Error].
func (l *Link) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { l.conn.Close() })
	err := l.conn.nc.SetDeadline(time.Time{})
	if err == nil {
		l.begin()
		err = l.read()
	}
	stop()
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	l.conn.Close()
	l.fail(err)
	return err
}

// begin sends what was queued before Run.
func (l *Link) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writing = false
	l.startWriter()
}

// Go queues a command; it never waits. done is called once with the reply, in the
// order of the commands, unless Go returns an error. done may be nil. Commands may
// be queued before Run; they are sent when it begins.
func (l *Link) Go(done func(Reply), args ...any) error {
	return l.queue(pending{done: done}, args)
}

// Subscribe queues a subscribe or unsubscribe command. Its confirmations go to LinkOptions.Push.
func (l *Link) Subscribe(args ...any) error {
	return l.queue(pending{confirms: max(len(args)-1, 1)}, args)
}

// Pending returns the number of commands without a reply.
func (l *Link) Pending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending)
}

// Close ends Run.
func (l *Link) Close() error { return l.conn.Close() }

// NetConn returns the connection, for its addresses.
func (l *Link) NetConn() net.Conn { return l.conn.NetConn() }

func (l *Link) queue(p pending, args []any) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.down != nil:
		return fmt.Errorf("%w: %w", ErrLinkDown, l.down)
	case len(l.pending) >= l.opts.MaxPending, len(l.out) >= maxOutputBytes:
		return ErrBusy
	}
	out, err := appendArgs(l.out, args)
	if err != nil {
		return err
	}
	l.out = out
	l.pending = append(l.pending, p)
	l.subs = l.subs || p.confirms > 0
	l.startWriter()
	return nil
}

// startWriter starts the writer goroutine if output is queued and none is running. An idle link has no
// writer. The caller holds mu.
func (l *Link) startWriter() {
	if !l.writing && len(l.out) > 0 {
		l.writing = true
		l.writers.Go(l.write)
	}
}

// finalReadTimeout is how long to keep reading after a write error, since the server may have sent its
// reason for closing.
const finalReadTimeout = time.Second

// write writes until nothing is queued, or writing fails.
func (l *Link) write() {
	for out := l.take(nil); len(out) > 0; out = l.take(out) {
		if _, err := l.conn.nc.Write(out); err != nil {
			l.conn.nc.SetReadDeadline(time.Now().Add(finalReadTimeout))
			return // leave l.writing set so that no new writer starts
		}
	}
}

// take returns the queued output and installs spare as the new buffer. The writer must exit if the
// result is empty.
func (l *Link) take(spare []byte) (out []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cap(spare) > maxRetainedBuffer {
		spare = nil
	}
	if len(l.out) == 0 {
		l.writing = false
		if spare != nil {
			l.out = spare[:0]
		}
		return nil
	}
	out, l.out = l.out, spare[:0]
	return out
}

// read dispatches replies and push messages until an error occurs.
func (l *Link) read() error {
	for {
		v, err := l.conn.reader.Read()
		at := time.Now()
		if err != nil {
			return err
		}
		if l.isPush(v) {
			if l.opts.Push != nil {
				l.opts.Push(v, at)
			}
			continue
		}
		p, ok := l.next()
		switch {
		case (!ok || p.confirms > 0) && v.Err() != nil:
			return v.Err()
		case !ok || p.confirms > 0:
			return fmt.Errorf("%w: unsolicited reply of type %q", resp.ErrBadReply, v.Kind)
		case p.done != nil:
			p.done(Reply{Value: v, At: at})
		}
	}
}

// next removes and returns the oldest command without a reply.
func (l *Link) next() (p pending, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == 0 {
		return pending{}, false
	}
	p, l.pending[0] = l.pending[0], pending{}
	l.pending = l.pending[1:]
	return p, true
}

// isPush reports whether v is a push or Pub/Sub message rather than a reply. It also counts
// confirmations against the pending (un)subscribe command.
func (l *Link) isPush(v resp.Value) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.Kind != resp.KindPush && (v.Kind != resp.KindArray || !l.subs) || len(v.Array) == 0 {
		return v.Kind == resp.KindPush
	}
	switch string(v.Array[0].Str) {
	case "message", "pmessage", "smessage":
		return true
	case "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe":
		l.confirm()
		return true
	}
	return v.Kind == resp.KindPush
}

// confirm counts one confirmation for the oldest pending command. The caller holds mu.
func (l *Link) confirm() {
	if len(l.pending) == 0 || l.pending[0].confirms == 0 {
		return
	}
	if l.pending[0].confirms--; l.pending[0].confirms == 0 {
		l.pending = l.pending[1:]
	}
}

// fail rejects new commands, waits for the writer to exit, and fails all pending commands with err.
func (l *Link) fail(err error) {
	l.mu.Lock()
	l.down = err
	l.mu.Unlock()
	l.writers.Wait()
	l.mu.Lock()
	left := l.pending
	l.pending, l.out = nil, nil
	l.mu.Unlock()
	at := time.Now()
	for _, p := range left {
		if p.done != nil {
			p.done(Reply{Err: err, At: at})
		}
	}
}
