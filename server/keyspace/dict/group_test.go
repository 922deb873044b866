package dict

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// A group, which packs per-page entry counts into a uint64, behaves like an array of those counts.
func TestGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var g group
		var want [groupPages]int
		for range rapid.IntRange(0, 20).Draw(t, "changes") {
			i := rapid.IntRange(0, groupPages-1).Draw(t, "page")
			want[i] = rapid.IntRange(0, maxPageCount).Draw(t, "n")
			g.set(i, want[i])
		}
		n := 0
		for i, count := range want {
			if got := g.count(i); got != count {
				t.Fatalf("count(%d) of %x is %d, want %d", i, g, got, count)
			}
			for k := range count {
				if page, entry, ok := g.at(n); page != i || entry != k || !ok {
					t.Fatalf("at(%d) of %x is %d, %d, %v, want %d, %d", n, g, page, entry, ok, i, k)
				}
				n++
			}
		}
		if _, _, ok := g.at(n); ok || g.sum() != n {
			t.Fatalf("group %x has %d entries, sum() = %d", g, n, g.sum())
		}
	})
}

// maxGroupCount decreases when the table shrinks. Otherwise Random would reject too many samples.
func TestMaxGroupCountDecreases(t *testing.T) {
	const total, left = 100_000, 6_000
	d := New()
	for i := range total {
		d.Set(fmt.Append(nil, i), nil)
	}
	full := d.pages.maxGroupCount
	for i := range total - left {
		d.Delete(fmt.Append(nil, i))
	}
	if mean := left / int(d.pages.groups()); d.pages.maxGroupCount > 3*mean || d.pages.maxGroupCount >= full {
		t.Errorf("maxGroupCount is %d, was %d; the mean is %d", d.pages.maxGroupCount, full, mean)
	}
}
