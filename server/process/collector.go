package process

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/server/keyspace"
)

const (
	// maxHeadroom is the amount of garbage allowed between GC cycles. Most of the dataset is off-heap,
	// so the heap is small and the default GOGC=100 would collect far too often.
	maxHeadroom = 64 << 20
	// minHeadroom is the lower bound when a small maxmemory reduces the headroom to maxmemory/8.
	minHeadroom = 8 << 20
	// gcTimeDivisor limits forced GC cycles to 1/gcTimeDivisor of the elapsed time.
	gcTimeDivisor = 3
	// minValueForGC is the allocation size, in bytes, from which MakeRoom may force a GC.
	minValueForGC = 32 << 20
)

// Collector tunes the Go garbage collector. It is not safe for concurrent use.
type Collector struct {
	disabled bool
	run      func(func()) // runs its argument on a new goroutine
	began    time.Time
	cgroup   limitCache
	follows  bool         // the heap limit follows the cgroup's, because GOMEMLIMIT is not set
	limit    int64        // current [debug.SetMemoryLimit] value
	percent  int          // current [debug.SetGCPercent] value
	peakData int64        // peak on-heap dataset bytes since the last forced GC
	busy     atomic.Bool  // a background adjustment is in progress
	freed    int64        // keyspace.Stats.BigFreed as last seen by Tune
	cleared  int64        // keyspace.Stats.BigFreed at MakeRoom's last GC
	dropped  int64        // bytes of large buffers and values freed since the last forced GC
	nextAt   atomic.Int64 // earliest time of the next forced GC, in ns since began
	idle     idleDetector
	garbage  largeGarbage
}

// NewCollector returns a Collector that respects the cgroup memory limit, unless GOMEMLIMIT is set. run
// starts a goroutine. If disabled is true, the Collector does nothing; use that when other code shares
// the heap.
func NewCollector(disabled bool, run func(func())) *Collector {
	g := &Collector{disabled: disabled, run: run, began: time.Now()}
	if disabled {
		return g
	}
	g.limit = debug.SetMemoryLimit(-1)
	g.follows, g.cgroup.root = g.limit == math.MaxInt64, os.DirFS("/")
	g.cgroup.read()
	return g
}

// Drop records that a buffer of n bytes has become garbage.
func (g *Collector) Drop(n int) {
	if n >= keyspace.OwnMin {
		g.dropped += int64(n)
		g.Release(n)
	}
}

// Release records that n bytes have probably become garbage. Unlike Drop, it causes no GC cycle while large
// buffers keep being freed.
func (g *Collector) Release(n int) {
	if n >= keyspace.OwnMin {
		g.garbage.bytes, g.garbage.at = g.garbage.bytes+int64(n), time.Since(g.began)
	}
}

// InTransit is called before Tune with the size of the buffers that hold commands and replies. They share
// large values, so any of them may hold the last reference.
func (g *Collector) InTransit(bytes int64) {
	g.Release(int(g.garbage.inTransit - bytes))
	g.garbage.inTransit = bytes
}

// releaseDelay is how long no large buffer must have been freed before the memory returns to the OS. While
// large commands keep arriving, they reuse it without page faults.
const releaseDelay = 500 * time.Millisecond

// largeGarbage counts the large buffers freed since memory was last returned to the OS.
type largeGarbage struct {
	bytes     int64
	at        time.Duration // when the last one was freed, since Collector.began
	inTransit int64         // the last argument of InTransit
}

// takeIfDue reports whether more than threshold bytes should be returned now, and then resets the count.
func (l *largeGarbage) takeIfDue(threshold int64, now time.Duration) bool {
	if l.bytes <= threshold || now-l.at < releaseDelay {
		return false
	}
	l.bytes = 0
	return true
}

// MakeRoom is called before allocating n bytes for one value, and forces a GC if enough large values
// have been freed. Otherwise the event loop could outpace the GC, and the process would grow to several
// times the dataset size. The GC is cheap compared with filling n bytes, unless there are many pointers
// to scan.
func (g *Collector) MakeRoom(n int, space *keyspace.Space) {
	if g.disabled || n < minValueForGC {
		return
	}
	ks := space.Stats()
	if ks.BigFreed-g.cleared < int64(n)/2 || ks.ObjectBytes > int64(n) {
		return
	}
	g.cleared = ks.BigFreed
	debug.FreeOSMemory()
}

// gcAction is the kind of GC cycle to force.
type gcAction int

const (
	gcNone    gcAction = iota
	gcCollect          // large allocations are churning: collect, but keep the memory mapped
	gcRelease          // the dataset shrank: collect and return memory to the OS
)

