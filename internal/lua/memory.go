package lua

import (
	"cmp"
	"errors"
	"iter"
	"math/bits"
	"time"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/rope"
)

// ErrMemory aborts a script whose live data exceeds [Limits.Memory].
var ErrMemory = errors.New("not enough memory")

const (
	valueBytes    = 16
	nodeBytes     = 40
	tableBytes    = 96
	functionBytes = 80
	stringBytes   = 16 // overhead per string
	frameBytes    = 64
)

// memory enforces the memory limit; all sizes are in bytes. Allocations add to used, but frees by the
// Go GC are not visible. So when used exceeds threshold, measure recomputes it with a heap walk over
// all reachable values.
type memory struct {
	used, threshold, limit int
	live                   int    // reachable bytes found by the last heap walk
	epoch                  uint32 // number of the current walk, stored as the mark of visited objects
	unrooted
	roots  iter.Seq[*Function]
	always bool // for tests: walk on every allocation

	stale        bool          // Lua code has run since the last heap walk
	lastWalk     time.Time     // start of the last walk
	walkDuration time.Duration // duration of the last walk
	overLimit    bool          // the last walk aborted a script, so live may include garbage
}

// recountDue reports whether to walk the heap again to detect freed memory. It limits such walks to 1%
// of elapsed time.
func (m *memory) recountDue() bool {
	return m.stale && m.live > minRecountBytes && time.Since(m.lastWalk) > 100*m.walkDuration
}

// unrooted tracks memory held by running Go functions. It is not reachable from any Lua value, so
// memory accounting would otherwise miss it.
type unrooted struct {
	buffers  int // bytes of strings that are being built
	building bool
	from     int // memory.used when State.build began, or at the last heap walk since
}

// build calls f, and counts the tables that f creates against the memory limit although they are not
// yet reachable from Lua. f must not call into Lua.
func (s *State) build(f func() Value) Value {
	before := s.unrooted
	s.unrooted.building, s.unrooted.from = true, s.memory.used
	v := f()
	s.unrooted = before
	return v
}

// Build calls f and counts all its allocations against [Limits.Memory]. Host functions use it to
// construct large tables. f must not call into Lua.
func (s *State) Build(f func() Value) Value { return s.build(f) }

// SetMemoryLimit lowers [Limits.Memory] between calls. Zero restores it.
func (s *State) SetMemoryLimit(limit int) {
	limit = min(cmp.Or(limit, s.limits.Memory), s.limits.Memory)
	if m := &s.memory; limit != m.limit {
		m.limit, m.threshold = limit, limit
	}
}

// SetRoots registers the functions that the host retains, as roots for memory accounting.
func (s *State) SetRoots(roots iter.Seq[*Function]) { s.memory.roots = roots }

// charge counts an upcoming allocation of n bytes against the memory limit, and as work toward the next
// call of the [State.SetHook] hook.
func (s *State) charge(n int) {
	s.memory.used += n
	if s.memory.used > s.memory.threshold || s.memory.always {
		s.measure(n)
	}
	if s.steps -= n >> 10; s.steps < 0 {
		s.runHook()
	}
}

// Text returns a newly allocated string as a Value and counts it against [Limits.Memory].
func (s *State) Text(text string) Value {
	s.charge(len(text) + stringBytes)
	return String(text)
}

// newBytes allocates and accounts for a string of n bytes, all of which the caller must write.
func (s *State) newBytes(n int) []byte {
	if n > s.limits.String {
		panic(s.runError("string length overflow"))
	}
	s.charge(n + stringBytes)
	return rope.Make(n)[:n:n]
}

// NewString returns a copy of b as a Value and counts it against [Limits.Memory].
func (s *State) NewString(b []byte) Value {
	if len(b) == 1 {
		return singleByte(b[0])
	}
	made := s.newBytes(len(b))
	rope.Copy(made, b)
	return Bytes(made)
}

// A recentString is an entry in the short string cache.
type recentString struct {
	text string
	hash uint32
}

// shortString returns a copy of text as a Value, with its hash if it is short. Short strings are
// interned in a small cache, because object keys repeat often.
func (s *State) shortString(text string) (Value, uint32) {
	if len(text) == 0 || len(text) > 32 {
		return s.NewString([]byte(text)), 0
	}
	r := &s.recent[(int(text[0])+int(text[len(text)-1])<<2+len(text)<<3)%len(s.recent)]
	if r.text != text {
		r.text, r.hash = s.NewString([]byte(text)).str(), hashString(text)
	}
	return String(r.text), r.hash
}

// A pool recycles the slices that tables discard when they grow. It holds at most one of each size.
type pool[T any] [pooled][]T

const pooled = 15 // sizes are powers of two, up to 1<<14

func (p *pool[T]) get(size int) []T {
	if class := bits.Len(uint(size)) - 1; class < pooled && size == 1<<class && p[class] != nil {
		taken := p[class]
		p[class] = nil
		return taken
	}
	return make([]T, size)
}

// put offers a slice for reuse. The caller must not keep references to it.
func (p *pool[T]) put(left []T) {
	if size := len(left); size > 0 && size == cap(left) && size < 1<<pooled && size&(size-1) == 0 {
		clear(left)
		p[bits.Len(uint(size))-1] = left
	}
}

