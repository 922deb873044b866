package search

import "slices"

// placeGap lies between the texts of a list, so that no phrase reaches from one into the next.
const placeGap = 100

// maxTexts limits the strings of one field, so that word positions fit in 32 bits.
const maxTexts = 1 << 24

// maxScratchWords is the longest text whose working memory is kept for the next one. It is not counted.
const maxScratchWords = 1 << 16

// addText files the words of a text, and their stems.
func (ix *Index) addText(n uint32, i int, v *Value) float64 {
	f := &ix.Fields[i]
	ix.found, ix.stems = ix.found[:0], ix.stems[:0]
	at, last, blank := uint64(0), uint64(0), false
	for _, text := range v.Texts {
		before := at
		for {
			var w []byte
			w, text = nextWord(ix.word[:0], text)
			if ix.word = w; len(w) == 0 {
				break
			}
			if ix.StopWords[string(w)] {
				continue
			}
			at++
			last = at
			ref, isNew := ix.terms.get(placeOf(i, word), clip(w))
			ix.found = append(ix.found, uint64(ref)<<32|at)
			if s := ix.stemFor(f, i, ref, isNew, w); s != 0 {
				ix.stems = append(ix.stems, uint64(s)<<32|at)
			}
			if f.Phonetic {
				ix.addSound(i, clip(w), at)
			}
		}
		blank = blank || at == before
		at += placeGap
	}
	if blank && f.IndexEmpty {
		ix.markField(n, i, empty)
	}
	if len(ix.found) == 0 {
		return 0
	}
	ix.noteStart(i, n, last)
	ix.file(n, ix.found, word, uint32(last))
	ix.file(n, ix.stems, stem, uint32(last))
	words := len(ix.found)
	if words > maxScratchWords {
		ix.found, ix.stems = nil, nil
	}
	return float64(words) * f.Weight
}

// addSound notes the phonetic code of the word at a position.
func (ix *Index) addSound(field int, w []byte, at uint64) {
	if name := soundOf(w); name != "" {
		ref, _ := ix.terms.get(placeOf(field, stem), []byte(name))
		ix.stems = append(ix.stems, uint64(ref)<<32|at)
	}
}

// stemFor returns the term of the stem in whose list a word is filed; 0: in none. A word remembers its stem in the
// index's own language. The first word of a stem is not in that one's list: a query looks into the word's own, too.
func (ix *Index) stemFor(f *Field, i int, ref uint32, isNew bool, w []byte) (s uint32) {
	if f.NoStem {
		return 0
	}
	find := func(language string) (s uint32) {
		if name := stemOf(language, w); name != "" {
			s, _ = ix.terms.get(placeOf(i, stem), []byte(name))
		}
		return s
	}
	if isNew {
		if s = find(ix.Language); s != 0 {
			ix.terms.at(ref).stem = s
			*ix.terms.words(s)++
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

// detailOf returns what the lists of a kind of terms tell of a document.
func (ix *Index) detailOf(k kind) detail {
	switch {
	case k <= stem && !ix.NoOffsets:
		return placed
	case k <= stem && !ix.NoFrequencies:
		return often
	}
	return bare
}

// file posts a document to the terms it has, and the length of its text; found has the term in the upper half of each
// number, and the place in the lower.
func (ix *Index) file(n uint32, found []uint64, k kind, words uint32) {
	d := ix.detailOf(k)
	slices.Sort(found)
	ix.touch(found)
	for len(found) > 0 {
		ref, count := uint32(found[0]>>32), 0
		places := ix.places[:0]
		for ; count < len(found) && uint32(found[count]>>32) == ref; count++ {
			if count < placesMost {
				places = append(places, uint32(found[count]))
			}
		}
		ix.posting = ix.mem.mention(&ix.terms.at(ref).list, d, n, len(places), places, words, ix.posting)
		ix.places, found, ix.maxFrequency = places, found[count:], max(ix.maxFrequency, len(places))
	}
}

// touch looks at the ends of lists that will be written to. They lie far from each other, and the processor gets many of
// them at a time if there is nothing else to do in between.
func (ix *Index) touch(found []uint64) {
	for _, f := range found {
		if l := &ix.terms.at(uint32(f >> 32)).list; l.first != 0 {
			ix.touched += ix.mem.lastByte(l)
		}
	}
}

// placesMost is how often a word counts in one document.
const placesMost = 4000
