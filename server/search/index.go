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
	There   bool      // also if there is nothing in it, as with JSON's null
	Texts   [][]byte  // a hash's value, or JSON strings
	Numbers []float64 // JSON numbers
	Vectors [][]byte  // in the type of the field, little endian
	Wrong   string    // why it cannot be used: a value of a wrong type
}

// Document is what [Index.Put] takes. Nothing of it is kept.
type Document struct {
	Values   []Value // of the fields of the definition, in their order
	Score    float64
	Language string // "": that of the index
	ExpireAt int64  // Unix ms; 0: never
}

// Index is an index. It is not safe for concurrent use.
type Index struct {
	*Definition
	mem     *memory
	docs    *documents
	terms   *terms
	numbers []*numbers // of each field; nil: it is no NUMERIC or GEO
	vectors []*vectors // of each field; nil: it is no VECTOR
	shapes  []*shapes  // of each field; nil: it is no GEOSHAPE
	starts  []*numbers // of each field: see fieldStart; nil: always 0
	scores  *numbers   // of documents that have one of their own; nil: none has
	expiry  *numbers   // Unix ms of those that expire; nil: none does
	clean   cleaning
	lonely  int // page that was visited last
	closed  int // how often everything has been dropped

	compaction   compaction
	frequencies  frequencies
	maxFrequency int    // of a word in a document, ever
	changes      uint64 // grows with each change of a list or a column
	versions     versions
	extendedAt   uint32 // first version that has all fields: see Extend

	// Failures are documents that could not be indexed.
	Failures  Failures
	Collected Collected

	// Memory that Put uses again.
	word     []byte
	found    []uint64 // term and place of each word
	stems    []uint64
	posting  []byte
	places   []uint32
	touched  byte
	parsed   [][]float64
	loose    [][]uint32 // vectors of the version before
	language string
	position uint64 // how many the TEXT fields so far have
}

// Failures counts documents that could not be indexed, and has the key and the error of the last one.
type Failures struct {
	Failure
	Field []Failure // of each field
}

// Failure is how often something failed, and the last time that it did.
type Failure struct {
	Count int
	Text  string
	Key   string
}

// NewIndex returns an empty index.
func NewIndex(d *Definition) *Index {
	ix := &Index{Definition: d, mem: new(memory)}
	seed := maphash.MakeSeed()
	ix.docs, ix.terms = newDocuments(ix.mem, seed), newTerms(ix.mem, seed)
	ix.addFields()
	return ix
}

func (ix *Index) newNumbers() *numbers {
	return &numbers{columns: columns{mem: ix.mem}, alive: ix.docs.alive}
}

// Close gives back the memory of an index that nobody uses any more. Searches end.
func (ix *Index) Close() {
	ix.StopCompaction()
	ix.mem.close()
	ix.closed++
}

// KeepKeys gives up all but the keys, which are quicker to delete then. Searches end.
func (ix *Index) KeepKeys() {
	ix.StopCompaction()
	clear(ix.numbers)
	clear(ix.vectors)
	ix.closed++
}

// Reset makes the index empty.
func (ix *Index) Reset() {
	ix.StopCompaction()
	closed, vectors := ix.closed+1, ix.vectors
	ix.mem.close()
	*ix = *NewIndex(ix.Definition)
	ix.closed = closed
	ix.keepLoadedGraphs(vectors)
}

// Tags visits the tags of a field in order, from the first that is not before from, until visit returns false.
// An index that was closed has none.
func (ix *Index) Tags(field int, from []byte, visit func(tag []byte) bool) {
	if len(ix.mem.pages) > 0 {
		ix.terms.from(placeOf(field, tag), from, func(ref uint32) bool { return !ix.inUse(ref) || visit(ix.terms.name(ref)) })
	}
}

// Has reports whether a document is in the index.
func (ix *Index) Has(key []byte) bool {
	_, _, there := ix.docs.find(key)
	return there
}

// Memory returns what the index takes, in bytes.
func (ix *Index) Memory() int64 {
	n := ix.mem.used + ix.terms.kept() + ix.docs.keys.heap + ix.Synonyms.Memory() + ix.frequencies.memory() + ix.versions.memory()
	for _, c := range ix.numbers {
		if c != nil {
			n += c.kept()
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			n += v.memory()
		}
	}
	if into := ix.compaction.into; into != nil {
		n += into.Memory()
	}
	return n
}

