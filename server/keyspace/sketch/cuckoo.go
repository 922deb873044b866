package sketch

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Cuckoo filter parameter limits. A "link" is a sub-filter.
const (
	CuckooCapacityMax = 1 << 30
	CuckooLinksMax    = 32
	CuckooBucketMax   = 255

	// maxRelocateProbes limits the slots examined while evicting fingerprints for one insertion. Longer
	// searches rarely succeed, and a full filter pays the cost on every insertion.
	maxRelocateProbes = 1 << 10
)

// Errors returned when inserting into a cuckoo filter.
var (
	ErrCuckooFull  = errors.New("Filter is full")
	ErrCuckooLinks = errors.New("Maximum expansions reached")
)

// Cuckoo is a cuckoo filter, which supports deletion. It is a chain of sub-filters with buckets of
// one-byte fingerprints. It implements [keyspace.Object].
type Cuckoo struct {
	subFilters []cuckooSubFilter
	buckets    uint64 // bucket count of the first sub-filter; a power of two
	bucketSize int
	iterations int // maximum evictions per insertion
	expansion  uint64
	items      uint64
	deleted    uint64
	shared     bool // a snapshot shares the subFilters slice
}

type cuckooSubFilter struct {
	slots   pagedBytes
	buckets uint64
}

// NewCuckoo returns an empty filter; nil if it would need more than MemoryMax bytes.
func NewCuckoo(capacity uint64, bucketSize, iterations int, expansion uint64) *Cuckoo {
	c := &Cuckoo{
		buckets: powerOfTwo(capacity / uint64(bucketSize)), bucketSize: bucketSize, iterations: iterations,
		expansion: powerOfTwo(expansion),
	}
	if expansion == 0 {
		c.expansion = 0
	}
	if c.buckets*uint64(bucketSize) > MemoryMax {
		return nil
	}
	c.grow(c.buckets)
	return c
}

// powerOfTwo rounds n up to a power of two.
func powerOfTwo(n uint64) uint64 {
	if n <= 1 {
		return 1
	}
	return 1 << bits.Len64(n-1)
}

func (c *Cuckoo) grow(buckets uint64) {
	c.subFilters = append(c.subFilters, cuckooSubFilter{newMemory(int(buckets) * c.bucketSize), buckets})
}

type cuckooHash struct {
	h           uint64
	fingerprint byte
}

func hashCuckoo(item []byte) cuckooHash {
	h := murmur64(item, 0)
	return cuckooHash{h, byte(h%255 + 1)}
}

// altHash returns the hash of the alternate bucket for a fingerprint whose bucket hash is h.
func altHash(h uint64, fp byte) uint64 { return h ^ uint64(fp)*0x5bd1e995 }

// bucket returns the offset of the bucket for hash h.
func (c *Cuckoo) bucket(l *cuckooSubFilter, h uint64) int { return int(h%l.buckets) * c.bucketSize }

// find returns the offset of fp in either of h's two buckets, or -1.
func (c *Cuckoo) find(l *cuckooSubFilter, h cuckooHash, fp byte) int {
	for _, at := range [2]int{c.bucket(l, h.h), c.bucket(l, altHash(h.h, h.fingerprint))} {
		for i := range c.bucketSize {
			if l.slots.at(at+i) == fp {
				return at + i
			}
		}
	}
	return -1
}

// Has reports whether an item may have been added.
func (c *Cuckoo) Has(item []byte) bool {
	h := hashCuckoo(item)
	for i := range c.subFilters {
		if c.find(&c.subFilters[i], h, h.fingerprint) >= 0 {
			return true
		}
	}
	return false
}

// Count returns the estimated number of occurrences of item.
func (c *Cuckoo) Count(item []byte) (n int64) {
	h := hashCuckoo(item)
	for i := range c.subFilters {
		l := &c.subFilters[i]
		first, second := c.bucket(l, h.h), c.bucket(l, altHash(h.h, h.fingerprint))
		n += c.countIn(l, first, h.fingerprint)
		if second != first {
			n += c.countIn(l, second, h.fingerprint)
		}
	}
	return n
}

func (c *Cuckoo) countIn(l *cuckooSubFilter, at int, fp byte) (n int64) {
	for i := range c.bucketSize {
		if l.slots.at(at+i) == fp {
			n++
		}
	}
	return n
}

