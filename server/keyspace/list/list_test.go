package list

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// contents returns all elements in order.
func contents(l *List) (all []string) {
	it := l.Iter(0, false)
	for {
		e, ok := it.Next()
		if !ok {
			return all
		}
		all = append(all, string(e.Append(nil)))
	}
}

// check compares l with want and verifies its cached totals against the tree.
func check(t interface{ Fatalf(string, ...any) }, l *List, want []string) {
	if got := contents(l); !slices.Equal(got, want) {
		t.Fatalf("holds %q, want %q", got, want)
	}
	if l.Len() != len(want) {
		t.Fatalf("Len %d, want %d", l.Len(), len(want))
	}
	var nodes, bytes, elements int
	l.EachNode(func(data []byte, plain bool) {
		nodes++
		bytes += len(data)
		if plain {
			elements++
			return
		}
		if err := listpack.Validate(data); err != nil || listpack.Len(data) == 0 {
			t.Fatalf("node %q: %v", data, err)
		}
		elements += listpack.Len(data)
	})
	if nodes != l.Nodes() || bytes != l.Bytes() || elements != l.Len() {
		t.Fatalf("%d nodes, %d bytes, %d elements; the list says %d, %d, %d", nodes, bytes, elements, l.Nodes(), l.Bytes(), l.Len())
	}
	if l.Packed() && l.Nodes() > 1 {
		t.Fatalf("%d nodes in a packed list", l.Nodes())
	}
	saved := 0
	if l.root != nil {
		saved = checkBranch(t, l.root, l.height)
	}
	if saved != l.saved {
		t.Fatalf("%d bytes saved by compression; the list says %d", saved, l.saved)
	}
}

func checkBranch(t interface{ Fatalf(string, ...any) }, b *branch, height int) (saved int) {
	if len(b.children) == 0 || len(b.children) > maxChildren {
		t.Fatalf("branch has %d children", len(b.children))
	}
	for _, k := range b.children {
		want := 0
		if height > 0 {
			want = k.branch.count()
			saved += checkBranch(t, k.branch, height-1)
		} else {
			want = k.node.count
			saved += k.node.size() - len(k.node.data)
		}
		if k.count != want {
			t.Fatalf("count %d, want %d", k.count, want)
		}
	}
	return saved
}

var elementGen = rapid.OneOf(
	rapid.SampledFrom([]string{"", "a", "b", "1", "-7", "12345", "a word", "01"}),
	rapid.Map(rapid.IntRange(0, 300), func(n int) string { return strings.Repeat("x", n) }),
)

// Under random operations a List matches a slice, and its snapshots never change.
func TestListAgainstSlice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fill := rapid.SampledFrom([]int{1, 2, 5, 100, -1, -2, -5, 0}).Draw(t, "fill")
		l := New(fill)
		if rapid.Bool().Draw(t, "packed") {
			l = Of(listpack.New())
		}
		l.Depth = rapid.SampledFrom([]int{0, 1, 2, 5}).Draw(t, "depth")
		l.Compressor = new(lzf.Compressor)
		l.Large = rapid.SampledFrom([]int{LargeDefault, 20, 200}).Draw(t, "large")
		m := &model{l: l, fill: fill, frozen: make(map[*List][]string)}
		t.Repeat(map[string]func(*rapid.T){
			"":        func(t *rapid.T) { check(t, m.l, m.want) },
			"push":    m.push,
			"many":    m.pushMany,
			"insert":  m.insert,
			"replace": m.replace,
			"delete":  m.delete,
			"remove":  m.remove,
			"read":    m.read,
			"freeze":  m.freeze,
			"shrink":  func(*rapid.T) { m.l.Shrink(fill, false) },
		})
		for f, want := range m.frozen {
			check(t, f, want)
		}
	})
}

type model struct {
	l      *List
	fill   int
	want   []string
	frozen map[*List][]string
}

// index returns a random valid index.
func (m *model) index(t *rapid.T) int {
	if len(m.want) == 0 {
		t.Skip("empty")
	}
	return rapid.IntRange(0, len(m.want)-1).Draw(t, "i")
}

