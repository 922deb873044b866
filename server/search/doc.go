// Package search holds indexes over documents and answers queries. It is pure: it knows no RESP,
// no sessions and no clock, and takes documents and queries as values.
//
//	def, err := search.ParseDefinition(words)           // FT.CREATE without its name
//	ix := search.NewIndex(def)
//	ix.Put(key, &doc)                                   // each time that the document changes
//	q, err := search.ParseQuery(text, ix, options)
//	for s := ix.Search(q, order); !s.Step(more); { … }  // others are served in between
//
// # Documents
//
// Each version of a document has a number of its own, and numbers grow: a change marks the number
// it had as dead and gives it the next. Nothing else is done at once: lists are cleaned in slices,
// by [Index.Clean].
//
// # Lists
//
// A list has documents in the order of their numbers, as differences in a chain of blocks. Every
// word of a field has one, with frequencies and places, every tag, and every range of numbers. So any
// two can be walked side by side, and a query can stop anywhere: it keeps the number it has come to,
// and looks at none that is younger than itself. The list of a stem has the documents of all its words
// but the first: a query reads that one's own list, too.
//
// # Memory
//
// All that grows with the documents lies outside the Go heap, in memory.go, and is named by 32-bit
// references. There are no pointers in it. The last block of a list is moved as it grows, so that no
// list has more memory than it needs; frames.go makes use of the pieces that it leaves behind.
//
// A [Snapshot] keeps updated documents visible to a search that runs in slices. cost.go bounds each step of a
// search, frequency.go keeps dead documents out of scores, and compact.go returns memory.
//
// Read on in this order: memory.go, list.go, mentions.go, table.go, keys.go, documents.go, terms.go, columns.go, numbers.go,
// index.go; then query.go, parse.go, match.go, run.go.
package search
