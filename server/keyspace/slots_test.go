package keyspace

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/slot"
)

// SlotKeys finds every key of a slot when the incremental index build is interleaved with writes and
// compaction.
func TestSlotKeysWithInterleavedWrites(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	s := New(Options{Seed: 7, CountSlots: true})
	s.SetNow(1)
	db, want := s.DB(0), map[string]bool{}
	key := func() []byte { return fmt.Appendf(nil, "{%d}%d", r.IntN(20), r.IntN(20_000)) }
	change := func(n int) {
		for range n {
			k := key()
			if r.IntN(3) == 0 {
				db.Delete(k)
				delete(want, string(k))
				continue
			}
			if err := db.SetString(k, []byte(strings.Repeat("v", r.IntN(200))), Raw, SetOpt{}); err != nil {
				t.Fatal(err)
			}
			want[string(k)] = true
		}
	}
	change(100_000)
	for range 300 {
		left := r.IntN(4)
		for !db.ListSlots(func() bool { left--; return left >= 0 }) {
			change(r.IntN(50))
			s.Maintain(nil)
			left = r.IntN(4)
		}
		n := slot.Of(fmt.Appendf(nil, "{%d}", r.IntN(20)))
		checkSlotKeys(t, db, n, want)
		if change(r.IntN(2000)); r.IntN(10) == 0 {
			s.Maintain(nil)
		}
	}
	if err := s.check(); err != nil {
		t.Error(err)
	}
}

func checkSlotKeys(t *testing.T, db *DB, number int, keys map[string]bool) {
	t.Helper()
	var want, got []string
	for k := range maps.Keys(keys) {
		if slot.Of([]byte(k)) == number {
			want = append(want, k)
		}
	}
	db.SlotKeys(number, len(keys), func(key []byte) { got = append(got, string(key)) })
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) || db.SlotLen(number) != len(want) {
		t.Fatalf("slot %d has %d keys, %d counted, %d found", number, len(want), db.SlotLen(number), len(got))
	}
	if few := min(10, len(want)); few > 0 {
		n := 0
		db.SlotKeys(number, few, func([]byte) { n++ })
		if n != few {
			t.Fatalf("got %d keys, want %d", n, few)
		}
	}
}

// The per-slot key lists behind SlotKeys are freed when they are unused or have grown too much.
func TestSlotListsAreDropped(t *testing.T) {
	s := New(Options{CountSlots: true})
	db := s.DB(0)
	set := func(n int) {
		if err := db.SetString([]byte("k"), make([]byte, n), Raw, SetOpt{}); err != nil {
			t.Fatal(err)
		}
	}
	set(1)
	db.ListSlots(nil)
	s.SetNow(slotListsIdleMs + 1)
	if s.Maintain(nil); db.ds.slotLists != nil {
		t.Error("slot lists not dropped after a minute")
	}
	db.ListSlots(nil)
	for n := range minSlotListsBudget + 4 {
		set(n % 2 * 100) // alternate sizes to force a new cell each time
	}
	if db.ds.slotLists != nil {
		t.Error("slot lists not dropped after many writes")
	}
}

func BenchmarkListSlots(b *testing.B) {
	s := New(Options{CountSlots: true})
	for i := range 1_000_000 {
		if err := s.DB(0).SetString(fmt.Appendf(nil, "key:%012d", i), make([]byte, 32), Raw, SetOpt{}); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		s.DB(0).ds.slotLists = nil
		s.DB(0).ListSlots(nil)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1e6, "ns/key")
}
