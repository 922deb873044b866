// Package loop is what the parts of a data server share of its loop: the time, timers, and the way to
// other goroutines and back. It knows nothing of what a turn does; package server has the steps.
//
// Only the loop's goroutine may use a [Loop], unless a method says otherwise.
package loop

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

// InboxSize bounds what other goroutines may have posted and the loop not yet run. A full inbox makes
// the poster wait: it has nothing better to do.
const InboxSize = 1024

// Loop is ready for use after [Loop.Init], and once it has a Poller.
type Loop struct {
	Poller  *netpoll.Poller
	Stopped bool // this is the last turn

	Started  time.Time
	TurnMono time.Duration             // when this turn began, since Started
	TurnWall int64                     // the same, Unix ms
	Wall     func(time.Time) time.Time // what the wall clock shows at a time of time.Now

	timers timerHeap
	inbox  chan func()
	ctx    context.Context // ends with the loop
	end    context.CancelFunc
	others sync.WaitGroup

	mu        sync.Mutex // guards questions; held for an append or a swap
	questions []func()
}

// Init begins the time.
func (l *Loop) Init(wall func(time.Time) time.Time) {
	l.Started, l.Wall, l.inbox = time.Now(), wall, make(chan func(), InboxSize)
	l.ctx, l.end = context.WithCancel(context.Background())
}

// StartTurn reads the clocks.
func (l *Loop) StartTurn() {
	now := time.Now()
	l.TurnMono, l.TurnWall = now.Sub(l.Started), l.Wall(now).UnixMilli()
}

// Mono is the time since the start. Any goroutine may call it.
func (l *Loop) Mono() time.Duration { return time.Since(l.Started) }

// Now is when this turn began, on a clock that nobody sets.
func (l *Loop) Now() time.Time { return l.Started.Add(l.TurnMono) }

// Within returns what answers true until the budget is spent, for work done in slices.
func (l *Loop) Within(budget time.Duration) func() bool {
	end := l.Mono() + budget
	return func() bool { return l.Mono() < end }
}

// IdleFor is how long the loop may sleep, as far as timers and the inbox go; negative for ever.
func (l *Loop) IdleFor() time.Duration {
	if len(l.inbox) > 0 {
		return 0
	}
	return l.timers.until(l.Mono())
}

// Go runs work on a goroutine, for which [Loop.Wait] waits. Any goroutine may call it.
func (l *Loop) Go(work func()) { l.others.Go(work) }

// Context ends with the loop. Any goroutine may call it.
func (l *Loop) Context() context.Context { return l.ctx }

// End tells the other goroutines that there will be no more turns.
func (l *Loop) End() { l.end() }

// Wait returns when all that Go has started have ended.
func (l *Loop) Wait() { l.others.Wait() }

// Post runs fn on the loop. It may wait while the inbox is full, and reports false when the loop has
// ended instead. It is for other goroutines only.
func (l *Loop) Post(fn func()) bool {
	select {
	case l.inbox <- fn:
		l.Poller.Wake()
		return true
	case <-l.ctx.Done():
		return false
	}
}

// Do is Post that waits for the result, which is context.Canceled when the loop has ended.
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

// RunInbox answers the questions, and runs what has been posted.
func (l *Loop) RunInbox() {
	l.Answer()
	for n := 0; n < InboxSize && len(l.inbox) > 0; n++ { // what posts itself again waits for the next turn
		(<-l.inbox)()
	}
}

// Ask returns what fn answers on the loop. fn must change nothing: it also runs in the middle of a script,
// which keeps the loop from its inbox. If ctx ends first, fn may still run. Ask is for other goroutines only.
func Ask[T any](ctx context.Context, l *Loop, fn func() T) (answer T, err error) {
	out := make(chan T, 1)
	l.mu.Lock()
	l.questions = append(l.questions, func() { out <- fn() })
	l.mu.Unlock()
	l.Poller.Wake()
	select {
	case answer = <-out:
		return answer, nil
	case <-ctx.Done():
		return answer, context.Cause(ctx)
	}
}

// Answer answers all that [Ask] has brought.
func (l *Loop) Answer() {
	l.mu.Lock()
	all := l.questions
	l.questions = nil
	l.mu.Unlock()
	for _, question := range all {
		question()
	}
}
