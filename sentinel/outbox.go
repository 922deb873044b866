package sentinel

import (
	"errors"
	"io"
	"sync"
)

// Per-client output buffer limits.
const (
	// maxPendingReplyBytes is the backpressure threshold: above it, the session runs no commands until
	// the client reads. The same amount again may be in a socket write. The limit is small because many
	// clients may stall; kernel buffers sustain throughput for the rest.
	maxPendingReplyBytes = 64 << 10
	// maxPendingEventBytes limits a subscriber's buffered events. Publishers never block, so a client
	// that exceeds it is disconnected. It equals Redis's hard limit for the pubsub class.
	maxPendingEventBytes = 32 << 20
)

// errSlowClient ends a session whose client does not read its events.
var errSlowClient = errors.New("output buffer limit reached")

// outbox is a client's output buffer. The session and publishers append to it, and one goroutine
// ([outbox.run]) writes it to the socket. It is safe for concurrent use.
type outbox struct {
	mu        sync.Mutex // guards what follows; never held while writing to the socket
	pending   []byte     // not yet handed to the socket
	err       error      // non-nil once the outbox is closed
	finishing bool       // close once pending is written

	wake    chan struct{} // signaled when run has work
	drained chan struct{} // signaled after a batch is written, and on close
	closed  chan struct{} // closed by close
}

func newOutbox() *outbox {
	return &outbox{wake: make(chan struct{}, 1), drained: make(chan struct{}, 1), closed: make(chan struct{})}
}

// run writes the output to w until the outbox is closed, w fails, or everything before finish is written.
func (o *outbox) run(w io.Writer) {
	var spare []byte
	for range o.wake {
		batch, done := o.take(spare)
		if len(batch) > 0 {
			if _, err := w.Write(batch); err != nil {
				o.close(err)
				return
			}
		}
		if done {
			o.close(io.EOF)
			return
		}
		signal(o.drained)
		if spare = batch; cap(spare) > maxPendingReplyBytes {
			spare = nil // do not retain a large buffer for an idle client
		}
	}
}

// take swaps the pending bytes for an empty buffer. done reports that this is the last batch.
func (o *outbox) take(spare []byte) (batch []byte, done bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch, o.pending = o.pending, spare[:0]
	return batch, o.finishing || o.err != nil
}

// reply appends b, blocking while maxPendingReplyBytes or more are buffered. It returns the error that
// closed the outbox, if any.
func (o *outbox) reply(b []byte) error {
	for {
		o.mu.Lock()
		if o.err != nil || len(o.pending) < maxPendingReplyBytes {
			break
		}
		o.mu.Unlock()
		<-o.drained
	}
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	o.pending = append(o.pending, b...)
	signal(o.wake)
	return nil
}

// push appends an event without blocking. If the buffer is full it returns errSlowClient, and the
// caller must disconnect the client.
func (o *outbox) push(b []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	if len(o.pending)+len(b) > maxPendingEventBytes {
		return errSlowClient
	}
	o.pending = append(o.pending, b...)
	signal(o.wake)
	return nil
}

// finish makes run end once everything appended so far is written.
func (o *outbox) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finishing = true
	signal(o.wake)
}

// close discards buffered output. Later calls to reply and push return err.
func (o *outbox) close(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
		close(o.closed)
	}
	o.pending = nil
	signal(o.wake)
	signal(o.drained)
}

// size returns the number of buffered bytes.
func (o *outbox) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.pending)
}

// signal does a non-blocking send on c, so repeated signals coalesce.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
