package keyspace

// bigValue is a key or value that lives on the Go heap.
type bigValue struct {
	bytes   []byte
	object  Object
	frozen  bool  // someone else may hold bytes[:len]: they are never changed in place
	stale   bool  // the Object may have changed since it was measured
	version uint8 // RDB version of the Object less baseVersion, as last measured
	size    int64 // of the Object, in bytes, as last measured
}

const sideSegment = 1024

// sideTable numbers the big values of a dataset. It grows by segments, so that
// growing never copies.
type sideTable struct {
	segments []*[sideSegment]bigValue
	free     []uint32
	top      uint32 // numbers handed out so far
	live     int
	bytes    int64 // capacity of all bytes held
	freed    int64 // capacity of large bytes let go of, since the start

	objects int64    // bytes of all Objects, as last measured
	stale   []uint32 // numbers of those to be measured again, and of some that are gone

	byVersion [newestVersion - baseVersion + 1]int // number of Objects by bigValue.version; [0] is unused
}

const (
	// staleMax is how many Objects may be changed before all are measured: if nobody
	// asks for the size, the list of changed ones must not grow without end.
	staleMax = 32
	// measureSamples is how many elements of an Object that does not know its size
	// are looked at, as in MEMORY USAGE.
	measureSamples = 5
)

func (t *sideTable) at(n uint32) *bigValue {
	return &t.segments[n/sideSegment][n%sideSegment]
}

// put stores v and returns its number.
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
		t.changes(n)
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
	t.letGo(v.bytes)
	t.objects -= v.size
	t.setVersion(&v, 0)
	return v
}

// setBytes replaces the bytes of value n.
func (t *sideTable) setBytes(n uint32, b []byte, frozen bool) {
	v := t.at(n)
	t.bytes += int64(cap(b)) - int64(cap(v.bytes))
	if cap(b) != cap(v.bytes) {
		t.letGo(v.bytes)
	}
	v.bytes, v.frozen = b, frozen
}

// letGo counts bytes that are given up, if they are OwnMin or more.
func (t *sideTable) letGo(b []byte) {
	if cap(b) >= OwnMin {
		t.freed += int64(cap(b))
	}
}

// changes says that Object n is about to change.
func (t *sideTable) changes(n uint32) {
	v := t.at(n)
	if v.stale {
		return
	}
	if len(t.stale) == staleMax {
		t.measure()
	}
	v.stale = true
	t.stale = append(t.stale, n)
}

// measure brings objects up to date.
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
