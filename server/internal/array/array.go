// Package array implements the array data type: a sparse array of strings with indexes from 0 to
// [MaxIndex].
//
// Elements are stored in a 64-way radix tree with path compression. A node stores only the children
// that exist, so memory is proportional to the number of elements, regardless of their indexes.
//
// [Array.Freeze] takes a copy-on-write snapshot. Each node records the array that may modify it in
// place; any other array copies it first. A snapshot can therefore be read by another goroutine.
//
// Source: https://redis.io/docs/latest/develop/data-types/arrays/
package array

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// MaxIndex is the highest index of an element.
const MaxIndex = math.MaxUint64 - 1

// Array is a keyspace.Object. Create it with New.
type Array struct {
	// Next is the index that ARINSERT writes next: 0, or one more than the index that it wrote
	// last. MaxIndex+1 means that no index is left.
	Next uint64

	owner *ownerToken
	root  *node
	count int
	nodes int
	bytes int64 // total length of the values
}

// ownerToken identifies the array that owns a node. Its size is nonzero so that each token has a
// distinct address.
type ownerToken struct{ _ byte }

const (
	digitBits       = 6
	minLeafCapacity = 4 // saves two reallocations as a leaf fills
)

// node covers the indexes that share base's bits above the 6-bit digit at shift. A leaf has shift 0 and
// at least one value. A branch has at least two children.
type node struct {
	owner    *ownerToken
	base     uint64
	used     uint64 // bit d is set if digit d has a value or a child
	shift    uint8
	values   []string
	children []*node
}

func (n *node) covers(i uint64) bool { return (i^n.base)>>n.shift>>digitBits == 0 }

// lastCovered returns the highest index that n covers.
func (n *node) lastCovered() uint64 { return n.base | (1<<n.shift<<digitBits - 1) }

// locate returns the bit of index i in n.used, and its position among the values or children.
func (n *node) locate(i uint64) (bit uint64, at int) {
	bit = 1 << (i >> n.shift % 64)
	return bit, bits.OnesCount64(n.used & (bit - 1))
}

// New returns an empty array.
func New() *Array { return &Array{owner: new(ownerToken)} }

// Kind implements keyspace.Object.
func (a *Array) Kind() keyspace.Kind { return keyspace.Array }

// Encoding implements keyspace.Object.
func (a *Array) Encoding() keyspace.Encoding { return keyspace.SlicedArray }

// RDBVersion returns the oldest RDB version that has arrays.
func (a *Array) RDBVersion() int { return 14 }

// Len returns the number of elements.
func (a *Array) Len() int { return a.count }

// FreeEffort implements keyspace.Object.
func (a *Array) FreeEffort() int { return a.count }

// MemoryUsage implements keyspace.Object. It is not sampled.
func (a *Array) MemoryUsage(int) int64 {
	const perNode, perValue = int64(unsafe.Sizeof(node{})) + 8 + 16*minLeafCapacity, 16 + 8 // includes allocator rounding
	return int64(unsafe.Sizeof(*a)) + int64(a.nodes)*perNode + int64(a.count)*perValue + a.bytes
}

// Freeze implements keyspace.Object.
func (a *Array) Freeze() keyspace.Object {
	f := *a
	a.owner, f.owner = new(ownerToken), new(ownerToken)
	return &f
}

// End returns the highest index in use plus one, or 0 if the array is empty.
func (a *Array) End() uint64 {
	for i := range a.Range(MaxIndex, 0) {
		return i + 1
	}
	return 0
}

// Get returns the element at index i.
func (a *Array) Get(i uint64) (string, bool) {
	for n := a.root; n != nil && n.covers(i); {
		bit, at := n.locate(i)
		switch {
		case n.used&bit == 0:
			return "", false
		case n.shift == 0:
			return n.values[at], true
		}
		n = n.children[at]
	}
	return "", false
}

// mutable returns *link for writing, first replacing it with a copy if it is shared.
func (a *Array) mutable(link **node) *node {
	if n := *link; n.owner != a.owner {
		c := *n
		c.owner, c.values, c.children = a.owner, slices.Clone(n.values), slices.Clone(n.children)
		*link = &c
	}
	return *link
}

func (a *Array) newNode(i uint64, shift uint8) *node {
	a.nodes++
	return &node{owner: a.owner, shift: shift, base: i >> shift >> digitBits << digitBits << shift}
}

