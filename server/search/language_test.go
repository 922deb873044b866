package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Unlike the model in model_test.go, this oracle does not use the parser: it generates each query's
// text together with a function that evaluates it.

const languageSchema = "SCHEMA a TEXT INDEXEMPTY b TEXT PHONETIC dm:en c TEXT NOINDEX t TAG INDEXEMPTY n NUMERIC INDEXMISSING h NUMERIC SORTABLE NOINDEX"

var languageWords = strings.Fields("run running runs cat cats kat phone fone dog night knight")

// outcome is the expected result of a clause for one document, scored with DISMAX.
type outcome struct {
	matches   bool
	positions []int
	score     float64
}

type clause struct {
	text string
	eval func(doc []string) outcome // nil if the clause has only stop words
}

type clauseGenerator struct {
	*rand.Rand
	slop    int
	inOrder bool
	forms   map[string][2]string // stem and phonetic code of each word
}

// wordClause returns a clause that matches each word in fields for which times(field, word) is
// positive. The clause's score is the sum of those results.
func wordClause(text string, fields []int, times func(field int, word string) int) clause {
	return clause{text, func(doc []string) (o outcome) {
		at := 0
		for field := range 2 {
			for w := range strings.FieldsSeq(doc[field]) {
				if at++; slices.Contains(fields, field) && times(field, w) > 0 {
					o = outcome{true, append(o.positions, at), o.score + float64(times(field, w))}
				}
			}
		}
		return o
	}}
}

func countTrue(conditions ...bool) int {
	return len(slices.DeleteFunc(conditions, func(c bool) bool { return !c }))
}

func (m *clauseGenerator) leaf() clause {
	w, low := languageWords[m.IntN(len(languageWords))], m.IntN(10)
	scope := m.IntN(4)
	prefix, fields := []string{"", "", "@a:", "@b:"}[scope], [][]int{{0, 1}, {0, 1}, {0}, {1}}[scope]
	plain := func(text string, matches func(doc []string) bool) clause {
		return clause{text, func(doc []string) outcome { return outcome{matches: matches(doc)} }}
	}
	switch m.IntN(14) {
	case 0:
		return wordClause(prefix+w[:2]+"*", fields, func(_ int, have string) int { return countTrue(strings.HasPrefix(have, w[:2])) })
	case 1:
		return wordClause(prefix+`"`+w+`"`, fields, func(_ int, have string) int { return countTrue(have == w) })
	case 2:
		return plain(fmt.Sprintf("@n:[%d (%d]", low, low+5), func(doc []string) bool { n, err := strconv.Atoi(doc[4]); return err == nil && n >= low && n < low+5 })
	case 3:
		tag := []string{"x", "y", ""}[m.IntN(3)]
		return plain("@t:{$tag"+tag+"}", func(doc []string) bool { return doc[3] != "-" && slices.Contains(strings.Split(doc[3], ","), tag) })
	case 4:
		return plain([]string{"@c:" + w, "@h:[-inf +inf]"}[m.IntN(2)], func([]string) bool { return false })
	case 5:
		return plain("ismissing(@n)", func(doc []string) bool { return doc[4] == "-" })
	case 6:
		return plain([]string{`@a:""`, "@a:$tag", "@a:($tag)"}[m.IntN(3)], func(doc []string) bool { return doc[0] == "" })
	case 7:
		return clause{text: prefix + "the"}
	}
	phonetic := m.IntN(4) > 0
	text := prefix + w
	if !phonetic {
		text = "(" + text + ")=>{$phonetic: false}"
	}
	return wordClause(text, fields, func(field int, have string) int {
		queryForms, docForms := m.forms[w], m.forms[have]
		return countTrue(have == w, have == queryForms[0], docForms[0] != "" && (docForms[0] == queryForms[0] || docForms[0] == w), phonetic && field == 1 && docForms[1] == queryForms[1])
	})
}

func (m *clauseGenerator) clause(depth int) clause {
	if depth == 0 || m.IntN(5) == 0 {
		return m.leaf()
	}
	kind := m.IntN(8)
	var texts []string
	var parts []clause
	for range 2 + m.IntN(2) {
		c := m.clause(depth - 1)
		if texts = append(texts, c.text); c.eval != nil {
			parts = append(parts, c)
		}
		if kind == 0 && c.eval != nil {
			return clause{"-(" + c.text + ")", func(doc []string) outcome { return outcome{matches: !c.eval(doc).matches} }}
		}
	}
	slop, inOrder, text := m.slop, m.inOrder, "("+strings.Join(texts, " ")+")"
	switch {
	case len(parts) == 0:
		return clause{text: text}
	case kind < 4:
		text = "(" + strings.Join(texts, " | ") + ")"
	case kind == 4 && len(parts) > 1:
		slop = m.IntN(3)
		text = fmt.Sprintf("(%s=>{$slop: %d})", text, slop)
	}
	return clause{text, func(doc []string) (all outcome) {
		var lists [][]int
		for _, c := range parts {
			o := c.eval(doc)
			if !o.matches && kind >= 4 {
				return outcome{}
			}
			if all = (outcome{all.matches || o.matches, append(all.positions, o.positions...), all.score + o.score}); o.positions != nil {
				lists = append(lists, o.positions)
			}
		}
		if kind >= 4 && !canChoose(nil, lists, slop, inOrder) {
			return outcome{}
		}
		return all
	}}
}

