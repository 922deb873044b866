package sketch

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Bloom filter parameter limits and hash seed.
const (
	BloomCapacityMax  = 1 << 30
	BloomExpansionMax = 1 << 15
	maxBloomErrorRate = 0.25
	bloomSeed         = 0xc6a4a7935bd1e995
)

// Bloom filter option flags, as stored in RDB files.
const (
	bloomOptions    = 5 // 64-bit hashes; sizes not rounded to powers of two
	bloomNonScaling = 8
)

// ErrFull is returned when a non-scaling filter is full.
var ErrFull = errors.New("non scaling filter is full")

// ErrTooLarge is returned when growing a filter would exceed the caller's memory limit.
var ErrTooLarge = errors.New("the filter cannot grow beyond the memory limit")

var errGrowth = errors.New("problem inserting into filter: it cannot grow any further")

// errData is returned for malformed serialized data.
var errData = errors.New("received bad data")

// Bloom is a scalable Bloom filter: a chain of sub-filters ("links" in the API) of growing capacity,
// each with half the error rate of the previous one. It implements [keyspace.Object].
type Bloom struct {
	subFilters []bloomSubFilter
	items      uint64
	expansion  uint32 // 0 for a non-scaling filter
	shared     bool   // a snapshot shares the subFilters slice
}

type bloomSubFilter struct {
	bits        pagedBytes
	n           uint64 // number of bits
	inverse     uint64 // 2⁶⁴/n, rounded down; see bitIndex
	hashes      uint32
	capacity    uint64
	items       uint64
	error       float64
	bitsPerItem float64
}

// NewBloom returns an empty filter with the given false positive rate and capacity, or nil if it would
// exceed MemoryMax bytes.
func NewBloom(rate float64, capacity uint64, expansion uint32) *Bloom {
	b := &Bloom{expansion: expansion}
	rate = min(rate, maxBloomErrorRate)
	if expansion > 0 {
		rate = max(rate/2, math.SmallestNonzeroFloat64)
	}
	b.subFilters = []bloomSubFilter{newBloomSubFilter(rate, capacity)}
	if b.subFilters[0].bits.size > MemoryMax {
		return nil
	}
	return b
}

func newBloomSubFilter(rate float64, capacity uint64) bloomSubFilter {
	perItem := -math.Log(rate) / (math.Ln2 * math.Ln2)
	bits := (uint64(math.Ceil(float64(capacity)*perItem)) + 63) / 64 * 64
	return bloomSubFilter{
		bits: newMemory(int(bits / 8)), n: bits, hashes: uint32(math.Ceil(perItem * math.Ln2)),
		capacity: capacity, error: rate, bitsPerItem: perItem, inverse: math.MaxUint64 / bits,
	}
}

// bloomHash holds the two base hashes of an item for double hashing.
type bloomHash struct{ a, b uint64 }

func hashBloom(item []byte) bloomHash {
	a := murmur64(item, bloomSeed)
	return bloomHash{a, murmur64(item, a)}
}

// bitIndex returns (h.a + i*h.b) mod n. It multiplies by the precomputed reciprocal, which is much
// faster than dividing.
func (l *bloomSubFilter) bitIndex(h bloomHash, i uint64) uint64 {
	sum := h.a + i*h.b
	quotient, _ := bits.Mul64(sum, l.inverse) // sum/n, possibly too small; corrected below
	rest := sum - quotient*l.n
	for rest >= l.n {
		rest -= l.n
	}
	return rest
}

func (l *bloomSubFilter) has(h bloomHash) bool {
	for i := range uint64(l.hashes) {
		bit := l.bitIndex(h, i)
		if l.bits.at(int(bit/8))>>(bit%8)&1 == 0 {
			return false
		}
	}
	return true
}

func (l *bloomSubFilter) add(h bloomHash) {
	for i := range uint64(l.hashes) {
		bit := l.bitIndex(h, i)
		at := int(bit / 8)
		l.bits.mutablePage(at)[at%pageBytes] |= 1 << (bit % 8)
	}
	l.items++
}

// Has reports whether an item may have been added.
func (b *Bloom) Has(item []byte) bool { return b.has(hashBloom(item)) }

func (b *Bloom) has(h bloomHash) bool {
	for i := len(b.subFilters) - 1; i >= 0; i-- {
		if b.subFilters[i].has(h) {
			return true
		}
	}
	return false
}

// minPrefetchBytes is the minimum filter size for prefetching. In a smaller filter the bits are likely
// cached, and the CPU already loads them in parallel.
const minPrefetchBytes = 8 << 20

// Far implements [keyspace.FarWarmer]: it reports whether the newest sub-filter is large enough for
// prefetching to help.
func (b *Bloom) Far() bool { return b.subFilters[len(b.subFilters)-1].bits.size >= minPrefetchBytes }

// Warm implements [keyspace.Warmer].
func (b *Bloom) Warm(items [][]byte) (sink byte) {
	last := &b.subFilters[len(b.subFilters)-1]
	for _, item := range items {
		h := hashBloom(item)
		for i := range uint64(last.hashes) {
			sink ^= last.bits.at(int(last.bitIndex(h, i) / 8))
		}
	}
	return sink
}