func (m *model) push(t *rapid.T) {
	s, front := elementGen.Draw(t, "s"), rapid.Bool().Draw(t, "front")
	m.l.Grow(m.fill, len(s), 1)
	m.l.Push([]byte(s), front)
	if front {
		m.want = append([]string{s}, m.want...)
	} else {
		m.want = append(m.want, s)
	}
}

func (m *model) pushMany(t *rapid.T) {
	s, front := elementGen.Draw(t, "s"), rapid.Bool().Draw(t, "front")
	m.l.Grow(m.fill, 200*len(s), 200)
	for range 200 {
		m.l.Push([]byte(s), front)
	}
	if front {
		m.want = append(slices.Repeat([]string{s}, 200), m.want...)
	} else {
		m.want = append(m.want, slices.Repeat([]string{s}, 200)...)
	}
}

func (m *model) insert(t *rapid.T) {
	i, s, after := m.index(t), elementGen.Draw(t, "s"), rapid.Bool().Draw(t, "after")
	m.l.Grow(m.fill, len(s), 1)
	m.l.Insert(i, []byte(s), after)
	if after {
		i++
	}
	m.want = slices.Insert(m.want, i, s)
}

func (m *model) replace(t *rapid.T) {
	i, s := m.index(t), elementGen.Draw(t, "s")
	m.l.Grow(m.fill, len(s), 1)
	m.l.Replace(i, []byte(s))
	m.want[i] = s
}

func (m *model) delete(t *rapid.T) {
	i := m.index(t)
	n := rapid.IntRange(0, min(len(m.want)-i, 150)).Draw(t, "n")
	m.l.Delete(i, n)
	m.want = slices.Delete(m.want, i, i+n)
}

func (m *model) remove(t *rapid.T) {
	s := elementGen.Draw(t, "s")
	limit := rapid.SampledFrom([]int{-1, 1, 2, 50}).Draw(t, "most")
	fromEnd := rapid.Bool().Draw(t, "fromEnd")
	deleted := m.l.Remove([]byte(s), limit, fromEnd)
	want := 0
	for want != limit {
		i := slices.Index(m.want, s)
		if fromEnd {
			for i = len(m.want) - 1; i >= 0 && m.want[i] != s; i-- {
			}
		}
		if i < 0 {
			break
		}
		m.want = slices.Delete(m.want, i, i+1)
		want++
	}
	if deleted != want {
		t.Fatalf("Remove(%q, %d, %v) = %d, want %d", s, limit, fromEnd, deleted, want)
	}
}

func (m *model) read(t *rapid.T) {
	i := m.index(t)
	if got := string(m.l.At(i).Append(nil)); got != m.want[i] {
		t.Fatalf("At(%d) = %q, want %q", i, got, m.want[i])
	}
	it := m.l.Iter(i, true)
	for ; i >= 0; i-- {
		e, ok := it.Next()
		if got := string(e.Append(nil)); !ok || got != m.want[i] {
			t.Fatalf("element %d, backwards: %q, want %q", i, got, m.want[i])
		}
	}
	if _, ok := it.Next(); ok {
		t.Fatalf("backward iterator continued past the first element")
	}
}

// freeze takes a snapshot and randomly continues with either the snapshot or the original.
func (m *model) freeze(t *rapid.T) {
	if len(m.frozen) > 20 {
		t.Skip("enough")
	}
	f := m.l.Freeze().(*List)
	if rapid.Bool().Draw(t, "other side") {
		m.l, f = f, m.l
	}
	m.frozen[f] = slices.Clone(m.want)
}

// A snapshot can be read while the original is modified concurrently.
func TestSnapshotConcurrentRead(t *testing.T) {
	l := New(-1)
	var want []string
	for i := range 5000 {
		want = append(want, fmt.Sprint("element ", i))
		l.Push([]byte(want[i]), false)
	}
	f := l.Freeze().(*List)
	done := make(chan []string)
	go func() { done <- contents(f) }()
	for i := range 5000 {
		l.Push([]byte("x"), true)
		l.Replace(i*7%l.Len(), []byte("y"))
		l.Delete(l.Len()-1, 1)
	}
	if got := <-done; !slices.Equal(got, want) {
		t.Error("the frozen list changed")
	}
}

