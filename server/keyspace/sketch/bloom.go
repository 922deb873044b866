package sketch

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// What a Bloom filter may be made for.
const (
	BloomCapacityMax  = 1 << 30
	BloomExpansionMax = 1 << 15
	bloomErrorMax     = 0.25
	bloomSeed         = 0xc6a4a7935bd1e995
)

// The options of a Bloom filter, as files have them.
const (
	bloomOptions = 5 // sizes are no powers of two, hashes have 64 bits
	bloomFixed   = 8
)

// ErrFull says that a filter that does not grow is full.
var ErrFull = errors.New("non scaling filter is full")

// ErrTooLarge says that a filter would have to grow beyond the caller's limit.
var ErrTooLarge = errors.New("the filter cannot grow beyond the memory limit")

var errGrowth = errors.New("problem inserting into filter: it cannot grow any further")

// errData says that data are none of a filter.
var errData = errors.New("received bad data")

// Bloom is a Bloom filter that grows: a chain of links, each larger than the one before and
// built for half of its error. A [keyspace.Object].
type Bloom struct {
	links     []bloomLink
	items     uint64
	expansion uint32 // 0: it does not grow
	lent      bool   // somebody else reads links
}

type bloomLink struct {
	bits     memory
	n        uint64 // bits
	inverse  uint64 // 2⁶⁴/n, rounded down: see place
	hashes   uint32
	capacity uint64
	items    uint64
	error    float64
	perItem  float64 // bits
}

// NewBloom returns an empty filter for a capacity and a rate of wrong answers; nil if it would
// need more than MemoryMax bytes.
func NewBloom(rate float64, capacity uint64, expansion uint32) *Bloom {
	b := &Bloom{expansion: expansion}
	rate = min(rate, bloomErrorMax)
	if expansion > 0 {
		rate = max(rate/2, math.SmallestNonzeroFloat64)
	}
	b.links = []bloomLink{newBloomLink(rate, capacity)}
	if b.links[0].bits.size > MemoryMax {
		return nil
	}
	return b
}

func newBloomLink(rate float64, capacity uint64) bloomLink {
	perItem := -math.Log(rate) / (math.Ln2 * math.Ln2)
	bits := (uint64(math.Ceil(float64(capacity)*perItem)) + 63) / 64 * 64
	return bloomLink{
		bits: newMemory(int(bits / 8)), n: bits, hashes: uint32(math.Ceil(perItem * math.Ln2)),
		capacity: capacity, error: rate, perItem: perItem, inverse: math.MaxUint64 / bits,
	}
}

// bloomHash is what the places of an item are made from.
type bloomHash struct{ a, b uint64 }

func hashBloom(item []byte) bloomHash {
	a := murmur64(item, bloomSeed)
	return bloomHash{a, murmur64(item, a)}
}

// place returns the bit of hash i: the remainder of a division by n, which takes the processor
// much longer than a multiplication by its inverse.
func (l *bloomLink) place(h bloomHash, i uint64) uint64 {
	sum := h.a + i*h.b
	quotient, _ := bits.Mul64(sum, l.inverse) // or a little less
	rest := sum - quotient*l.n
	for rest >= l.n {
		rest -= l.n
	}
	return rest
}

func (l *bloomLink) has(h bloomHash) bool {
	for i := range uint64(l.hashes) {
		bit := l.place(h, i)
		if l.bits.at(int(bit/8))>>(bit%8)&1 == 0 {
			return false
		}
	}
	return true
}

func (l *bloomLink) add(h bloomHash) {
	for i := range uint64(l.hashes) {
		bit := l.place(h, i)
		at := int(bit / 8)
		l.bits.page(at)[at%pageBytes] |= 1 << (bit % 8)
	}
	l.items++
}

// Has reports whether an item may have been added.
func (b *Bloom) Has(item []byte) bool { return b.has(hashBloom(item)) }

func (b *Bloom) has(h bloomHash) bool {
	for i := len(b.links) - 1; i >= 0; i-- {
		if b.links[i].has(h) {
			return true
		}
	}
	return false
}

// warmBytes is how large a filter must be to be worth it: of a smaller one the processor reads
// all bits of an item at once, and they are near.
const warmBytes = 8 << 20

// Far implements [keyspace.FarWarmer].
func (b *Bloom) Far() bool { return b.links[len(b.links)-1].bits.size >= warmBytes }

