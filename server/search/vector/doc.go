// Package vector finds the vectors that are nearest to another one. It knows no RESP, no keys
// and no clock, and starts no goroutine.
//
//	x, err := vector.New(vector.Options{Dim: 384, Metric: vector.Cosine})
//	x.Set(7, blob)                       // 384 numbers of 4 bytes, little endian
//	best := x.Nearest(query, 10, 0, nil) // the nearest first
//
// An [Index] has vectors by numbers of the caller's. Below it is [Dense], which keeps n vectors
// in the places 0 to n−1: when one is removed, the last takes its place. Vector sets use that.
//
// The graph is HNSW by Malkov and Yashunin. Links are always mutual, so that a vector can be
// removed at once. Vectors and links lie in pages without pointers. [Dense.Freeze] returns the
// vectors as they are now, in constant time; changes copy the pages they touch.
//
// Nothing is safe for concurrent use, but a frozen value may be read on another goroutine.
//
// Read on in this order: pages.go, rows.go (a vector in bytes), dense.go, batch.go (distances),
// walk.go, join.go and part.go (links made and taken away), index.go, query.go (the search), saved.go.
package vector
