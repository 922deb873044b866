package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Spelling is what FT.SPELLCHECK asks for.
type Spelling struct {
	Text             []byte
	Distance         int // letters that may differ
	Include, Exclude []string
	Dialect          int
}

const (
	distanceMost    = 4
	maxDictionaries = 64 // to include, and to exclude
	// checkedLeast is how many letters a word has at least that is looked at.
	checkedLeast = 3
	// suggestionsMost is how many words are suggested for one, from the index and from dictionaries.
	suggestionsMost = 200
)

// ParseSpelling reads what follows the name of the index in FT.SPELLCHECK.
func ParseSpelling(args [][]byte, dialect int) (*Spelling, error) {
	sp := &Spelling{Text: args[0], Distance: 1, Dialect: dialect}
	a := &words{args[1:]}
	for len(a.left) > 0 {
		var err error
		switch {
		case a.take("DISTANCE"):
			if sp.Distance, err = a.whole("DISTANCE", 1, distanceMost); err != nil {
				err = fmt.Errorf("bad distance given, distance must be a natural number between 1 to %d", distanceMost)
			}
		case a.take("DIALECT"):
			if sp.Dialect, err = a.whole("DIALECT", 1, 4); err != nil {
				err = fmt.Errorf("DIALECT requires a non negative integer >=1 and <= 4")
			}
		case a.take("TERMS"):
			err = sp.terms(a)
		default:
			err = fmt.Errorf("Unknown argument `%.64s`", a.left[0])
		}
		if err != nil {
			return nil, err
		}
	}
	return sp, nil
}

