package lzf

// Compressor compresses strings, reusing a 256 KiB hash table that is allocated on first use. The zero
// value is ready for use. Not safe for concurrent use.
type Compressor struct {
	// table maps the hash of three bytes to their most recent position plus base. Entries below base
	// belong to earlier inputs, so raising base invalidates them without clearing the table.
	table []uint32
	base  uint32
}

// Append compresses src and appends the result to dst if it is at most limit
// bytes long. Otherwise it returns dst unchanged and false. src may not exceed
// 1 GiB.
func (c *Compressor) Append(dst, src []byte, limit int) ([]byte, bool) {
	if len(src) == 0 || limit <= 0 {
		return dst, false
	}
	c.prepareTable(len(src))
	r := encoder{src: src, out: dst, start: len(dst), limit: limit}
	r.open()
	if !c.compress(&r) || !r.finish() {
		return dst, false
	}
	return r.out, true
}

// prepareTable readies the table for an input of n bytes, clearing it if positions would overflow. base
// stays above zero, which marks an unused slot.
func (c *Compressor) prepareTable(n int) {
	if c.table == nil {
		c.table = make([]uint32, 1<<hashBits)
		c.base = 1
	}
	if uint64(c.base)+uint64(n) >= 1<<32 {
		clear(c.table)
		c.base = 1
	}
}

// encoder is the state of one compression: the output and its unfinished literal run.
type encoder struct {
	src      []byte
	pos      int // next byte of src to encode
	out      []byte
	start    int // offset in out where the compressed data starts
	limit    int // maximum compressed size in bytes
	literals int // length of the current literal run
}

// open starts a literal run by reserving its length byte.
func (r *encoder) open() {
	r.out = append(r.out, 0)
	r.literals = 0
}

// close ends the literal run by writing its length byte, or removing that byte if the run is empty.
func (r *encoder) close() {
	if r.literals == 0 {
		r.out = r.out[:len(r.out)-1]
		return
	}
	r.out[len(r.out)-r.literals-1] = byte(r.literals - 1)
}

// literal copies one input byte to the current literal run.
func (r *encoder) literal() {
	r.out = append(r.out, r.src[r.pos])
	r.pos++
	r.literals++
	if r.literals == maxLiteral {
		r.out[len(r.out)-r.literals-1] = byte(r.literals - 1)
		r.open()
	}
}

// used returns the output size so far, including the current run's length byte.
func (r *encoder) used() int { return len(r.out) - r.start }

// finish encodes the last bytes, too few to hash, as literals. It returns false
// if they might not fit.
func (r *encoder) finish() bool {
	if r.used()+3 > r.limit {
		return false
	}
	for r.pos < len(r.src) {
		r.literal()
	}
	r.close()
	return true
}

// compress encodes all but the last bytes of the input. It returns false when the
// limit is reached.
func (c *Compressor) compress(r *encoder) bool {
	base := c.base
	c.base += uint32(len(r.src))
	src := r.src
	end := len(src) - 2 // fewer than three bytes remain from here on
	for r.pos < end {
		slot := &c.table[hash(src[r.pos:])]
		seen := *slot
		*slot = base + uint32(r.pos)
		ref := int(seen) - int(base)
		// A match at position 0 is never used; Redis's liblzf does not either.
		if ref <= 0 || r.pos-ref > maxDistance || !same3(src, ref, r.pos) {
			if r.used() >= r.limit {
				return false
			}
			r.literal()
			continue
		}
		if !r.reference(ref) {
			return false
		}
		if r.pos >= end {
			break
		}
		// Only the last two positions of the match are added to the table.
		c.table[hash(src[r.pos-2:])] = base + uint32(r.pos-2)
		c.table[hash(src[r.pos-1:])] = base + uint32(r.pos-1)
	}
	return true
}

// hash maps the first three bytes of p to a slot.
func hash(p []byte) uint32 {
	h := uint32(p[0])<<16 | uint32(p[1])<<8 | uint32(p[2])
	return (h>>(24-hashBits) - h*5) & hashMask
}

func same3(p []byte, i, j int) bool {
	return p[i] == p[j] && p[i+1] == p[j+1] && p[i+2] == p[j+2]
}

// reference emits a back-reference for the match between r.pos and ref. It returns false if the output
// might exceed the limit.
func (r *encoder) reference(ref int) bool {
	spare := 4
	if r.literals == 0 {
		spare = 3 // close removes the empty run's length byte
	}
	if r.used()+spare >= r.limit {
		return false
	}
	r.close()
	n := matchLen(r.src, ref, r.pos)
	distance := r.pos - ref - 1
	if n-2 < 7 {
		r.out = append(r.out, byte(distance>>8+(n-2)<<5))
	} else {
		r.out = append(r.out, byte(distance>>8+7<<5), byte(n-2-7))
	}
	r.out = append(r.out, byte(distance))
	r.pos += n
	r.open()
	return true
}

// matchLen returns the length of the match between ref and pos, whose first three bytes are known to be
// equal. It stops exactly where liblzf does: two bytes before the end of the input, except that 16
// bytes are compared without that check if enough input remains.
func matchLen(src []byte, ref, pos int) int {
	n := 2
	longest := min(len(src)-pos-2, maxMatch)
	if longest > 16 {
		for n < 18 {
			n++
			if src[ref+n] != src[pos+n] {
				return n
			}
		}
	}
	for {
		n++
		if n >= longest || src[ref+n] != src[pos+n] {
			return n
		}
	}
}
