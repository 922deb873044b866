package search

import "slices"

// positionGap separates the strings of a multi-valued field, so that a phrase cannot match across them.
const positionGap = 100

// maxTexts limits the strings of one field, so that word positions fit in 32 bits.
const maxTexts = 1 << 24

// maxScratchWords is the largest token buffer kept for reuse. Scratch buffers are not included in
// memory accounting.
const maxScratchWords = 1 << 16

// addText indexes the words of a TEXT field and their stems. It returns the weighted word count.
func (ix *Index) addText(n uint32, i int, v *Value) float64 {
	f := &ix.Fields[i]
	ix.wordTokens, ix.stemTokens = ix.wordTokens[:0], ix.stemTokens[:0]
	pos, last, blank := uint64(0), uint64(0), false
	for _, text := range v.Texts {
		before := pos
		for {
			var w []byte
			w, text = nextWord(ix.word[:0], text)
			if ix.word = w; len(w) == 0 {
				break
			}
			if ix.StopWords[string(w)] {
				continue
			}
			pos++
			last = pos
			ref, isNew := ix.terms.getOrCreate(fieldKindOf(i, kindWord), truncateTerm(w))
			ix.wordTokens = append(ix.wordTokens, uint64(ref)<<32|pos)
			if s := ix.stemFor(f, i, ref, isNew, w); s != 0 {
				ix.stemTokens = append(ix.stemTokens, uint64(s)<<32|pos)
			}
			if f.Phonetic {
				ix.addPhonetic(i, truncateTerm(w), pos)
			}
		}
		blank = blank || pos == before
		pos += positionGap
	}
	if blank && f.IndexEmpty {
		ix.addMarker(n, i, markerEmpty)
	}
	if len(ix.wordTokens) == 0 {
		return 0
	}
	ix.recordFieldStart(i, n, last)
	ix.addPostings(n, ix.wordTokens, kindWord, uint32(last))
	ix.addPostings(n, ix.stemTokens, kindStem, uint32(last))
	words := len(ix.wordTokens)
	if words > maxScratchWords {
		ix.wordTokens, ix.stemTokens = nil, nil
	}
	return float64(words) * f.Weight
}

// addPhonetic adds a token for the phonetic code of w at the given position.
func (ix *Index) addPhonetic(field int, w []byte, pos uint64) {
	if name := phoneticTerm(w); name != "" {
		ref, _ := ix.terms.getOrCreate(fieldKindOf(field, kindStem), []byte(name))
		ix.stemTokens = append(ix.stemTokens, uint64(ref)<<32|pos)
	}
}

// stemFor returns the stem term that should get a posting for w, or 0 for none. A word's term caches
// its stem in the index's default language. The first word seen with a stem is not posted to the stem's
// list; queries read that word's own list as well.
func (ix *Index) stemFor(f *Field, i int, ref uint32, isNew bool, w []byte) (s uint32) {
	if f.NoStem {
		return 0
	}
	find := func(language string) (s uint32) {
		if name := stemOf(language, w); name != "" {
			s, _ = ix.terms.getOrCreate(fieldKindOf(i, kindStem), []byte(name))
		}
		return s
	}
	if isNew {
		if s = find(ix.Language); s != 0 {
			ix.terms.at(ref).stem = s
			*ix.terms.stemRefCount(s)++
			if first := &ix.terms.at(s).stem; *first == 0 {
				*first = ref
			}
		}
	}
	if s = ix.terms.at(ref).stem; ix.language != ix.Language {
		s = find(ix.language)
	}
	if s != 0 && ix.terms.at(s).stem == ref {
		return 0
	}
	return s
}

// detailOf returns the level of detail stored in postings for terms of kind k.
func (ix *Index) detailOf(k termKind) detail {
	switch {
	case k <= kindStem && !ix.NoOffsets:
		return withPositions
	case k <= kindStem && !ix.NoFrequencies:
		return withFreqs
	}
	return docsOnly
}

// addPostings appends document n to the posting list of each term in tokens. A token holds the term
// reference in its high 32 bits and the position in its low 32 bits. words is the length of the text.
func (ix *Index) addPostings(n uint32, tokens []uint64, k termKind, words uint32) {
	d := ix.detailOf(k)
	slices.Sort(tokens)
	ix.prefetch(tokens)
	for len(tokens) > 0 {
		ref, count := uint32(tokens[0]>>32), 0
		positions := ix.positions[:0]
		for ; count < len(tokens) && uint32(tokens[count]>>32) == ref; count++ {
			if count < maxPositions {
				positions = append(positions, uint32(tokens[count]))
			}
		}
		ix.posting = ix.mem.appendPosting(&ix.terms.at(ref).postingList, d, n, len(positions), positions, words, ix.posting)
		ix.positions, tokens, ix.maxFrequency = positions, tokens[count:], max(ix.maxFrequency, len(positions))
	}
}

// prefetch reads the tail of each posting list that is about to be appended to. The lists are scattered
// in memory, and a tight loop lets the CPU overlap the cache misses.
func (ix *Index) prefetch(tokens []uint64) {
	for _, f := range tokens {
		if l := &ix.terms.at(uint32(f >> 32)).postingList; l.first != 0 {
			ix.prefetchSink += ix.mem.lastByte(l)
		}
	}
}

// maxPositions limits the recorded occurrences of a word in one field of a document.
const maxPositions = 4000
