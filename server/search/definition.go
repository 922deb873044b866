package search

import (
	"bytes"
	"strings"
)

// Type is the type of a schema field.
type Type byte

// Field types.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
	GeoShape
)

// String returns the type's FT.CREATE keyword.
func (t Type) String() string {
	return [...]string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR", "GEOSHAPE"}[t]
}

// Field is a field of an index schema.
type Field struct {
	Path string // hash field name or JSON path
	Name string // name used in queries
	Type Type

	Weight        float64 // TEXT only
	NoStem        bool
	Phonetic      bool // words also match by their Double Metaphone code
	Separator     byte // TAG separator, or 0 for none
	CaseSensitive bool
	Vector        *VectorSpec
	Flat          bool // GEOSHAPE uses Cartesian rather than geographic coordinates

	Sortable, Unnormalized, NoIndex, SuffixTrie, IndexEmpty, IndexMissing bool
}

// Definition holds the options and schema given to FT.CREATE.
type Definition struct {
	JSON     bool // ON JSON rather than ON HASH
	Prefixes [][]byte
	Fields   []Field

	Language      string
	LanguageField string
	Score         float64
	ScoreField    string
	PayloadField  string
	Filter        string // expression that selects the documents to index; empty for all
	filter        *Expression
	StopWords     map[string]bool
	OwnStopWords  []string // STOPWORDS arguments in order; nil for the default list
	Temporary     int64    // idle timeout in seconds; 0 for a permanent index
	SkipScan      bool
	IndexAll      string // INDEXALL argument, verbatim
	Synonyms      *Synonyms

	NoOffsets, NoHighlight, NoFields, NoFrequencies, MaxTextFields bool
}

// Wants reports whether key matches one of the index's prefixes.
func (d *Definition) Wants(key []byte) bool {
	for _, p := range d.Prefixes {
		if bytes.HasPrefix(key, p) {
			return true
		}
	}
	return false
}

// Passes reports whether a document satisfies the index's FILTER. value returns the document's value at
// a path.
func (d *Definition) Passes(key []byte, value func(path string) Cell) bool {
	return d.filter == nil || d.filter.Eval(func(name string) Cell {
		if name == "__key" {
			return TextCell(string(key))
		}
		if i := d.Field(name); i >= 0 {
			name = d.Fields[i].Path
		}
		return value(name)
	}).isTrue()
}

// Field returns the index of the named field, or -1 if there is none.
func (d *Definition) Field(name string) int {
	for i := range d.Fields {
		if d.Fields[i].Name == name {
			return i
		}
	}
	return -1
}

func (d *Definition) count(t Type) (n int) {
	for i := range d.Fields {
		if d.Fields[i].Type == t {
			n++
		}
	}
	return n
}

// Limits on the number of fields per index.
const (
	maxFields     = 1024
	maxTextFields = 128
)

func stopWords(words []string) map[string]bool {
	m := make(map[string]bool, len(words))
	for _, w := range words {
		m[strings.ToLower(w)] = true
	}
	return m
}

// Flags returns the field's enabled flags as FT.INFO lists them.
func (f *Field) Flags() []string {
	words := []string{}
	for _, o := range []struct {
		on   bool
		word string
	}{{f.CaseSensitive, "CASESENSITIVE"}, {f.Sortable, "SORTABLE"}, {f.Unnormalized, "UNF"}, {f.NoStem, "NOSTEM"}, {f.NoIndex, "NOINDEX"},
		{f.SuffixTrie, "WITHSUFFIXTRIE"}, {f.IndexEmpty, "INDEXEMPTY"}, {f.IndexMissing, "INDEXMISSING"}} {
		if o.on {
			words = append(words, o.word)
		}
	}
	return words
}
