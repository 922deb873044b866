package process

import (
	"runtime/metrics"
	"syscall"
	"time"
)

// Heap is what the Go runtime has, in bytes.
type Heap struct {
	Objects int64 // live, or garbage that has not been found
	Spans   int64 // those, and what is left over between them
	Held    int64 // all that it holds from the system, stacks and its own tables included
}

// MeasureHeap asks the Go runtime what its heap holds.
func MeasureHeap() Heap {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return Heap{Objects: at(0), Spans: at(0) + at(1), Held: at(2) - at(3)}
}

// Usage is processor time.
type Usage struct{ System, User time.Duration }

// Own is what this process has used.
func Own() Usage { return usageOf(syscall.RUSAGE_SELF) }

// Children is what the processes have used that this one has started, and that have ended.
func Children() Usage { return usageOf(syscall.RUSAGE_CHILDREN) }

// Thread is what the thread that asks has used, or the process where the system does not tell.
func Thread() Usage { return usageOf(rusageThread) }

func usageOf(who int) Usage {
	var ru syscall.Rusage
	if syscall.Getrusage(who, &ru) != nil {
		return Usage{}
	}
	return Usage{System: time.Duration(ru.Stime.Nano()), User: time.Duration(ru.Utime.Nano())}
}
