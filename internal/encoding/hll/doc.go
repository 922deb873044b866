// Package hll implements Redis's HyperLogLog: a cardinality estimator that uses at most 12 KiB and has
// a standard error of 0.81%.
//
// A sketch is a plain []byte. GET, DUMP and replication expose it, so the layout matches Redis byte for
// byte:
//
//	"HYLL"  encoding  3 unused bytes  cached count (8, little endian)  registers
//
// Each register tracks the longest run of zero bits among the hashes that map to it. The dense encoding
// packs 16384 registers of six bits each. The sparse encoding uses run-length opcodes:
//
//	00nnnnnn           n+1 registers are zero
//	01nnnnnn nnnnnnnn  n+1 registers are zero
//	1vvvvvnn           n+1 registers are v+1
//
// A sketch starts sparse and is permanently promoted to dense when it grows too long or a value is too
// large. Clients can store arbitrary bytes under a key, so input is untrusted: for any bytes that pass
// [Valid], each function returns a result or [ErrCorrupt].
//
// Sources: https://redis.io/docs/latest/develop/data-types/probabilistic/hyperloglogs/ and O. Ertl,
// "New cardinality estimation algorithms for HyperLogLog sketches".
package hll