// Add inserts item and reports whether it was definitely absent.
func (b *Bloom) Add(item []byte) (bool, error) { return b.AddWithin(item, math.MaxInt64) }

// AddWithin is like Add but returns ErrTooLarge instead of growing beyond limit bytes.
func (b *Bloom) AddWithin(item []byte, limit int64) (bool, error) {
	h := hashBloom(item)
	if b.has(h) {
		return false, nil
	}
	b.unshare()
	if last := &b.subFilters[len(b.subFilters)-1]; last.items >= last.capacity {
		if err := b.grow(limit); err != nil {
			return false, err
		}
	}
	b.subFilters[len(b.subFilters)-1].add(h)
	b.items++
	return true, nil
}

// grow appends a sub-filter. It stays within the limits that AddLink checks, so the filter can be
// loaded again after it is saved.
func (b *Bloom) grow(limit int64) error {
	last := &b.subFilters[len(b.subFilters)-1]
	if b.expansion == 0 || last.capacity > BloomCapacityMax*BloomExpansionMax/uint64(b.expansion) {
		return ErrFull
	}
	rate := last.error / 2
	if !(rate > 0 && rate <= 0.5) || last.capacity == 0 || len(b.subFilters) >= maxSubFilters {
		return errGrowth
	}
	next := newBloomSubFilter(rate, last.capacity*uint64(b.expansion))
	if next.bits.size > MemoryMax { // cap the sub-filter size
		next = newBloomSubFilter(rate, uint64(MemoryMax*8/(next.bitsPerItem+1)))
	}
	if b.MemoryUsage(0)+int64(next.bits.size) > limit {
		return ErrTooLarge
	}
	b.subFilters = append(b.subFilters, next)
	return nil
}

// unshare copies the subFilters slice if a snapshot shares it.
func (b *Bloom) unshare() {
	if b.shared {
		b.subFilters, b.shared = append([]bloomSubFilter(nil), b.subFilters...), false
	}
}

// BloomInfo holds the fields of the BF.INFO reply.
type BloomInfo struct{ Capacity, Size, Filters, Items, Expansion int64 }

// Info describes the filter.
func (b *Bloom) Info() BloomInfo {
	const head, sub = 32, 64 // Redis's overhead in bytes per filter and per sub-filter
	i := BloomInfo{Size: head, Filters: int64(len(b.subFilters)), Items: int64(b.items), Expansion: int64(b.expansion)}
	for k := range b.subFilters {
		i.Capacity += int64(b.subFilters[k].capacity)
		i.Size += sub + int64(b.subFilters[k].bits.size)
	}
	return i
}

// maxChunkBytes is the maximum size of a SCANDUMP chunk.
const maxChunkBytes = 16 << 20

// chunk returns the next SCANDUMP cursor and the data at cursor, a one-based offset into the
// concatenated arrays.
func chunk(arrays []*pagedBytes, cursor int64) (int64, []byte) {
	at := cursor - 1
	for _, m := range arrays {
		if at < int64(m.size) {
			to := min(int(at)+maxChunkBytes, m.size)
			return cursor + int64(to) - at, m.appendTo(nil, int(at), to)
		}
		at -= int64(m.size)
	}
	return 0, nil
}

// load writes a SCANDUMP chunk back into arrays. cursor is the value that was returned with data.
func load(arrays []*pagedBytes, cursor int64, data []byte) error {
	at := cursor - 1 - int64(len(data))
	for _, m := range arrays {
		if at >= 0 && at < int64(m.size) && at+int64(len(data)) <= int64(m.size) {
			m.write(int(at), data)
			return nil
		}
		at -= int64(m.size)
	}
	return errData
}

func (b *Bloom) arrays() []*pagedBytes {
	all := make([]*pagedBytes, len(b.subFilters))
	for i := range all {
		all[i] = &b.subFilters[i].bits
	}
	return all
}

// Chunk implements BF.SCANDUMP. It returns the next cursor and a chunk of the filter. A dump starts and
// ends with cursor 0.
func (b *Bloom) Chunk(cursor int64) (int64, []byte) {
	if cursor <= 0 {
		return 1, b.header()
	}
	return chunk(b.arrays(), cursor)
}

func (b *Bloom) options() uint32 {
	if b.expansion == 0 {
		return bloomOptions | bloomNonScaling
	}
	return bloomOptions
}

func (b *Bloom) header() []byte {
	le := binary.LittleEndian
	h := le.AppendUint64(nil, b.items)
	h = le.AppendUint32(h, uint32(len(b.subFilters)))
	h = le.AppendUint32(h, b.options())
	h = le.AppendUint32(h, max(b.expansion, 1))
	for i := range b.subFilters {
		l := &b.subFilters[i]
		h = le.AppendUint64(h, uint64(l.bits.size))
		h = le.AppendUint64(h, l.n)
		h = le.AppendUint64(h, l.items)
		h = le.AppendUint64(h, math.Float64bits(l.error))
		h = le.AppendUint64(h, math.Float64bits(l.bitsPerItem))
		h = le.AppendUint32(h, l.hashes)
		h = le.AppendUint64(h, l.capacity)
		h = append(h, 0)
	}
	return h
}

