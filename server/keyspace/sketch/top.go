package sketch

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

const (
	// TopMax is how many items a list may have.
	TopMax = 1 << 20
	// IncrementMax is by how much an item can be counted at once.
	IncrementMax = 100_000

	topSeed = 1919
)

// Top is a list of the most frequent items, found by the HeavyKeeper algorithm: a cell that an
// item shares with others loses its count with a probability. A [keyspace.Object].
type Top struct {
	k, width, depth int
	decay           float64
	cells           memory // a fingerprint and a count, four bytes each
	heap            []topItem
	nameBytes       int       // of all items in heap
	index           *topIndex // of a long heap, once it is searched; nil: none
	lent            bool      // somebody else reads heap
	dice            uint64    // the state of the random numbers: replicas have the same
}

type topItem struct {
	print uint32
	count uint32 // 0: no item
	name  []byte
}

// NewTop returns an empty list of up to k items.
func NewTop(k, width, depth int, decay float64) *Top {
	return &Top{k: k, width: width, depth: depth, decay: decay, cells: newMemory(8 * width * depth), heap: make([]topItem, k)}
}

// Params returns what the list was made with.
func (t *Top) Params() (k, width, depth int, decay float64) { return t.k, t.width, t.depth, t.decay }

func (t *Top) cell(row int, item []byte) int {
	return 8 * (row*t.width + int(murmur32(item, uint32(row))%uint32(t.width)))
}

// chance returns a number from 0 up to, but not including, 1 (the algorithm splitmix64).
func (t *Top) chance() float64 {
	t.dice += 0x9e3779b97f4a7c15
	z := t.dice
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return float64((z^z>>31)>>11) / (1 << 53)
}

// Add counts an item n times, and returns the item that it drove out of the list, or nil.
func (t *Top) Add(item []byte, n uint32) []byte {
	print, most := murmur32(item, topSeed), uint32(0)
	for row := range t.depth {
		most = max(most, t.count(t.cell(row, item), print, n))
	}
	if most < t.heap[0].count {
		return nil
	}
	if t.lent {
		t.heap, t.lent = slices.Clone(t.heap), false
	}
	if i := t.find(print, item); i >= 0 {
		t.heap[i].count = most
		t.sink(i)
		return nil
	}
	var out []byte
	if t.heap[0].count > 0 {
		out = t.heap[0].name
	}
	t.index.forget(&t.heap[0])
	t.nameBytes += len(item) - len(t.heap[0].name)
	t.heap[0] = topItem{print, most, append([]byte{}, item...)}
	t.index.put(t.heap, 0)
	t.sink(0)
	return out
}

// count counts in one cell, and returns the count if it is the item's.
func (t *Top) count(at int, print, n uint32) uint32 {
	owner, count := t.cells.uint32(at), t.cells.uint32(at+4)
	if count == 0 || owner == print {
		count = uint32(min(uint64(count)+uint64(n), math.MaxUint32))
		t.cells.setUint32(at, print)
		t.cells.setUint32(at+4, count)
		return count
	}
	left := t.decayed(count, n)
	if left > 0 {
		t.cells.setUint32(at+4, left)
		return 0
	}
	n = uint32(max(float64(n)-t.tries(float64(count)), 0)) + 1
	t.cells.setUint32(at, print)
	t.cells.setUint32(at+4, n)
	return n
}

// decayed returns what n tries leave of a count, of which each takes one away with the chance
// decay to the power of the count. Of several tries it is the mean, rounded by chance: to cast
// the dice for each would take a second for 100 000 tries in all rows.
func (t *Top) decayed(count, n uint32) uint32 {
	if n == 1 {
		if t.chance() < math.Pow(t.decay, float64(count)) {
			return count - 1
		}
		return count
	}
	all, left := t.tries(float64(count)), 0.0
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
	return min(uint32(left+t.chance()), count)
}

// tries returns how many of them a count survives on average: the sum of 1/decay^i for i from 1
// up to it.
func (t *Top) tries(count float64) float64 {
	if t.decay == 1 {
		return count
	}
	return math.Expm1(-count*math.Log(t.decay)) / (1 - t.decay)
}

func (t *Top) find(print uint32, item []byte) int {
	if len(t.heap) >= indexFrom {
		if t.index == nil {
			t.index = newTopIndex(t.heap)
		}
		return t.index.find(t.heap, item)
	}
	return slices.IndexFunc(t.heap, func(h topItem) bool {
		return h.count > 0 && h.print == print && bytes.Equal(h.name, item)
	})
}

// sink moves an item down until none below it is smaller.
func (t *Top) sink(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(t.heap); child++ {
			if t.heap[child].count < t.heap[least].count {
				least = child
			}
		}
		if least == i {
			return
		}
		t.heap[i], t.heap[least] = t.heap[least], t.heap[i]
		t.index.put(t.heap, i)
		t.index.put(t.heap, least)
		i = least
	}
}

// Has reports whether an item is in the list.
func (t *Top) Has(item []byte) bool { return t.find(murmur32(item, topSeed), item) >= 0 }

// Count returns about how often an item was counted.
func (t *Top) Count(item []byte) uint32 {
	print, most := murmur32(item, topSeed), uint32(0)
	if i := t.find(print, item); i >= 0 {
		most = t.heap[i].count
	}
	for row := range t.depth {
		if at := t.cell(row, item); t.cells.uint32(at) == print {
			most = max(most, t.cells.uint32(at+4))
		}
	}
	return most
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

// topItemBytes is an item in the heap of a file: fingerprint, length, eight bytes that mean
// nothing to Redis, count, and four unused.
const topItemBytes = 24

// Parts returns cells, heap and names as files have them. The state of the dice lies in the
// bytes of the first item that Redis ignores.
func (t *Top) Parts() (cells [][]byte, heap []byte, names [][]byte) {
	le := binary.LittleEndian
	for i, h := range t.heap {
		dice := uint64(0)
		if i == 0 {
			dice = t.dice
		}
		heap = le.AppendUint32(heap, h.print)
		heap = le.AppendUint32(heap, uint32(len(h.name)))
		heap = le.AppendUint64(heap, dice)
		heap = le.AppendUint64(heap, uint64(h.count))
		names = append(names, append(bytes.Clone(h.name), 0))
	}
	return t.cells.pieces(), heap, names
}

// ReadTop returns the list that a file has.
func ReadTop(k, width, depth uint64, decay float64, cells, heap []byte, names [][]byte) (*Top, error) {
	if k == 0 || k > TopMax || width == 0 || depth == 0 || width > CountsMax || depth > CountsMax || width*depth > CountsMax/2 ||
		!(decay > 0 && decay <= 1) || uint64(len(cells)) != 8*width*depth || uint64(len(heap)) != topItemBytes*k || uint64(len(names)) != k {
		return nil, errData
	}
	t := NewTop(int(k), int(width), int(depth), decay)
	t.cells.write(0, cells)
	le := binary.LittleEndian
	t.dice = le.Uint64(heap[8:])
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
	t.lent = true
	f := *t
	f.index, f.cells = nil, t.cells.freeze()
	return &f
}
