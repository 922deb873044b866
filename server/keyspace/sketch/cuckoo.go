package sketch

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// What a cuckoo filter may be made for.
const (
	CuckooCapacityMax = 1 << 30
	CuckooLinksMax    = 32
	CuckooBucketMax   = 255

	// movedMax is how many fingerprints one item may look at to find a place by moving others.
	// What is not found by then hardly ever is, and a full filter looks each time.
	movedMax = 1 << 10
)

// The errors of cuckoo filters.
var (
	ErrCuckooFull  = errors.New("Filter is full")
	ErrCuckooLinks = errors.New("Maximum expansions reached")
)

// Cuckoo is a cuckoo filter, from which items can be deleted: buckets of fingerprints of one
// byte, in a chain of links. A [keyspace.Object].
type Cuckoo struct {
	links      []cuckooLink
	buckets    uint64 // of the first link; a power of two
	bucketSize int
	iterations int // how many fingerprints may be moved for one item
	expansion  uint64
	items      uint64
	deleted    uint64
	lent       bool // somebody else reads links
}

type cuckooLink struct {
	slots   memory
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

// powerOfTwo rounds up.
func powerOfTwo(n uint64) uint64 {
	if n <= 1 {
		return 1
	}
	return 1 << bits.Len64(n-1)
}

func (c *Cuckoo) grow(buckets uint64) {
	c.links = append(c.links, cuckooLink{newMemory(int(buckets) * c.bucketSize), buckets})
}

type cuckooHash struct {
	h     uint64
	print byte
}

func hashCuckoo(item []byte) cuckooHash {
	h := murmur64(item, 0)
	return cuckooHash{h, byte(h%255 + 1)}
}

// other is the second place of a fingerprint whose first is h.
func other(h uint64, print byte) uint64 { return h ^ uint64(print)*0x5bd1e995 }

// bucket returns where the bucket of h begins.
func (c *Cuckoo) bucket(l *cuckooLink, h uint64) int { return int(h%l.buckets) * c.bucketSize }

// find returns the place of a fingerprint in one of the two buckets; -1 if it is in none.
func (c *Cuckoo) find(l *cuckooLink, h cuckooHash, print byte) int {
	for _, at := range [2]int{c.bucket(l, h.h), c.bucket(l, other(h.h, h.print))} {
		for i := range c.bucketSize {
			if l.slots.at(at+i) == print {
				return at + i
			}
		}
	}
	return -1
}

// Has reports whether an item may have been added.
func (c *Cuckoo) Has(item []byte) bool {
	h := hashCuckoo(item)
	for i := range c.links {
		if c.find(&c.links[i], h, h.print) >= 0 {
			return true
		}
	}
	return false
}

// Count returns how often an item may have been added.
func (c *Cuckoo) Count(item []byte) (n int64) {
	h := hashCuckoo(item)
	for i := range c.links {
		l := &c.links[i]
		first, second := c.bucket(l, h.h), c.bucket(l, other(h.h, h.print))
		n += c.countIn(l, first, h.print)
		if second != first {
			n += c.countIn(l, second, h.print)
		}
	}
	return n
}

func (c *Cuckoo) countIn(l *cuckooLink, at int, print byte) (n int64) {
	for i := range c.bucketSize {
		if l.slots.at(at+i) == print {
			n++
		}
	}
	return n
}

func (c *Cuckoo) own() {
	if c.lent {
		c.links, c.lent = append([]cuckooLink(nil), c.links...), false
	}
}

func (l *cuckooLink) set(at int, print byte) { l.slots.page(at)[at%pageBytes] = print }

// Add adds an item once more.
func (c *Cuckoo) Add(item []byte) error { return c.AddWithin(item, math.MaxInt64) }

// AddWithin is Add for a filter that may grow to limit bytes.
func (c *Cuckoo) AddWithin(item []byte, limit int64) error {
	h := hashCuckoo(item)
	c.own()
	for {
		for i := len(c.links) - 1; i >= 0; i-- {
			if at := c.find(&c.links[i], h, 0); at >= 0 {
				c.links[i].set(at, h.print)
				c.items++
				return nil
			}
		}
		if c.move(&c.links[len(c.links)-1], h) {
			c.items++
			return nil
		}
		if c.expansion == 0 {
			return ErrCuckooFull
		}
		buckets := c.buckets
		for range c.links {
			buckets = min(buckets*c.expansion, MemoryMax+1)
		}
		if len(c.links) == CuckooLinksMax || buckets*uint64(c.bucketSize) > MemoryMax {
			return ErrCuckooLinks
		}
		if c.MemoryUsage(0)+int64(buckets)*int64(c.bucketSize) > limit {
			return ErrTooLarge
		}
		c.grow(buckets)
	}
}

// move makes place for a fingerprint by moving others to their second buckets. If there is no
// place after all, it puts everything back.
func (c *Cuckoo) move(l *cuckooLink, h cuckooHash) bool {
	type step struct {
		at  int
		was byte
	}
	var steps []step
	print, place, slot := h.print, h.h%l.buckets, 0
	for range min(c.iterations, movedMax/c.bucketSize) {
		at := int(place)*c.bucketSize + slot
		was := l.slots.at(at)
		steps = append(steps, step{at, was})
		l.set(at, print)
		print, place = was, other(place, was)%l.buckets
		for i := range c.bucketSize {
			if at := int(place)*c.bucketSize + i; l.slots.at(at) == 0 {
				l.set(at, print)
				return true
			}
		}
		slot = (slot + 1) % c.bucketSize
	}
	for i := len(steps) - 1; i >= 0; i-- {
		l.set(steps[i].at, steps[i].was)
	}
	return false
}

// Delete takes an item away once, and reports whether it was there.
func (c *Cuckoo) Delete(item []byte) bool {
	h := hashCuckoo(item)
	c.own()
	for i := len(c.links) - 1; i >= 0; i-- {
		if at := c.find(&c.links[i], h, h.print); at >= 0 {
			c.links[i].set(at, 0)
			c.items--
			c.deleted++
			return true
		}
	}
	return false
}

// CuckooInfo is what CF.INFO tells.
type CuckooInfo struct{ Size, Buckets, Filters, Items, Deleted, BucketSize, Expansion, Iterations int64 }

// Info describes the filter.
func (c *Cuckoo) Info() CuckooInfo {
	const head, link = 40, 16 // bytes that Redis counts besides the buckets
	i := CuckooInfo{Size: head, Buckets: int64(c.buckets), Filters: int64(len(c.links)), Items: int64(c.items),
		Deleted: int64(c.deleted), BucketSize: int64(c.bucketSize), Expansion: int64(c.expansion), Iterations: int64(c.iterations)}
	for k := range c.links {
		i.Size += link + int64(c.links[k].slots.size)
	}
	return i
}

func (c *Cuckoo) arrays() []*memory {
	all := make([]*memory, len(c.links))
	for i := range all {
		all[i] = &c.links[i].slots
	}
	return all
}

// Chunk returns a piece of the filter and the cursor for the next. Begin with 0; the end is 0,
// too.
func (c *Cuckoo) Chunk(cursor int64) (int64, []byte) {
	if cursor > 0 {
		return chunk(c.arrays(), cursor)
	}
	le := binary.LittleEndian
	h := le.AppendUint64(nil, c.items)
	h = le.AppendUint64(h, c.buckets)
	h = le.AppendUint64(h, c.deleted)
	h = le.AppendUint64(h, uint64(len(c.links)))
	h = le.AppendUint16(h, uint16(c.bucketSize))
	h = le.AppendUint16(h, uint16(c.iterations))
	return 1, le.AppendUint16(h, uint16(c.expansion))
}

const cuckooHeaderBytes = 38

// CuckooOf returns the filter without its fingerprints that the first piece of another
// describes.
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

// Load writes a piece that came with a cursor.
func (c *Cuckoo) Load(cursor int64, data []byte) error {
	c.own()
	return load(c.arrays(), cursor, data)
}

// CuckooParts is a filter without its links as files have it.
type CuckooParts struct{ Buckets, Items, Deleted, BucketSize, Iterations, Expansion uint64 }

// ReadCuckoo returns a filter without links.
func ReadCuckoo(p CuckooParts) (*Cuckoo, error) {
	if p.Buckets == 0 || p.Buckets > CuckooCapacityMax || p.BucketSize == 0 || p.BucketSize > CuckooBucketMax ||
		p.Iterations > 1<<16 || p.Expansion > 1<<16 {
		return nil, errData
	}
	return &Cuckoo{buckets: p.Buckets, items: p.Items, deleted: p.Deleted, bucketSize: int(p.BucketSize),
		iterations: int(p.Iterations), expansion: p.Expansion}, nil
}

// AddLink adds a link that has been read; without data it is empty.
func (c *Cuckoo) AddLink(buckets uint64, data []byte) error {
	if buckets == 0 || buckets > MemoryMax/uint64(c.bucketSize) || len(c.links) == CuckooLinksMax ||
		data != nil && uint64(len(data)) != buckets*uint64(c.bucketSize) {
		return errData
	}
	c.grow(buckets)
	c.links[len(c.links)-1].slots.write(0, data)
	return nil
}

// Parts returns the filter as files have it.
func (c *Cuckoo) Parts() CuckooParts {
	return CuckooParts{c.buckets, c.items, c.deleted, uint64(c.bucketSize), uint64(c.iterations), c.expansion}
}

// Links visits the links.
func (c *Cuckoo) Links(visit func(buckets uint64, pieces [][]byte)) {
	for i := range c.links {
		visit(c.links[i].buckets, c.links[i].slots.pieces())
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
	for i := range c.links {
		total += 96 + int64(c.links[i].slots.bytes())
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (c *Cuckoo) FreeEffort() int { return int(c.MemoryUsage(0) / pageBytes) }

// Freeze implements [keyspace.Object].
func (c *Cuckoo) Freeze() keyspace.Object {
	c.own()
	for i := range c.links {
		c.links[i].slots.freeze()
	}
	c.lent = true
	f := *c
	return &f
}