const (
	bloomHeaderBytes    = 20
	bloomSubFilterBytes = 53
)

// BloomOf creates a filter with all bits clear from the header chunk of BF.SCANDUMP.
func BloomOf(header []byte) (*Bloom, error) {
	if len(header) < bloomHeaderBytes || (len(header)-bloomHeaderBytes)%bloomSubFilterBytes != 0 {
		return nil, errData
	}
	le := binary.LittleEndian
	b := &Bloom{items: le.Uint64(header), expansion: le.Uint32(header[16:])}
	if le.Uint32(header[12:])&bloomNonScaling != 0 {
		b.expansion = 0
	}
	n := int(le.Uint32(header[8:]))
	if n == 0 || b.expansion > BloomExpansionMax || n != (len(header)-bloomHeaderBytes)/bloomSubFilterBytes {
		return nil, errData
	}
	for p := header[bloomHeaderBytes:]; len(p) > 0; p = p[bloomSubFilterBytes:] {
		if err := b.AddLink(BloomLink{
			Bits: le.Uint64(p[8:]), Items: le.Uint64(p[16:]), Error: math.Float64frombits(le.Uint64(p[24:])),
			PerItem: math.Float64frombits(le.Uint64(p[32:])), Hashes: uint64(le.Uint32(p[40:])), Capacity: le.Uint64(p[44:]),
		}); err != nil || le.Uint64(p) != uint64(b.subFilters[len(b.subFilters)-1].bits.size) {
			return nil, errData
		}
	}
	return b, nil
}

// Load implements BF.LOADCHUNK for a data chunk returned by Chunk.
func (b *Bloom) Load(cursor int64, data []byte) error {
	b.unshare()
	return load(b.arrays(), cursor, data)
}

// BloomLink is the RDB representation of a sub-filter.
type BloomLink struct {
	Capacity, Bits, Items, Hashes uint64
	Error, PerItem                float64
	Data                          [][]byte // the bit array: pages when saving, a single slice when loading
}

// Limits that a valid Bloom filter cannot reach: each sub-filter halves the error rate and adds a hash
// function, and a float64 can be halved only about 1075 times.
const (
	maxSubFilters = 1100
	maxHashes     = 1100
)

// ReadBloom creates a filter from its RDB header. Add the sub-filters with AddLink.
func ReadBloom(items, options, expansion uint64) *Bloom {
	b := &Bloom{items: items, expansion: uint32(min(expansion, BloomExpansionMax))}
	if options&bloomNonScaling != 0 {
		b.expansion = 0
	}
	return b
}

// AddLink validates and appends a deserialized sub-filter.
func (b *Bloom) AddLink(l BloomLink) error {
	size := l.Bits / 8
	if l.Bits%64 != 0 || l.Bits == 0 || size > MemoryMax || len(b.subFilters) == maxSubFilters || l.Hashes == 0 || l.Hashes > maxHashes ||
		len(l.Data) == 1 && uint64(len(l.Data[0])) != size {
		return errData
	}
	sub := bloomSubFilter{bits: newMemory(int(size)), n: l.Bits, hashes: uint32(l.Hashes), capacity: l.Capacity,
		items: l.Items, error: l.Error, bitsPerItem: l.PerItem, inverse: math.MaxUint64 / l.Bits}
	for _, bits := range l.Data {
		sub.bits.write(0, bits)
	}
	b.subFilters = append(b.subFilters, sub)
	return nil
}

// Parts returns the RDB representation of the filter.
func (b *Bloom) Parts() (items, options, expansion uint64, links []BloomLink) {
	for i := range b.subFilters {
		l := &b.subFilters[i]
		links = append(links, BloomLink{Capacity: l.capacity, Bits: l.n, Items: l.items, Hashes: uint64(l.hashes),
			Error: l.error, PerItem: l.bitsPerItem, Data: l.bits.pieces()})
	}
	return b.items, uint64(b.options()), uint64(max(b.expansion, 1)), links
}

// Kind implements [keyspace.Object].
func (b *Bloom) Kind() keyspace.Kind { return keyspace.Bloom }

// Encoding implements [keyspace.Object].
func (b *Bloom) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (b *Bloom) Len() int { return int(b.items) }

// MemoryUsage implements [keyspace.Object].
func (b *Bloom) MemoryUsage(int) int64 {
	total := int64(64)
	for i := range b.subFilters {
		total += 128 + int64(b.subFilters[i].bits.bytes())
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (b *Bloom) FreeEffort() int { return int(b.MemoryUsage(0) / pageBytes) }

// Freeze implements [keyspace.Object].
func (b *Bloom) Freeze() keyspace.Object {
	b.unshare()
	for i := range b.subFilters {
		b.subFilters[i].bits.freeze()
	}
	b.shared = true
	f := *b
	return &f
}
