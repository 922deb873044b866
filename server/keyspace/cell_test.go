package keyspace

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// A layout written to a cell decodes to the same layout.
func TestLayoutRoundTrip(t *testing.T) {
	lengths := []int{0, 1, 127, 128, 255, 256, 1000, maxInlineKey, maxInlineKey + 1, maxCellBytes - 40, maxCellBytes, 100_000}
	for _, key := range lengths {
		for _, val := range lengths {
			for flags := range 4 {
				l := planLayout(key, val, flags&1 != 0, flags&2 != 0)
				if l.size() > maxCellBytes {
					t.Fatalf("planLayout(%d, %d) does not fit: %+v", key, val, l)
				}
				c := make(cell, l.units()*unitBytes)
				c.putLayout(l)
				if got := c.layout(); got != l {
					t.Errorf("planLayout(%d, %d, %b) = %+v, read back %+v", key, val, flags, l, got)
				}
			}
		}
	}
}

// The bucket and tag bits are uniformly distributed, and keys that differ only in length or in one bit
// do not collide.
func TestHashDistribution(t *testing.T) {
	h := newHasher(1)
	var low, tags [256]int
	const n = 1 << 16
	for i := range n {
		sum := h.sum(fmt.Appendf(nil, "user:%d:name", i))
		low[sum&255]++
		tags[sum>>56]++
	}
	for i := range 256 {
		for _, c := range []int{low[i], tags[i]} {
			if c < n/256*6/10 || c > n/256*14/10 {
				t.Errorf("value %d comes up %d times, want about %d", i, c, n/256)
			}
		}
	}
	seen := map[uint64]int{}
	for n := range 100 {
		key := bytes.Repeat([]byte{0}, n)
		for bit := range 8*n + 1 {
			if bit > 0 {
				key[(bit-1)/8] ^= 1 << ((bit - 1) % 8)
			}
			seen[h.sum(key)]++
			if bit > 0 {
				key[(bit-1)/8] ^= 1 << ((bit - 1) % 8)
			}
		}
	}
	for sum, c := range seen {
		if c > 1 {
			t.Errorf("%d keys share the hash %x", c, sum)
		}
	}
}

// The word-at-a-time tag match agrees with a simple loop.
func TestTagMatchAgreesWithLoop(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tag := rapid.Uint8Range(0, 4) // a small range makes equal and adjacent tags likely
		var b bucket
		for i := range b.tags {
			b.tags[i] = tag.Draw(t, "tag") * rapid.SampledFrom([]uint8{1, 63, 64}).Draw(t, "times")
		}
		for want := range 256 {
			var expected uint32
			for i, tag := range b.tags {
				if int(tag) == want {
					expected |= 1 << i
				}
			}
			if got := b.match(uint8(want)); got != expected {
				t.Fatalf("match(%d) in %v = %012b, want %012b", want, b.tags, got, expected)
			}
		}
	})
}
