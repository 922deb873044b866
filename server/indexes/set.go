package indexes

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// Set is the indexes of FT.CREATE. They follow the keys of database 0: Touch notes each that
// changes, and after the command the indexes read what it holds by then.
type Set struct {
	host  Host
	space *keyspace.Space
	cfg   *config.Config
	log   *zerolog.Logger

	byName  map[string]*index
	all     []*index // by name
	aliases map[string]*index
	dropped []*index // whose documents are being deleted
	changed changedKeys
	doc     search.Document      // used again for each
	cursors map[int64]*rowCursor // by id

	queryBytes   int64 // rows of running aggregations and of cursors
	counts       struct{ queries, timedOut, refused int64 }
	cleaningDebt time.Duration // see Reclaim
	passive      bool          // see noteRole
	activeSince  time.Duration

	dictionaries    map[string]*search.Dictionary // of FT.SPELLCHECK
	dictionaryBytes int64
}

// New returns a Set without indexes.
func New(h Host, space *keyspace.Space, cfg *config.Config, log *zerolog.Logger) *Set {
	return &Set{host: h, space: space, cfg: cfg, log: log,
		byName: map[string]*index{}, aliases: map[string]*index{}, cursors: map[int64]*rowCursor{}}
}

// index is one index with its name.
type index struct {
	*search.Index
	name  string
	words [][]byte // FT.CREATE as it came, for files and replicas
	keyScan
	deletion
	fieldTimers fieldTimers
	poisoned    map[string]bool // keys whose indexing has panicked
	took        time.Duration   // in indexing
	cleaning    cleaningTime
	uses        int64         // queries
	lastUse     time.Duration // when there was a query or a write
	stopTimer   func()        // the one that ends a temporary index
	cursors     int
	dialects    [5]bool      // that they came in
	paths       []*json.Path // of the fields, with JSON
}

// changedKeys are keys to look at, behind each other.
type changedKeys struct {
	bytes []byte
	ends  []int
	next  int // to be looked at
}

func (k *changedKeys) add(key []byte) {
	if n := len(k.ends); n > k.next {
		from := 0
		if n > 1 {
			from = k.ends[n-2]
		}
		if bytes.Equal(k.bytes[from:], key) {
			return
		}
	}
	k.bytes = append(k.bytes, key...)
	k.ends = append(k.ends, len(k.bytes))
}

func (k *changedKeys) take() (key []byte, ok bool) {
	if k.next == len(k.ends) {
		k.bytes, k.ends, k.next = k.bytes[:0], k.ends[:0], 0
		if cap(k.bytes) > 1<<20 {
			*k = changedKeys{}
		}
		return nil, false
	}
	from := 0
	if k.next > 0 {
		from = k.ends[k.next-1]
	}
	k.next++
	return k.bytes[from:k.ends[k.next-1]], true
}

// DB is the database that indexes look at.
const DB = 0

// On reports whether there are indexes.
func (s *Set) On() bool { return len(s.all)+len(s.dropped) > 0 }

// Touch notes a key that has changed.
func (s *Set) Touch(db int, key []byte) {
	if db != DB || s.host.Loading() { // then all is looked at afterwards
		return
	}
	for _, ix := range s.dropped {
		s.spare(ix, key)
	}
	for _, ix := range s.all {
		if ix.Wants(key) {
			s.changed.add(key)
			return
		}
	}
}

const (
	// indexingSlice is how long indexing goes on in one turn. Keys that the turn's commands have changed
	// are indexed in addition.
	indexingSlice = 200 * time.Microsecond
	// maxChangedKeys is how many changed keys may wait to be indexed; then clients wait, too.
	maxChangedKeys = 10000
)

// within answers true until the budget is spent, for work done in slices.
func (s *Set) within(budget time.Duration) func() bool {
	end := s.host.Mono() + budget
	return func() bool { return s.host.Mono() < end }
}

// Behind reports whether keys have changed that the indexes have not read again.
func (s *Set) Behind() bool { return len(s.changed.ends) > 0 }

// Follow brings the indexes up to date. What one command has changed is indexed before the next
// runs, unless it has changed very many keys.
func (s *Set) Follow() {
	if s.Behind() {
		began := s.host.Mono()
		s.follow(func() bool { return s.host.Mono() < began+indexingSlice })
		s.cleaningDebt = min(s.cleaningDebt+cleaningFactor*(s.host.Mono()-began), maxCleaningDebt)
	}
}

func (s *Set) follow(more func() bool) (done bool) {
	k := &s.changed
	for {
		key, ok := k.take()
		if !ok {
			return true
		}
		for _, ix := range s.all {
			if ix.Wants(key) {
				began := s.host.Mono()
				s.reindex(ix, key)
				ix.took += s.host.Mono() - began
			}
		}
		if left := len(k.ends) - k.next; left > 0 && left < maxChangedKeys && !more() {
			return false
		}
	}
}

// Busy reports whether there is work for the loop, which then does not sleep.
func (s *Set) Busy() bool {
	return s.On() && (s.Behind() || slices.ContainsFunc(s.all, func(ix *index) bool { return ix.scans || ix.Unlinked() || ix.Dirty() || s.compacts(ix) || ix.Sparse() }))
}

// Step goes on with what takes long: scans of new indexes, and cleaning.
func (s *Set) Step() {
	if !s.On() {
		return
	}
	s.noteRole()
	s.Follow()
	if s.host.Loading() {
		return
	}
	more := s.within(indexingSlice)
	for _, ix := range s.all {
		if ix.links() { // before the scan adds more
			began := s.host.Mono()
			ix.Link(more)
			ix.took += s.host.Mono() - began
		} else if ix.scans {
			s.scanFor(ix, more)
		} else if ix.Dirty() || s.compacts(ix) {
			s.clean(ix, more)
		} else if ix.Sparse() {
			ix.Lonely(s.changed.add)
		}
		if !more() {
			return
		}
	}
}

// Clear forgets all indexes and dictionaries.
func (s *Set) Clear() {
	s.forgetDropped()
	for _, ix := range s.all {
		s.dropCursors(ix)
		ix.end()
	}
	clear(s.byName)
	clear(s.aliases)
	s.all, s.changed = nil, changedKeys{}
	s.dictionaries, s.dictionaryBytes = nil, 0
}

// end gives up what an index holds.
func (ix *index) end() {
	ix.Close()
	if ix.stopTimer != nil {
		ix.stopTimer()
	}
}

// addIndex begins to follow the keys for an index.
func (s *Set) addIndex(ix *index) {
	s.byName[ix.name] = ix
	at, _ := slices.BinarySearchFunc(s.all, ix.name, func(o *index, name string) int { return cmp.Compare(o.name, name) })
	s.all = slices.Insert(s.all, at, ix)
	if ix.Temporary > 0 {
		s.endLater(ix)
	}
}

// removeIndex forgets an index, and gives up what it holds.
func (s *Set) removeIndex(ix *index) {
	s.unlist(ix)
	ix.end()
}

// unlist forgets the name of an index, its aliases and its cursors.
func (s *Set) unlist(ix *index) {
	s.dropCursors(ix)
	delete(s.byName, ix.name)
	maps.DeleteFunc(s.aliases, func(_ string, o *index) bool { return o == ix })
	s.all = slices.DeleteFunc(s.all, func(o *index) bool { return o == ix })
}
