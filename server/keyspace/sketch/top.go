package sketch

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

const (
	// TopMax is the maximum k of a Top-K sketch.
	TopMax = 1 << 20
	// IncrementMax is the largest single increment for a Top-K item.
	IncrementMax = 100_000

	topSeed = 1919
)

// Top is a Top-K sketch. It uses the HeavyKeeper algorithm, in which colliding items decay a cell's
// count probabilistically. It implements [keyspace.Object].
type Top struct {
	k, width, depth int
	decay           float64
	cells           pagedBytes // per cell: a 4-byte fingerprint and a 4-byte count
	heap            []topItem
	nameBytes       int       // total length of the names in heap
	index           *topIndex // built lazily, and only for a large heap
	shared          bool      // a snapshot shares the heap slice
	rngState        uint64    // PRNG state; part of the value so that replicas match
}

type topItem struct {
	fingerprint uint32
	count       uint32 // 0 marks an unused heap entry
	name        []byte
}

// NewTop returns an empty sketch that tracks the k most frequent items.
func NewTop(k, width, depth int, decay float64) *Top {
	return &Top{k: k, width: width, depth: depth, decay: decay, cells: newMemory(8 * width * depth), heap: make([]topItem, k)}
}

// Params returns the parameters passed to NewTop.
func (t *Top) Params() (k, width, depth int, decay float64) { return t.k, t.width, t.depth, t.decay }

func (t *Top) cell(row int, item []byte) int {
	return 8 * (row*t.width + int(murmur32(item, uint32(row))%uint32(t.width)))
}

// randFloat returns a pseudo-random number in [0, 1), using SplitMix64.
func (t *Top) randFloat() float64 {
	t.rngState += 0x9e3779b97f4a7c15
	z := t.rngState
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return float64((z^z>>31)>>11) / (1 << 53)
}

// Add increments item by n and returns the item that it expelled from the top k, or nil.
func (t *Top) Add(item []byte, n uint32) []byte {
	fp, maxCount := murmur32(item, topSeed), uint32(0)
	for row := range t.depth {
		maxCount = max(maxCount, t.updateCell(t.cell(row, item), fp, n))
	}
	if maxCount < t.heap[0].count {
		return nil
	}
	if t.shared {
		t.heap, t.shared = slices.Clone(t.heap), false
	}
	if i := t.find(fp, item); i >= 0 {
		t.heap[i].count = maxCount
		t.siftDown(i)
		return nil
	}
	var out []byte
	if t.heap[0].count > 0 {
		out = t.heap[0].name
	}
	t.index.remove(&t.heap[0])
	t.nameBytes += len(item) - len(t.heap[0].name)
	t.heap[0] = topItem{fp, maxCount, append([]byte{}, item...)}
	t.index.put(t.heap, 0)
	t.siftDown(0)
	return out
}

// updateCell applies n occurrences of fingerprint fp to the cell at offset at. It returns the new count
// if fp then owns the cell, and otherwise 0.
func (t *Top) updateCell(at int, fp, n uint32) uint32 {
	owner, count := t.cells.uint32(at), t.cells.uint32(at+4)
	if count == 0 || owner == fp {
		count = uint32(min(uint64(count)+uint64(n), math.MaxUint32))
		t.cells.setUint32(at, fp)
		t.cells.setUint32(at+4, count)
		return count
	}
	left := t.decayed(count, n)
	if left > 0 {
		t.cells.setUint32(at+4, left)
		return 0
	}
	n = uint32(max(float64(n)-t.expectedTrials(float64(count)), 0)) + 1
	t.cells.setUint32(at, fp)
	t.cells.setUint32(at+4, n)
	return n
}

// decayed returns count after n trials, each of which decrements it with probability decay^count. For n
// > 1 it returns the expected value with randomized rounding, because simulating 100,000 trials in
// every row would take a second.
func (t *Top) decayed(count, n uint32) uint32 {
	if n == 1 {
		if t.randFloat() < math.Pow(t.decay, float64(count)) {
			return count - 1
		}
		return count
	}
	all, left := t.expectedTrials(float64(count)), 0.0
	switch rest := all - float64(n); {
	case math.IsInf(all, 1):
		return count
	case rest <= 0:
		return 0
	case t.decay == 1:
		left = rest
	default:
		left = math.Log1p(rest*(1-t.decay)) / -math.Log(t.decay)
	}
	return min(uint32(left+t.randFloat()), count)
}

// expectedTrials returns the expected number of trials to decay count to zero: the sum of 1/decay^i for
// i from 1 to count.
func (t *Top) expectedTrials(count float64) float64 {
	if t.decay == 1 {
		return count
	}
	return math.Expm1(-count*math.Log(t.decay)) / (1 - t.decay)
}

