package shards

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A resize may be interrupted after any transfer, and followed by one to another size.
func TestResizeReachesEqualShares(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const total = 101
		slots := make([][]int, 7)
		for slot := range total {
			slots[0] = append(slots[0], slot)
		}
		count := 0
		for _, steps := range []int{rapid.IntRange(0, 5).Draw(t, "steps"), len(slots)} {
			count = rapid.IntRange(1, len(slots)).Draw(t, "count")
			for ; steps > 0 && len(Resize(slots, count)) > 0; steps-- {
				next := Resize(slots, count)[0]
				slots[next.To] = slices.Concat(slots[next.To], next.Slots)
				slots[next.From] = slices.DeleteFunc(slices.Clone(slots[next.From]), func(slot int) bool { return slices.Contains(next.Slots, slot) })
			}
		}
		for i, own := range slots {
			if extra := len(own) - total/count; i < count && (extra < 0 || extra > 1) || i >= count && len(own) > 0 {
				t.Fatalf("master %d of %d has %d slots", i, count, len(own))
			}
		}
	})
}
