package search

import (
	"math"
	"strings"
)

// scorer identifies a relevance scoring function.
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

// ParseScorer returns the scorer with the given name and reports whether it exists.
func ParseScorer(name string) (Scorer, bool) {
	s, ok := map[string]scorer{"BM25STD": bm25std, "BM25STD.TANH": bm25tanh, "BM25STD.NORM": bm25norm, "BM25": bm25, "TFIDF": tfidf,
		"TFIDF.DOCNORM": tfidfDocNorm, "DISMAX": dismax, "DOCSCORE": docScore, "HAMMING": hamming}[strings.ToUpper(name)]
	return Scorer{s}, ok
}

// Scorer selects the scoring function. The zero value is BM25STD.
type Scorer struct{ by scorer }

// matchWord matches one word or stem across a set of fields.
type matchWord struct {
	ix      *Index
	scorer  scorer
	readers []postingReader
	fields  []int   // field index of each reader
	docs    float64 // document frequency
	idf     float64 // inverse document frequency; 0 until computed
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

// BM25 parameters: k1 (term frequency saturation) and b (length normalization).
const bm25K, bm25B = 1.2, 0.75

func (m *matchWord) score(n uint32) float64 {
	freq := 0.0
	for i := range m.readers {
		if r := &m.readers[i]; r.seek(n) == n {
			freq += m.ix.Fields[m.fields[i]].Weight * float64(r.freq())
		}
	}
	if m.idf == 0 {
		m.idf = m.computeIDF()
	}
	length := m.ix.docs.lengths.get(n)
	average := m.ix.docs.length / max(float64(m.ix.docs.live), 1)
	switch m.scorer {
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

// computeIDF returns the word's inverse document frequency.
func (m *matchWord) computeIDF() float64 {
	all := float64(m.ix.docs.live)
	switch m.scorer {
	case tfidf, tfidfDocNorm, bm25:
		return math.Log2(1 + (all+1)/max(m.docs, 1))
	}
	return math.Log(1 + (max(all, m.docs)-m.docs+0.5)/(m.docs+0.5))
}

// finalScore combines the sum of the term scores with the document's own score.
func (ix *Index) finalScore(by scorer, n uint32, sum float64, words bool) float64 {
	base := ix.Score
	if ix.scores != nil {
		if v := ix.scores.get(n); v == v {
			base = v
		}
	}
	switch {
	case by == docScore || !words:
		return base
	case by == bm25tanh:
		return math.Tanh(sum/4) * base
	}
	return sum * base
}
