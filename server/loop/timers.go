package loop

import (
	"container/heap"
	"time"
)

// Timer is a function the loop calls once, not before at.
type Timer struct {
	at    time.Duration // since the server started
	fn    func()
	index int // in the heap; -1 once run or stopped
}

// timerHeap is the loop's timers, soonest first.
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

// until is how long to wait for the first timer; negative for ever.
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

// Cancel stops a timer; nil and timers that ran are fine.
func (l *Loop) Cancel(t *Timer) {
	if t != nil && t.index >= 0 {
		heap.Remove(&l.timers, t.index)
		t.index = -1
	}
}

// Every calls fn on the loop now and then, each period() after the last, until the
// server ends.
func (l *Loop) Every(period func() time.Duration, fn func()) {
	l.After(period(), func() {
		fn()
		l.Every(period, fn)
	})
}

// RunTimers runs what is due; a timer set meanwhile waits for the next turn.
func (l *Loop) RunTimers() {
	if len(l.timers) == 0 {
		return
	}
	now := l.Mono()
	for len(l.timers) > 0 && l.timers[0].at <= now {
		heap.Pop(&l.timers).(*Timer).fn()
	}
}
