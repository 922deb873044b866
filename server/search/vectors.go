package search

import (
	"cmp"
	"hash/maphash"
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
	seed   maphash.Seed
	of     *numbers // document → its vectors
	docs   []uint32 // vector → document
	sums   []uint64 // of its bytes
	free   []uint32
	dead   []uint32 // vectors of no document that are still in the graph
	shared int      // documents with several vectors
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
	if len(ids) > 1 {
		v.shared--
	}
	v.of.unset(n)
	return ids
}

// droppedAtOnce is how many vectors of a document are removed from a graph immediately.
const droppedAtOnce = 2

// drop deletes vectors that belong to no document, or leaves that to purge.
func (v *vectors) drop(ids []uint32) {
	for i, id := range ids {
		if i == droppedAtOnce && !v.Options().Flat {
			v.dead = append(v.dead, ids[i:]...)
			return
		}
		v.Delete(id)
		v.free = append(v.free, id)
	}
}

// purge deletes dead vectors until none is left (true) or more returns false.
func (v *vectors) purge(more func() bool) (done bool) {
	for n := len(v.dead); n > 0; n-- {
		v.drop(v.dead[n-1:])
		if v.dead = v.dead[:n-1]; n > 1 && !more() {
			return false
		}
	}
	v.dead = nil
	return true
}

// set gives a document its vectors. Those of before that are equal stay.
func (v *vectors) set(n uint32, all [][]byte, before []uint32) {
	bySum := func(id uint32, sum uint64) int { return cmp.Compare(v.sums[id], sum) }
	slices.SortFunc(before, func(a, b uint32) int { return bySum(a, v.sums[b]) })
	var ids []float64
	for _, one := range all {
		sum := maphash.Bytes(v.seed, one)
		var id uint32
		if at, there := slices.BinarySearchFunc(before, sum, bySum); there {
			id = before[at]
			before = slices.Delete(before, at, at+1)
		} else {
			id = v.place()
			v.Add(id, one)
		}
		v.docs[id], v.sums[id] = n, sum
		ids = append(ids, float64(id))
	}
	if len(ids) > 1 {
		v.shared++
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
