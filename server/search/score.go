package search

import (
	"math"
	"strings"
)

// scorer is a way to tell how well a word suits a document.
type scorer byte

const (
	bm25std scorer = iota
	bm25tanh
	bm25norm
	bm25
	tfidf
	tfidfDocNorm
	dismax
	docScore
	hamming
)

// ParseScorer reads the name of a scorer.
func ParseScorer(name string) (Scorer, bool) {
	s, ok := map[string]scorer{"BM25STD": bm25std, "BM25STD.TANH": bm25tanh, "BM25STD.NORM": bm25norm, "BM25": bm25, "TFIDF": tfidf,
		"TFIDF.DOCNORM": tfidfDocNorm, "DISMAX": dismax, "DOCSCORE": docScore, "HAMMING": hamming}[strings.ToUpper(name)]
	return Scorer{s}, ok
}

// Scorer is how documents are scored. The zero value is BM25STD.
type Scorer struct{ by scorer }

// matchWord is one word, or one stem, in some fields.
type matchWord struct {
	ix      *Index
	by      scorer
	readers []mentions
	fields  []int   // of each reader
	docs    float64 // that have it
	idf     float64 // how much it tells that a document has the word; 0: not yet known
}

func (m *matchWord) next(n, until uint32) uint32 {
	for i := range m.readers {
		until = min(until, m.readers[i].seek(n))
	}
	return until
}

func (m *matchWord) has(n uint32) bool {
	for i := range m.readers {
		if m.readers[i].seek(n) == n {
			return true
		}
	}
	return false
}

// The constants of BM25: how much it matters that a word comes again, and that a text is long.
const bm25K, bm25B = 1.2, 0.75

func (m *matchWord) score(n uint32) float64 {
	freq := 0.0
	for i := range m.readers {
		if r := &m.readers[i]; r.seek(n) == n {
			freq += m.ix.Fields[m.fields[i]].Weight * float64(r.freq())
		}
	}
	if m.idf == 0 {
		m.idf = m.inverse()
	}
	length := m.ix.docs.lengths.get(n)
	average := m.ix.docs.length / max(float64(m.ix.docs.live), 1)
	switch m.by {
	case tfidf, tfidfDocNorm:
		return freq / max(length, 1) * m.idf
	case bm25:
		return m.idf * freq / (freq + bm25K*(1-bm25B+bm25B*average))
	case dismax:
		return freq
	case docScore, hamming:
		return 0
	}
	return m.idf * freq * (bm25K + 1) / (freq + bm25K*(1-bm25B+bm25B*length/max(average, 1e-9)))
}

// inverse returns the inverse document frequency of the word.
func (m *matchWord) inverse() float64 {
	all := float64(m.ix.docs.live)
	switch m.by {
	case tfidf, tfidfDocNorm, bm25:
		return math.Log2(1 + (all+1)/max(m.docs, 1))
	}
	return math.Log(1 + (max(all, m.docs)-m.docs+0.5)/(m.docs+0.5))
}

// finish makes the score of a document from that of its words.
func (ix *Index) finish(by scorer, n uint32, sum float64, words bool) float64 {
	own := ix.Score
	if ix.scores != nil {
		if v := ix.scores.get(n); v == v {
			own = v
		}
	}
	switch {
	case by == docScore || !words:
		return own
	case by == bm25tanh:
		return math.Tanh(sum/4) * own
	}
	return sum * own
}
