package series

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// Sample is a value at a time.
type Sample struct {
	Time  int64 // usually Unix milliseconds
	Value float64
}

// owner is a copy-on-write token. A series may modify in place only the chunks that carry its token.
type owner struct{ _ byte }

// chunk is a run of samples. In a compressed chunk the first sample is in first, and the others are in
// bits. The struct fills two CPU cache lines.
type chunk struct {
	owner *owner
	bits  bitWriter // if uncompressed, bits.data holds 16 bytes per sample
	first Sample
	encoderState

	// The encoder state before the last sample, which replaceLast rolls back to. It is unknown for a
	// chunk loaded from a file, in which case before.n != n-1.
	before     encoderState
	bitsBefore int32
	compressed bool
}

// encoderState is the state needed to delta-encode the next sample.
type encoderState struct {
	last   Sample
	delta  int64
	n      int32
	window window
}

// sampleBytes is the size of an uncompressed sample.
const sampleBytes = 16

// maxSampleBits is the worst-case size of a compressed sample.
const maxSampleBits = 6 + 64 + 2 + windowHeaderBits + 64

func newChunk(o *owner, compressed bool) *chunk {
	return &chunk{owner: o, compressed: compressed, encoderState: encoderState{window: noWindow}}
}

// full reports whether another sample might make the chunk exceed size bytes.
func (c *chunk) full(size int) bool {
	if c.compressed {
		return c.bits.n+maxSampleBits > size*8
	}
	return (int(c.n)+1)*sampleBytes > size
}

// add appends a sample that is later than all others.
func (c *chunk) add(s Sample) {
	c.before, c.bitsBefore = c.encoderState, int32(c.bits.n)
	if !c.compressed {
		c.bits.data = binary.LittleEndian.AppendUint64(c.bits.data, uint64(s.Time))
		c.bits.data = binary.LittleEndian.AppendUint64(c.bits.data, math.Float64bits(s.Value))
	} else if c.n > 0 {
		delta := s.Time - c.last.Time
		c.bits.putDelta(delta - c.delta)
		c.delta = delta
		c.window = c.bits.putValue(math.Float64bits(s.Value)^math.Float64bits(c.last.Value), c.window)
	}
	if c.n == 0 {
		c.first = s
	}
	c.last = s
	c.n++
}

// replaceLast replaces the last sample. It returns false if the chunk must be re-encoded instead.
func (c *chunk) replaceLast(s Sample) bool {
	if c.before.n != c.n-1 {
		return false
	}
	c.encoderState = c.before
	if c.compressed {
		c.bits.truncate(int(c.bitsBefore))
	} else {
		c.bits.data = c.bits.data[:int(c.n)*sampleBytes]
	}
	c.add(s)
	return true
}

// each calls visit for each sample until it returns false, and reports whether the iteration completed.
func (c *chunk) each(visit func(Sample) bool) bool {
	if !c.compressed {
		for p := c.bits.data[:int(c.n)*sampleBytes]; len(p) > 0; p = p[sampleBytes:] {
			le := binary.LittleEndian
			if !visit(Sample{int64(le.Uint64(p)), math.Float64frombits(le.Uint64(p[8:]))}) {
				return false
			}
		}
		return true
	}
	if c.n == 0 {
		return true
	}
	s, delta, w := c.first, int64(0), noWindow
	r := bitReader{data: c.bits.data}
	for i := int32(1); ; i++ {
		if !visit(s) {
			return false
		}
		if i >= c.n {
			return true
		}
		delta += r.delta()
		s.Time += delta
		var changed uint64
		changed, w = r.value(w)
		s.Value = math.Float64frombits(math.Float64bits(s.Value) ^ changed)
	}
}

// samples returns all samples.
func (c *chunk) samples() []Sample {
	all := make([]Sample, 0, c.n+1)
	c.each(func(s Sample) bool {
		all = append(all, s)
		return true
	})
	return all
}

// mutable returns c if o owns it, and otherwise a copy owned by o.
func (c *chunk) mutable(o *owner) *chunk {
	if c.owner == o {
		return c
	}
	own := *c
	own.owner, own.bits.data = o, slices.Clone(c.bits.data)
	return &own
}

// pack encodes samples into chunks of at most size bytes.
func pack(all []Sample, o *owner, compressed bool, size int) []*chunk {
	var chunks []*chunk
	var last *chunk
	for _, s := range all {
		if last == nil || last.full(size) {
			last = newChunk(o, compressed)
			chunks = append(chunks, last)
		}
		last.add(s)
	}
	for _, c := range chunks {
		c.bits.data = slices.Clip(c.bits.data)
	}
	return chunks
}

// Packed is the RDB representation of a chunk.
type Packed struct {
	Uncompressed      bool
	N, Bits, Size     uint64
	First, Last       Sample
	Delta             int64
	Leading, Trailing uint64
	Data              []byte
}

// Packed calls visit with the RDB representation of each chunk.
func (s *Series) Packed(visit func(Packed)) {
	for _, c := range s.chunks {
		data := slices.Clip(c.bits.data)
		if c.compressed { // pad, because Redis reads whole 64-bit words
			data = append(data, make([]byte, (8-len(data)%8)%8)...)
		}
		visit(Packed{!c.compressed, uint64(c.n), uint64(c.bits.n), uint64(len(data)), c.first, c.last, c.delta,
			uint64(c.window.leading), uint64(c.window.trailing), data})
	}
}

// AddPacked validates and appends a deserialized chunk. Its samples must be newer than all existing
// ones.
func (s *Series) AddPacked(p *Packed) error {
	minBits := uint64(2) // minimum bits per sample
	if p.Uncompressed {
		minBits = 8 * sampleBytes
	}
	if p.N == 0 {
		return nil
	}
	if p.N > uint64(len(p.Data))*8/minBits+1 || p.N > math.MaxInt32 || p.Bits > uint64(len(p.Data))*8 || p.Leading > 64 || p.Trailing > 64 ||
		p.Uncompressed && p.N*sampleBytes > uint64(len(p.Data)) {
		return errChunk
	}
	c := &chunk{owner: s.owner, compressed: !p.Uncompressed, first: p.First, bits: bitWriter{slices.Clone(p.Data), int(p.Bits)},
		encoderState: encoderState{p.Last, p.Delta, int32(p.N), window{uint8(p.Leading), uint8(p.Trailing)}}, before: encoderState{n: -1}}
	if c.compressed {
		c.bits.data = c.bits.data[:(c.bits.n+7)/8]
	} else {
		c.bits.data = c.bits.data[:int(c.n)*sampleBytes]
	}
	before := int64(-1)
	if len(s.chunks) > 0 {
		before = s.chunks[len(s.chunks)-1].last.Time
	}
	n := 0
	if !c.each(func(x Sample) bool {
		if n == 0 {
			c.first = x
		}
		n++
		later := x.Time > before
		before, c.last = x.Time, x
		return later
	}) {
		return errChunk
	}
	s.chunks = append(s.chunks, c)
	s.n += int(c.n)
	s.last = c.last
	return nil
}

var errChunk = errors.New("a chunk of a time series is corrupt")
