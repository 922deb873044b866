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

// Set holds all search indexes and keeps them in sync with database 0. Touch queues each modified key,
// and the key's final value is indexed after the command completes.
type Set struct {
	host  fullHost
	space *keyspace.Space
	cfg   *config.Config
	log   *zerolog.Logger

	byName  map[string]*index
	all     []*index // sorted by name
	aliases map[string]*index
	dropped []*index // dropped indexes whose documents are still being deleted
	changed keyQueue
	doc     search.Document      // scratch buffer for readDocument
	cursors map[int64]*rowCursor // by id

	queryBytes  int64 // memory held by the rows of running aggregations and cursors
	counts      struct{ queries, timedOut, refused int64 }
	gc          gcAccount
	passive     bool // the server may not delete keys; see trackRole
	activeSince time.Duration

	dictionaries    map[string]*search.Dictionary // FT.SPELLCHECK dictionaries
	dictionaryBytes int64
}

// New returns a Set without indexes.
func New(h Host, space *keyspace.Space, cfg *config.Config, log *zerolog.Logger) *Set {
	return &Set{host: completeHost(h), space: space, cfg: cfg, log: log,
		byName: map[string]*index{}, aliases: map[string]*index{}, cursors: map[int64]*rowCursor{}}
}

// index is a search.Index with its name and server-side state.
type index struct {
	*search.Index
	name       string
	createArgs [][]byte // the FT.CREATE command, for snapshots and replicas
	keyScan
	deletion
	fieldTimers  fieldTimers
	poisoned     map[string]bool // keys whose indexing has panicked
	indexingTime time.Duration
	gcTime       gcTime
	uses         int64         // number of queries
	lastUse      time.Duration // time of the last query or write
	stopTimer    func()        // cancels the TEMPORARY expiry or background deletion timer
	cursors      int
	dialects     [5]bool      // query dialects used so far
	paths        []*json.Path // parsed path of each field in a JSON index
}

// keyQueue is a FIFO queue of keys packed into one buffer.
type keyQueue struct {
	bytes []byte
	ends  []int
	next  int // index in ends of the next key to pop
}

func (k *keyQueue) add(key []byte) {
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

func (k *keyQueue) pop() (key []byte, ok bool) {
	if k.next == len(k.ends) {
		k.bytes, k.ends, k.next = k.bytes[:0], k.ends[:0], 0
		if cap(k.bytes) > 1<<20 {
			*k = keyQueue{}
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

// DB is the only database that is indexed.
const DB = 0

// On reports whether any index exists.
func (s *Set) On() bool { return len(s.all)+len(s.dropped) > 0 }

// Touch queues a modified key for reindexing.
func (s *Set) Touch(db int, key []byte) {
	if db != DB || s.host.Loading() { // all keys are rescanned after a load
		return
	}
	for _, ix := range s.dropped {
		s.excludeFromDrop(ix, key)
	}
	if s.Covers(key) {
		s.changed.add(key)
	}
}

// Covers reports whether a key has the prefix of any index.
func (s *Set) Covers(key []byte) bool {
	for _, ix := range s.all {
		if ix.Wants(key) {
			return true
		}
	}
	return false
}

const (
	// indexingSlice limits background indexing per event-loop iteration. Indexing the keys that the
	// iteration's commands modified does not count toward it.
	indexingSlice = 200 * time.Microsecond
	// maxChangedKeys bounds the reindex queue. Beyond it, indexing stops yielding, which applies
	// backpressure to clients.
	maxChangedKeys = 10000
)

// timeSlice returns a callback that reports true until budget has elapsed.
func (s *Set) timeSlice(budget time.Duration) func() bool {
	end := s.host.Mono() + budget
	return func() bool { return s.host.Mono() < end }
}

// Behind reports whether modified keys are waiting to be reindexed.
func (s *Set) Behind() bool { return len(s.changed.ends) > 0 }

// Follow reindexes modified keys. A command's changes are indexed before the next command runs, unless
// they exceed one time slice.
func (s *Set) Follow() {
	if s.Behind() {
		began := s.host.Mono()
		s.indexChangedKeys(func() bool { return s.host.Mono() < began+indexingSlice })
	}
}

func (s *Set) indexChangedKeys(more func() bool) (done bool) {
	k := &s.changed
	for {
		key, ok := k.pop()
		if !ok {
			return true
		}
		for _, ix := range s.all {
			if ix.Wants(key) {
				began := s.host.Mono()
				written := s.reindex(ix, key)
				took := s.host.Mono() - began
				ix.indexingTime += took
				if written { // deletions alone cannot make an index grow
					s.gc.debt += gcFactor * took
				}
			}
		}
		s.limitGCDebt()
		if left := len(k.ends) - k.next; left > 0 && left < maxChangedKeys && !more() {
			return false
		}
	}
}

// Busy reports whether background work is pending, in which case the event loop must not sleep.
func (s *Set) Busy() bool {
	return s.gcIsOverdue() || (s.On() && (s.Behind() || slices.ContainsFunc(s.all, func(ix *index) bool {
		return ix.scanning || ix.Unlinked() || s.hasGCWork(ix) || ix.Sparse()
	})))
}

// Step runs one time slice of background work: index builds, graph insertion and garbage collection.
func (s *Set) Step() {
	s.payOverdueGCDebt()
	if !s.On() {
		return
	}
	s.trackRole()
	s.Follow()
	if s.host.Loading() {
		return
	}
	more := s.timeSlice(indexingSlice)
	for _, ix := range s.all {
		if ix.canLink() { // drain pending vectors before the scan adds more
			began := s.host.Mono()
			ix.Link(more)
			ix.indexingTime += s.host.Mono() - began
		} else if ix.scanning {
			s.backfill(ix, more)
		} else if s.hasGCWork(ix) {
			s.stepGC(ix, more)
		} else if ix.Sparse() {
			ix.Lonely(s.changed.add)
		}
		if !more() {
			return
		}
	}
}

// Clear removes all indexes and dictionaries.
func (s *Set) Clear() {
	s.abandonDrops()
	for _, ix := range s.all {
		s.dropCursors(ix)
		ix.release()
	}
	clear(s.byName)
	clear(s.aliases)
	s.all, s.changed = nil, keyQueue{}
	s.dictionaries, s.dictionaryBytes = nil, 0
}

// release frees the index's memory and stops its timer.
func (ix *index) release() {
	ix.Close()
	if ix.stopTimer != nil {
		ix.stopTimer()
	}
}

// addIndex registers an index so that it receives key changes.
func (s *Set) addIndex(ix *index) {
	s.byName[ix.name] = ix
	at, _ := slices.BinarySearchFunc(s.all, ix.name, func(o *index, name string) int { return cmp.Compare(o.name, name) })
	s.all = slices.Insert(s.all, at, ix)
	if ix.Temporary > 0 {
		s.scheduleExpiry(ix)
	}
}

// removeIndex unregisters and frees an index.
func (s *Set) removeIndex(ix *index) {
	s.unregister(ix)
	ix.release()
}

// unregister removes an index's name, aliases and cursors.
func (s *Set) unregister(ix *index) {
	s.dropCursors(ix)
	delete(s.byName, ix.name)
	maps.DeleteFunc(s.aliases, func(_ string, o *index) bool { return o == ix })
	s.all = slices.DeleteFunc(s.all, func(o *index) bool { return o == ix })
}
