package persist

import (
	"context"
	"errors"
	"io"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// Header is the part of an RDB that precedes the first key.
type Header struct {
	Aux       []Aux    // written in order
	Functions [][]byte // sources of function libraries
	Sizes     []Size   // one per non-empty database
}

// Aux is an RDB aux field, such as redis-ver or repl-id.
type Aux struct {
	Key, Value string
	// Later, if not nil, replaces Value and lazily yields one or more values for Key. It runs on the
	// encoder's goroutine.
	Later iter.Seq[string]
}

// Size is a database's key count at the start of the snapshot. It is only a resize hint and need not be
// exact.
type Size struct {
	DB             int
	Keys, Volatile uint64
}

// keys returns the sum of the key count hints.
func (h Header) keys() (n int64) {
	for _, s := range h.Sizes {
		n += int64(s.Keys)
	}
	return n
}

// writeTo writes the header. Errors are recorded in w.
func (h Header) writeTo(w *rdb.Writer) {
	w.Header()
	for _, a := range h.Aux {
		if a.Later == nil {
			w.Aux(a.Key, a.Value)
			continue
		}
		for value := range a.Later {
			w.Aux(a.Key, value)
		}
	}
	for _, code := range h.Functions {
		w.Function(code)
	}
	for _, s := range h.Sizes {
		w.SelectDB(s.DB)
		w.ResizeDB(s.Keys, s.Volatile)
	}
}

// EncoderOptions configures an Encoder. The zero value uses the default limits and no spill file.
type EncoderOptions struct {
	RDB rdb.Options

	// Soft is the queue size, in bytes, above which batches are spilled to SpillDir, if set. Ready
	// returns false above half of it. Zero means DefaultSoft.
	Soft int

	// Hard is the queue size, in bytes, above which the snapshot is aborted. Zero means DefaultHard.
	Hard int

	// SpillDir is the directory for the spill file, or "" to disable spilling. The file absorbs the old
	// values of keys modified during the snapshot when the sink cannot keep up. It helps only if the
	// sink can be slower than the disk.
	SpillDir string

	// Room, if set, is called whenever Ready changes from false to true, to wake the event loop. It may
	// be called from other goroutines and must not block.
	Room func()
}

// Limits for the queue between the event loop and the encoder's goroutine.
const (
	DefaultSoft = 8 << 20  // bytes; half of this keeps a disk busy for a few milliseconds
	DefaultHard = 64 << 20 // bytes
	// queueLength is in batches. It is reached before the Hard byte limit only if the batches are tiny.
	queueLength = 4096
	// freeLength is the number of batches kept for reuse: as many as are queued when Ready turns false.
	freeLength = 64
)

// Errors that end a snapshot.
var (
	ErrOverrun = errors.New("persist: writers change keys faster than the snapshot can be written")
	ErrAborted = errors.New("persist: snapshot aborted")
)

// errFinished is returned by Send after Finish, which indicates a bug in the caller.
var errFinished = errors.New("persist: Send called after Finish")

// Encoder turns batches of records into one RDB stream. The event loop calls Batch, Ready, Send, Finish
// and Abort; another goroutine calls Run once. Progress may be read from any goroutine.
type Encoder struct {
	Progress Progress

	header          Header
	o               EncoderOptions
	queue           chan *Batch   // closed by Finish
	free            chan *Batch   // free list; overflow is left to the GC
	queued          atomic.Int64  // bytes sent and not yet written
	spillWake       chan struct{} // wakes runSpill; capacity 1
	producerWaiting atomic.Bool   // Ready returned false, so the producer needs a wakeup
	spaceWake       chan struct{} // wakes SendWait; capacity 1

	finished bool // Finish was called; accessed only by the producer

	done     chan struct{} // closed when the snapshot has ended
	doneOnce sync.Once
	err      error // why the snapshot ended; set before done is closed
}

// NewEncoder returns an Encoder for a single snapshot.
func NewEncoder(h Header, o EncoderOptions) *Encoder {
	if o.Soft == 0 {
		o.Soft = DefaultSoft
	}
	if o.Hard == 0 {
		o.Hard = DefaultHard
	}
	e := &Encoder{
		header:    h,
		o:         o,
		queue:     make(chan *Batch, queueLength),
		free:      make(chan *Batch, freeLength),
		spillWake: make(chan struct{}, 1),
		spaceWake: make(chan struct{}, 1),
		done:      make(chan struct{}),
	}
	e.Progress.KeysTotal.Store(h.keys())
	return e
}

// Batch returns an empty batch to fill and send.
func (e *Encoder) Batch() *Batch {
	select {
	case b := <-e.free:
		return b
	default:
		return &Batch{buf: make([]byte, 0, BatchBytes+BatchBytes/16)} // slack for the last record
	}
}

// Ready reports whether the keyspace scan may send more batches. It returns false while the queue is
// backed up; old values of keys about to be modified are sent regardless. It returns true once the
// snapshot has ended, so that the next Send reports the error.
func (e *Encoder) Ready() bool {
	if e.hasCapacity() || e.ended() {
		return true
	}
	e.producerWaiting.Store(true)
	if e.hasCapacity() || e.ended() { // recheck to avoid a lost wakeup
		e.producerWaiting.Store(false)
		return true
	}
	return false
}

func (e *Encoder) hasCapacity() bool {
	return e.queued.Load() <= int64(e.o.Soft/2) && len(e.queue) < queueLength/2
}

// wakeProducer wakes the producer if it is waiting for queue capacity.
func (e *Encoder) wakeProducer() {
	if !e.producerWaiting.CompareAndSwap(true, false) {
		return
	}
	select {
	case e.spaceWake <- struct{}{}:
	default: // a wakeup is already pending
	}
	if e.o.Room != nil {
		e.o.Room()
	}
}

// Send queues b without blocking, and takes ownership of it even on failure. An error means that the
// snapshot has ended: ErrOverrun if the queue is over its limit, and otherwise Run's error.
func (e *Encoder) Send(b *Batch) error {
	if err := e.checkOpen(); err != nil {
		return err
	}
	// Check the queue without counting b, because a single value may exceed any limit.
	if e.queued.Load() > int64(e.o.Hard) {
		return e.overrun()
	}
	waiting := e.queued.Add(int64(b.Size()))
	select {
	case e.queue <- b:
	default:
		return e.overrun()
	}
	if waiting > int64(e.o.Soft) {
		select {
		case e.spillWake <- struct{}{}:
		default: // a wakeup is already pending
		}
	}
	return nil
}

// SendWait is like Send but blocks until the queue has capacity. Run must be running or about to start.
func (e *Encoder) SendWait(b *Batch) error {
	for !e.Ready() {
		select {
		case <-e.spaceWake:
		case <-e.done:
		}
	}
	return e.Send(b)
}

// checkOpen returns an error if the encoder no longer accepts batches.
func (e *Encoder) checkOpen() error {
	if e.ended() {
		return e.err
	}
	if e.finished {
		return errFinished
	}
	return nil
}

func (e *Encoder) ended() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

func (e *Encoder) overrun() error {
	e.Abort(ErrOverrun)
	return e.err
}

// Finish signals that the last batch has been sent, so that Run writes the RDB trailer and returns. It
// is idempotent.
func (e *Encoder) Finish() {
	if e.finished {
		return
	}
	e.finished = true
	close(e.queue)
}

// Abort makes Run return err, or ErrAborted if err is nil, once any pending write returns. It may be
// called from any goroutine, even after the snapshot has ended.
func (e *Encoder) Abort(err error) {
	if err == nil {
		err = ErrAborted
	}
	e.doneOnce.Do(func() {
		e.err = err
		close(e.done)
		e.wakeProducer()
	})
}

// Run writes the snapshot to w, and returns nil once Finish has been called and everything is written.
// It returns early with w's first error, ctx's cancellation cause, or the error passed to Abort; later
// calls to Send return the same error. Run cannot interrupt a Write, so a sink that can block must
// watch ctx itself.
func (e *Encoder) Run(ctx context.Context, w io.Writer) error {
	defer e.Abort(errFinished) // reject further batches after success
	stop := context.AfterFunc(ctx, func() { e.Abort(context.Cause(ctx)) })
	defer stop()

	s := spill{dir: e.o.SpillDir}
	defer s.close()
	drained := make(chan struct{})
	var wg sync.WaitGroup
	if s.dir != "" {
		wg.Go(func() { e.runSpill(&s, drained) })
	}
	out := rdb.NewWriter(&countingWriter{w: w, n: &e.Progress.Bytes}, e.o.RDB)
	e.header.writeTo(out)
	err := e.drain(out)
	if err != nil {
		e.Abort(err)
	}
	close(drained)
	wg.Wait()
	if err == nil {
		err = s.copyTo(out)
	}
	if err == nil && e.ended() {
		err = e.err
	}
	if err == nil {
		err = out.End()
	}
	if err != nil {
		e.Abort(err)
	}
	return err
}

// drain writes batches until the queue is closed and empty.
func (e *Encoder) drain(out *rdb.Writer) error {
	for {
		select {
		case <-e.done:
			return e.err
		case b, ok := <-e.queue:
			if !ok {
				return out.Err()
			}
			if err := e.write(out, b); err != nil {
				return err
			}
		}
	}
}

// write encodes one batch and recycles it.
func (e *Encoder) write(out *rdb.Writer, b *Batch) error {
	size, records := b.Size(), b.Records()
	b.writeTo(out)
	e.queued.Add(-int64(size))
	e.Progress.Keys.Add(int64(records))
	b.reset()
	select {
	case e.free <- b:
	default: // the free list is full
	}
	if e.hasCapacity() {
		e.wakeProducer()
	}
	return out.Err()
}

// countingWriter adds the bytes written to n, and yields after each write. Otherwise the event loop
// could wait 10 ms for a CPU, which is how long Go lets a busy goroutine run before preempting it.
type countingWriter struct {
	w io.Writer
	n *atomic.Int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n.Add(int64(n))
	runtime.Gosched()
	return n, err
}