func (sp *Spelling) terms(a *words) (err error) {
	to := &sp.Include
	if !a.take("INCLUDE") {
		if to = &sp.Exclude; !a.take("EXCLUDE") {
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

// Speller finds the words of a query that no document has, and those that may have been meant.
type Speller struct {
	Unknown []Unknown

	ix       *Index
	distance int
	now      int64
	include  [][]Part
	epoch    int     // Index.closed when it began
	left     []*node // words to look at

	// Of the first of these:
	stage  spellingStage
	search *Search // counts documents
	text   []rune
	rows   []int
	docs   map[string]int // words like it, and in about how many documents they are
	names  []string       // those that are counted next
	found  []Suggestion
	at     int    // field or dictionary that is looked through
	from   string // name at which that goes on
	part   int    // of the dictionary
}

// Unknown is a word that no document has.
type Unknown struct {
	Word        string
	Suggestions []Suggestion // the best first
}

// Suggestion is a word that may have been meant. Its score is the share of the documents that have it.
type Suggestion struct {
	Word  string
	Score float64
}

// spellingStage is how far a word has come.
type spellingStage int

const (
	isKnown spellingStage = iota
	likeTerms
	countTerms
	likeDictionaries
)

// Check begins to look at the words of a query: [Speller.Step] does it. Words of exclude are right,
// those of include are suggested, too.
func (sp *Spelling) Check(ix *Index, now int64, include, exclude []*Dictionary) (*Speller, error) {
	q, err := ParseQuery(sp.Text, ix, &QueryOptions{Dialect: sp.Dialect, Slop: -1, Verbatim: true})
	if err != nil {
		return nil, err
	}
	s := &Speller{ix: ix, distance: sp.Distance, now: now, epoch: ix.closed}
	for _, d := range include {
		s.include = append(s.include, d.Parts())
	}
	seen := map[string]bool{}
	q.root.each(func(n *node) {
		if n.op != opWord || seen[n.text] || utf8.RuneCountInString(n.text) < checkedLeast {
			return
		}
		seen[n.text] = true
		if !slices.ContainsFunc(exclude, func(d *Dictionary) bool { return d.Has(n.text) }) {
			s.left = append(s.left, n)
		}
	})
	return s, nil
}

// each visits a part of a query and all that is in it, in the order of the text.
func (n *node) each(visit func(*node)) {
	visit(n)
	for _, k := range n.kids {
		k.each(visit)
	}
}

// Step goes on until all words have been looked at (true), or more, which is asked now and then,
// returns false.
func (s *Speller) Step(more func() bool) (done bool) {
	for len(s.left) > 0 {
		if s.ix.closed != s.epoch {
			s.Unknown = nil
			return true
		}
		if !s.word(s.left[0], more) {
			return false
		}
		s.left = s.left[1:]
		*s = Speller{Unknown: s.Unknown, ix: s.ix, distance: s.distance, now: s.now, include: s.include, epoch: s.epoch, left: s.left}
		if !more() {
			return len(s.left) == 0
		}
	}
	return true
}

// word goes on with the first word.
func (s *Speller) word(n *node, more func() bool) (done bool) {
	if s.stage == isKnown {
		docs, done := s.count(n.text, nil, more)
		if !done || docs > 0 {
			return done
		}
		s.text, s.docs = []rune(n.text), make(map[string]int)
		s.rows = make([]int, len(s.text)+1)
		s.stage = likeTerms
	}
	if s.stage == likeTerms {
		if !s.terms(n, more) {
			return false
		}
		s.names = s.best()
		s.stage = countTerms
	}
	for s.stage == countTerms && len(s.names) > 0 {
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
	s.stage = likeDictionaries
	if !s.dictionaries(more) {
		return false
	}
	slices.SortStableFunc(s.found, func(a, b Suggestion) int { return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.Word, b.Word)) })
	s.Unknown = append(s.Unknown, Unknown{n.text, s.found})
	return true
}

// count finds out how many documents have a word.
func (s *Speller) count(word string, fields []int, more func() bool) (docs int, done bool) {
	if s.search == nil {
		q := &Query{language: s.ix.Language, root: &node{op: opWord, text: word, fields: fields, plain: true, weight: 1, slop: -1}}
		s.search = s.ix.Search(q, Order{By: -1, Now: s.now})
	}
	if !s.search.Step(more) {
		return 0, false
	}
	docs, s.search = s.search.Total, nil
	return docs, true
}

// lookedAtOnce is the effort between looks at the clock: see effortOf.
const lookedAtOnce = 256

// terms looks through the words of the index.
func (s *Speller) terms(n *node, more func() bool) (done bool) {
	fields := (&plan{ix: s.ix, q: new(Query)}).textFields(n)
	looked := 0
	for ; s.at < len(fields); s.at++ {
		over := true
		s.ix.terms.from(placeOf(fields[s.at], word), []byte(s.from), func(ref uint32) bool {
			name := string(s.ix.terms.name(ref))
			if looked >= lookedAtOnce {
				if looked = 0; !more() {
					s.from, over = name, false
					return false
				}
			}
			if looked += effortOf(name); similar(s.rows, s.text, name, s.distance) && s.ix.inUse(ref) {
				if s.docs[name] += int(s.ix.terms.at(ref).docs); len(s.docs) > 10*suggestionsMost {
					s.best()
				}
			}
			return true
		})
		if !over {
			return false
		}
		s.from = ""
	}
	s.at = 0
	return true
}

// best returns the most frequent of the words that were found, and forgets the others.
func (s *Speller) best() []string {
	names := make([]string, 0, len(s.docs))
	for name := range s.docs {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(s.docs[b], s.docs[a]), strings.Compare(a, b)) })
	for len(names) > suggestionsMost {
		delete(s.docs, names[len(names)-1])
		names = names[:len(names)-1]
	}
	return names
}

// dictionaries looks through the words of dictionaries, whose score is 0.
func (s *Speller) dictionaries(more func() bool) (done bool) {
	for ; s.at < len(s.include); s.at, s.part = s.at+1, 0 {
		for parts := s.include[s.at]; s.part < len(parts); {
			for w := range parts[s.part].Words() {
				if len(s.found) < 2*suggestionsMost && similar(s.rows, s.text, w, s.distance) &&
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