// Tune adjusts the GC settings and is called several times per second. maxMemory is the maxmemory
// setting, or 0. Changes are applied on a goroutine, because they block on a running GC cycle.
func (g *Collector) Tune(ks keyspace.Stats, maxMemory uint64) {
	if g.disabled || g.busy.Load() {
		return
	}
	g.cgroup.refresh(time.Since(g.began), g.run)
	headroom := int64(maxHeadroom)
	if maxMemory > 0 {
		headroom = int64(min(maxHeadroom, max(minHeadroom, maxMemory/8)))
	}
	data := ks.BigBytes + ks.ObjectBytes
	g.Drop(int(ks.BigFreed - g.freed))
	g.freed = ks.BigFreed
	if time.Since(g.began) < time.Duration(g.nextAt.Load()) {
		return
	}
	heap := MeasureHeap()
	g.idle.noteAllocated(heap.Allocated)
	// Estimate the live heap: objects beyond the dataset size plus a margin are assumed to be garbage.
	live := min(heap.Objects, data+data/4+headroom/4)
	percent, action := g.decide(data, live, headroom)
	if g.garbage.takeIfDue(max(headroom/4, data/8), time.Since(g.began)) {
		action = gcRelease
	}
	limit := g.limit
	if g.follows {
		limit = heapLimit(g.MemoryLimit().Bytes, ks.ChunkBytes+ks.TableBytes, live)
	}
	if d := limit - g.limit; max(d, -d) <= g.limit/16 {
		limit = g.limit
	}
	if percent == g.percent && limit == g.limit && action == gcNone {
		return
	}
	limited := limit != g.limit
	g.percent, g.limit = percent, limit
	g.busy.Store(true)
	g.run(func() {
		defer g.busy.Store(false)
		debug.SetGCPercent(percent)
		if limited {
			debug.SetMemoryLimit(limit)
		}
		g.collect(action)
	})
}

// decide returns the GC percentage and whether to force a cycle. data is the on-heap dataset size and
// live the live heap size, in bytes. The percentage is generous for a small heap and approximates a
// fixed headroom for a large one.
//
// A cycle is forced after much data was deleted or replaced. Otherwise the next regular cycle would
// find an almost empty heap and make another one due immediately, and an allocation on the event loop
// would have to do all the sweeping.
func (g *Collector) decide(data, live, headroom int64) (percent int, action gcAction) {
	g.peakData = max(g.peakData, data)
	switch {
	case g.peakData-data > max(headroom/4, g.peakData/4):
		action = gcRelease
	case g.dropped > max(headroom/2, g.peakData/4):
		action = gcCollect
	}
	if action != gcNone {
		g.peakData, g.dropped = data, 0
	}
	percent = 400
	if live > headroom/4 {
		percent = max(int(100*headroom/live), 25)
	}
	if g.idle.isIdle() {
		percent = min(percent, idlePercent)
	}
	if d := percent - g.percent; max(d, -d) <= g.percent/8 {
		// Skip a small change, because SetGCPercent stops the world.
		percent = g.percent
	}
	return percent, action
}

func (g *Collector) collect(action gcAction) {
	if action == gcNone {
		return
	}
	begin := time.Since(g.began)
	if action == gcRelease {
		debug.FreeOSMemory() // a plain GC would not reduce the RSS
	} else {
		runtime.GC()
	}
	end := time.Since(g.began)
	g.nextAt.Store(int64(end + (gcTimeDivisor-1)*(end-begin)))
}

// An idle server keeps little garbage. It forces a GC to release the memory left over from earlier load, because
// without new allocations, the runtime would not collect for minutes.
const (
	idleCommandRate = 100     // below this many commands per second, which monitoring stays under, the server is idle
	maxIdleBurst    = 2 << 20 // bytes that an idle server may allocate between two calls of Tune
	idleSeconds     = 5       // quiet time before it counts as idle
	idlePercent     = 50      // for debug.SetGCPercent
	minIdleGarbage  = 4 << 20 // bytes; less is not worth a GC
)

// idleDetector detects that the server has become idle.
type idleDetector struct {
	commands  uint64 // command count at the previous check
	allocated int64  // Heap.Allocated at the previous call of Tune
	seconds   int    // consecutive seconds with few commands
	calm      int    // seconds since the last burst of allocations
	collected bool   // this idle period has already been handled
}

func (q *idleDetector) isIdle() bool { return min(q.seconds, q.calm) >= idleSeconds }

// noteAllocated ends the idle period after a burst of allocations, such as by a load or a few large commands.
// That neither causes nor postpones a forced GC: the regular scan of the data files also allocates in bursts.
func (q *idleDetector) noteAllocated(total int64) {
	if total-q.allocated > maxIdleBurst {
		q.calm = 0
	}
	q.allocated = total
}

// TidyWhenQuiet forces a GC once the server has become idle. It is called every second with the number
// of commands since startup.
func (g *Collector) TidyWhenQuiet(commands uint64) {
	q := &g.idle
	busy := commands-q.commands >= idleCommandRate
	q.commands = commands
	q.calm++
	if busy {
		q.seconds, q.collected = 0, false
		return
	}
	if q.seconds++; q.seconds < idleSeconds || q.collected || g.disabled {
		return
	}
	q.collected = true
	if h := MeasureHeap(); h.Held-h.Objects > minIdleGarbage || h.Objects > minIdleGarbage {
		g.run(debug.FreeOSMemory)
	}
}
