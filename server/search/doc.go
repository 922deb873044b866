// Package search implements the inverted indexes and the query engine behind the FT.* commands. It has
// no dependency on RESP, sessions or the clock: documents and queries are passed in as values.
//
//	def, err := search.ParseDefinition(args)            // FT.CREATE arguments after the index name
//	ix := search.NewIndex(def)
//	ix.Put(key, &doc)                                   // whenever the document changes
//	q, err := search.ParseQuery(text, ix, options)
//	for s := ix.Search(q, order); !s.Step(more); { … }  // serve other clients between steps
//
// Long operations are incremental. They poll a callback named more, return early when it reports false
// (the time slice is used up), and resume on the next call.
//
// # Documents
//
// Each version of a document has its own ID, and IDs increase monotonically. An update marks the old ID
// as dead and assigns the next one. [Index.Clean] later garbage-collects dead IDs from the posting
// lists.
//
// # Posting lists
//
// A posting list stores ascending, delta-encoded document IDs in a linked list of blocks. There is one
// for each word of a field (with frequencies and positions), each tag and each numeric bucket. Because
// all lists share one order, they can be merged, and a query can be suspended at any point: it saves
// its current ID and ignores IDs assigned after it started. A stem's list omits the postings of the
// first word that had that stem, so a query also reads that word's own list.
//
// # Memory
//
// Data that grows with the number of documents is stored off-heap (arena.go), is addressed by 32-bit
// references and contains no pointers. The last block of a list is reallocated as it grows, which
// avoids spare capacity; the slab allocator (slab.go) reuses the freed chunks.
//
// A [Snapshot] keeps updated documents visible to an incremental search. cost.go bounds each step of a
// search, frequency.go keeps dead documents out of scores, and compact.go returns memory to the OS.
//
// Suggested reading order: arena.go, list.go, postings.go, table.go, keys.go, documents.go, terms.go,
// columns.go, numbers.go, index.go; then query.go, parse.go, match.go, run.go.
package search
