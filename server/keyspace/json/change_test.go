package json

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// model is a reference implementation of a document, as a tree of Go values.
type model struct{ root any }

// edit replaces the value at pos with the result of f, or deletes it if f returns false.
func (w *model) edit(v any, pos Place, f func(any) (any, bool)) (any, bool) {
	if len(pos) == 0 {
		return f(v)
	}
	i := int(pos[0])
	switch v := v.(type) {
	case []any:
		member, keep := w.edit(v[i], pos[1:], f)
		if !keep {
			return slices.Delete(slices.Clone(v), i, i+1), true
		}
		v[i] = member
	case *orderedObject:
		member, keep := w.edit(v.values[i], pos[1:], f)
		if !keep {
			return &orderedObject{slices.Delete(slices.Clone(v.names), i, i+1), slices.Delete(slices.Clone(v.values), i, i+1)}, true
		}
		v.values[i] = member
	}
	return v, true
}

// orderedObject is a JSON object that preserves key order.
type orderedObject struct {
	names  []string
	values []any
}

func toModel(v Value) any {
	switch v.Type() {
	case Array:
		a := []any{}
		v.Each(func(_ int, _ []byte, e Value) bool { a = append(a, toModel(e)); return true })
		return a
	case Object:
		o := &orderedObject{}
		v.Each(func(_ int, name []byte, e Value) bool {
			o.names, o.values = append(o.names, string(name)), append(o.values, toModel(e))
			return true
		})
		return o
	}
	return string(v.AppendTo(nil))
}

// check verifies that v is canonical and that the cached sizes of all nodes are correct.
func check(t testing.TB, v Value) {
	t.Helper()
	text := v.AppendTo(make([]byte, 0, v.Size()))
	if again, err := Append(make([]byte, 0, len(text)), text); err != nil || string(again) != string(text) {
		t.Fatalf("text is not canonical: %v", err)
	}
	if v.Size() != len(text) {
		t.Fatalf("size %d, text of %d", v.Size(), len(text))
	}
	if n := v.node; n != nil {
		if got := count(text[1:len(text)-1], n.kind == Object); got != n.len {
			t.Fatalf("%d members, counted %d", got, n.len)
		}
		for i := range n.chunks {
			if c := n.chunks[i].child; c != nil {
				check(t, Value{node: c})
			}
		}
	}
}

// Under random edits, large and small documents match the model, and a snapshot does not change.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		var parts []any
		for range 1 + r.IntN(400)*int(seed%3) {
			parts = append(parts, random(r, 4))
		}
		text, _ := json.Marshal(map[string]any{"list": parts, "one": random(r, 5), "map": wideObject(r, int(seed%3)*300)})
		d := New([]byte(canonical(t, string(text))))
		w := model{toModel(d.Root())}
		frozen := d.Freeze().(*Doc)
		before := string(frozen.Root().AppendTo(nil))
		for step := range 12 {
			if !randomChange(t, r, d, &w) {
				break
			}
			check(t, d.Root())
			if got, want := string(d.Root().AppendTo(nil)), string(marshalModel(w.root)); got != want {
				t.Fatalf("seed %d, step %d: %.300s\nshould be %.300s", seed, step, got, want)
			}
			if r.IntN(8) == 0 {
				d = d.Freeze().(*Doc)
			}
		}
		if string(frozen.Root().AppendTo(nil)) != before {
			t.Fatalf("seed %d: the frozen document changed", seed)
		}
	}
}

func wideObject(r *rand.Rand, n int) map[string]any {
	m := make(map[string]any)
	for i := range n {
		m[fmt.Sprint("name", i)] = random(r, 2)
	}
	return m
}

var changedPaths = []string{`$..a`, `$.list[*]`, `$.list[3:400:7]`, `$.one`, `$..b.c`, `$.map.name7`, `$.map.*`, `$..[0]`, `$.list[5]`, `$..d..e`}

