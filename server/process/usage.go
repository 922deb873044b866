package process

import (
	"runtime/metrics"
	"syscall"
	"time"
)

// Heap holds Go runtime memory statistics, in bytes.
type Heap struct {
	Objects   int64 // live objects and uncollected garbage
	Spans     int64 // Objects plus the unused space in their spans
	Held      int64 // all memory not released to the OS, including stacks and metadata
	Allocated int64 // in total, since the process started
}

// MeasureHeap returns the current Go runtime memory statistics.
func MeasureHeap() Heap {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return Heap{Objects: at(0), Spans: at(0) + at(1), Held: at(2) - at(3), Allocated: at(4)}
}

// Usage is consumed CPU time.
type Usage struct{ System, User time.Duration }

// Own returns the CPU time used by this process.
func Own() Usage { return usageOf(syscall.RUSAGE_SELF) }

// Children returns the CPU time used by terminated child processes.
func Children() Usage { return usageOf(syscall.RUSAGE_CHILDREN) }

// Thread returns the CPU time used by the calling thread, or by the process if that is unavailable.
func Thread() Usage { return usageOf(rusageThread) }

func usageOf(who int) Usage {
	var ru syscall.Rusage
	if syscall.Getrusage(who, &ru) != nil {
		return Usage{}
	}
	return Usage{System: time.Duration(ru.Stime.Nano()), User: time.Duration(ru.Utime.Nano())}
}
