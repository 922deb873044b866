package own

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func contents(all func(func(field, data []byte) bool)) map[string]string {
	m := map[string]string{}
	for field, data := range all {
		m[string(field)] = string(data)
	}
	return m
}

// Under random edits, small and large values match a map, and reads through a Draft reflect its
// uncommitted changes.
func TestValueMatchesModel(t *testing.T) {
	typ := Type{"counters1", 3}
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 60 {
		view, model := View{}, map[string]string{}
		for range 30 {
			var d Draft
			next := maps.Clone(model)
			for range r.IntN(20) {
				field, data := fmt.Append(nil, "f", r.IntN(1+round*2)), bytes.Repeat([]byte{'d'}, r.IntN(20))
				if r.IntN(3) == 0 {
					d.Delete(field)
					delete(next, string(field))
				} else {
					d.Put(field, data)
					next[string(field)] = string(data)
				}
			}
			compareDraft(t, &d, view, next)
			e := Change(view, typ, nil)
			for _, p := range d.Changes() {
				_, existed := model[string(p.Field)]
				if p.Goes && e.Delete(p.Field) != existed {
					t.Fatalf("Delete(%s) misreported whether the field existed", p.Field)
				}
				if !p.Goes && e.Put(p.Field, p.Data) == existed {
					t.Fatalf("Put(%s) misreported whether the field is new", p.Field)
				}
			}
			if e.Empty() != (len(next) == 0) {
				t.Fatalf("with %d fields, Empty() = %v", len(next), e.Empty())
			}
			view, model = ViewOf(e.Value()), next
			if got := contents(view.All()); !maps.Equal(got, model) || view.Type() != typ || view.Len() != len(model) {
				t.Fatalf("%v holds %v, want %v", view.Type(), got, model)
			}
		}
	}
}

func compareDraft(t *testing.T, d *Draft, v View, want map[string]string) {
	t.Helper()
	got, cursor := map[string]string{}, uint64(0)
	for {
		cursor = d.Scan(v, cursor, func(field, data []byte) { got[string(field)] = string(data) })
		if cursor == 0 {
			break
		}
	}
	if !maps.Equal(got, want) || d.Len(v) != len(want) {
		t.Fatalf("the draft has %d fields: %v, want %v", d.Len(v), got, want)
	}
	for field, data := range want {
		if now, ok := d.Get(v, []byte(field)); !ok || string(now) != data {
			t.Fatalf("%s is %q, want %q", field, now, data)
		}
	}
}

// A scan misses no field when the buffered changes of a Draft are committed partway through.
func TestScanResumesAfterCommit(t *testing.T) {
	for n := range 100 {
		var d Draft
		base := Change(View{}, Type{"counters1", 0}, nil)
		for i := range 100 {
			if i < n {
				base.Put(fmt.Append(nil, i), nil)
			} else {
				d.Put(fmt.Append(nil, i), nil)
			}
		}
		view, seen, cursor := ViewOf(base.Value()), map[string]bool{}, uint64(0)
		for step := 0; step == 0 || cursor != 0; step++ {
			cursor = d.Scan(view, cursor, func(field, _ []byte) { seen[string(field)] = true })
			if step == n%5 {
				e := Change(view, Type{"counters1", 0}, nil)
				for _, p := range d.Changes() {
					e.Put(p.Field, p.Data)
				}
				view, d = ViewOf(e.Value()), Draft{}
			}
		}
		if len(seen) != 100 {
			t.Fatalf("%d of 100 fields were seen", len(seen))
		}
	}
}

func TestTypes(t *testing.T) {
	for _, c := range []struct {
		Type
		valid bool
	}{{Type{"counters1", 1023}, true}, {Type{"Counter-_", 0}, true}, {Type{"counters1", 1024}, false}, {Type{"counters1", -1}, false},
		{Type{"counter", 0}, false}, {Type{"count rs1", 0}, false}, {Type{"ReJSON-RL", 0}, false}, {Type{"vectorset", 0}, false}} {
		if c.Valid() != c.valid {
			t.Errorf("%v", c)
		}
	}
}
