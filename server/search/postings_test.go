package search

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// testPosting is a document ID and a word's positions in that document.
type testPosting struct {
	doc       uint32
	positions []uint32
}

// checkPostings fails the test unless l contains exactly the given postings.
func (m *arena) checkPostings(t *testing.T, l *postingList, d detail, all []testPosting) {
	t.Helper()
	r := m.readPostings(l, d)
	for _, p := range all {
		freq, positions := 1, []uint32(nil)
		if d != docsOnly {
			freq = len(p.positions)
		}
		if d == withPositions {
			positions = p.positions
		}
		if r.doc != p.doc || int(r.freq()) != freq || !slices.Equal(r.appendPositions(nil), positions) {
			t.Fatalf("detail %d: document %d has the word %d times at %v, want %d: %v", d, r.doc, r.freq(), r.appendPositions(nil), p.doc, p.positions)
		}
		r.seek(r.doc + 1)
	}
	if r.doc != noDoc || int(l.docs) != len(all) {
		t.Fatalf("detail %d: want exactly %d postings; reader is at document %d", d, len(all), r.doc)
	}
}

// Word posting lists round-trip IDs, frequencies and positions of all magnitudes, before and after GC.
func TestPostingsRoundTrip(t *testing.T) {
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		ix := NewIndex(definition(t, "SCHEMA text TEXT"))
		d, l, all := detail(seed%3), postingList{}, []testPosting(nil)
		var buf []byte
		doc := uint32(0)
		for range 1 + rnd.IntN(1<<rnd.IntN(13)) {
			doc += 1 + rnd.Uint32N(1<<rnd.IntN(8))
			if rnd.IntN(200) == 0 {
				doc += rnd.Uint32N(1 << 20)
			}
			positions, at, count := []uint32(nil), uint32(0), 1+rnd.IntN(1<<rnd.IntN(4))
			if rnd.IntN(500) == 0 {
				count = maxPositions
			}
			for range count {
				at += 1 + rnd.Uint32N(1<<rnd.IntN(17))
				positions = append(positions, at)
			}
			buf = ix.mem.appendPosting(&l, d, doc, len(positions), positions, at, buf)
			all = append(all, testPosting{doc, positions})
		}
		ix.mem.checkPostings(t, &l, d, all)
		// Mark a third of the documents live. GC also keeps the last posting.
		ix.docs.liveBitmaps = make([]uint32, doc>>liveBitmapShift+1)
		all = slices.DeleteFunc(all, func(p testPosting) bool {
			if rnd.IntN(3) > 0 {
				return p.doc != doc
			}
			if at := &ix.docs.liveBitmaps[p.doc>>liveBitmapShift]; *at == 0 {
				*at, _ = ix.mem.alloc(liveBitmapBytes)
			}
			ix.docs.bitmapFor(p.doc)[p.doc&(liveBitmapDocs-1)>>6] |= 1 << (p.doc & 63)
			return false
		})
		if !ix.docs.alive(doc) && len(all) == 1 {
			all = nil
		}
		for !ix.cleanList(&l, true, d) {
		}
		ix.mem.checkPostings(t, &l, d, all)
		if ix.mem.freeList(&l); ix.mem.postings != 0 {
			t.Errorf("seed %d: %d postings are left", seed, ix.mem.postings)
		}
	}
}

// Allocations never overlap, and freed memory is reused for other size classes.
func TestArenaReusesMemory(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	type chunk struct {
		ref uint32
		n   int
		by  byte
	}
	m, all, pages := new(arena), []chunk(nil), 0
	for round := range 40 {
		maxSize := 16 + rnd.IntN(500)
		for size := 0; size < 2<<20; {
			n := 1 + rnd.IntN(maxSize)
			if rnd.IntN(1000) == 0 {
				n = rnd.IntN(maxUnits * unitBytes)
			}
			n = max(n, 4)
			ref, capacity := m.alloc(n)
			p := chunk{ref, n, byte(rnd.Uint32())}
			for i, b := range m.bytes(ref, capacity) {
				if b != 0 {
					t.Fatalf("byte %d of %d is not zero", i, capacity)
				}
			}
			for i := range m.bytes(ref, capacity) {
				m.bytes(ref, capacity)[i] = p.by
			}
			all, size = append(all, p), size+capacity
		}
		for _, p := range all {
			for i, b := range m.bytes(p.ref, allocSize(p.n)) {
				if b != p.by {
					t.Fatalf("byte %d of %d was overwritten", i, p.n)
				}
			}
			m.release(p.ref, p.n)
		}
		if all = all[:0]; m.used != 0 {
			t.Fatalf("%d bytes leaked", m.used)
		}
		if round == 9 {
			pages = len(m.pages)
		}
	}
	if len(m.pages) > 2*pages {
		t.Errorf("%d pages after forty rounds, %d after ten", len(m.pages), pages)
	}
}

// NOOFFSETS disables phrase matching and shrinks the index. Adding NOFREQS shrinks it further.
func TestNoOffsetsAndNoFreqs(t *testing.T) {
	sizes := map[string]int64{}
	for _, options := range []string{"", "NOFREQS", "NOOFFSETS", "NOOFFSETS NOFREQS"} {
		ix := NewIndex(definition(t, options+" SCHEMA text TEXT"))
		for i := range 28000 { // enough to outweigh random variation in hash table size
			text := strings.Repeat("red ", 5*(i%7)) + "big shoes"
			if err := ix.Put([]byte(strconv.Itoa(i)), hashDoc(text)); err != nil {
				t.Fatal(err)
			}
		}
		for text, slop := range map[string]int{`"big shoes"`: -1, "shoes big": 2, "red shoes": 1, "red": -1} {
			q, err := ParseQuery([]byte(text), ix, &QueryOptions{Dialect: 2, Slop: slop})
			if err != nil {
				t.Fatal(err)
			}
			s := ix.Search(q, Order{Count: 1, By: -1})
			for !s.Step(neverYield) {
			}
			want := 28000
			if strings.Contains(text, "red") {
				want -= 4000 // one document in seven lacks "red"
			}
			if ix.NoOffsets && text[0] == '"' { // phrases cannot match, whereas SLOP is just ignored
				want = 0
			}
			if s.Total != want {
				t.Errorf("%s: %s finds %d documents, want %d", options, text, s.Total, want)
			}
		}
		sizes[options] = ix.Memory()
	}
	if sizes["NOOFFSETS NOFREQS"] >= sizes["NOOFFSETS"] || sizes["NOOFFSETS"] >= sizes[""] {
		t.Errorf("options did not reduce the index size: %v", sizes)
	}
}
