package search

import (
	"math"
	"slices"
	"unsafe"
)

// numericIndex indexes a NUMERIC or GEO field in two ways: columns for lookup by document, and value
// buckets with posting lists for selective range queries.
type numericIndex struct {
	columns
	alive   func(n uint32) bool
	buckets []span // sorted by lower bound; the first starts at -inf

	maxValues int // most values ever seen in one document
}

// span is a value bucket. It lists the documents with a value from low up to the next bucket.
type span struct {
	low     float64
	list    postingList
	splitAt uint32 // list length that triggers the next split attempt
}

const bucketSplitSize = 1024

// maxNumericValues limits a document's values in one field.
const maxNumericValues = 4000

// set indexes the values of document n, which must be the highest ID so far.
func (c *numericIndex) set(n uint32, values []float64) {
	c.assign(n, values)
	c.maxValues = max(c.maxValues, len(values))
	for _, v := range values {
		c.addToBucket(n, v)
	}
}

// bucketIndex returns the index of the bucket that covers v.
func (c *numericIndex) bucketIndex(v float64) int {
	i, ok := slices.BinarySearchFunc(c.buckets, v, func(s span, v float64) int {
		if s.low < v {
			return -1
		} else if s.low > v {
			return 1
		}
		return 0
	})
	if ok {
		return i
	}
	return i - 1
}

// addToBucket appends document n to the bucket that covers v.
func (c *numericIndex) addToBucket(n uint32, v float64) {
	if len(c.buckets) == 0 {
		c.buckets = append(c.buckets, span{low: math.Inf(-1), splitAt: bucketSplitSize})
	}
	i := c.bucketIndex(v)
	s := &c.buckets[i]
	if s.list.docs > 0 && s.list.lastDoc == n {
		return // already added for another of the document's values
	}
	c.mem.appendDoc(&s.list, n)
	if s.list.docs >= s.splitAt {
		c.split(i)
	}
}

// split splits bucket i at its median and drops dead documents.
func (c *numericIndex) split(i int) {
	s := c.buckets[i]
	high := math.Inf(1)
	if i+1 < len(c.buckets) {
		high = c.buckets[i+1].low
	}
	within := func(v float64) bool { return v >= s.low && (v < high || high == math.Inf(1)) }
	values := make([]float64, 0, s.list.docs)
	for r := c.mem.readDocs(&s.list); r.doc != noDoc; r.seek(r.doc + 1) {
		if c.alive(r.doc) {
			c.each(r.doc, func(v float64) bool {
				if within(v) {
					values = append(values, v)
				}
				return true
			})
		}
	}
	slices.Sort(values)
	mid := splitPoint(values, s.low, high)
	if mid == s.low {
		c.buckets[i].splitAt = math.MaxUint32 // a single-value bucket can never be split
		return
	}
	low, up := span{low: s.low}, span{low: mid}
	for r := c.mem.readDocs(&s.list); r.doc != noDoc; r.seek(r.doc + 1) {
		if !c.alive(r.doc) {
			continue
		}
		below, above := false, false
		c.each(r.doc, func(v float64) bool {
			below, above = below || within(v) && v < mid, above || within(v) && v >= mid
			return true
		})
		if below {
			c.mem.appendDoc(&low.list, r.doc)
		}
		if above {
			c.mem.appendDoc(&up.list, r.doc)
		}
	}
	low.splitAt, up.splitAt = max(bucketSplitSize, low.list.docs+1), max(bucketSplitSize, up.list.docs+1)
	c.mem.freeList(&s.list)
	c.buckets[i] = low
	c.buckets = slices.Insert(c.buckets, i+1, up)
}

// splitPoint returns where to split the bucket [low, high), given its sorted values. If one value fills
// the bucket, two successive splits give that value its own bucket, which is never rescanned for
// splitting.
func splitPoint(values []float64, low, high float64) float64 {
	if len(values) == 0 {
		return low
	}
	mid := values[len(values)/2]
	if mid > values[0] {
		return mid
	}
	next := math.Nextafter(mid, math.Inf(1))
	at, _ := slices.BinarySearch(values, next)
	switch {
	case at < len(values):
		return values[at]
	case mid > low:
		return mid
	case next < high:
		return next
	}
	return low
}

// heapBytes returns the Go heap usage of the bucket and page headers.
func (c *numericIndex) heapBytes() int64 {
	return int64(cap(c.buckets))*int64(unsafe.Sizeof(span{})) + int64(cap(c.pages))*int64(unsafe.Sizeof(column{}))
}
