package search

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
	"github.com/vedette-ha/vedette/server/search/shape"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// node is a node of the query syntax tree.
type node struct {
	op         op
	at         int    // byte offset in the query text
	fields     []int  // fields to search; nil for all TEXT fields
	text       string // a word or tag in lower case, or a pattern
	children   []*node
	verbatim   bool // disables stemming
	noPhonetic bool // disables phonetic matching
	bareWords  bool // an unparenthesized intersection of consecutive words
	queryOrder int  // index in the parent intersection before prepare sorts it

	maxEdits  int  // edit distance of a fuzzy term
	slop      int  // intervening words allowed; -1 for unlimited
	inOrder   bool // words must appear in query order
	weight    float64
	low, high float64 // inclusive range bounds
	area      *geohash.Shape
	near      *vectorClause
	shape     *shape.Shape
	relation  shape.Relation // required relation of a document's shape to the query shape

	// State computed by plan.prepare.
	ready     bool
	size      int      // estimated number of matches
	names     []string // a pattern's expansions, or a word's synonyms (set by the parser)
	docSet    *docSet  // materialized result, if any
	expansion *expansion
	lists     []resolvedTerm // the terms of a word or pattern
	resolved  int            // number of words already resolved into lists
	counted   int            // number of lists whose document frequency is known
	counting  *docFreq       // partial document frequency of lists[counted]
	calls     int            // matcher calls, counted if Order.Profile is set
}

// op is the operator of a node.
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
	opVectorRange
	opShape
	opMarker // matches a missing or empty field; text is the marker name
)

// vectorClause is a KNN or VECTOR_RANGE clause and its execution state.
type vectorClause struct {
	field   int
	vector  []byte
	k       int     // number of neighbors, or 0 for a range query
	radius  float64 // used if k is 0
	ef      int
	epsilon float64
	name    string // reply field for the distance; "" to omit it

	query     *vector.Query      // nil until the search starts
	distances map[uint32]float64 // results by document ID
}

// Query is a parsed query.
type Query struct {
	root    *node
	nearest *vectorClause // KNN clause, with root as its filter; nil if absent
	yields  []*vectorClause

	language   string
	fields     []int // INFIELDS; nil for all fields
	expansions int   // maximum terms per pattern
}

// QueryOptions control query parsing.
type QueryOptions struct {
	Dialect  int
	Params   map[string][]byte
	Verbatim bool // disables stemming
	KeepStop bool // disables stop word removal
	Language string
	Fields   []int // INFIELDS; nil for all fields
	Slop     int   // -1 for unlimited
	InOrder  bool

	MinPrefix     int // minimum characters in a prefix, suffix or infix; 0 means 2
	MaxExpansions int // maximum terms per pattern; 0 means 200
}

// QueryError describes an error in a query and its location.
type QueryError struct {
	At     int // offset in bytes
	Near   string
	Reason string // "" for a generic syntax error
}

func (e *QueryError) Error() string {
	if e.Reason != "" && e.Near == "" {
		return e.Reason
	} else if e.Reason != "" {
		return fmt.Sprintf("%s at offset %d near %s", e.Reason, e.At, e.Near)
	}
	return fmt.Sprintf("Syntax error at offset %d near %s", e.At, e.Near)
}

// Query size limits.
const (
	maxQueryBytes = 1 << 20
	maxQueryDepth = 100   // nesting levels
	maxQueryNodes = 20000 // words, tags and operators
)
