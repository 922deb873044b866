package array

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// An array and all its snapshots match a map model at dense, sparse and extreme indexes.
func TestAgreesWithMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	index := func() uint64 {
		i := r.Uint64N(70) << (r.UintN(5) * 15)
		if r.IntN(4) == 0 {
			return MaxIndex - min(i, MaxIndex)
		}
		return min(i, MaxIndex)
	}
	a, model := New(), map[uint64]string{}
	frozen := map[*Array]map[uint64]string{a: model}
	for step := range 20000 {
		i, j := index(), index()
		_, exists := model[i]
		switch n := r.IntN(200); {
		case n == 0:
			frozen[a.Freeze().(*Array)] = maps.Clone(model)
		case n == 1:
			a.DeleteRange(i, j)
			maps.DeleteFunc(model, func(k uint64, _ string) bool { return i <= k && k <= j })
		case n < 80:
			if delete(model, i); a.Delete(i) != exists {
				t.Fatalf("Delete(%d) = %v", i, !exists)
			}
		default:
			if model[i] = strconv.Itoa(step); a.Set(i, model[i]) == exists {
				t.Fatalf("Set(%d) = %v", i, exists)
			}
		}
	}
	for a, model := range frozen {
		from, to := index(), index()
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(k uint64) bool { return k < min(from, to) || k > max(from, to) })
		if from > to {
			slices.Reverse(want)
		}
		var got []uint64
		for i := range a.Range(from, to) {
			got = append(got, i)
		}
		if !slices.Equal(got, want) || a.Len() != len(model) || !maps.Equal(maps.Collect(a.All()), model) {
			t.Fatalf("Range(%d, %d) = %v, want %v; or the elements differ", from, to, got, want)
		}
	}
	if a.DeleteRange(0, MaxIndex); a.MemoryUsage(0) != New().MemoryUsage(0) {
		t.Errorf("an emptied array uses %d bytes", a.MemoryUsage(0))
	}
}
