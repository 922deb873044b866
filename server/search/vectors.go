package search

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// AppendNumber appends a component of a vector, in the type of the field.
func (f *Field) AppendNumber(dst []byte, n float64) []byte {
	return vector.Append(dst, f.Vector.Type, n)
}

// vectors are those of one field. They have numbers of their own, so that a document keeps its vector
// when something else in it changes: to link one anew takes as long as a hundred words.
type vectors struct {
	*vector.Index
	seed maphash.Seed
	of   *numbers // document → its vectors
	docs []uint32 // vector → document
	sums []uint64 // of its bytes
	free []uint32
}

func (ix *Index) newVectors(f *Field) *vectors {
	x, err := vector.New(f.Vector.Options)
	if err != nil {
		panic("search: " + err.Error()) // parseVectorSpec has looked at them
	}
	return &vectors{Index: x, seed: maphash.MakeSeed(), of: ix.newNumbers()}
}

// take returns the vectors of a document that dies. They are still there, and belong to nobody.
func (v *vectors) take(n uint32) (ids []uint32) {
	v.of.each(n, func(id float64) bool { ids = append(ids, uint32(id)); return true })
	for _, id := range ids {
		v.docs[id] = none
	}
	v.of.unset(n)
	return ids
}

// drop deletes vectors.
func (v *vectors) drop(ids []uint32) {
	for _, id := range ids {
		v.Delete(id)
		v.free = append(v.free, id)
	}
}

// set gives a document its vectors. Those of before that are equal stay.
func (v *vectors) set(n uint32, all [][]byte, before []uint32) {
	var ids []float64
	for _, one := range all {
		sum := maphash.Bytes(v.seed, one)
		at := slices.IndexFunc(before, func(id uint32) bool { return v.sums[id] == sum })
		var id uint32
		if at >= 0 {
			id = before[at]
			before = slices.Delete(before, at, at+1)
		} else {
			id = v.place()
			v.Set(id, bytes.Clone(one))
		}
		v.docs[id], v.sums[id] = n, sum
		ids = append(ids, float64(id))
	}
	v.drop(before)
	v.of.assign(n, ids)
}

// place returns a number for a vector.
func (v *vectors) place() uint32 {
	if n := len(v.free); n > 0 {
		id := v.free[n-1]
		v.free = v.free[:n-1]
		return id
	}
	v.docs, v.sums = append(v.docs, none), append(v.sums, 0)
	return uint32(len(v.docs) - 1)
}

func (v *vectors) memory() int64 { return v.Index.Memory() + int64(len(v.docs))*12 }

// distance returns that of the nearest vector of a document; false if it has none.
func (v *vectors) distance(query []byte, n uint32) (least float64, ok bool) {
	least = math.Inf(1)
	v.of.each(n, func(id float64) bool {
		if d, there := v.Distance(query, uint32(id)); there {
			least, ok = min(least, d), true
		}
		return true
	})
	return least, ok
}
