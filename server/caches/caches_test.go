package caches

import (
	"fmt"
	"slices"
	"testing"
)

// A table gives back each holder of a key once, however many there are, and forgets them.
func TestTable(t *testing.T) {
	table := NewTable()
	for _, holders := range []int{1, crowdMin - 1, crowdMin, 3 * crowdMin} {
		key, want := fmt.Appendf(nil, "k%d", holders), []uint64(nil)
		for id := range uint64(holders) {
			want = append(want, id)
			table.Add(key, uint64(holders)-1-id)
			table.Add(key, uint64(holders)-1-id) // it reads it again
		}
		if table.Len() != 1 || table.Held() != holders || string(table.Any()) != string(key) {
			t.Errorf("%d keys with %d holders, want 1 with %d", table.Len(), table.Held(), holders)
		}
		var got []uint64
		visit := func(id uint64) { got = append(got, id) }
		table.Take(key, visit)
		table.Take(key, visit)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("of %d holders %v are told", holders, got)
		}
		if table.Len() != 0 || table.Held() != 0 {
			t.Errorf("%d keys with %d holders are left", table.Len(), table.Held())
		}
	}
}

// Clients hear of the keys with their prefixes, and not of their own changes if they say so.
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
	p.Changed([]byte("a"), "") // by the server, too
	p.Changed([]byte("x"), "bob")
	var got []string
	told := func(c string, keys []string) { got = append(got, fmt.Sprint(c, keys)) }
	quiet := func(c string) bool { return c == "ann" }
	p.Tell(quiet, told)
	p.Tell(quiet, told)
	if want := []string{"cid[a abc x]", "ann[a]", "bob[a abc]", "bob[abc]"}; !slices.Equal(got, want) || p.Len() != 3 {
		t.Errorf("%d prefixes, told %q, want %q", p.Len(), got, want)
	}
}
