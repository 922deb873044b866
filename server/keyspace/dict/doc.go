// Package dict implements a hash table with byte-string keys and values, for hashes and sets of up to
// tens of millions of entries.
//
// Each bucket is a page: a byte slice with the entries packed back to back. The overhead is a few bytes
// per entry, and the garbage collector sees one pointer-free object per dozen entries. Long entries are
// stored in separate, external allocations. A one-byte entry count per page is kept outside the pages,
// which supports uniform random selection and prefetching of upcoming selections.
//
// Each table has its own hash seed. With a shared seed, copying a large set in SSCAN order would
// initially put thousands of entries into one page.
//
// The table resizes by linear hashing: an insertion splits at most one page and a deletion merges at
// most one pair, so latency is bounded. [Dict.Scan] visits buckets in reverse-binary order, so it
// reaches every entry that exists for the whole scan even if the table is resized.
//
// [Dict.Freeze] takes a copy-on-write snapshot in constant time. Another goroutine may read the
// snapshot while the original is modified. Otherwise a Dict is not safe for concurrent use.
//
// The package is independent of Redis types, never reads the clock and starts no goroutines.
package dict