// singles backs all one-byte strings.
var singles = func() (b [256]byte) {
	for i := range b {
		b[i] = byte(i)
	}
	return b
}()

func singleByte(b byte) Value {
	return Value{p: unsafe.Pointer(&singles[b]), n: nString | 1}
}

// measure walks the heap and aborts the script if the live bytes plus the n requested exceed the limit.
// The next walk happens when usage reaches the limit, but not before another quarter of the limit has
// been allocated.
func (s *State) measure(n int) {
	m := &s.memory
	if m.building {
		m.buffers += m.used - m.from
		n = 0
	}
	if m.live > m.limit && !m.recountDue() { // a recent walk already found the limit exceeded
		m.used -= n
		panic(s.abortError(ErrMemory))
	}
	s.Count()
	m.used += m.buffers + n
	m.threshold, m.from = max(m.limit, m.used+m.limit/4), m.used
	if m.used > m.limit {
		m.overLimit, m.threshold = true, m.used+m.limit/1024 // headroom to run a function that frees memory
		panic(s.abortError(ErrMemory))
	}
}

// inUse walks the heap and returns the number of reachable bytes.
func (s *State) inUse() int {
	m := &s.memory
	m.epoch++
	clear(s.hashes[:])
	w := heapWalk{epoch: m.epoch, strings: map[unsafe.Pointer]int{}}
	w.value(s.globals.Value())
	w.value(s.strings.Value())
	w.value(s.main.value())
	w.value(s.thread.value())
	if m.roots != nil {
		for f := range m.roots {
			w.value(f.Value())
		}
	}
	for len(w.worklist) > 0 {
		last := len(w.worklist) - 1
		v := w.worklist[last]
		w.worklist = w.worklist[:last]
		before := w.bytes
		w.contents(v)
		if s.steps -= 1 + (w.bytes-before)>>8; s.steps < 0 && s.nested > 0 {
			s.runHook()
		}
	}
	m.live = w.bytes
	return w.bytes
}

// minRecountBytes is how many bytes must be allocated since the last heap walk before Settle recounts
// memory. The amount must also exceed a quarter of the live size.
const minRecountBytes = 1 << 20

// Settle drops the last call's results, and recounts memory if usage may have changed significantly.
// MemoryUsed then reflects what functions retain between calls.
func (s *State) Settle() {
	s.clearStack()
	if m := &s.memory; m.used-m.live > max(minRecountBytes, m.live/4) || m.overLimit || m.recountDue() {
		s.Count()
	}
}

// Count recomputes memory usage by walking all reachable values.
func (s *State) Count() {
	m := &s.memory
	m.lastWalk = time.Now()
	m.used = s.inUse()
	m.walkDuration, m.stale, m.overLimit = time.Since(m.lastWalk), false, false
}

// MemoryUsed returns the approximate size in bytes of all reachable values, as of the last count.
func (s *State) MemoryUsed() int { return s.memory.live }

// A heapWalk marks every reachable value and sums their sizes.
type heapWalk struct {
	epoch    uint32
	bytes    int
	worklist []Value // marked objects whose contents are not yet scanned
	strings  map[unsafe.Pointer]int
}

// value counts v, or marks it and queues its contents for scanning.
func (w *heapWalk) value(v Value) {
	if v.isNumber() || v.n < nString {
		return
	}
	var mark *uint32
	switch v.n {
	case nTable:
		mark = &v.table().mark
	case nFunction:
		mark = &v.fn().mark
	case nThread:
		mark = &v.thread().mark
	case nCell:
		w.bytes += valueBytes
		w.value(*(*Value)(v.p))
		return
	default:
		w.string(v)
		return
	}
	if v.p != nil && *mark != w.epoch {
		*mark = w.epoch
		w.worklist = append(w.worklist, v)
	}
}

// string counts a string. Multiple references to a long string count once.
func (w *heapWalk) string(v Value) {
	n := v.strLen()
	if n > 64 {
		if counted := w.strings[v.p]; counted >= n {
			return
		}
		w.strings[v.p] = n
	}
	w.bytes += n + stringBytes
}

func (w *heapWalk) contents(v Value) {
	switch v.n {
	case nTable:
		t := v.table()
		w.bytes += tableBytes + len(t.array)*valueBytes + len(t.nodes)*nodeBytes
		w.value(t.meta.Value())
		for _, v := range t.array {
			w.value(v)
		}
		for i := range t.nodes {
			w.value(t.nodes[i].key)
			w.value(t.nodes[i].val)
		}
	case nFunction:
		f := v.fn()
		w.bytes += functionBytes + len(f.upvals)*valueBytes
		w.value(f.env.Value())
		if f.proto != nil && f.proto.mark != w.epoch {
			f.proto.mark = w.epoch
			w.bytes += f.proto.bytes
		}
		for _, v := range f.upvals {
			w.value(v)
		}
	case nThread:
		w.thread(v.thread())
	}
}

// thread scans the live part of t's stack. It also clears the unused slots and stale pointers, so that
// the Go GC can free their targets.
func (w *heapWalk) thread(t *thread) {
	used := t.end()
	w.bytes += len(t.stack)*valueBytes + cap(t.frames)*frameBytes
	clear(t.stack[used:])
	for i := range t.stack[:used] {
		t.stack[i] = t.stack[i].clean()
		w.value(t.stack[i])
	}
	w.value(t.body.Value())
}
