package search

import (
	"cmp"
	"hash/maphash"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// AppendNumber appends a vector component encoded in the field's element type.
func (f *Field) AppendNumber(dst []byte, n float64) []byte {
	return vector.Append(dst, f.Vector.Type, n)
}

// vectorField indexes the vectors of one field. Vectors have their own IDs, so an unchanged vector
// keeps its graph node when its document is updated. Reinserting it would cost as much as indexing 100
// words.
type vectorField struct {
	*vector.Index
	seed            maphash.Seed
	byDoc           *numericIndex // document ID → vector IDs
	docs            []uint32      // vector ID → document ID
	hashes          []uint64      // vector ID → content hash
	free            []uint32
	dead            []uint32 // deleted vectors not yet removed from the graph
	multiVectorDocs int
}

func (ix *Index) newVectors(f *Field) *vectorField {
	x, err := vector.New(f.Vector.Options)
	if err != nil {
		panic("search: " + err.Error()) // parseVectorSpec validated the options
	}
	return &vectorField{Index: x, seed: maphash.MakeSeed(), byDoc: ix.newNumbers()}
}

// detach disassociates the vectors from a removed document and returns their IDs. They stay in the
// vector index.
func (v *vectorField) detach(n uint32) (ids []uint32) {
	v.byDoc.each(n, func(id float64) bool { ids = append(ids, uint32(id)); return true })
	for _, id := range ids {
		v.docs[id] = noDoc
	}
	if len(ids) > 1 {
		v.multiVectorDocs--
	}
	v.byDoc.unset(n)
	return ids
}

// maxSyncVectorDeletes is how many vectors of a document are removed from a graph immediately.
const maxSyncVectorDeletes = 2

// drop deletes vectors that no longer belong to a document. Removal from an HNSW graph is slow, so all
// but the first few are left for purge.
func (v *vectorField) drop(ids []uint32) {
	for i, id := range ids {
		if i == maxSyncVectorDeletes && !v.Options().Flat {
			v.dead = append(v.dead, ids[i:]...)
			return
		}
		v.Delete(id)
		v.free = append(v.free, id)
	}
}

// purge performs deferred deletions until more returns false. It reports whether all are done.
func (v *vectorField) purge(more func() bool) (done bool) {
	for n := len(v.dead); n > 0; n-- {
		v.drop(v.dead[n-1:])
		if v.dead = v.dead[:n-1]; n > 1 && !more() {
			return false
		}
	}
	v.dead = nil
	return true
}

// set stores the vectors of document n, reusing those in oldIDs whose content is unchanged.
func (v *vectorField) set(n uint32, all [][]byte, oldIDs []uint32) {
	byHash := func(id uint32, hash uint64) int { return cmp.Compare(v.hashes[id], hash) }
	slices.SortFunc(oldIDs, func(a, b uint32) int { return byHash(a, v.hashes[b]) })
	var ids []float64
	for _, vec := range all {
		hash := maphash.Bytes(v.seed, vec)
		var id uint32
		if at, ok := slices.BinarySearchFunc(oldIDs, hash, byHash); ok {
			id = oldIDs[at]
			oldIDs = slices.Delete(oldIDs, at, at+1)
		} else {
			id = v.allocID()
			v.Add(id, vec)
		}
		v.docs[id], v.hashes[id] = n, hash
		ids = append(ids, float64(id))
	}
	if len(ids) > 1 {
		v.multiVectorDocs++
	}
	v.drop(oldIDs)
	v.byDoc.assign(n, ids)
}

// allocID returns an unused vector ID.
func (v *vectorField) allocID() uint32 {
	if n := len(v.free); n > 0 {
		id := v.free[n-1]
		v.free = v.free[:n-1]
		return id
	}
	v.docs, v.hashes = append(v.docs, noDoc), append(v.hashes, 0)
	return uint32(len(v.docs) - 1)
}

func (v *vectorField) memory() int64 { return v.Index.Memory() + int64(len(v.docs))*12 }