func (c *Cuckoo) unshare() {
	if c.shared {
		c.subFilters, c.shared = append([]cuckooSubFilter(nil), c.subFilters...), false
	}
}

func (l *cuckooSubFilter) set(at int, fp byte) { l.slots.mutablePage(at)[at%pageBytes] = fp }

// Add inserts item, even if it is already present.
func (c *Cuckoo) Add(item []byte) error { return c.AddWithin(item, math.MaxInt64) }

// AddWithin is like Add but returns ErrTooLarge instead of growing beyond limit bytes.
func (c *Cuckoo) AddWithin(item []byte, limit int64) error {
	h := hashCuckoo(item)
	c.unshare()
	for {
		for i := len(c.subFilters) - 1; i >= 0; i-- {
			if at := c.find(&c.subFilters[i], h, 0); at >= 0 {
				c.subFilters[i].set(at, h.fingerprint)
				c.items++
				return nil
			}
		}
		if c.relocate(&c.subFilters[len(c.subFilters)-1], h) {
			c.items++
			return nil
		}
		if c.expansion == 0 {
			return ErrCuckooFull
		}
		buckets := c.buckets
		for range c.subFilters {
			buckets = min(buckets*c.expansion, MemoryMax+1)
		}
		if len(c.subFilters) == CuckooLinksMax || buckets*uint64(c.bucketSize) > MemoryMax {
			return ErrCuckooLinks
		}
		if c.MemoryUsage(0)+int64(buckets)*int64(c.bucketSize) > limit {
			return ErrTooLarge
		}
		c.grow(buckets)
	}
}

// relocate inserts a fingerprint by evicting others to their alternate buckets. If it finds no free
// slot, it rolls back and returns false.
func (c *Cuckoo) relocate(l *cuckooSubFilter, h cuckooHash) bool {
	type step struct {
		at  int
		old byte
	}
	var steps []step
	fp, bucket, slot := h.fingerprint, h.h%l.buckets, 0
	for range min(c.iterations, maxRelocateProbes/c.bucketSize) {
		at := int(bucket)*c.bucketSize + slot
		old := l.slots.at(at)
		steps = append(steps, step{at, old})
		l.set(at, fp)
		fp, bucket = old, altHash(bucket, old)%l.buckets
		for i := range c.bucketSize {
			if at := int(bucket)*c.bucketSize + i; l.slots.at(at) == 0 {
				l.set(at, fp)
				return true
			}
		}
		slot = (slot + 1) % c.bucketSize
	}
	for i := len(steps) - 1; i >= 0; i-- {
		l.set(steps[i].at, steps[i].old)
	}
	return false
}

// Delete removes one occurrence of item and reports whether it found one.
func (c *Cuckoo) Delete(item []byte) bool {
	h := hashCuckoo(item)
	c.unshare()
	for i := len(c.subFilters) - 1; i >= 0; i-- {
		if at := c.find(&c.subFilters[i], h, h.fingerprint); at >= 0 {
			c.subFilters[i].set(at, 0)
			c.items--
			c.deleted++
			return true
		}
	}
	return false
}

// CuckooInfo holds the fields of the CF.INFO reply.
type CuckooInfo struct{ Size, Buckets, Filters, Items, Deleted, BucketSize, Expansion, Iterations int64 }

// Info describes the filter.
func (c *Cuckoo) Info() CuckooInfo {
	const head, sub = 40, 16 // Redis's overhead in bytes per filter and per sub-filter
	i := CuckooInfo{Size: head, Buckets: int64(c.buckets), Filters: int64(len(c.subFilters)), Items: int64(c.items),
		Deleted: int64(c.deleted), BucketSize: int64(c.bucketSize), Expansion: int64(c.expansion), Iterations: int64(c.iterations)}
	for k := range c.subFilters {
		i.Size += sub + int64(c.subFilters[k].slots.size)
	}
	return i
}

func (c *Cuckoo) arrays() []*pagedBytes {
	all := make([]*pagedBytes, len(c.subFilters))
	for i := range all {
		all[i] = &c.subFilters[i].slots
	}
	return all
}