// Set stores value at index i, which must be at most MaxIndex, and reports whether the element is new.
func (a *Array) Set(i uint64, value string) bool {
	n := a.leaf(i)
	bit, at := n.locate(i)
	a.bytes += int64(len(value))
	if n.used&bit != 0 {
		a.bytes -= int64(len(n.values[at]))
		n.values[at] = value
		return false
	}
	n.used |= bit
	n.values = slices.Insert(n.values, at, value)
	a.count++
	return true
}

// leaf returns a writable leaf that covers i, creating it if necessary.
func (a *Array) leaf(i uint64) *node {
	link := &a.root
	for *link != nil {
		if old := *link; !old.covers(i) {
			branch := a.newNode(i, uint8(bits.Len64(i^old.base)-1)/digitBits*digitBits)
			branch.used, _ = branch.locate(old.base)
			branch.children = append(make([]*node, 0, 2), old)
			*link = branch
		}
		n := a.mutable(link)
		if n.shift == 0 {
			return n
		}
		bit, at := n.locate(i)
		if n.used&bit == 0 {
			n.used |= bit
			n.children = slices.Insert(n.children, at, nil)
		}
		link = &n.children[at]
	}
	*link = a.newNode(i, 0)
	(*link).values = make([]string, 0, minLeafCapacity)
	return *link
}

// Delete removes the element at index i and reports whether there was one.
func (a *Array) Delete(i uint64) bool {
	value, ok := a.Get(i)
	if ok {
		a.count--
		a.bytes -= int64(len(value))
		a.remove(&a.root, i)
	}
	return ok
}

// remove removes index i, which must exist, from the subtree at *link.
func (a *Array) remove(link **node, i uint64) {
	n := a.mutable(link)
	bit, at := n.locate(i)
	if n.shift == 0 {
		n.values = deleteAndShrink(n.values, at)
		if n.used &^= bit; n.used == 0 {
			*link = nil
			a.nodes--
		}
		return
	}
	if a.remove(&n.children[at], i); n.children[at] != nil {
		return
	}
	n.used &^= bit
	if n.children = deleteAndShrink(n.children, at); len(n.children) == 1 {
		*link = n.children[0]
		a.nodes--
	}
}

// deleteAndShrink deletes s[at] and reallocates s if most of its capacity is unused.
func deleteAndShrink[T any](s []T, at int) []T {
	if s = slices.Delete(s, at, at+1); len(s) < cap(s)/4 {
		return slices.Clone(s)
	}
	return s
}

// All iterates over all elements in ascending index order.
func (a *Array) All() iter.Seq2[uint64, string] { return a.Range(0, MaxIndex) }

// Range iterates over the inclusive index range [from, to], in reverse if from > to. The array must not
// be modified during iteration.
func (a *Array) Range(from, to uint64) iter.Seq2[uint64, string] {
	return func(yield func(uint64, string) bool) {
		if a.root != nil {
			a.root.walk(min(from, to), max(from, to), from > to, yield)
		}
	}
}

func (n *node) walk(low, high uint64, backwards bool, yield func(uint64, string) bool) bool {
	if high < n.base || low > n.lastCovered() {
		return true
	}
	firstBit, _ := n.locate(max(low, n.base))
	lastBit, _ := n.locate(min(high, n.lastCovered()))
	for left := n.used & (lastBit<<1 - 1) &^ (firstBit - 1); left != 0; {
		digit := bits.TrailingZeros64(left)
		if backwards {
			digit = bits.Len64(left) - 1
		}
		left &^= 1 << digit
		at := bits.OnesCount64(n.used & (1<<digit - 1))
		if n.shift == 0 && !yield(n.base+uint64(digit), n.values[at]) ||
			n.shift > 0 && !n.children[at].walk(low, high, backwards, yield) {
			return false
		}
	}
	return true
}

// Ceiling returns the lowest occupied index >= from.
func (a *Array) Ceiling(from uint64) (uint64, bool) {
	for i := range a.Range(from, MaxIndex) {
		return i, true
	}
	return 0, false
}

// DeleteRange removes the elements in the inclusive range [low, high].
func (a *Array) DeleteRange(low, high uint64) {
	for {
		i, ok := a.Ceiling(low)
		if !ok || i > high {
			return
		}
		a.Delete(i)
		low = i
	}
}

// Capacity returns the total element capacity of the leaves that overlap [low, high].
func (a *Array) Capacity(low, high uint64) int { return a.root.capacity(low, high) }

func (n *node) capacity(low, high uint64) int {
	if n == nil || high < n.base || low > n.lastCovered() {
		return 0
	}
	sum := cap(n.values)
	for _, child := range n.children {
		sum += child.capacity(low, high)
	}
	return sum
}
