package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Spelling holds the parsed arguments of FT.SPELLCHECK.
type Spelling struct {
	Text             []byte
	Distance         int // maximum edit distance
	Include, Exclude []string
	Dialect          int
}

const (
	maxSpellDistance = 4
	maxDictionaries  = 64 // for each of INCLUDE and EXCLUDE
	// Words with fewer than minSpellWordLen characters are not checked.
	minSpellWordLen = 3
	// maxSuggestions limits the suggestions per word from the index. Dictionaries may bring the total
	// to twice that.
	maxSuggestions = 200
)

// ParseSpelling parses the FT.SPELLCHECK arguments after the index name.
func ParseSpelling(args [][]byte, dialect int) (*Spelling, error) {
	sp := &Spelling{Text: args[0], Distance: 1, Dialect: dialect}
	a := &argReader{args[1:]}
	for len(a.rest) > 0 {
		var err error
		switch {
		case a.accept("DISTANCE"):
			if sp.Distance, err = a.integer("DISTANCE", 1, maxSpellDistance); err != nil {
				err = fmt.Errorf("bad distance given, distance must be a natural number between 1 to %d", maxSpellDistance)
			}
		case a.accept("DIALECT"):
			if sp.Dialect, err = a.integer("DIALECT", 1, 4); err != nil {
				err = fmt.Errorf("DIALECT requires a non negative integer >=1 and <= 4")
			}
		case a.accept("TERMS"):
			err = sp.parseTerms(a)
		default:
			err = fmt.Errorf("Unknown argument `%.64s`", a.rest[0])
		}
		if err != nil {
			return nil, err
		}
	}
	return sp, nil
}

func (sp *Spelling) parseTerms(a *argReader) (err error) {
	to := &sp.Include
	if !a.accept("INCLUDE") {
		if to = &sp.Exclude; !a.accept("EXCLUDE") {
			return fmt.Errorf("TERMS must be followed by INCLUDE or EXCLUDE")
		}
	}
	name, err := a.value("TERMS")
	if !slices.Contains(*to, name) {
		*to = append(*to, name)
	}
	if len(*to) > maxDictionaries {
		return fmt.Errorf("TERMS may name at most %d dictionaries", maxDictionaries)
	}
	return err
}

// Speller finds query words that occur in no document and suggests corrections.
type Speller struct {
	Unknown []Unknown

	ix       *Index
	distance int
	now      int64
	include  [][]Part
	epoch    int     // Index.epoch when the check started
	pending  []*node // words left to check

	// State for the word being checked, pending[0].
	stage  spellingStage
	search *Search // counts the documents that contain a word
	text   []rune
	rows   []int
	docs   map[string]int // candidate corrections and their estimated document frequencies
	names  []string       // candidates awaiting an exact count
	found  []Suggestion
	at     int    // index of the field or dictionary being scanned
	from   string // term at which the field scan resumes
	part   int    // Part at which the dictionary scan resumes
}

// Unknown is a query word that occurs in no document.
type Unknown struct {
	Word        string
	Suggestions []Suggestion // best first
}

// Suggestion is a spelling correction. Score is the fraction of documents that contain it.
type Suggestion struct {
	Word  string
	Score float64
}

// spellingStage is the phase of checking one word.
type spellingStage int

const (
	stageLookup spellingStage = iota
	stageScanTerms
	stageCountDocs
	stageScanDictionaries
)

// Check creates a Speller for the query, which [Speller.Step] runs. Words in exclude count as correctly
// spelled; words in include are additional candidates for suggestions.
func (sp *Spelling) Check(ix *Index, now int64, include, exclude []*Dictionary) (*Speller, error) {
	q, err := ParseQuery(sp.Text, ix, &QueryOptions{Dialect: sp.Dialect, Slop: -1, Verbatim: true})
	if err != nil {
		return nil, err
	}
	s := &Speller{ix: ix, distance: sp.Distance, now: now, epoch: ix.epoch}
	for _, d := range include {
		s.include = append(s.include, d.Parts())
	}
	seen := map[string]bool{}
	q.root.each(func(n *node) {
		if n.op != opWord || seen[n.text] || utf8.RuneCountInString(n.text) < minSpellWordLen {
			return
		}
		seen[n.text] = true
		if !slices.ContainsFunc(exclude, func(d *Dictionary) bool { return d.Has(n.text) }) {
			s.pending = append(s.pending, n)
		}
	})
	return s, nil
}

// each visits n and its descendants in preorder.
func (n *node) each(visit func(*node)) {
	visit(n)
	for _, k := range n.children {
		k.each(visit)
	}
}