// Len returns the number of documents.
func (ix *Index) Len() int { return ix.docs.live }

// Delete takes a document out, if it is there.
func (ix *Index) Delete(key []byte) {
	if into := ix.compaction.into; into != nil {
		into.Delete(key)
	}
	if n, _, there := ix.docs.find(key); there {
		ix.unlist(n)
		ix.remove(n)
		ix.dropLoose()
	}
}

// unlist makes a version cease to be current.
func (ix *Index) unlist(n uint32) {
	ix.docs.unlist(n)
	ix.frequencies.noteDeath(n)
}

// remove frees a version that has been unlisted.
func (ix *Index) remove(n uint32) {
	ix.changes++
	for _, c := range ix.numbers {
		if c != nil {
			c.unset(n)
		}
	}
	for i, v := range ix.vectors {
		if v != nil {
			ix.loose[i] = v.take(n)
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

// dropLoose deletes the vectors of a document that has gone.
func (ix *Index) dropLoose() {
	for i, v := range ix.vectors {
		if v != nil {
			v.drop(ix.loose[i])
			ix.loose[i] = nil
		}
	}
}

// dropColumns gives back the values of documents that are all dead.
func (ix *Index) dropColumns(page int) {
	for _, c := range slices.Concat([]*numbers{ix.scores, ix.expiry}, ix.numbers, ix.starts) {
		if c != nil {
			c.dropPage(page)
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			v.of.dropPage(page)
		}
	}
	for _, s := range ix.shapes {
		if s != nil {
			s.of.dropPage(page)
		}
	}
}

// Put indexes doc as the document of key, in the place of an earlier version. After an error the index has no
// document of that key.
func (ix *Index) Put(key []byte, doc *Document) error {
	if into := ix.compaction.into; into != nil {
		_ = into.Put(key, doc) // it fails as this one does
	}
	old, hash, there := ix.docs.find(key)
	field, err := ix.parse(doc)
	if there {
		if ix.unlist(old); err != nil || !ix.versions.retain(old, ix.docs.next) {
			ix.remove(old)
		}
	}
	defer ix.dropLoose()
	if err != nil {
		ix.failed(key, field, err)
		return err
	}
	n := ix.docs.add(key, hash)
	ix.changes++
	ix.language, ix.position = ix.Language, 0
	if doc.Language != "" {
		ix.language = doc.Language
	}
	length := 0.0
	for i := range ix.Fields {
		length += ix.add(n, i, &doc.Values[i])
	}
	ix.docs.lengths.store(n, length)
	ix.docs.length += length
	if doc.Score != 1 {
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
func (ix *Index) Fail(key []byte, err error) { ix.failed(key, -1, err) }

func (ix *Index) failed(key []byte, field int, err error) {
	f := &ix.Failures
	f.Failure = Failure{f.Count + 1, err.Error(), string(key)}
	if field >= 0 {
		f.Field[field] = Failure{f.Field[field].Count + 1, f.Text, f.Key}
	}
}

// parse reads the values of NUMERIC and GEO fields, and checks the others, before the index is changed.
func (ix *Index) parse(doc *Document) (field int, err error) {
	if ix.mem.exhausted() || ix.docs.next >= none-pageDocs {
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
		if len(numbers) > valuesMost {
			return i, fmt.Errorf("More than %d values in the field %s", valuesMost, f.Name)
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

// add puts the value of one field into the index, and returns how much longer it makes the text.
func (ix *Index) add(n uint32, i int, v *Value) (length float64) {
	f := &ix.Fields[i]
	if f.IndexMissing && !v.There {
		ix.markField(n, i, missing)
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
		ix.vectors[i].set(n, v.Vectors, ix.loose[i])
		ix.loose[i] = nil
	case GeoShape:
		ix.shapes[i].set(n)
	}
	return length
}

func (ix *Index) markField(n uint32, i int, name []byte) {
	ref, _ := ix.terms.get(placeOf(i, mark), name)
	ix.mem.post(&ix.terms.at(ref).list, n)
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
			ref, _ := ix.terms.get(placeOf(i, tag), clip(one))
			if l := &ix.terms.at(ref).list; l.docs == 0 || l.latest != n {
				ix.mem.post(l, n)
			}
		})
	}
	if blank && f.IndexEmpty {
		ix.markField(n, i, empty)
	}
}

// ParsePoint reads longitude and latitude, with a comma or a space between them.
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
