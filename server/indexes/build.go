package indexes

import (
	"errors"
	"runtime/debug"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// scanBatch is how many keys are taken from the keyspace at a time.
const scanBatch = 16

// keyScan is a pass over the keys that an index may cover.
type keyScan struct {
	scans   bool // the pass is not finished
	cursor  uint64
	wrapped bool        // the cursor has returned to 0
	queued  changedKeys // found, and not visited yet
	scanned int         // keys that the cursor has passed

	// completeFields is how many of the first fields are indexed for all documents meanwhile. It is 0, and
	// documents may be missing, unless the scan only fills fields that FT.ALTER has added.
	completeFields int
	// recovers is set if the index existed before the dataset was replaced: clients expect it to be there.
	recovers bool
}

// walk visits keys until the scan is finished or more returns false. visit may delete keys.
func (s *Set) walk(ix *index, more func() bool, visit func(key []byte)) {
	for goesOn := true; goesOn; goesOn = more() {
		if key, ok := ix.queued.take(); ok {
			visit(key)
			continue
		}
		if ix.wrapped {
			ix.keyScan = keyScan{}
			return
		}
		// The filter also sees the keys of slots that are being imported, and deletes no expired key.
		ix.cursor = s.space.DB(DB).ScanMatch(ix.cursor, scanBatch, func(e keyspace.Entry) bool {
			if ix.scanned++; ix.covers(e) {
				ix.queued.add(e.Key())
			}
			return false
		}, nil)
		ix.wrapped = ix.cursor == 0
	}
}

// covers reports whether a key has the type and a prefix of the index.
func (ix *index) covers(e keyspace.Entry) bool {
	return (ix.JSON && e.Kind() == keyspace.JSON || !ix.JSON && e.Kind() == keyspace.Hash) && ix.Wants(e.Key())
}

// scanFor continues to index the keys that existed before the index or its newest fields. Those that have
// changed since are indexed already.
func (s *Set) scanFor(ix *index, more func() bool) {
	began := s.host.Mono()
	s.walk(ix, more, func(key []byte) {
		if !ix.UpToDate(key) && !s.unaffected(ix, key) {
			s.reindex(ix, key)
		}
	})
	ix.took += s.host.Mono() - began
}

// unaffected reports whether an indexed document has nothing for the fields that FT.ALTER has added.
func (s *Set) unaffected(ix *index, key []byte) bool {
	if ix.completeFields == 0 || !ix.Has(key) {
		return false
	}
	e, there := s.space.DB(DB).Stored(key)
	return there && s.readDocument(ix, e) && !ix.Concerns(&s.doc, ix.completeFields)
}

// beginScan starts a scan. It is finished immediately if there are no keys.
func (s *Set) beginScan(ix *index, scan keyScan) {
	db := s.space.DB(DB)
	if ix.keyScan = (keyScan{}); db.Len() > 0 || db.HiddenKeys() != nil || s.host.Loading() {
		ix.keyScan, ix.scans = scan, true
	}
}

// rebuild empties an index and scans all keys again.
func (s *Set) rebuild(ix *index) {
	s.dropCursors(ix)
	ix.Reset()
	ix.fieldTimers = fieldTimers{}
	s.beginScan(ix, keyScan{recovers: true})
}

// Rescan rebuilds all indexes, since the dataset has been replaced.
func (s *Set) Rescan() {
	s.forgetDropped()
	s.changed = changedKeys{}
	for _, ix := range s.all {
		ix.poisoned = nil
		s.rebuild(ix)
	}
}

// Recovering reports whether an index is incomplete because the dataset has been loaded or replaced. FT.CREATE
// and FT.ALTER do not count: they reach all replicas at once, and would leave no server ready.
func (s *Set) Recovering() bool {
	return slices.ContainsFunc(s.all, func(ix *index) bool { return ix.recovers })
}

// Building returns how many indexes are incomplete, for any reason.
func (s *Set) Building() (n int) {
	for _, ix := range s.all {
		if ix.scans {
			n++
		}
	}
	return n
}

var errPoisoned = errors.New("Internal error while indexing the document, see the log file")

// reindex makes an index reflect the current value of a key.
func (s *Set) reindex(ix *index, key []byte) {
	defer s.containPanic(ix, key)
	e, there := s.space.DB(DB).Stored(key)
	next := int64(keyspace.NoExpire)
	if there {
		next = nextFieldExpiry(e, s.space.Now())
	}
	switch ix.fieldTimers.set(key, next); {
	case !there:
		delete(ix.poisoned, string(key))
		ix.Delete(key)
		return
	case ix.poisoned[string(key)]:
		ix.Fail(key, errPoisoned)
		return
	case !s.readDocument(ix, e):
		ix.Delete(key)
		return
	}
	_ = ix.Put(key, &s.doc) // FT.INFO reports failures
	if ix.Temporary > 0 {
		ix.lastUse = s.host.Mono()
	}
	if ix.Worn() {
		s.log.Info().Str("index", ix.name).Msg("An index has had four billion changes, and is rebuilt")
		s.rebuild(ix)
	}
}

// containPanic turns a panic while indexing a key into an indexing failure. Otherwise the document would end
// the master and its replicas, and again at every start. The index may be inconsistent, so it is rebuilt
// without that key. The dataset is not affected: indexing only reads it.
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
