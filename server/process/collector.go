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
	// headroomMost is how much garbage may pile up before the collector runs, once the heap is larger
	// than it: the data set lies outside the heap, so the heap is small and the usual doubling would
	// collect far too often.
	headroomMost = 64 << 20
	// headroomMin is the least of it, for a small maxmemory: an eighth of that is enough to be off.
	headroomMin = 8 << 20
	// collectShare limits the time for collections after a loss of data: to one part in collectShare.
	collectShare = 3
	// collectFrom is the size in bytes from which a value is worth a garbage collection of its own.
	collectFrom = 32 << 20
)

// Collector says how the Go heap is collected. Its methods are called on one goroutine.
type Collector struct {
	off     bool
	run     func(func()) // on a goroutine
	began   time.Time
	cgroup  int64        // the memory the process may take, bytes; 0: no limit
	limit   int64        // of [debug.SetMemoryLimit]
	percent int          // of [debug.SetGCPercent]
	most    int64        // the most data there has been on the heap since it was last collected for a loss, bytes
	busy    atomic.Bool  // something is being done on a goroutine
	freed   int64        // BigFreed as last seen by Tune
	cleared int64        // the same, by MakeRoom
	dropped int64        // bytes of large buffers and values that are done with, since it was last collected
	nextAt  atomic.Int64 // when it may be collected for a loss again, ns since began
	quiet   quiet
}

// NewCollector finds out how much memory the process may take. A limit that an operator has set with
// GOMEMLIMIT stays. run starts a goroutine. With off everything stays as it is: others share the heap.
func NewCollector(off bool, run func(func())) *Collector {
	g := &Collector{off: off, run: run, began: time.Now()}
	if off {
		return g
	}
	if g.limit = debug.SetMemoryLimit(-1); g.limit == math.MaxInt64 {
		g.cgroup = cgroupLimit(os.DirFS("/"))
	}
	return g
}

// Drop notes that a buffer of n bytes is done with.
func (g *Collector) Drop(n int) {
	if n >= keyspace.OwnMin {
		g.dropped += int64(n)
	}
}

// MakeRoom is called before n bytes are taken for one value. If there is much garbage of that kind, it
// is collected first: the loop makes such values faster than the collector comes for them, and the
// process would take several times its data. Next to filling n bytes that costs little, unless there are
// many pointers to follow.
func (g *Collector) MakeRoom(n int, space *keyspace.Space) {
	if g.off || n < collectFrom {
		return
	}
	ks := space.Stats()
	if ks.BigFreed-g.cleared < int64(n)/2 || ks.ObjectBytes > int64(n) {
		return
	}
	g.cleared = ks.BigFreed
	debug.FreeOSMemory()
}

// collection is what is wanted of the garbage collector before it would come by itself.
type collection int

const (
	later   collection = iota
	reuse              // large values and buffers come and go: the next ones find their memory mapped
	release            // there is less data: the system gets the memory back
)

// Tune is called several times a second. maxMemory is the limit for the data; 0: there is none. What is
// decided is done on a goroutine: it waits for a collection that is under way.
func (g *Collector) Tune(ks keyspace.Stats, maxMemory uint64) {
	if g.off || g.busy.Load() {
		return
	}
	headroom := int64(headroomMost)
	if maxMemory > 0 {
		headroom = int64(min(headroomMost, max(headroomMin, maxMemory/8)))
	}
	data := ks.BigBytes + ks.ObjectBytes
	g.dropped += max(ks.BigFreed-g.freed, 0)
	g.freed = ks.BigFreed
	if time.Since(g.began) < time.Duration(g.nextAt.Load()) {
		return
	}
	live := min(MeasureHeap().Objects, data+data/4+headroom/4) // more than that is garbage
	percent, due := g.decide(data, live, headroom)
	limit := g.limit
	if g.cgroup > 0 {
		limit = heapLimit(g.cgroup, ks.ChunkBytes+ks.TableBytes, live)
	}
	if d := limit - g.limit; max(d, -d) <= g.limit/16 {
		limit = g.limit
	}
	if percent == g.percent && limit == g.limit && due == later {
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
		g.collect(due)
	})
}

// decide takes data, the bytes of the data set that lie on the heap, and live, how much of
// the heap is in use. It returns the percentage of garbage to allow, generous while the
// heap is small, a fixed headroom once it is large; and whether so much data is gone, or was
// replaced, that the heap must be collected now. Otherwise the next collection would find that almost
// nothing is left, and the one after that be due at once: an allocation meanwhile has
// to sweep it all, and that is the loop.
func (g *Collector) decide(data, live, headroom int64) (percent int, due collection) {
	g.most = max(g.most, data)
	switch {
	case g.most-data > max(headroom/4, g.most/4):
		due = release
	case g.dropped > max(headroom/2, g.most/4):
		due = reuse
	}
	if due != later {
		g.most, g.dropped = data, 0
	}
	percent = 400
	if live > headroom/4 {
		percent = max(int(100*headroom/live), 25)
	}
	if d := percent - g.percent; max(d, -d) <= g.percent/8 {
		percent = g.percent // close enough, and changing it stops all goroutines for a moment
	}
	return percent, due
}

func (g *Collector) collect(due collection) {
	if due == later {
		return
	}
	begin := time.Since(g.began)
	if due == release {
		debug.FreeOSMemory() // or the next one would find little, and the process stay as large
	} else {
		runtime.GC()
	}
	end := time.Since(g.began)
	g.nextAt.Store(int64(end + (collectShare-1)*(end-begin)))
}

// An idle server gives back what a load left behind: the collector, which runs when
// there is much new garbage, would not come for minutes.
const (
	quietCommands = 10      // in a second: fewer is quiet
	quietSeconds  = 5       // of quiet before
	quietGarbage  = 4 << 20 // held by the heap and not in use: less is not worth it
)

// quiet finds out when the server has become idle.
type quiet struct {
	commands uint64 // until the last second
	seconds  int    // of quiet so far
	tidied   bool   // once in each quiet time
}

// TidyWhenQuiet is called every second with the number of commands since the start. It has the heap
// collected when there are few.
func (g *Collector) TidyWhenQuiet(commands uint64) {
	q := &g.quiet
	busy := commands-q.commands >= quietCommands
	q.commands = commands
	if busy {
		q.seconds, q.tidied = 0, false
		return
	}
	if q.seconds++; q.seconds < quietSeconds || q.tidied || g.off {
		return
	}
	q.tidied = true
	if h := MeasureHeap(); h.Held-h.Objects > quietGarbage || h.Objects > quietGarbage {
		g.run(debug.FreeOSMemory)
	}
}
