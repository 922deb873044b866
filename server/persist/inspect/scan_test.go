package inspect

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

func TestLargestIgnoresInputOrder(t *testing.T) {
	for _, sizes := range [][]int64{{1, 100, 50}, {100, 1, 50}, {50, 100, 1}, {1, 2, 3, 100, 50, 4, 5, 6}} {
		top := Largest{N: 2}
		for _, size := range sizes {
			top.Add(Key{Record: &rdb.Record{}, Bytes: size})
		}
		var got []int64
		for _, e := range top.Keys() {
			got = append(got, e.Bytes)
		}
		if want := []int64{100, 50}; !slices.Equal(got, want) {
			t.Errorf("largest of %v = %v, want %v", sizes, got, want)
		}
	}
}
