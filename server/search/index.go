package search

import (
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// Value is the value of a field in a document.
type Value struct {
	There   bool      // the field is present, even if empty or JSON null
	Texts   [][]byte  // a hash's value, or JSON strings
	Numbers []float64 // JSON numbers
	Vectors [][]byte  // little-endian, in the field's element type
	Wrong   string    // error message if the value has the wrong type
}

// Document is the input to [Index.Put], which retains no reference to it.
type Document struct {
	Values   []Value // one per schema field, in schema order
	Score    float64
	Language string // "" for the index's default language
	ExpireAt int64  // Unix time in ms, or 0 for no expiry
}

// Index is a search index over a set of documents. It is not safe for concurrent use.
type Index struct {
	*Definition
	mem     *arena
	docs    *documents
	terms   *termDict
	numbers []*numericIndex // per field; nil unless NUMERIC or GEO
	vectors []*vectorField  // per field; nil unless VECTOR
	shapes  []*shapeStore   // per field; nil unless GEOSHAPE
	// starts holds, per field, the field's first word position in each document; nil if always 0.
	starts       []*numericIndex
	scores       *numericIndex // document scores other than 1; nil if there are none
	expiry       *numericIndex // expiry times in Unix ms; nil if there are none
	gc           gcState
	sparseCursor int // where Lonely's search for sparse pages resumes
	epoch        int // incremented when the contents are discarded, to invalidate searches

	compaction   compaction
	frequencies  docFreqCache
	maxFrequency int    // highest term frequency ever seen in a document
	changes      uint64 // incremented whenever a posting list or column changes
	versions     versions
	extendedAt   uint32 // first ID indexed with the current schema; see Extend

	// Failures records documents that could not be indexed.
	Failures  Failures
	Collected Collected

	// Scratch state reused across calls to Put.
	word            []byte
	wordTokens      []uint64 // term reference << 32 | position, for each word
	stemTokens      []uint64
	posting         []byte
	positions       []uint32
	prefetchSink    byte
	parsed          [][]float64
	detachedVectors [][]uint32 // per field, vector IDs of the document being replaced
	language        string
	position        uint64 // word positions used by the preceding TEXT fields
}

// Failures holds indexing failure statistics for the whole index and for each field.
type Failures struct {
	Failure
	Field []Failure // indexed by field
}

// Failure holds a failure count and the error text and key of the latest failure.
type Failure struct {
	Count int
	Text  string
	Key   string
}

// NewIndex returns an empty index.
func NewIndex(d *Definition) *Index {
	ix := &Index{Definition: d, mem: new(arena)}
	seed := maphash.MakeSeed()
	ix.docs, ix.terms = newDocuments(ix.mem, seed), newTerms(ix.mem, seed)
	ix.addFields()
	return ix
}

func (ix *Index) newNumbers() *numericIndex {
	return &numericIndex{columns: columns{mem: ix.mem}, alive: ix.docs.alive}
}

// Close frees the index's memory and terminates running searches.
func (ix *Index) Close() {
	ix.StopCompaction()
	ix.mem.close()
	ix.epoch++
}

// KeepKeys discards the numeric and vector indexes to speed up deleting the remaining keys. It
// terminates running searches.
func (ix *Index) KeepKeys() {
	ix.StopCompaction()
	clear(ix.numbers)
	clear(ix.vectors)
	ix.epoch++
}

// Reset makes the index empty.
func (ix *Index) Reset() {
	ix.StopCompaction()
	epoch, vectors := ix.epoch+1, ix.vectors
	ix.mem.close()
	*ix = *NewIndex(ix.Definition)
	ix.epoch = epoch
	ix.keepLoadedGraphs(vectors)
}

// Tags visits a field's tags >= from in sorted order until visit returns false. A closed index has no
// tags.
func (ix *Index) Tags(field int, from []byte, visit func(tag []byte) bool) {
	if len(ix.mem.pages) > 0 {
		ix.terms.ascend(fieldKindOf(field, kindTag), from, func(ref uint32) bool { return !ix.inUse(ref) || visit(ix.terms.name(ref)) })
	}
}

// Has reports whether a document is in the index.
func (ix *Index) Has(key []byte) bool {
	_, _, ok := ix.docs.find(key)
	return ok
}

// Memory returns the size of the index in bytes.
func (ix *Index) Memory() int64 {
	n := ix.mem.used + ix.terms.heapBytes() + ix.docs.keys.heap + ix.Synonyms.Memory() + ix.frequencies.memory() + ix.versions.memory()
	for _, c := range ix.numbers {
		if c != nil {
			n += c.heapBytes()
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			n += v.memory()
		}
	}
	if target := ix.compaction.target; target != nil {
		n += target.Memory()
	}
	return n
}

// Len returns the number of documents.
func (ix *Index) Len() int { return ix.docs.live }

// Delete removes the document with the given key, if it is indexed.
func (ix *Index) Delete(key []byte) {
	if target := ix.compaction.target; target != nil {
		target.Delete(key)
	}
	if n, _, ok := ix.docs.find(key); ok {
		ix.unlink(n)
		ix.remove(n)
		ix.dropDetachedVectors()
	}
}

// unlink records that ID n is no longer the current version of its document.
func (ix *Index) unlink(n uint32) {
	ix.docs.unlink(n)
	ix.frequencies.logRemoval(n)
}

// remove frees the data of document ID n, which must have been passed to unlink.
func (ix *Index) remove(n uint32) {
	ix.changes++
	for _, c := range ix.numbers {
		if c != nil {
			c.unset(n)
		}
	}
	for i, v := range ix.vectors {
		if v != nil {
			ix.detachedVectors[i] = v.detach(n)
		}
	}
	for _, s := range ix.shapes {
		if s != nil {
			s.drop(n)
		}
	}
	ix.docs.remove(n)
	if page := int(n >> docsShift); page < len(ix.docs.keys.pages) && ix.docs.keys.pages[page] == 0 {
		ix.dropColumns(page)
	}
}

// dropDetachedVectors deletes the vectors left over from a deleted or replaced document.
func (ix *Index) dropDetachedVectors() {
	for i, v := range ix.vectors {
		if v != nil {
			v.drop(ix.detachedVectors[i])
			ix.detachedVectors[i] = nil
		}
	}
}

// dropColumns frees a page in every column once all the page's documents are deleted or replaced.
func (ix *Index) dropColumns(page int) {
	for _, c := range slices.Concat([]*numericIndex{ix.scores, ix.expiry}, ix.numbers, ix.starts) {
		if c != nil {
			c.dropPage(page)
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			v.byDoc.dropPage(page)
		}
	}
	for _, s := range ix.shapes {
		if s != nil {
			s.byDoc.dropPage(page)
		}
	}
}

// Put indexes doc under key, replacing any earlier version. After an error, key is no longer indexed.
func (ix *Index) Put(key []byte, doc *Document) error {
	if target := ix.compaction.target; target != nil {
		_ = target.Put(key, doc) // ix detects and returns the same error below
	}
	old, hash, ok := ix.docs.find(key)
	field, err := ix.parse(doc)
	if ok {
		if ix.unlink(old); err != nil || !ix.versions.retain(old, ix.docs.next) {
			ix.remove(old)
		}
	}
	defer ix.dropDetachedVectors()
	if err != nil {
		ix.recordFailure(key, field, err)
		return err
	}
	n := ix.docs.add(key, hash)
	ix.changes++
	ix.language, ix.position = ix.Language, 0
	if doc.Language != "" {
		ix.language = doc.Language
	}
	length, postingsBefore := 0.0, ix.mem.postings
	for i := range ix.Fields {
		length += ix.add(n, i, &doc.Values[i])
	}
	postings := float64(max(ix.mem.postings-postingsBefore, 0)) // splitting a numeric bucket drops dead ones
	ix.docs.postings.store(n, postings)
	ix.docs.livePostings += postings
	ix.docs.lengths.store(n, length)
	ix.docs.length += length
	if doc.Score != ix.Score {
		if ix.scores == nil {
			ix.scores = ix.newNumbers()
		}
		ix.scores.store(n, doc.Score)
	}
	if doc.ExpireAt > 0 {
		if ix.expiry == nil {
			ix.expiry = ix.newNumbers()
		}
		ix.expiry.store(n, float64(doc.ExpireAt))
	}
	return nil
}

// Accepts reports whether [Index.Put] would succeed.
func (ix *Index) Accepts(doc *Document) bool {
	_, err := ix.parse(doc)
	return err == nil
}

// Fail counts a document as an indexing failure.
func (ix *Index) Fail(key []byte, err error) { ix.recordFailure(key, -1, err) }

func (ix *Index) recordFailure(key []byte, field int, err error) {
	f := &ix.Failures
	f.Failure = Failure{f.Count + 1, err.Error(), string(key)}
	if field >= 0 {
		f.Field[field] = Failure{f.Field[field].Count + 1, f.Text, f.Key}
	}
}

// parse validates doc and parses its NUMERIC and GEO values before the index is modified.
func (ix *Index) parse(doc *Document) (field int, err error) {
	if ix.mem.exhausted() || ix.docs.next >= noDoc-pageDocs {
		return -1, ErrFull
	}
	for i := range ix.Fields {
		f, v := &ix.Fields[i], &doc.Values[i]
		if v.Wrong != "" {
			return i, fmt.Errorf("%s", v.Wrong)
		}
		if len(v.Vectors) > maxColumnValues {
			return i, fmt.Errorf("More than %d vectors in the field %s", maxColumnValues, f.Name)
		}
		if len(v.Texts) > maxTexts {
			return i, fmt.Errorf("More than %d values in the field %s", maxTexts, f.Name)
		}
		for _, one := range v.Vectors {
			if want := f.Vector.Size(); len(one) != want {
				return i, fmt.Errorf("Could not add vector with blob size %d (expected size %d)", len(one), want)
			}
		}
		if f.Type == GeoShape {
			if err := ix.shapes[i].parse(f, v); err != nil {
				return i, err
			}
		}
		if f.Type != Numeric && f.Type != Geo {
			continue
		}
		numbers := append(ix.parsed[i][:0], v.Numbers...)
		for _, text := range v.Texts {
			n, err := parseNumber(f.Type, text)
			if err != nil {
				return i, err
			}
			numbers = append(numbers, n)
		}
		if len(numbers) > maxNumericValues {
			return i, fmt.Errorf("More than %d values in the field %s", maxNumericValues, f.Name)
		}
		ix.parsed[i] = numbers
	}
	return 0, nil
}

func parseNumber(t Type, text []byte) (float64, error) {
	if t == Geo {
		p, ok := ParsePoint(text)
		if !ok {
			return 0, fmt.Errorf("Invalid geo coordinates: '%.64s'", text)
		}
		return float64(geohash.Encode(p)), nil
	}
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil && !math.IsInf(n, 0) || n != n {
		return 0, fmt.Errorf("Invalid numeric value: '%.64s'", text)
	}
	return n, nil
}

// add indexes field i of document n and returns its contribution to the document length.
func (ix *Index) add(n uint32, i int, v *Value) (length float64) {
	f := &ix.Fields[i]
	if f.IndexMissing && !v.There {
		ix.addMarker(n, i, markerMissing)
	}
	if f.NoIndex && f.Type != Numeric {
		return 0
	}
	switch f.Type {
	case Text:
		length = ix.addText(n, i, v)
	case Tag:
		ix.addTags(n, i, v)
	case Numeric, Geo:
		ix.numbers[i].set(n, ix.parsed[i])
	case Vector:
		ix.vectors[i].set(n, v.Vectors, ix.detachedVectors[i])
		ix.detachedVectors[i] = nil
	case GeoShape:
		ix.shapes[i].set(n)
	}
	return length
}

func (ix *Index) addMarker(n uint32, i int, name []byte) {
	ref, _ := ix.terms.getOrCreate(fieldKindOf(i, kindMarker), name)
	ix.mem.appendDoc(&ix.terms.at(ref).postingList, n)
}

func (ix *Index) addTags(n uint32, i int, v *Value) {
	f := &ix.Fields[i]
	blank := false
	for _, text := range v.Texts {
		eachTag(text, f.Separator, func(one []byte) {
			if len(one) == 0 {
				blank = true
				return
			}
			if !f.CaseSensitive {
				one = lower(one)
			}
			ref, _ := ix.terms.getOrCreate(fieldKindOf(i, kindTag), truncateTerm(one))
			if l := &ix.terms.at(ref).postingList; l.docs == 0 || l.lastDoc != n {
				ix.mem.appendDoc(l, n)
			}
		})
	}
	if blank && f.IndexEmpty {
		ix.addMarker(n, i, markerEmpty)
	}
}

// ParsePoint parses a longitude and latitude separated by a comma or space.
func ParsePoint(text []byte) (p geohash.Point, ok bool) {
	at := slices.IndexFunc(text, func(c byte) bool { return c == ',' || c == ' ' })
	if at < 0 {
		return p, false
	}
	lon, err1 := strconv.ParseFloat(string(text[:at]), 64)
	rest := text[at+1:]
	for len(rest) > 0 && rest[0] == ' ' {
		rest = rest[1:]
	}
	lat, err2 := strconv.ParseFloat(string(rest), 64)
	p = geohash.Point{Lon: lon, Lat: lat}
	return p, err1 == nil && err2 == nil && p.Valid()
}