// Step checks words until all are done or more returns false. It reports whether the check is complete.
func (s *Speller) Step(more func() bool) (done bool) {
	for len(s.pending) > 0 {
		if s.ix.epoch != s.epoch {
			s.Unknown = nil
			return true
		}
		if !s.checkWord(s.pending[0], more) {
			return false
		}
		s.pending = s.pending[1:]
		*s = Speller{Unknown: s.Unknown, ix: s.ix, distance: s.distance, now: s.now, include: s.include, epoch: s.epoch, pending: s.pending}
		if !more() {
			return len(s.pending) == 0
		}
	}
	return true
}

// checkWord starts or resumes checking the first pending word.
func (s *Speller) checkWord(n *node, more func() bool) (done bool) {
	if s.stage == stageLookup {
		docs, done := s.count(n.text, nil, more)
		if !done || docs > 0 {
			return done
		}
		s.text, s.docs = []rune(n.text), make(map[string]int)
		s.rows = make([]int, len(s.text)+1)
		s.stage = stageScanTerms
	}
	if s.stage == stageScanTerms {
		if !s.scanTerms(n, more) {
			return false
		}
		s.names = s.pruneCandidates()
		s.stage = stageCountDocs
	}
	for s.stage == stageCountDocs && len(s.names) > 0 {
		docs, done := s.count(s.names[0], n.fields, more)
		if !done {
			return false
		}
		if docs > 0 {
			s.found = append(s.found, Suggestion{s.names[0], float64(docs) / float64(s.ix.Len())})
		}
		if s.names = s.names[1:]; !more() {
			return false
		}
	}
	s.stage = stageScanDictionaries
	if !s.scanDictionaries(more) {
		return false
	}
	slices.SortStableFunc(s.found, func(a, b Suggestion) int { return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.Word, b.Word)) })
	s.Unknown = append(s.Unknown, Unknown{n.text, s.found})
	return true
}

// count counts the documents that contain word.
func (s *Speller) count(word string, fields []int, more func() bool) (docs int, done bool) {
	if s.search == nil {
		q := &Query{language: s.ix.Language, root: &node{op: opWord, text: word, fields: fields, verbatim: true, weight: 1, slop: -1}}
		s.search = s.ix.Search(q, Order{By: -1, Now: s.now})
	}
	if !s.search.Step(more) {
		return 0, false
	}
	docs, s.search = s.search.Total, nil
	return docs, true
}

// spellBatchCost is the work between checks of the time budget, in the units of compareCost.
const spellBatchCost = 256

// scanTerms scans the index's words for candidates within the edit distance.
func (s *Speller) scanTerms(n *node, more func() bool) (done bool) {
	fields := (&plan{ix: s.ix, q: new(Query)}).textFields(n)
	examined := 0
	for ; s.at < len(fields); s.at++ {
		finished := true
		s.ix.terms.ascend(fieldKindOf(fields[s.at], kindWord), []byte(s.from), func(ref uint32) bool {
			name := string(s.ix.terms.name(ref))
			if examined >= spellBatchCost {
				if examined = 0; !more() {
					s.from, finished = name, false
					return false
				}
			}
			if examined += compareCost(name); withinEditDistance(s.rows, s.text, name, s.distance) && s.ix.inUse(ref) {
				if s.docs[name] += int(s.ix.terms.at(ref).docs); len(s.docs) > 10*maxSuggestions {
					s.pruneCandidates()
				}
			}
			return true
		})
		if !finished {
			return false
		}
		s.from = ""
	}
	s.at = 0
	return true
}

// pruneCandidates returns the most frequent candidates and discards the rest.
func (s *Speller) pruneCandidates() []string {
	names := make([]string, 0, len(s.docs))
	for name := range s.docs {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(s.docs[b], s.docs[a]), strings.Compare(a, b)) })
	for len(names) > maxSuggestions {
		delete(s.docs, names[len(names)-1])
		names = names[:len(names)-1]
	}
	return names
}

// scanDictionaries adds suggestions from the included dictionaries, with a score of 0.
func (s *Speller) scanDictionaries(more func() bool) (done bool) {
	for ; s.at < len(s.include); s.at, s.part = s.at+1, 0 {
		for parts := s.include[s.at]; s.part < len(parts); {
			for w := range parts[s.part].Words() {
				if len(s.found) < 2*maxSuggestions && withinEditDistance(s.rows, s.text, w, s.distance) &&
					!slices.ContainsFunc(s.found, func(f Suggestion) bool { return f.Word == w }) {
					s.found = append(s.found, Suggestion{Word: w})
				}
			}
			if s.part++; !more() {
				return false
			}
		}
	}
	return true
}
