// Package sketch implements probabilistic data structures: Bloom and cuckoo filters, count-min
// sketches, Top-K and t-digests. It is independent of RESP.
//
// Hash functions, layouts and the order of operations match RedisBloom, so a value can be moved between
// the two and remain usable. All operations are deterministic: a randomized algorithm stores its PRNG
// state in the value.
//
// Large arrays are stored in a [pagedBytes], whose pages are allocated lazily and copied on write.
// Snapshots therefore take constant time, and a large filter consumes memory only as it fills.
package sketch