// canChoose checks SLOP and INORDER by brute force, trying every choice of one position per list.
func canChoose(chosen []int, lists [][]int, slop int, inOrder bool) bool {
	if len(lists) == 0 {
		return len(chosen) < 2 || slop < 0 || slices.Max(chosen)-slices.Min(chosen)-(len(chosen)-1) <= slop
	}
	return slices.ContainsFunc(lists[0], func(at int) bool {
		return (!inOrder || len(chosen) == 0 || at > chosen[len(chosen)-1]) && canChoose(append(chosen, at), lists[1:], slop, inOrder)
	})
}

// Random queries return the documents and scores that the oracle predicts, with and without SORTBY.
func TestQueryLanguage(t *testing.T) {
	m := &clauseGenerator{Rand: rand.New(rand.NewPCG(5, 5)), forms: map[string][2]string{}}
	for _, w := range languageWords {
		m.forms[w] = [2]string{stemOf("english", []byte(w)), metaphone(w)}
	}
	ix, docs := NewIndex(definition(t, languageSchema)), map[string][]string{}
	text := func() (s string) {
		for range m.IntN(5) {
			s += languageWords[m.IntN(len(languageWords))] + " "
		}
		return s
	}
	for range 200 {
		key := fmt.Sprint(m.IntN(120))
		docs[key] = []string{text(), text(), text(), []string{"x", "y", "x,y", "x,", "", "-"}[m.IntN(6)], []string{"-", "1", "4", "7", "12"}[m.IntN(5)], fmt.Sprint(m.IntN(9))}
		mustPut(t, ix, key, docs[key]...)
	}
	for range 500 * *modelSeeds {
		m.slop, m.inOrder = m.IntN(5)-1, m.IntN(4) == 0
		c := m.clause(1 + m.IntN(3))
		args := []string{c.text, "DIALECT", "2", "LIMIT", "0", "1000", "SCORER", "DISMAX", "SLOP", fmt.Sprint(m.slop), "PARAMS", "6", "tagx", "x", "tagy", "y", "tag", ""}
		if m.inOrder {
			args = append(args, "INORDER")
		}
		options := [][]string{{"WITHSCORES"}, {"WITHSCORES", "SORTBY", "h"}, {"SORTBY", "h"}}[m.IntN(3)]
		got := requestScores(t, ix, append(args, options...))
		for key, doc := range docs {
			var want outcome
			if c.eval != nil {
				want = c.eval(doc)
			}
			score, found := got[key]
			if found != want.matches || want.score > 0 && options[0] == "WITHSCORES" && math.Abs(score-want.score) > 1e-9 {
				t.Fatalf("%s, slop %d, in order %v, %v: document %q: found %v, score %v; want %+v", c.text, m.slop, m.inOrder, options, doc, found, score, want)
			}
		}
	}
}

func requestScores(t *testing.T, ix *Index, args []string) map[string]float64 {
	t.Helper()
	r, err := ParseRequest(toByteSlices(args), &Settings{MaxResults: 1000})
	if err != nil {
		t.Fatal(args, err)
	}
	s, err := r.Search(ix, Order{})
	if err != nil {
		t.Fatal(args, err)
	}
	for !s.Step(func() bool { return false }) {
	}
	scores := map[string]float64{}
	s.Hits(func(key []byte, h *Hit) { scores[string(key)] = h.Score })
	return scores
}

func TestMetaphone(t *testing.T) {
	for code, words := range map[string]string{
		"JN": "jon john jan", "SM0": "smith smyth", "XMT": "schmidt", "FN": "phone fone", "NT": "night knight nite",
		"K0RN": "catherine katherine kathryn", "STFN": "stephen steven", "MKL": "michael", "TMS": "thomas", "LF": "laugh",
		"RT": "wright write right", "SKL": "school", "AJ": "edge", "AKST": "accident", "SSR": "caesar", "KRKT": "character",
		"XRX": "church", "NXN": "nation", "TM": "dumb", "ALNT": "island", "SF": "xavier", "JFR": "jeffrey", "MRFX": "morfish morphish",
	} {
		for w := range strings.FieldsSeq(words) {
			if got := metaphone(w); got != code {
				t.Errorf("metaphone(%s) = %s, want %s", w, got, code)
			}
		}
	}
}
