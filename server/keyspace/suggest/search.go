package suggest

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Search is an incremental search for the highest-scoring completions of a prefix.
type Search struct {
	runs   []run // chunks of sorted entries not yet scanned
	prefix string
	limit  int
	fuzzy  []rune // the prefix for fuzzy matching; nil for exact matching
	rows   []int
	hits   []Entry
}

// exactMatchScore is the score of a suggestion equal to the prefix, as in Redis.
const exactMatchScore = math.MaxInt32 + 1

// Search starts a search for up to limit completions; run it with [Search.Step]. If fuzzy is set, the
// prefix matches within a Levenshtein distance of 1. If the set may be modified between steps, call
// [Set.Freeze] first.
func (s *Set) Search(prefix string, fuzzy bool, limit int) *Search {
	f := &Search{runs: s.runs, prefix: fold(prefix), limit: limit}
	if fuzzy {
		f.fuzzy = []rune(f.prefix)
		f.rows = make([]int, len(f.fuzzy)+1)
		return f
	}
	// Matches may begin in the run (chunk of sorted entries) before the first one that starts at or
	// after the prefix.
	at, _ := slices.BinarySearchFunc(s.runs, f.prefix, func(r run, p string) int { return cmp.Compare(fold(r.first().Text), p) })
	f.runs = s.runs[max(at-1, 0):]
	return f
}

// Step continues the search and reports whether it is complete. It polls more and pauses when that
// returns false.
func (f *Search) Step(more func() bool) (done bool) {
	for n := 1; len(f.runs) > 0; n++ {
		for e := range f.runs[0].entries() {
			text := fold(e.Text)
			edits, ok := 0, strings.HasPrefix(text, f.prefix)
			if f.fuzzy != nil && !ok {
				edits, ok = 1, f.fuzzyMatch(text)
			} else if !ok && text > f.prefix {
				f.runs = nil
				return true
			}
			if ok {
				e.Score = f.score(e.Score, text, edits)
				f.offer(e)
			}
		}
		if f.runs = f.runs[1:]; n%8 == 0 && !more() {
			break
		}
	}
	return len(f.runs) == 0
}

// score returns the ranking score of a match, penalizing long completions and fuzzy matches.
func (f *Search) score(score float64, text string, edits int) float64 {
	if text == f.prefix {
		return exactMatchScore
	}
	longer := utf8.RuneCountInString(text) - utf8.RuneCountInString(f.prefix)
	return score / math.Sqrt(float64(1+max(longer, 0))) * math.Exp(-2*float64(edits))
}

// fuzzyMatch reports whether some prefix of text is within Levenshtein distance 1 of the search prefix.
func (f *Search) fuzzyMatch(text string) bool {
	for i := range f.rows {
		f.rows[i] = i
	}
	last := len(f.fuzzy)
	for _, c := range text {
		if f.rows[last] <= 1 {
			return true
		}
		diagonal := f.rows[0]
		f.rows[0]++
		rowMin := f.rows[0]
		for i, p := range f.fuzzy {
			cost := diagonal
			if p != c {
				cost = 1 + min(diagonal, f.rows[i], f.rows[i+1])
			}
			diagonal, f.rows[i+1] = f.rows[i+1], cost
			rowMin = min(rowMin, cost)
		}
		if rowMin > 1 {
			return false
		}
	}
	return f.rows[last] <= 1
}

// offer adds e to the hits, periodically pruning them to the best f.limit.
func (f *Search) offer(e Entry) {
	if f.hits = append(f.hits, e); len(f.hits) >= 2*f.limit+64 {
		f.hits = f.best()
	}
}

func (f *Search) best() []Entry {
	slices.SortFunc(f.hits, func(a, b Entry) int { return cmp.Or(cmp.Compare(b.Score, a.Score), compare(a.Text, b.Text)) })
	return f.hits[:min(len(f.hits), f.limit)]
}

// Found returns the top matches in descending score order.
func (f *Search) Found() []Entry { return f.best() }
