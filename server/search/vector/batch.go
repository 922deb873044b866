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

// batchKernel returns the kernel for these rows; nil if there is none.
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

// distances returns the distance of each place from a row. The result is valid until the next call
// with w. A distance does not depend on the other places in the call.
func (d *Dense) distances(w *work, row []byte, places []uint32) []float32 {
	n := len(places)
	if len(w.far) < n+2*batchRows {
		w.far, w.rows = make([]float32, 2*(n+batchRows)), make([]*byte, 2*(n+batchRows))
	}
	out := w.far[:n]
	if d.batch == nil || n == 0 {
		for i, p := range places {
			if i+ahead < n {
				prefetch(d.bytes.at(places[i+ahead]))
			}
			out[i] = d.distance(row, d.bytes.at(p))
		}
		return out
	}
	padded := (n + batchRows - 1) &^ (batchRows - 1)
	rows := w.rows[:padded+batchRows]
	for i, p := range places {
		rows[i] = d.bytes.first(p)
	}
	for i := n; i < len(rows); i++ {
		rows[i] = &row[0]
	}
	whole := d.size &^ (batchBlock - 1)
	d.batch(row[:whole], &rows[0], &out[0], padded)
	d.finishBatch(row, whole, places, out)
	return out
}

// ahead is how many rows before its turn a row is prefetched.
const ahead = 2

// finishBatch turns the sums over the first whole bytes into distances.
func (d *Dense) finishBatch(row []byte, whole int, places []uint32, out []float32) {
	n := d.size
	switch {
	case d.Storage == Q8:
		unit := scalar(row[n+scalarBytes:]) * (1.0 / (127 * 127))
		for i, p := range places {
			other := d.bytes.at(p)
			if whole < n {
				out[i] += float32(d.kernels.dotInt8(row[whole:n], other[whole:n]))
			}
			dot := out[i] * unit * scalar(other[n+scalarBytes:])
			if out[i] = 1 - dot; d.Metric == L2 {
				out[i] = max(0, scalar(row[n:])+scalar(other[n:])-2*dot)
			}
		}
	case d.Metric == L2:
		for i := 0; whole < n && i < len(out); i++ {
			out[i] += plainL2Float32(row[whole:n], d.bytes.at(places[i])[whole:n])
		}
	default:
		for i := range out {
			if whole < n {
				out[i] += plainDotFloat32(row[whole:n], d.bytes.at(places[i])[whole:n])
			}
			out[i] = 1 - out[i]
		}
	}
}

// unseen returns the neighbours of a place that w has not seen, and marks them as seen. The result
// is valid until the next call.
func (d *Dense) unseen(w *work, p uint32, layer int) []uint32 {
	links := d.links(p, layer)
	from := len(w.visited)
	fresh, seen := slices.Grow(w.visited, len(links))[:from+len(links)], w.seen
	n := from
	for _, l := range links { // without a branch on the bit, which is unpredictable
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

// prefetchLinks is prefetch for a record of links.
func prefetchLinks(links []uint32) {
	prefetch(unsafe.Slice((*byte)(unsafe.Pointer(&links[0])), 4*len(links)))
}