// Warm implements [keyspace.Warmer].
func (b *Bloom) Warm(items [][]byte) (sink byte) {
	last := &b.links[len(b.links)-1]
	for _, item := range items {
		h := hashBloom(item)
		for i := range uint64(last.hashes) {
			sink ^= last.bits.at(int(last.place(h, i) / 8))
		}
	}
	return sink
}

// Add adds an item, and reports whether it was surely not there.
func (b *Bloom) Add(item []byte) (bool, error) { return b.AddWithin(item, math.MaxInt64) }

// AddWithin is Add for a filter that may grow to limit bytes.
func (b *Bloom) AddWithin(item []byte, limit int64) (bool, error) {
	h := hashBloom(item)
	if b.has(h) {
		return false, nil
	}
	b.own()
	if last := &b.links[len(b.links)-1]; last.items >= last.capacity {
		if err := b.grow(limit); err != nil {
			return false, err
		}
	}
	b.links[len(b.links)-1].add(h)
	b.items++
	return true, nil
}

// grow appends a link. It only creates links that AddLink accepts.
func (b *Bloom) grow(limit int64) error {
	last := &b.links[len(b.links)-1]
	if b.expansion == 0 || last.capacity > BloomCapacityMax*BloomExpansionMax/uint64(b.expansion) {
		return ErrFull
	}
	rate := last.error / 2
	if !(rate > 0 && rate <= 0.5) || last.capacity == 0 || len(b.links) >= linksMax {
		return errGrowth
	}
	next := newBloomLink(rate, last.capacity*uint64(b.expansion))
	if next.bits.size > MemoryMax { // from here on links are of one size
		next = newBloomLink(rate, uint64(MemoryMax*8/(next.perItem+1)))
	}
	if b.MemoryUsage(0)+int64(next.bits.size) > limit {
		return ErrTooLarge
	}
	b.links = append(b.links, next)
	return nil
}

// own makes links ours.
func (b *Bloom) own() {
	if b.lent {
		b.links, b.lent = append([]bloomLink(nil), b.links...), false
	}
}

// BloomInfo is what BF.INFO tells.
type BloomInfo struct{ Capacity, Size, Filters, Items, Expansion int64 }

// Info describes the filter.
func (b *Bloom) Info() BloomInfo {
	const head, link = 32, 64 // bytes that Redis counts besides the bits
	i := BloomInfo{Size: head, Filters: int64(len(b.links)), Items: int64(b.items), Expansion: int64(b.expansion)}
	for k := range b.links {
		i.Capacity += int64(b.links[k].capacity)
		i.Size += link + int64(b.links[k].bits.size)
	}
	return i
}

// chunkMax is how many bytes of a filter are sent at once.
const chunkMax = 16 << 20

// chunk is the piece of a filter's arrays that comes after a cursor, and the next cursor.
func chunk(arrays []*memory, cursor int64) (int64, []byte) {
	at := cursor - 1
	for _, m := range arrays {
		if at < int64(m.size) {
			to := min(int(at)+chunkMax, m.size)
			return cursor + int64(to) - at, m.appendTo(nil, int(at), to)
		}
		at -= int64(m.size)
	}
	return 0, nil
}