// Chunk implements CF.SCANDUMP. It returns the next cursor and a chunk of the filter. A dump starts and
// ends with cursor 0.
func (c *Cuckoo) Chunk(cursor int64) (int64, []byte) {
	if cursor > 0 {
		return chunk(c.arrays(), cursor)
	}
	le := binary.LittleEndian
	h := le.AppendUint64(nil, c.items)
	h = le.AppendUint64(h, c.buckets)
	h = le.AppendUint64(h, c.deleted)
	h = le.AppendUint64(h, uint64(len(c.subFilters)))
	h = le.AppendUint16(h, uint16(c.bucketSize))
	h = le.AppendUint16(h, uint16(c.iterations))
	return 1, le.AppendUint16(h, uint16(c.expansion))
}

const cuckooHeaderBytes = 38

// CuckooOf creates a filter with empty buckets from the header chunk of CF.SCANDUMP.
func CuckooOf(header []byte) (*Cuckoo, error) {
	if len(header) != cuckooHeaderBytes {
		return nil, errData
	}
	le := binary.LittleEndian
	c, err := ReadCuckoo(CuckooParts{Items: le.Uint64(header), Buckets: le.Uint64(header[8:]), Deleted: le.Uint64(header[16:]),
		BucketSize: uint64(le.Uint16(header[32:])), Iterations: uint64(le.Uint16(header[34:])), Expansion: uint64(le.Uint16(header[36:]))})
	n := le.Uint64(header[24:])
	if err != nil || n == 0 || n > CuckooLinksMax {
		return nil, errData
	}
	buckets := c.buckets
	for range n {
		if err := c.AddLink(buckets, nil); err != nil {
			return nil, err
		}
		buckets *= c.expansion
	}
	return c, nil
}

// Load implements CF.LOADCHUNK for a data chunk returned by Chunk.
func (c *Cuckoo) Load(cursor int64, data []byte) error {
	c.unshare()
	return load(c.arrays(), cursor, data)
}

// CuckooParts is the RDB header of a cuckoo filter.
type CuckooParts struct{ Buckets, Items, Deleted, BucketSize, Iterations, Expansion uint64 }

// ReadCuckoo creates a filter from its RDB header. Add the sub-filters with AddLink.
func ReadCuckoo(p CuckooParts) (*Cuckoo, error) {
	if p.Buckets == 0 || p.Buckets > CuckooCapacityMax || p.BucketSize == 0 || p.BucketSize > CuckooBucketMax ||
		p.Iterations > 1<<16 || p.Expansion > 1<<16 {
		return nil, errData
	}
	return &Cuckoo{buckets: p.Buckets, items: p.Items, deleted: p.Deleted, bucketSize: int(p.BucketSize),
		iterations: int(p.Iterations), expansion: p.Expansion}, nil
}

// AddLink validates and appends a deserialized sub-filter, which is empty if data is nil.
func (c *Cuckoo) AddLink(buckets uint64, data []byte) error {
	if buckets == 0 || buckets > MemoryMax/uint64(c.bucketSize) || len(c.subFilters) == CuckooLinksMax ||
		data != nil && uint64(len(data)) != buckets*uint64(c.bucketSize) {
		return errData
	}
	c.grow(buckets)
	c.subFilters[len(c.subFilters)-1].slots.write(0, data)
	return nil
}

// Parts returns the filter's RDB header.
func (c *Cuckoo) Parts() CuckooParts {
	return CuckooParts{c.buckets, c.items, c.deleted, uint64(c.bucketSize), uint64(c.iterations), c.expansion}
}

// Links calls visit with the bucket count and data pages of each sub-filter.
func (c *Cuckoo) Links(visit func(buckets uint64, pieces [][]byte)) {
	for i := range c.subFilters {
		visit(c.subFilters[i].buckets, c.subFilters[i].slots.pieces())
	}
}

// Kind implements [keyspace.Object].
func (c *Cuckoo) Kind() keyspace.Kind { return keyspace.Cuckoo }

// Encoding implements [keyspace.Object].
func (c *Cuckoo) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (c *Cuckoo) Len() int { return int(c.items) }

// MemoryUsage implements [keyspace.Object].
func (c *Cuckoo) MemoryUsage(int) int64 {
	total := int64(96)
	for i := range c.subFilters {
		total += 96 + int64(c.subFilters[i].slots.bytes())
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (c *Cuckoo) FreeEffort() int { return int(c.MemoryUsage(0) / pageBytes) }

// Freeze implements [keyspace.Object].
func (c *Cuckoo) Freeze() keyspace.Object {
	c.unshare()
	for i := range c.subFilters {
		c.subFilters[i].slots.freeze()
	}
	c.shared = true
	f := *c
	return &f
}
