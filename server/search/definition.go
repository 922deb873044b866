package search

import (
	"bytes"
	"strings"
)

// Type is what a field holds.
type Type byte

// The types of fields.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
	GeoShape
)

// String returns the word of FT.CREATE.
func (t Type) String() string {
	return [...]string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR", "GEOSHAPE"}[t]
}

// Field is a part of documents that is indexed.
type Field struct {
	Path string // in the document: name of a hash's field, or JSON path
	Name string // in queries
	Type Type

	Weight        float64 // of a TEXT
	NoStem        bool
	Phonetic      bool // words also match by their Double Metaphone code
	Separator     byte // of a TAG; 0: none
	CaseSensitive bool
	Vector        *VectorSpec
	Flat          bool // of a GEOSHAPE: it lies on a plane, and not on the earth

	Sortable, Unnormalized, NoIndex, SuffixTrie, IndexEmpty, IndexMissing bool
}

// Definition is what FT.CREATE says of an index.
type Definition struct {
	JSON     bool // documents are JSON, and not hashes
	Prefixes [][]byte
	Fields   []Field

	Language      string
	LanguageField string
	Score         float64
	ScoreField    string
	PayloadField  string
	Filter        string // which documents are indexed; empty: all
	filter        *Expression
	StopWords     map[string]bool
	OwnStopWords  []string // those given, in their order; nil: the default
	Temporary     int64    // seconds; 0: not
	SkipScan      bool
	IndexAll      string // as given
	Synonyms      *Synonyms

	NoOffsets, NoHighlight, NoFields, NoFrequencies, MaxTextFields bool
}

// Wants reports whether a key belongs to the index.
func (d *Definition) Wants(key []byte) bool {
	for _, p := range d.Prefixes {
		if bytes.HasPrefix(key, p) {
			return true
		}
	}
	return false
}

// Passes reports whether the filter lets a document pass. value returns what a path has in it.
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

// Field returns the number of a field; -1 if there is none of that name.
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

// The most fields of an index.
const (
	maxFields      = 1024
	textFieldsMost = 128
)

func stopWords(words []string) map[string]bool {
	m := make(map[string]bool, len(words))
	for _, w := range words {
		m[strings.ToLower(w)] = true
	}
	return m
}

// Flags are the options of a field that are single words, as FT.INFO has them.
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