// load writes data, which came with a cursor, to where they belong.
func load(arrays []*memory, cursor int64, data []byte) error {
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

func (b *Bloom) arrays() []*memory {
	all := make([]*memory, len(b.links))
	for i := range all {
		all[i] = &b.links[i].bits
	}
	return all
}

// Chunk returns a piece of the filter and the cursor for the next. Begin with 0; the end is 0,
// too.
func (b *Bloom) Chunk(cursor int64) (int64, []byte) {
	if cursor <= 0 {
		return 1, b.header()
	}
	return chunk(b.arrays(), cursor)
}

func (b *Bloom) options() uint32 {
	if b.expansion == 0 {
		return bloomOptions | bloomFixed
	}
	return bloomOptions
}

func (b *Bloom) header() []byte {
	le := binary.LittleEndian
	h := le.AppendUint64(nil, b.items)
	h = le.AppendUint32(h, uint32(len(b.links)))
	h = le.AppendUint32(h, b.options())
	h = le.AppendUint32(h, max(b.expansion, 1))
	for i := range b.links {
		l := &b.links[i]
		h = le.AppendUint64(h, uint64(l.bits.size))
		h = le.AppendUint64(h, l.n)
		h = le.AppendUint64(h, l.items)
		h = le.AppendUint64(h, math.Float64bits(l.error))
		h = le.AppendUint64(h, math.Float64bits(l.perItem))
		h = le.AppendUint32(h, l.hashes)
		h = le.AppendUint64(h, l.capacity)
		h = append(h, 0)
	}
	return h
}

const (
	bloomHeaderBytes = 20
	bloomLinkBytes   = 53
)

// BloomOf returns the filter without its bits that the first piece of another describes.
func BloomOf(header []byte) (*Bloom, error) {
	if len(header) < bloomHeaderBytes || (len(header)-bloomHeaderBytes)%bloomLinkBytes != 0 {
		return nil, errData
	}
	le := binary.LittleEndian
	b := &Bloom{items: le.Uint64(header), expansion: le.Uint32(header[16:])}
	if le.Uint32(header[12:])&bloomFixed != 0 {
		b.expansion = 0
	}
	n := int(le.Uint32(header[8:]))
	if n == 0 || b.expansion > BloomExpansionMax || n != (len(header)-bloomHeaderBytes)/bloomLinkBytes {
		return nil, errData
	}
	for p := header[bloomHeaderBytes:]; len(p) > 0; p = p[bloomLinkBytes:] {
		if err := b.AddLink(BloomLink{
			Bits: le.Uint64(p[8:]), Items: le.Uint64(p[16:]), Error: math.Float64frombits(le.Uint64(p[24:])),
			PerItem: math.Float64frombits(le.Uint64(p[32:])), Hashes: uint64(le.Uint32(p[40:])), Capacity: le.Uint64(p[44:]),
		}); err != nil || le.Uint64(p) != uint64(b.links[len(b.links)-1].bits.size) {
			return nil, errData
		}
	}
	return b, nil
}

// Load writes a piece that came with a cursor.
func (b *Bloom) Load(cursor int64, data []byte) error {
	b.own()
	return load(b.arrays(), cursor, data)
}

// BloomLink is a link as files have it.
type BloomLink struct {
	Capacity, Bits, Items, Hashes uint64
	Error, PerItem                float64
	Data                          [][]byte // the bits, in pieces; one of them when the link is read
}

// Each link halves the error rate and adds a hash, and a float64 can be halved about 1075 times.
const (
	linksMax  = 1100
	hashesMax = 1100
)

// ReadBloom returns a filter without links.
func ReadBloom(items, options, expansion uint64) *Bloom {
	b := &Bloom{items: items, expansion: uint32(min(expansion, BloomExpansionMax))}
	if options&bloomFixed != 0 {
		b.expansion = 0
	}
	return b
}

// AddLink adds a link that has been read.
func (b *Bloom) AddLink(l BloomLink) error {
	size := l.Bits / 8
	if l.Bits%64 != 0 || l.Bits == 0 || size > MemoryMax || len(b.links) == linksMax || l.Hashes == 0 || l.Hashes > hashesMax ||
		len(l.Data) == 1 && uint64(len(l.Data[0])) != size {
		return errData
	}
	link := bloomLink{bits: newMemory(int(size)), n: l.Bits, hashes: uint32(l.Hashes), capacity: l.Capacity,
		items: l.Items, error: l.Error, perItem: l.PerItem, inverse: math.MaxUint64 / l.Bits}
	for _, bits := range l.Data {
		link.bits.write(0, bits)
	}
	b.links = append(b.links, link)
	return nil
}

// Parts returns the filter as files have it.
func (b *Bloom) Parts() (items, options, expansion uint64, links []BloomLink) {
	for i := range b.links {
		l := &b.links[i]
		links = append(links, BloomLink{Capacity: l.capacity, Bits: l.n, Items: l.items, Hashes: uint64(l.hashes),
			Error: l.error, PerItem: l.perItem, Data: l.bits.pieces()})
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
	for i := range b.links {
		total += 128 + int64(b.links[i].bits.bytes())
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (b *Bloom) FreeEffort() int { return int(b.MemoryUsage(0) / pageBytes) }

// Freeze implements [keyspace.Object].
func (b *Bloom) Freeze() keyspace.Object {
	b.own()
	for i := range b.links {
		b.links[i].bits.freeze()
	}
	b.lent = true
	f := *b
	return &f
}
