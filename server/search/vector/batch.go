package vector

import (
	"slices"
	"unsafe"
)

// batchKernel compares a query with n rows. n is a positive multiple of batchRows, rows has
// batchRows further pointers to prefetch, and the query has a multiple of batchBlock bytes.
// Comparing several rows at a time overlaps their cache misses, which dominate a search.
type batchKernel func(query []byte, rows **byte, out *float32, n int)

const (
	batchRows  = 4
	batchBlock = 32
)

// batchKernel returns the batch kernel for this row format, or nil if there is none.
func (r *rows) batchKernel(k kernels) batchKernel {
	switch {
	case r.size < batchBlock:
		return nil
	case r.Storage == Q8:
		return k.dotInt8Batch
	case r.Storage != Exact || r.Type != Float32:
		return nil
	case r.Metric == L2:
		return k.l2Float32Batch
	}
	return k.dotFloat32Batch
}

// distances returns the distance from row to the vector in each slot. The result is valid until the
// next call with w. Distances do not depend on how slots are batched.
func (d *Dense) distances(w *scratch, row []byte, slots []uint32) []float32 {
	n := len(slots)
	if len(w.dists) < n+2*batchRows {
		w.dists, w.rows = make([]float32, 2*(n+batchRows)), make([]*byte, 2*(n+batchRows))
	}
	out := w.dists[:n]
	if d.batch == nil || n == 0 {
		for i, p := range slots {
			if i+prefetchDistance < n {
				prefetch(d.bytes.at(slots[i+prefetchDistance]))
			}
			out[i] = d.distance(row, d.bytes.at(p))
		}
		return out
	}
	padded := (n + batchRows - 1) &^ (batchRows - 1)
	rows := w.rows[:padded+batchRows]
	for i, p := range slots {
		rows[i] = d.bytes.first(p)
	}
	for i := n; i < len(rows); i++ {
		rows[i] = &row[0]
	}
	aligned := d.size &^ (batchBlock - 1)
	d.batch(row[:aligned], &rows[0], &out[0], padded)
	d.finishBatch(row, aligned, slots, out)
	return out
}

// prefetchDistance is how many rows ahead to prefetch.
const prefetchDistance = 2

// finishBatch converts the batch kernel's partial sums in out, which cover only bytes [0, aligned) of
// each vector, into distances over the whole vectors.
func (d *Dense) finishBatch(row []byte, aligned int, slots []uint32, out []float32) {
	n := d.size
	switch {
	case d.Storage == Q8:
		unit := scalar(row[n+scalarBytes:]) * (1.0 / (127 * 127))
		for i, p := range slots {
			other := d.bytes.at(p)
			if aligned < n {
				out[i] += float32(d.kernels.dotInt8(row[aligned:n], other[aligned:n]))
			}
			dot := out[i] * unit * scalar(other[n+scalarBytes:])
			if out[i] = 1 - dot; d.Metric == L2 {
				out[i] = max(0, scalar(row[n:])+scalar(other[n:])-2*dot)
			}
		}
	case d.Metric == L2:
		for i := 0; aligned < n && i < len(out); i++ {
			out[i] += plainL2Float32(row[aligned:n], d.bytes.at(slots[i])[aligned:n])
		}
	default:
		for i := range out {
			if aligned < n {
				out[i] += plainDotFloat32(row[aligned:n], d.bytes.at(slots[i])[aligned:n])
			}
			out[i] = 1 - out[i]
		}
	}
}

// visitNeighbors returns the unvisited neighbors of p and marks them as visited. The result is valid
// until the next call.
func (d *Dense) visitNeighbors(w *scratch, p uint32, layer int) []uint32 {
	links := d.links(p, layer)
	from := len(w.visited)
	fresh, seen := slices.Grow(w.visited, len(links))[:from+len(links)], w.seen
	n := from
	for _, l := range links { // avoids an unpredictable branch on the visited bit
		if l == 0 {
			break
		}
		l--
		word := seen[l/64]
		seen[l/64], fresh[n] = word|1<<(l%64), l
		n += int(^word >> (l % 64) & 1)
	}
	w.visited = fresh[:n]
	return fresh[from:n]
}

// prefetchLinks prefetches an adjacency list.
func prefetchLinks(links []uint32) {
	prefetch(unsafe.Slice((*byte)(unsafe.Pointer(&links[0])), 4*len(links)))
}