func (t *Top) find(fp uint32, item []byte) int {
	if len(t.heap) >= minIndexedItems {
		if t.index == nil {
			t.index = newTopIndex(t.heap)
		}
		return t.index.find(t.heap, item)
	}
	return slices.IndexFunc(t.heap, func(h topItem) bool {
		return h.count > 0 && h.fingerprint == fp && bytes.Equal(h.name, item)
	})
}

// siftDown restores the min-heap property below index i.
func (t *Top) siftDown(i int) {
	for {
		smallest := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(t.heap); child++ {
			if t.heap[child].count < t.heap[smallest].count {
				smallest = child
			}
		}
		if smallest == i {
			return
		}
		t.heap[i], t.heap[smallest] = t.heap[smallest], t.heap[i]
		t.index.put(t.heap, i)
		t.index.put(t.heap, smallest)
		i = smallest
	}
}

// Has reports whether item is among the top k.
func (t *Top) Has(item []byte) bool { return t.find(murmur32(item, topSeed), item) >= 0 }

// Count returns the estimated count of item.
func (t *Top) Count(item []byte) uint32 {
	fp, maxCount := murmur32(item, topSeed), uint32(0)
	if i := t.find(fp, item); i >= 0 {
		maxCount = t.heap[i].count
	}
	for row := range t.depth {
		if at := t.cell(row, item); t.cells.uint32(at) == fp {
			maxCount = max(maxCount, t.cells.uint32(at+4))
		}
	}
	return maxCount
}

// List returns the items and their counts, the most frequent first.
func (t *Top) List() (names [][]byte, counts []uint32) {
	sorted := slices.Clone(t.heap)
	slices.SortStableFunc(sorted, func(a, b topItem) int { return int(b.count) - int(a.count) })
	for _, h := range sorted {
		if h.count > 0 {
			names, counts = append(names, h.name), append(counts, h.count)
		}
	}
	return names, counts
}

// topItemBytes is the size of a heap entry in an RDB file: fingerprint (4 bytes), name length (4), a
// field that Redis ignores (8), count (4) and padding (4).
const topItemBytes = 24

// Parts returns the cells, heap and names in RDB format. The PRNG state is stored in the first heap
// entry, in the field that Redis ignores.
func (t *Top) Parts() (cells [][]byte, heap []byte, names [][]byte) {
	le := binary.LittleEndian
	for i, h := range t.heap {
		rngState := uint64(0)
		if i == 0 {
			rngState = t.rngState
		}
		heap = le.AppendUint32(heap, h.fingerprint)
		heap = le.AppendUint32(heap, uint32(len(h.name)))
		heap = le.AppendUint64(heap, rngState)
		heap = le.AppendUint64(heap, uint64(h.count))
		names = append(names, append(bytes.Clone(h.name), 0))
	}
	return t.cells.pieces(), heap, names
}

// ReadTop validates and builds a Top-K sketch from its RDB representation.
func ReadTop(k, width, depth uint64, decay float64, cells, heap []byte, names [][]byte) (*Top, error) {
	if k == 0 || k > TopMax || width == 0 || depth == 0 || width > CountsMax || depth > CountsMax || width*depth > CountsMax/2 ||
		!(decay > 0 && decay <= 1) || uint64(len(cells)) != 8*width*depth || uint64(len(heap)) != topItemBytes*k || uint64(len(names)) != k {
		return nil, errData
	}
	t := NewTop(int(k), int(width), int(depth), decay)
	t.cells.write(0, cells)
	le := binary.LittleEndian
	t.rngState = le.Uint64(heap[8:])
	for i := range t.heap {
		h := heap[i*topItemBytes:]
		name := bytes.TrimSuffix(names[i], []byte{0})
		if uint32(len(name)) != le.Uint32(h[4:]) {
			return nil, errData
		}
		t.heap[i] = topItem{le.Uint32(h), le.Uint32(h[16:]), name}
		t.nameBytes += len(name)
	}
	return t, nil
}

// Kind implements [keyspace.Object].
func (t *Top) Kind() keyspace.Kind { return keyspace.Top }

// Encoding implements [keyspace.Object].
func (t *Top) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (t *Top) Len() int { return t.k }

// MemoryUsage implements [keyspace.Object].
func (t *Top) MemoryUsage(int) int64 {
	total := 160 + int64(t.cells.bytes()) + int64(len(t.heap))*32 + int64(t.nameBytes)
	if t.index != nil {
		total += int64(len(t.index.at)) * 24
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (t *Top) FreeEffort() int { return t.cells.size/pageBytes + len(t.heap) }

// Freeze implements [keyspace.Object].
func (t *Top) Freeze() keyspace.Object {
	t.shared = true
	f := *t
	f.index, f.cells = nil, t.cells.freeze()
	return &f
}
