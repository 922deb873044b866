// Package vector implements nearest neighbor search over vectors. It has no dependency on RESP, keys or
// the clock, and starts no goroutines.
//
//	x, err := vector.New(vector.Options{Dim: 384, Metric: vector.Cosine})
//	x.Set(7, blob)                       // 384 little-endian float32s
//	best := x.Nearest(query, 10, 0, nil) // nearest first
//
// An [Index] addresses vectors by caller-assigned IDs. It is built on [Dense], which stores n vectors
// in slots 0 to n−1 and fills a removed vector's slot with the last vector. Vector sets use Dense
// directly. A row is the stored encoding of a vector.
//
// The graph is HNSW (Malkov and Yashunin). Links are always bidirectional, so a vector can be removed
// immediately, without tombstones. Vectors and links are stored in pointer-free pages. [Dense.Freeze]
// takes a copy-on-write snapshot in constant time.
//
// No type is safe for concurrent use, but a snapshot may be read on another goroutine.
//
// Suggested reading order: pages.go, rows.go (encoding), dense.go, batch.go (distances), walk.go,
// insert.go, remove.go, index.go, query.go (search), saved.go.
package vector
