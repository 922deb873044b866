package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The names of violations that clients of a proxy observe.
const (
	ClientError     = "client-error"
	InexactCounter  = "inexact-counter"
	NotLinearizable = "not-linearizable"
	InexactQueue    = "inexact-queue"
)

// An Operation reads or increments the counter that all clients share.
type Operation struct {
	Client       string
	Call, Return time.Time
	Delta        int64 // 1 for an increment, 0 for a read
	Value        int64 // the reply
}

func (o Operation) String() string {
	return fmt.Sprintf("%s (+%d = %d, %s to %s)", o.Client, o.Delta, o.Value, o.Call.Format(TimeFormat), o.Return.Format(TimeFormat))
}

// A History is what the clients of the proxies observed. They never retry or reconnect.
type History struct {
	Errors         []string    // error replies, timeouts and disconnects
	Operations     []Operation // each client's in the order sent; includes a final read
	Pushed, Popped []int64     // unique list elements; Popped includes those left at the end
}

// Check returns the violations of the history, at most one for each invariant.
func (h *History) Check() []Violation {
	if len(h.Errors) > 0 { // the other checks need the outcome of every request
		return []Violation{{ClientError, fmt.Sprintf("%d errors, first: %s", len(h.Errors), h.Errors[0])}}
	}
	// A counter only grows, so the replies determine the linearization, up to the order of equal reads.
	order := slices.SortedFunc(slices.Values(h.Operations), func(a, b Operation) int {
		return cmp.Or(cmp.Compare(a.Value, b.Value), cmp.Compare(b.Delta, a.Delta), a.Call.Compare(b.Call))
	})
	return slices.DeleteFunc([]Violation{
		{InexactCounter, inexactCounter(order)},
		{NotLinearizable, cmp.Or(breaksRealTimeOrder(order), h.breaksPipelineOrder())},
		{InexactQueue, h.inexactQueue()},
	}, func(v Violation) bool { return v.Detail == "" })
}

func inexactCounter(order []Operation) string {
	var count int64
	for _, o := range order {
		if count += o.Delta; o.Value != count {
			return fmt.Sprintf("%v after %d acknowledged increments", o, count)
		}
	}
	return ""
}

func breaksRealTimeOrder(order []Operation) string {
	var latest Operation
	for _, o := range order {
		if o.Return.Before(latest.Call) {
			return fmt.Sprintf("%v returned before the call of %v", o, latest)
		}
		if o.Call.After(latest.Call) {
			latest = o
		}
	}
	return ""
}

func (h *History) breaksPipelineOrder() string {
	last := map[string]Operation{}
	for _, o := range h.Operations {
		if o.Value-o.Delta < last[o.Client].Value {
			return fmt.Sprintf("%v was sent after %v", o, last[o.Client])
		}
		last[o.Client] = o
	}
	return ""
}

func (h *History) inexactQueue() string {
	pops := map[int64]int{}
	for _, element := range h.Popped {
		pops[element]++
	}
	for _, element := range h.Pushed {
		if pops[element] != 1 {
			return fmt.Sprintf("element %d was popped %d times", element, pops[element])
		}
	}
	if len(h.Popped) != len(h.Pushed) {
		return fmt.Sprintf("%d elements were pushed and %d popped", len(h.Pushed), len(h.Popped))
	}
	return ""
}