func randomChange(t *testing.T, r *rand.Rand, d *Doc, w *model) bool {
	p, err := ParsePath([]byte(changedPaths[r.IntN(len(changedPaths))]))
	if err != nil {
		t.Fatal(err)
	}
	m, err := p.Find(d.Root())
	if err != nil {
		t.Fatal(err)
	}
	if r.IntN(3) > 0 && m.Len() > 3 { // edit a random subset of the matches
		some := &Matches{}
		for i := range m.Len() {
			if r.IntN(4) == 0 {
				some.indexes = append(some.indexes, m.At(i)...)
				some.ends = append(some.ends, len(some.indexes))
			}
		}
		m = some
	}
	edit := randomEdit(r, d, m.Len())
	// The model applies the edits one at a time, in reverse document order.
	order := make([]int, m.Len())
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return -slices.Compare(m.At(a), m.At(b)) })
	for _, i := range order {
		w.root, _ = w.edit(w.root, m.At(i), func(v any) (any, bool) {
			changed, keep := edit(i, New(marshalModel(v)))
			if !keep {
				return nil, false
			}
			return toModel(changed), true
		})
	}
	return d.Change(m, func(i int, v Value) (Value, bool) { return edit(i, &Doc{root: v, owner: d.owner}) })
}

// randomEdit returns an edit that is a pure function of the match index and value.
func randomEdit(r *rand.Rand, d *Doc, n int) func(int, *Doc) (Value, bool) {
	kind, text := r.IntN(5), []byte(fmt.Sprintf(`{"a":[%d,{"b":1}],"new":"%0*d"}`, r.IntN(100), 1+r.IntN(3)*3000, 7))
	from, to := r.IntN(5), r.IntN(5)
	return func(i int, v *Doc) (Value, bool) {
		root := v.Root()
		switch {
		case kind == 0:
			return root, i%3 > 0
		case kind == 1 || !root.IsContainer():
			return Of(text), true
		case root.Type() == Object:
			if kind == 2 {
				return v.Merge(root, Text([]byte(`{"a":null,"name9":{"x":1},"q":{"y":null}}`))), true
			}
			return v.Put(root, []byte(`"a"`), Of(text)), true
		case kind == 3:
			n := root.Len()
			return v.Splice(root, n, n, append(append([]byte("1,"), text...), ",3"...)), true
		}
		n := root.Len()
		a, b := min(from*n/4, to*n/4), max(from*n/4, to*n/4)
		return v.Splice(root, a, b, []byte("7,8")[:3*(kind/4)]), true
	}
}

func marshalModel(v any) []byte {
	switch v := v.(type) {
	case []any:
		text := []byte{'['}
		for i, e := range v {
			if i > 0 {
				text = append(text, ',')
			}
			text = append(text, marshalModel(e)...)
		}
		return append(text, ']')
	case *orderedObject:
		text := []byte{'{'}
		for i, e := range v.values {
			if i > 0 {
				text = append(text, ',')
			}
			text = append(append(text, v.names[i]...), ':')
			text = append(text, marshalModel(e)...)
		}
		return append(text, '}')
	}
	return []byte(v.(string))
}

// After one large value is stored at several positions, modifying one of them does not affect the
// others.
func TestSharedLargeValueIsCopiedOnWrite(t *testing.T) {
	large := func(c string) string { return "[" + strings.Repeat(c+",", TextMax) + c + "]" }
	d := New([]byte(`{"a":` + large("1") + `,"b":` + large("2") + `}`))
	put := func(path, text string) {
		p, err := ParsePath([]byte(path))
		if err != nil {
			t.Fatal(err)
		}
		m, err := p.Find(d.Root())
		if err != nil {
			t.Fatal(err)
		}
		v := Of([]byte(text))
		d.Change(m, func(int, Value) (Value, bool) { return v, true })
	}
	put("$.*", large("3"))
	put("$.a[0]", "4")
	_, b := d.Root().Member([]byte(`"b"`))
	if first, _ := b.At(0); string(first.AppendTo(nil)) != "3" {
		t.Errorf("modifying $.a[0] changed $.b[0] to %s", first.AppendTo(nil))
	}
}
