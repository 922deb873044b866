package rope

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// A Buffer holds what was appended, and its pieces never change, whatever happens to it later.
func TestBufferAgainstModel(t *testing.T) {
	source := make([]byte, 4*Large)
	_, _ = rand.NewChaCha8([32]byte{}).Read(source)
	rng := rand.New(rand.NewPCG(1, 2))
	var b Buffer
	var want, wantKept []byte
	var kept [][]byte
	for range 100 {
		p := source[rng.IntN(Large):][:rng.IntN([]int{10, 1000, Large / 2, 3 * Large}[rng.IntN(4)])]
		switch rng.IntN(5) {
		case 0:
			b.Share(p)
		case 1:
			b.AppendBuffer(&Buffer{pieces: [][]byte{p[:len(p)/2]}, sealed: len(p) / 2, Tail: p[len(p)/2:]})
		case 2:
			kept, wantKept, want, p = b.Pieces(), slices.Concat(b.Pieces()...), want[:0], nil
			b.Reset()
		default:
			b.Append(p)
		}
		want = append(want, p...)
		if b.Len() != len(want) || !bytes.Equal(append(slices.Concat(b.Pieces()...), b.Tail...), want) {
			t.Fatalf("the buffer has %d bytes that differ from the %d appended", b.Len(), len(want))
		}
		if !bytes.Equal(slices.Concat(kept...), wantKept) {
			t.Fatal("a piece changed after Reset")
		}
	}
}

// A buffer grows in proportion to what has arrived, and copies little on its way to the declared size.
func TestNextCapacity(t *testing.T) {
	for total := 100; total < 1<<30; total += total/3 + 1 {
		copied := 0
		for size := 10; size < total; {
			next := NextCapacity(size, total)
			if next <= size || next > max(maxPreallocFactor*size, size+64<<10) {
				t.Fatalf("NextCapacity(%d, %d) = %d", size, total, next)
			}
			copied, size = copied+size, next
		}
		if copied > total/16+200<<10 {
			t.Errorf("growing to %d bytes copies %d", total, copied)
		}
	}
}

// Growing keeps the contents and provides the capacity, and clearing stays within its slice, at every size.
func TestGrowAndClear(t *testing.T) {
	sizes := []int{0, 1, 100, Large - 1, Large, 2*Large + 1}
	for _, length := range sizes {
		for _, more := range sizes {
			ones := slices.Clip(bytes.Repeat([]byte{1}, length))
			if got := Grow(ones, more); !bytes.Equal(got, ones) || cap(got) < length+more {
				t.Errorf("Grow(%d bytes, %d) has other contents, or the capacity %d", length, more, cap(got))
			}
			if got := GrowExactly(ones, more); !bytes.Equal(got, ones) || cap(got) != length+more {
				t.Errorf("GrowExactly(%d bytes, %d) has other contents, or the capacity %d", length, more, cap(got))
			}
			b := bytes.Repeat([]byte{1}, length+more)
			Clear(b[:length])
			if bytes.Count(b[:length], []byte{0}) != length || bytes.IndexByte(b[length:], 0) >= 0 {
				t.Errorf("Clear did not zero exactly the first %d of %d bytes", length, len(b))
			}
		}
	}
}
