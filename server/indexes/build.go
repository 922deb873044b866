package indexes

import (
	"errors"
	"runtime/debug"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// scanBatch is the number of keys fetched per keyspace scan call.
const scanBatch = 16

// keyScan is the state of an incremental keyspace scan for an index's documents.
type keyScan struct {
	scanning bool
	cursor   uint64
	wrapped  bool     // the cursor has returned to 0
	queued   keyQueue // keys fetched but not yet visited
	scanned  int      // keys examined so far

	// completeFields is the number of leading schema fields that are already fully indexed. It is
	// nonzero only while backfilling fields added by FT.ALTER; otherwise whole documents may be
	// missing.
	completeFields int
	// recovering is set when rebuilding an existing index, for example after a load. Clients expect
	// such an index to be available.
	recovering bool
}

// scanKeys visits keys until the scan finishes or more returns false. visit may delete keys.
func (s *Set) scanKeys(ix *index, more func() bool, visit func(key []byte)) {
	for proceed := true; proceed; proceed = more() {
		if key, ok := ix.queued.pop(); ok {
			visit(key)
			continue
		}
		if ix.wrapped {
			ix.keyScan = keyScan{}
			return
		}
		// Collect keys in ScanMatch's filter callback: unlike the visit callback, it also sees keys in
		// slots being imported and does not trigger lazy expiry.
		ix.cursor = s.space.DB(DB).ScanMatch(ix.cursor, scanBatch, func(e keyspace.Entry) bool {
			if ix.scanned++; ix.covers(e) {
				ix.queued.add(e.Key())
			}
			return false
		}, nil)
		ix.wrapped = ix.cursor == 0
	}
}

// covers reports whether e matches the index's key type and prefixes.
func (ix *index) covers(e keyspace.Entry) bool {
	return (ix.JSON && e.Kind() == keyspace.JSON || !ix.JSON && e.Kind() == keyspace.Hash) && ix.Wants(e.Key())
}

// backfill continues indexing the keys that predate the index or its newest fields. Keys modified since
// then are already indexed.
func (s *Set) backfill(ix *index, more func() bool) {
	began := s.host.Mono()
	s.scanKeys(ix, more, func(key []byte) {
		if !ix.UpToDate(key) && !s.unaffected(ix, key) {
			s.reindex(ix, key)
		}
	})
	ix.indexingTime += s.host.Mono() - began
}

// unaffected reports whether an indexed document needs no reindexing for the fields added by FT.ALTER.
func (s *Set) unaffected(ix *index, key []byte) bool {
	if ix.completeFields == 0 || !ix.Has(key) {
		return false
	}
	e, exists := s.space.DB(DB).Stored(key)
	return exists && s.readDocument(ix, e) && !ix.Concerns(&s.doc, ix.completeFields)
}

// beginScan starts a keyspace scan, unless there are no keys to scan.
func (s *Set) beginScan(ix *index, scan keyScan) {
	db := s.space.DB(DB)
	if ix.keyScan = (keyScan{}); db.Len() > 0 || db.HiddenKeys() != nil || s.host.Loading() {
		ix.keyScan, ix.scanning = scan, true
	}
}

// rebuild empties an index and scans all keys again.
func (s *Set) rebuild(ix *index) {
	s.dropCursors(ix)
	ix.Reset()
	ix.fieldTimers = fieldTimers{}
	s.beginScan(ix, keyScan{recovering: true})
}

// Rescan rebuilds all indexes after the dataset has been replaced.
func (s *Set) Rescan() {
	s.abandonDrops()
	s.changed = keyQueue{}
	for _, ix := range s.all {
		ix.poisoned = nil
		s.rebuild(ix)
	}
}

// Recovering reports whether an index is incomplete because the dataset was loaded or replaced. Builds
// for FT.CREATE and FT.ALTER do not count: they run on all replicas simultaneously, which would leave
// no server ready.
func (s *Set) Recovering() bool {
	return slices.ContainsFunc(s.all, func(ix *index) bool { return ix.recovering })
}

// Building returns how many indexes are incomplete, for any reason.
func (s *Set) Building() (n int) {
	for _, ix := range s.all {
		if ix.scanning {
			n++
		}
	}
	return n
}

var errPoisoned = errors.New("Internal error while indexing the document, see the log file")

// reindex makes an index reflect the current value of a key. It reports whether it has written a document.
func (s *Set) reindex(ix *index, key []byte) (written bool) {
	defer s.containPanic(ix, key)
	e, exists := s.space.DB(DB).Stored(key)
	next := int64(keyspace.NoExpire)
	if exists {
		next = nextFieldExpiry(e, s.space.Now())
	}
	switch ix.fieldTimers.set(key, next); {
	case !exists:
		delete(ix.poisoned, string(key))
		ix.Delete(key)
		return false
	case ix.poisoned[string(key)]:
		ix.Fail(key, errPoisoned)
		return false
	case !s.readDocument(ix, e):
		ix.Delete(key)
		return false
	}
	_ = ix.Put(key, &s.doc) // FT.INFO reports failures
	if ix.Temporary > 0 {
		ix.lastUse = s.host.Mono()
	}
	if ix.Worn() {
		s.log.Info().Str("index", ix.name).Msg("Rebuilding a search index that ran out of document IDs after four billion updates")
		s.rebuild(ix)
	}
	return true
}

// containPanic turns a panic while indexing a key into an indexing failure. Otherwise the document
// would crash the master and its replicas, and again on every restart. The index may be inconsistent,
// so it is rebuilt without that key. The dataset is unaffected because indexing only reads it.
func (s *Set) containPanic(ix *index, key []byte) {
	cause := recover()
	if cause == nil {
		return
	}
	s.log.Error().Str("index", ix.name).Msgf("Indexing a document panicked; the index is rebuilt without it: %v\n%s", cause, debug.Stack())
	if ix.poisoned == nil {
		ix.poisoned = map[string]bool{}
	}
	ix.poisoned[string(key)] = true
	s.rebuild(ix)
}
