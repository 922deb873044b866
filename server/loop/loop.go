// Package loop provides the event-loop primitives shared by the data server's components: clocks,
// timers, and communication with other goroutines. Package server defines what an iteration does.
//
// Unless documented otherwise, a [Loop] may be used only from the event-loop goroutine.
package loop

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

// InboxSize is the capacity of the queue of posted functions. When it is full, Post blocks to apply
// backpressure.
const InboxSize = 1024

// Loop holds the event loop's shared state. Call [Loop.Init] and set Poller before use.
type Loop struct {
	Poller  *netpoll.Poller
	Stopped bool // the current iteration is the last

	Started  time.Time
	TurnMono time.Duration             // start of the current iteration, relative to Started
	TurnWall int64                     // start of the current iteration, in Unix ms
	Wall     func(time.Time) time.Time // maps a time.Now result to wall-clock time

	timers     timerHeap
	inbox      chan func()
	ctx        context.Context // canceled when the event loop ends
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	mu      sync.Mutex // guards queries; held only for an append or a swap
	queries []func()
}

// Init initializes l and records the start time.
func (l *Loop) Init(wall func(time.Time) time.Time) {
	l.Started, l.Wall, l.inbox = time.Now(), wall, make(chan func(), InboxSize)
	l.ctx, l.cancel = context.WithCancel(context.Background())
}

// StartTurn caches the current time at the start of an iteration.
func (l *Loop) StartTurn() {
	now := time.Now()
	l.TurnMono, l.TurnWall = now.Sub(l.Started), l.Wall(now).UnixMilli()
}

// Mono returns the monotonic time since startup. It is safe for concurrent use.
func (l *Loop) Mono() time.Duration { return time.Since(l.Started) }

// Now returns the start of the current iteration on the monotonic clock.
func (l *Loop) Now() time.Time { return l.Started.Add(l.TurnMono) }

// Within returns a function that reports whether any of the time budget remains, for incremental work.
func (l *Loop) Within(budget time.Duration) func() bool {
	end := l.Mono() + budget
	return func() bool { return l.Mono() < end }
}

// IdleFor returns how long the event loop may sleep, given its timers and inbox. A negative result
// means indefinitely.
func (l *Loop) IdleFor() time.Duration {
	if len(l.inbox) > 0 {
		return 0
	}
	return l.timers.until(l.Mono())
}

// Go runs work on a goroutine tracked by [Loop.Wait]. It is safe for concurrent use.
func (l *Loop) Go(work func()) { l.goroutines.Go(work) }

// Context returns a context that is canceled when the event loop ends. It is safe for concurrent use.
func (l *Loop) Context() context.Context { return l.ctx }

// End cancels the context, signaling that the event loop has stopped.
func (l *Loop) End() { l.cancel() }

// Wait blocks until all goroutines started by Go have returned.
func (l *Loop) Wait() { l.goroutines.Wait() }

// Post queues fn to run on the event loop. It blocks while the inbox is full, and returns false if it
// finds that the event loop has ended. It must not be called from the event loop.
func (l *Loop) Post(fn func()) bool {
	select {
	case l.inbox <- fn:
		l.Poller.Wake()
		return true
	case <-l.ctx.Done():
		return false
	}
}

// Do is like Post but waits for fn's result. It returns context.Canceled if the event loop has ended.
func (l *Loop) Do(fn func() error) error {
	done := make(chan error, 1)
	if !l.Post(func() { done <- fn() }) {
		return context.Canceled
	}
	select {
	case err := <-done:
		return err
	case <-l.ctx.Done():
		return context.Canceled
	}
}

// RunInbox runs the pending Ask queries and the posted functions.
func (l *Loop) RunInbox() {
	l.Answer()
	for n := 0; n < InboxSize && len(l.inbox) > 0; n++ { // bounded, so that new posts cannot starve the event loop
		(<-l.inbox)()
	}
}

// Ask runs fn on the event loop and returns its result. fn must be read-only, because unlike posted
// functions it may run in the middle of a long script. If ctx is canceled first, fn may still run. Ask
// must not be called from the event loop.
func Ask[T any](ctx context.Context, l *Loop, fn func() T) (result T, err error) {
	out := make(chan T, 1)
	l.mu.Lock()
	l.queries = append(l.queries, func() { out <- fn() })
	l.mu.Unlock()
	l.Poller.Wake()
	select {
	case result = <-out:
		return result, nil
	case <-ctx.Done():
		return result, context.Cause(ctx)
	}
}

// Answer runs the queries submitted by [Ask].
func (l *Loop) Answer() {
	l.mu.Lock()
	all := l.queries
	l.queries = nil
	l.mu.Unlock()
	for _, query := range all {
		query()
	}
}
