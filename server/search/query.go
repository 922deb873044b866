package search

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
	"github.com/vedette-ha/vedette/server/search/shape"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// node is a part of a query.
type node struct {
	op      op
	at      int    // offset in the text
	fields  []int  // that it is about; nil: all TEXT fields
	text    string // a word or tag in lower case, or a pattern
	kids    []*node
	plain   bool // a word without stems
	noSound bool // a word without its phonetic code
	row     bool // an intersection of words in a row, without parentheses
	written int  // its position among the parts of an intersection, which prepare sorts

	changes   int  // of a fuzzy word
	slop      int  // between the words of a phrase; -1: any
	inOrder   bool // those words stand in the order given
	weight    float64
	low, high float64 // of a range, both included
	area      *geohash.Shape
	near      *near
	shape     *shape.Shape
	relation  shape.Relation // of documents to it

	// What prepare finds out.
	ready     bool
	size      int      // about how many documents match
	names     []string // of the words or tags that a pattern stands for; the parser finds the synonyms of a word
	marks     *marks   // the documents of a range
	expansion *expansion
	lists     []found    // the terms of a word or pattern
	resolved  int        // words whose terms are in lists
	counted   int        // lists whose documents have been counted
	counting  *frequency // of the next one
	asked     int        // how often its matcher was, with Order.Profile
}

// op is what a node does.
type op byte

const (
	opAll op = iota
	opNone
	opWord
	opPrefix
	opSuffix
	opInfix
	opPattern
	opFuzzy
	opPhrase
	opAnd
	opOr
	opNot
	opOptional
	opTag
	opRange
	opGeo
	opNear
	opShape
	opMark // the field is missing or empty: text says which
)

// near is the search for the neighbours of a vector.
type near struct {
	field   int
	vector  []byte
	k       int     // how many; 0: all within radius
	radius  float64 // with k 0
	ef      int
	epsilon float64
	name    string // of the distance in the reply; "": none

	query *vector.Query      // nil: not begun
	found map[uint32]float64 // how far the documents are that are near
}

// Query is a query that can be answered.
type Query struct {
	root    *node
	nearest *near // the k nearest of what root matches; nil: all
	yields  []*near

	language   string
	fields     []int // INFIELDS; nil: all
	expansions int   // words that a pattern stands for at most
}

// QueryOptions say how a text is read.
type QueryOptions struct {
	Dialect  int
	Params   map[string][]byte
	Verbatim bool // no stems
	KeepStop bool // stop words count
	Language string
	Fields   []int // INFIELDS; nil: all
	Slop     int   // -1: any
	InOrder  bool

	MinPrefix     int // letters of a prefix, suffix or part of a word; 0: two
	MaxExpansions int // words that one of these stands for; 0: 200
}

// QueryError says what is wrong with a query, and where.
type QueryError struct {
	At     int // offset in bytes
	Near   string
	Reason string // "": a syntax error
}

func (e *QueryError) Error() string {
	if e.Reason != "" && e.Near == "" {
		return e.Reason
	} else if e.Reason != "" {
		return fmt.Sprintf("%s at offset %d near %s", e.Reason, e.At, e.Near)
	}
	return fmt.Sprintf("Syntax error at offset %d near %s", e.At, e.Near)
}

// The limits of a query.
const (
	queryMost = 1 << 20 // bytes
	depthMost = 100     // parentheses in each other
	nodesMost = 20000   // words, tags and operators
)
