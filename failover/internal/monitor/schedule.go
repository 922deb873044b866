package monitor

import (
	"container/heap"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// schedule is a min-heap of monitored masters, keyed by their next reconcile time, so finding the
// earliest is O(1). To preserve the heap order, Watch.next must only be changed through the schedule.
type schedule struct{ heap watchHeap }

// add inserts w. The caller must have set w.next.
func (a *schedule) add(w *Watch) {
	w.schedule = a
	heap.Push(&a.heap, w)
}

// remove unschedules w permanently.
func (a *schedule) remove(w *Watch) {
	heap.Remove(&a.heap, w.heapIndex)
	w.schedule = nil
}

// reschedule sets the next reconcile time of w to t.
func (a *schedule) reschedule(w *Watch, t time.Time) {
	w.next = t
	heap.Fix(&a.heap, w.heapIndex)
}

// earliest returns the minimum of t and all scheduled times.
func (a *schedule) earliest(t time.Time) time.Time {
	if len(a.heap) == 0 {
		return t
	}
	return clock.Earlier(a.heap[0].next, t)
}

// due returns the watches that are due at now, sorted by name.
func (a *schedule) due(now time.Time) []*Watch {
	due := a.heap.appendDue(nil, 0, now)
	slices.SortFunc(due, func(v, w *Watch) int { return strings.Compare(v.Name, w.Name) })
	return due
}

// watchHeap implements [heap.Interface].
type watchHeap []*Watch

func (h watchHeap) Len() int           { return len(h) }
func (h watchHeap) Less(i, j int) bool { return h[i].next.Before(h[j].next) }

func (h watchHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *watchHeap) Push(x any) {
	w := x.(*Watch)
	w.heapIndex = len(*h)
	*h = append(*h, w)
}

func (h *watchHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}

// appendDue appends the due watches in the subtree at index i. By the heap order, it can skip subtrees
// whose root is not due.
func (h watchHeap) appendDue(due []*Watch, i int, now time.Time) []*Watch {
	if i >= len(h) || h[i].next.After(now) {
		return due
	}
	due = append(due, h[i])
	due = h.appendDue(due, 2*i+1, now)
	return h.appendDue(due, 2*i+2, now)
}
