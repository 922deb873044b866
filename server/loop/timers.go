package loop

import (
	"container/heap"
	"time"

	"github.com/vedette-ha/vedette/internal/tick"
)

// Timer is a one-shot callback that runs on the event loop.
type Timer struct {
	at    time.Duration // deadline, relative to server start
	fn    func()
	index int // heap index; -1 once fired or canceled
}

// timerHeap is a min-heap of timers, ordered by deadline.
type timerHeap []*Timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at < h[j].at }
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}
func (h *timerHeap) Push(x any) {
	t := x.(*Timer)
	t.index = len(*h)
	*h = append(*h, t)
}
func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = -1
	return t
}

// until returns the time until the earliest deadline, or -1 if there are no timers.
func (h timerHeap) until(now time.Duration) time.Duration {
	if len(h) == 0 {
		return -1
	}
	return max(h[0].at-now, 0)
}

// After calls fn on the loop once d has passed.
func (l *Loop) After(d time.Duration, fn func()) *Timer {
	t := &Timer{at: l.Mono() + d, fn: fn}
	heap.Push(&l.timers, t)
	return t
}

// Cancel stops t. It does nothing if t is nil or has already fired.
func (l *Loop) Cancel(t *Timer) {
	if t != nil && t.index >= 0 {
		heap.Remove(&l.timers, t.index)
		t.index = -1
	}
}

// Every calls fn on the event loop repeatedly until shutdown, waiting period() before each call. Periodic
// work shares one wake-up; see package tick.
func (l *Loop) Every(period func() time.Duration, fn func()) {
	l.After(tick.Delay(time.Now(), period()), func() {
		fn()
		l.Every(period, fn)
	})
}

// RunTimers fires the expired timers. Timers created by the callbacks wait for the next iteration.
func (l *Loop) RunTimers() {
	if len(l.timers) == 0 {
		return
	}
	now := l.Mono()
	for len(l.timers) > 0 && l.timers[0].at <= now {
		heap.Pop(&l.timers).(*Timer).fn()
	}
}
