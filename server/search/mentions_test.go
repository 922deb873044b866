package search

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mentioned is a document that has a word, and where.
type mentioned struct {
	doc    uint32
	places []uint32
}

// hasAll fails unless a list has just these documents.
func (m *memory) hasAll(t *testing.T, l *list, d detail, all []mentioned) {
	t.Helper()
	r := m.mentions(l, d)
	for _, p := range all {
		freq, places := 1, []uint32(nil)
		if d != bare {
			freq = len(p.places)
		}
		if d == placed {
			places = p.places
		}
		if r.doc != p.doc || int(r.freq()) != freq || !slices.Equal(r.appendPlaces(nil), places) {
			t.Fatalf("detail %d: document %d has the word %d times at %v, want %d: %v", d, r.doc, r.freq(), r.appendPlaces(nil), p.doc, p.places)
		}
		r.seek(r.doc + 1)
	}
	if r.doc != none || int(l.docs) != len(all) {
		t.Fatalf("detail %d: more documents than %d: %d", d, len(all), r.doc)
	}
}

// The list of a word has the documents, frequencies and places that were put into it, from the smallest to the largest,
// also when others have been cleaned away.
func TestWordsKeepTheirPlaces(t *testing.T) {
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		ix := NewIndex(definition(t, "SCHEMA text TEXT"))
		d, l, all := detail(seed%3), list{}, []mentioned(nil)
		var buf []byte
		doc := uint32(0)
		for range 1 + rnd.IntN(1<<rnd.IntN(13)) {
			doc += 1 + rnd.Uint32N(1<<rnd.IntN(8))
			if rnd.IntN(200) == 0 {
				doc += rnd.Uint32N(1 << 20)
			}
			places, at, count := []uint32(nil), uint32(0), 1+rnd.IntN(1<<rnd.IntN(4))
			if rnd.IntN(500) == 0 {
				count = placesMost
			}
			for range count {
				at += 1 + rnd.Uint32N(1<<rnd.IntN(17))
				places = append(places, at)
			}
			buf = ix.mem.mention(&l, d, doc, len(places), places, at, buf)
			all = append(all, mentioned{doc, places})
		}
		ix.mem.hasAll(t, &l, d, all)
		// One document in three lives, and the last one stays.
		ix.docs.living = make([]uint32, doc>>livingShift+1)
		all = slices.DeleteFunc(all, func(p mentioned) bool {
			if rnd.IntN(3) > 0 {
				return p.doc != doc
			}
			if at := &ix.docs.living[p.doc>>livingShift]; *at == 0 {
				*at, _ = ix.mem.take(livingBytes)
			}
			ix.docs.around(p.doc)[p.doc&(livingDocs-1)>>6] |= 1 << (p.doc & 63)
			return false
		})
		if !ix.docs.alive(doc) && len(all) == 1 {
			all = nil
		}
		for !ix.cleanList(&l, true, d) {
		}
		ix.mem.hasAll(t, &l, d, all)
		if ix.mem.drop(&l); ix.mem.postings != 0 {
			t.Errorf("seed %d: %d postings are left", seed, ix.mem.postings)
		}
	}
}

// Pieces of memory never lie in each other, and what was given back is used for pieces of other sizes.
func TestMemoryIsUsedAgain(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	type piece struct {
		ref uint32
		n   int
		by  byte
	}
	m, all, pages := new(memory), []piece(nil), 0
	for round := range 40 {
		most := 16 + rnd.IntN(500)
		for size := 0; size < 2<<20; {
			n := 1 + rnd.IntN(most)
			if rnd.IntN(1000) == 0 {
				n = rnd.IntN(maxUnits * unitBytes)
			}
			n = max(n, 4)
			ref, had := m.take(n)
			p := piece{ref, n, byte(rnd.Uint32())}
			for i, b := range m.bytes(ref, had) {
				if b != 0 {
					t.Fatalf("byte %d of %d is not zero", i, had)
				}
			}
			for i := range m.bytes(ref, had) {
				m.bytes(ref, had)[i] = p.by
			}
			all, size = append(all, p), size+had
		}
		for _, p := range all {
			for i, b := range m.bytes(p.ref, sizeOf(p.n)) {
				if b != p.by {
					t.Fatalf("byte %d of %d was written over", i, p.n)
				}
			}
			m.give(p.ref, p.n)
		}
		if all = all[:0]; m.used != 0 {
			t.Fatalf("%d bytes are left", m.used)
		}
		if round == 9 {
			pages = len(m.pages)
		}
	}
	if len(m.pages) > 2*pages {
		t.Errorf("%d pages after forty rounds, %d after ten", len(m.pages), pages)
	}
}

// Without places no words stand next to each other, and without frequencies each counts once.
func TestListsHaveWhatTheIndexAsksFor(t *testing.T) {
	sizes := map[string]int64{}
	for _, options := range []string{"", "NOFREQS", "NOOFFSETS", "NOOFFSETS NOFREQS"} {
		ix := NewIndex(definition(t, options+" SCHEMA text TEXT"))
		for i := range 28000 { // enough that the size of tables, which depends on chance, matters little
			text := strings.Repeat("red ", 5*(i%7)) + "big shoes"
			if err := ix.Put([]byte(strconv.Itoa(i)), hashOf(text)); err != nil {
				t.Fatal(err)
			}
		}
		for text, slop := range map[string]int{`"big shoes"`: -1, "shoes big": 2, "red shoes": 1, "red": -1} {
			q, err := ParseQuery([]byte(text), ix, &QueryOptions{Dialect: 2, Slop: slop})
			if err != nil {
				t.Fatal(err)
			}
			s := ix.Search(q, Order{Count: 1, By: -1})
			for !s.Step(always) {
			}
			want := 28000
			if strings.Contains(text, "red") {
				want -= 4000 // a seventh has none
			}
			if ix.NoOffsets && text[0] == '"' { // SLOP is ignored
				want = 0
			}
			if s.Total != want {
				t.Errorf("%s: %s finds %d documents, want %d", options, text, s.Total, want)
			}
		}
		sizes[options] = ix.Memory()
	}
	if sizes["NOOFFSETS NOFREQS"] >= sizes["NOOFFSETS"] || sizes["NOOFFSETS"] >= sizes[""] {
		t.Errorf("nothing is saved: %v", sizes)
	}
}
