package caches

import (
	"fmt"
	"slices"
	"testing"
)

// Take visits each reader of a key exactly once and removes the key, in both representations.
func TestTable(t *testing.T) {
	table := NewTable()
	for _, readers := range []int{1, minLargeSet - 1, minLargeSet, 3 * minLargeSet} {
		key, want := fmt.Appendf(nil, "k%d", readers), []uint64(nil)
		for id := range uint64(readers) {
			want = append(want, id)
			table.Add(key, uint64(readers)-1-id)
			table.Add(key, uint64(readers)-1-id) // duplicate read
		}
		if table.Len() != 1 || table.Held() != readers || string(table.Any()) != string(key) {
			t.Errorf("%d keys with %d readers, want 1 with %d", table.Len(), table.Held(), readers)
		}
		var got []uint64
		visit := func(id uint64) { got = append(got, id) }
		table.Take(key, visit)
		table.Take(key, visit)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%d readers: visited %v", readers, got)
		}
		if table.Len() != 0 || table.Held() != 0 {
			t.Errorf("%d keys with %d readers are left", table.Len(), table.Held())
		}
	}
}

// Clients are notified of keys that match their prefixes; with NOLOOP, not of their own writes.
func TestPrefixes(t *testing.T) {
	var p Prefixes[string]
	p.Add("a", "ann")
	p.Add("a", "bob")
	p.Add("ab", "bob")
	p.Add("", "cid")
	p.Add("x", "ann")
	p.Remove("x", "ann")
	p.Changed([]byte("abc"), "ann")
	p.Changed([]byte("a"), "bob")
	p.Changed([]byte("a"), "") // also modified by the server
	p.Changed([]byte("x"), "bob")
	var got []string
	record := func(c string, keys []string) { got = append(got, fmt.Sprint(c, keys)) }
	noLoop := func(c string) bool { return c == "ann" }
	p.Tell(noLoop, record)
	p.Tell(noLoop, record)
	if want := []string{"cid[a abc x]", "ann[a]", "bob[a abc]", "bob[abc]"}; !slices.Equal(got, want) || p.Len() != 3 {
		t.Errorf("%d prefixes, notifications %q, want %q", p.Len(), got, want)
	}
}
