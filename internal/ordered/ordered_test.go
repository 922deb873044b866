package ordered

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Random operations give the same results as a slice-based reference model.
func TestMapMatchesModel(t *testing.T) {
	type pair struct{ key, value int }
	rng := rand.New(rand.NewPCG(1, 2))
	var m Map[int, int]
	var want []pair
	for step := range 20000 {
		keyRange := 5 + step/200 // grows past maxLinearScan
		key := rng.IntN(keyRange)
		i := slices.IndexFunc(want, func(p pair) bool { return p.key == key })
		if m.Has(key) != (i >= 0) {
			t.Fatalf("step %d: Has(%d) = %v", step, key, i < 0)
		}
		if rng.IntN(2) == 0 {
			m.Set(key, step)
			if i >= 0 {
				want[i].value = step
			} else {
				want = append(want, pair{key, step})
			}
		} else {
			if m.Delete(key) != (i >= 0) {
				t.Fatalf("step %d: Delete(%d) = %v", step, key, i < 0)
			}
			if i >= 0 {
				want = slices.Delete(want, i, i+1)
			}
		}
		var got []pair
		for k, v := range m.All() {
			got = append(got, pair{k, v})
			if m.Get(k) != v {
				t.Fatalf("step %d: Get(%d) = %d, not %d", step, k, m.Get(k), v)
			}
		}
		if !slices.Equal(got, want) || m.Len() != len(want) {
			t.Fatalf("step %d: %v (%d), not %v", step, got, m.Len(), want)
		}
		if len(m.entries) > 2*len(want)+maxLinearScan {
			t.Fatalf("step %d: %d slots for %d entries", step, len(m.entries), len(want))
		}
	}
}

// Entries may be deleted and inserted during an iteration.
func TestMapMutationDuringIteration(t *testing.T) {
	var m Map[int, int]
	for i := range 100 {
		m.Set(i, i)
	}
	seen := 0
	for k := range m.All() {
		if k != seen {
			t.Fatalf("%d after %d", k, seen-1)
		}
		seen++
		m.Delete(k)
		m.Set(1000+k, k)
	}
	if seen != 100 || m.Len() != 100 {
		t.Errorf("saw %d, %d are left", seen, m.Len())
	}
}

// After visits every entry and wraps around.
func TestMapAfter(t *testing.T) {
	var m Map[int, int]
	for i := range 20 {
		m.Set(i, i)
	}
	for i := range 7 {
		m.Delete(2 * i)
	}
	var got []int
	pos, value := -1, 0
	for range m.Len() + 1 {
		pos, value = m.After(pos)
		got = append(got, value)
	}
	if want := []int{1, 3, 5, 7, 9, 11, 13, 14, 15, 16, 17, 18, 19, 1}; !slices.Equal(got, want) {
		t.Errorf("%v, not %v", got, want)
	}
}