// A list keeps the listpack encoding up to list-max-listpack-size, and a quicklist converts back at
// half that limit.
func TestGrowAndShrink(t *testing.T) {
	l := Of(listpack.New())
	for range 4 {
		if l.Grow(4, 1, 1) {
			t.Fatal("converted to a quicklist below the limit")
		}
		l.Push([]byte("x"), false)
	}
	if l.Encoding() != keyspace.Listpack || !l.Grow(4, 1, 1) || l.Encoding() != keyspace.Quicklist {
		t.Fatal("a fifth element should convert the list to a quicklist")
	}
	l.Push([]byte("x"), false)
	l.Delete(0, 2)
	if l.Nodes() != 2 || l.Shrink(4, false) {
		t.Fatal("a list with two nodes should stay a quicklist")
	}
	l.Delete(2, 1)
	if l.Nodes() != 1 || !l.Shrink(4, false) || l.Encoding() != keyspace.Listpack {
		t.Fatal("two elements in one node should convert to a listpack")
	}
	check(t, l, []string{"x", "x"})
}

// Pushing at either end produces full nodes and full branches.
func TestPushedListIsDense(t *testing.T) {
	for _, front := range []bool{true, false} {
		l := New(2)
		for range 64 * 64 * 4 {
			l.Push([]byte("x"), front)
		}
		if l.Nodes() != 64*64*2 || l.height != 2 || len(l.root.children) != 2 {
			t.Errorf("%d nodes, height %d, %d children", l.Nodes(), l.height, len(l.root.children))
		}
	}
}

// All nodes except Depth at each end are compressed, including after edits.
func TestInnerNodesAreCompressed(t *testing.T) {
	l := New(-1)
	l.Depth, l.Compressor = 2, new(lzf.Compressor)
	var want []string
	for i := range 3000 {
		want = append(want, fmt.Sprint("an element of some length ", i))
		l.Push([]byte(want[i]), false)
	}
	compressed := func() (n int) {
		for i := 0; i < l.Len(); {
			node, first := l.nodeOf(i)
			if node.rawSize > 0 {
				n++
			}
			i = first + node.count
		}
		return n
	}
	if got := compressed(); got != l.Nodes()-4 || l.Nodes() < 10 {
		t.Errorf("%d of %d nodes are compressed", got, l.Nodes())
	}
	l.Replace(1500, []byte("x"))
	l.Insert(1500, []byte("y"), true)
	l.Delete(1502, 1)
	want[1500] = "x"
	want = slices.Delete(slices.Insert(want, 1501, "y"), 1502, 1503)
	check(t, l, want)
	if got := compressed(); got != l.Nodes()-4 {
		t.Errorf("after changes %d of %d nodes are compressed", got, l.Nodes())
	}
	if l.MemoryUsage(5) > int64(l.Bytes()) || l.MemoryUsage(0) > int64(l.Bytes()) {
		t.Errorf("takes %d bytes, %d uncompressed", l.MemoryUsage(5), l.Bytes())
	}
}

func BenchmarkPushPop(b *testing.B) {
	l := New(-2)
	for i := range 100000 {
		l.Push(fmt.Append(nil, "element:", i), false)
	}
	s := []byte("element:123")
	b.ReportAllocs()
	for b.Loop() {
		l.Push(s, true)
		l.Delete(l.Len()-1, 1)
	}
}

func BenchmarkIndex(b *testing.B) {
	l := New(-2)
	for i := range 1000000 {
		l.Push(fmt.Append(nil, "element:", i), false)
	}
	i := 0
	b.ReportAllocs()
	for b.Loop() {
		i = (i + 7919) % l.Len()
		l.At(i)
	}
}
