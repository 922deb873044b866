package search

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Keys of every format survive compression and the deletion of other keys in their group.
func TestKeyCompressionRoundTrip(t *testing.T) {
	kinds := []func(rnd *rand.Rand) string{
		func(rnd *rand.Rand) string { return fmt.Sprint("user:", rnd.IntN(3000)) },
		func(rnd *rand.Rand) string { return fmt.Sprintf("user:%06d", rnd.IntN(3000)) },
		func(rnd *rand.Rand) string { return fmt.Sprintf("session:%016x", rnd.Uint64N(1<<50)) },
		func(rnd *rand.Rand) string { return fmt.Sprint("n", rnd.Uint64()) },
		func(rnd *rand.Rand) string { return strings.Repeat("ab", rnd.IntN(40)) + fmt.Sprint(rnd.IntN(20)) },
		func(rnd *rand.Rand) string { return strings.Repeat("a\x00", rnd.IntN(4)) },
		func(rnd *rand.Rand) string { return strings.Repeat("long", rnd.IntN(1000)) },
		func(rnd *rand.Rand) string { return fmt.Sprint(rnd.IntN(5), strings.Repeat("x", 70000)) },
	}
	for seed := range uint64(16) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		ix, present := NewIndex(definition(t, "SCHEMA tag TAG")), map[string]bool{}
		kind := kinds[seed%uint64(len(kinds))]
		for range 800 {
			if rnd.IntN(100) == 0 {
				kind = kinds[rnd.IntN(len(kinds))]
			}
			key := kind(rnd)
			if rnd.IntN(3) == 0 && len(present) > 0 {
				for key = range present {
					break
				}
				ix.Delete([]byte(key))
				delete(present, key)
				continue
			}
			if err := ix.Put([]byte(key), hashDoc("a")); err != nil {
				t.Fatal(err)
			}
			present[key] = true
		}
		var got []string
		for _, key := range ix.First(ix.Len()) {
			got = append(got, string(key))
		}
		slices.Sort(got)
		if want := slices.Sorted(maps.Keys(present)); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d keys, want %d", seed, len(got), len(want))
		}
		for key := range present {
			if !ix.Has([]byte(key)) {
				t.Fatalf("seed %d: %.50q is not found", seed, key)
			}
			ix.Delete([]byte(key))
		}
		if ix.Len() != 0 || ix.docs.keys.heap != 0 || len(ix.docs.keys.long) != 0 || ix.docs.byKey.count != 0 {
			t.Errorf("seed %d: index not empty after deleting all keys: %d documents, %d bytes", seed, ix.Len(), ix.docs.keys.heap)
		}
	}
}
