package keyspace

// bigValue is a key or value that lives on the Go heap.
type bigValue struct {
	bytes   []byte
	object  Object
	frozen  bool  // bytes[:len] may be shared and must not be modified in place
	stale   bool  // the Object may have changed since size and version were computed
	version uint8 // the Object's RDB version minus baseVersion, as last measured
	size    int64 // the Object's size in bytes, as last measured
}

const sideSegment = 1024

// sideTable maps indexes stored in cells to keys and values on the Go heap. It grows by segments, so
// growing never copies entries.
type sideTable struct {
	segments []*[sideSegment]bigValue
	free     []uint32
	top      uint32 // number of indexes allocated so far
	live     int
	bytes    int64 // total capacity of all byte slices
	freed    int64 // cumulative capacity of released slices of at least OwnMin bytes

	objects int64    // bytes of all Objects, as last measured
	stale   []uint32 // indexes of Objects to remeasure; may include removed ones

	byVersion [newestVersion - baseVersion + 1]int // number of Objects by bigValue.version; [0] is unused
}

const (
	// maxStale is the number of modified Objects at which their sizes are recomputed. It bounds
	// sideTable.stale when memory usage is never queried.
	maxStale = 32
	// measureSamples is the number of elements sampled to estimate an Object's size, as in MEMORY
	// USAGE.
	measureSamples = 5
)

func (t *sideTable) at(n uint32) *bigValue {
	return &t.segments[n/sideSegment][n%sideSegment]
}

// put stores v and returns its index.
func (t *sideTable) put(v bigValue) uint32 {
	n := t.top
	if last := len(t.free) - 1; last >= 0 {
		n = t.free[last]
		t.free = t.free[:last]
	} else {
		if int(n/sideSegment) == len(t.segments) {
			t.segments = append(t.segments, new([sideSegment]bigValue))
		}
		t.top++
	}
	v.stale, v.size, v.version = false, 0, 0
	*t.at(n) = v
	t.live++
	t.bytes += int64(cap(v.bytes))
	if v.object != nil {
		t.markStale(n)
	}
	return n
}

// take removes value n and returns it.
func (t *sideTable) take(n uint32) bigValue {
	v := *t.at(n)
	*t.at(n) = bigValue{}
	t.free = append(t.free, n)
	t.live--
	t.bytes -= int64(cap(v.bytes))
	t.countFreed(v.bytes)
	t.objects -= v.size
	t.setVersion(&v, 0)
	return v
}

// setBytes replaces the bytes of value n.
func (t *sideTable) setBytes(n uint32, b []byte, frozen bool) {
	v := t.at(n)
	t.bytes += int64(cap(b)) - int64(cap(v.bytes))
	if cap(b) != cap(v.bytes) {
		t.countFreed(v.bytes)
	}
	v.bytes, v.frozen = b, frozen
}

// countFreed adds the capacity of a released slice to t.freed if it is at least OwnMin.
func (t *sideTable) countFreed(b []byte) {
	if cap(b) >= OwnMin {
		t.freed += int64(cap(b))
	}
}

// markStale schedules the size of Object n to be recomputed, because the Object is about to be
// modified.
func (t *sideTable) markStale(n uint32) {
	v := t.at(n)
	if v.stale {
		return
	}
	if len(t.stale) == maxStale {
		t.measure()
	}
	v.stale = true
	t.stale = append(t.stale, n)
}

// measure updates the recorded size and RDB version of all Objects modified since they were last
// measured.
func (t *sideTable) measure() {
	for _, n := range t.stale {
		v := t.at(n)
		if !v.stale {
			continue
		}
		size := v.object.MemoryUsage(measureSamples)
		t.objects += size - v.size
		v.size, v.stale = size, false
		t.setVersion(v, uint8(Value{Object: v.object}.RDBVersion()-baseVersion))
	}
	t.stale = t.stale[:0]
}
