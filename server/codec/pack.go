package codec

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// longest returns the length of the longest element.
func longest(elements [][]byte) (n int) {
	for _, e := range elements {
		n = max(n, len(e))
	}
	return n
}

// elementOverhead is an upper bound on the listpack overhead per element, in bytes.
const elementOverhead = 11

// maxListpackSize returns an upper bound on the size of a listpack of elements, in bytes. With very
// high configured limits, it can exceed listpack.SizeMax.
func maxListpackSize(elements [][]byte) int {
	n := listpack.Empty
	for _, e := range elements {
		n += len(e) + elementOverhead
	}
	return n
}

// listpackOf returns a new listpack containing elements.
func listpackOf(elements [][]byte) []byte {
	size := listpack.Empty
	for _, e := range elements {
		size += listpack.SizeOf(e)
	}
	lp := listpack.AppendEmpty(make([]byte, 0, size))
	for _, e := range elements {
		lp = listpack.Append(lp, e)
	}
	return lp
}

// listpackElements returns the elements of a listpack as text. String elements alias lp.
func listpackElements(lp []byte) [][]byte {
	all := make([][]byte, 0, listpack.Len(lp))
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		all = append(all, listpack.Get(lp, i).Bytes(nil))
	}
	return all
}

// hasDuplicate reports whether lp contains a duplicate, comparing only every stride-th element.
func hasDuplicate(lp []byte, stride int) bool {
	n := listpack.Len(lp) / stride
	if n <= maxQuadraticElements {
		return hasDuplicateQuadratic(lp, stride)
	}
	seen := make(map[string]struct{}, n)
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		seen[string(listpack.Get(lp, i).Append(nil))] = struct{}{}
		for range stride - 1 {
			i = listpack.Next(lp, i)
		}
	}
	return len(seen) < n
}

// maxQuadraticElements is the largest count for which pairwise comparison is cheaper than a map.
const maxQuadraticElements = 32

func hasDuplicateQuadratic(lp []byte, stride int) bool {
	var digits [20]byte
	for i := listpack.First(lp); i >= 0; {
		e := listpack.Get(lp, i).Bytes(digits[:])
		for range stride {
			if i = listpack.Next(lp, i); i < 0 {
				return false
			}
		}
		if listpack.Find(lp, i, e, stride-1) >= 0 {
			return true
		}
	}
	return false
}
