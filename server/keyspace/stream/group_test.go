package stream

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// modelGroup is a map-based reference implementation of Group.
type modelGroup struct {
	pending   map[ID]modelPending
	consumers map[string]bool
}

type modelPending struct {
	holder     string
	at         int64
	deliveries uint64
}

func (m *modelGroup) clone() *modelGroup {
	return &modelGroup{maps.Clone(m.pending), maps.Clone(m.consumers)}
}

// Under random operations the group and consumer PELs match the model, and snapshots do not change.
func TestGroupMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, groups := New(), map[string]*modelGroup{}
		var frozen []*Stream
		var frozenModels []map[string]*modelGroup
		for i := range rapid.IntRange(1, 200).Draw(t, "steps") {
			name := rapid.SampledFrom([]string{"g", "h"}).Draw(t, "group")
			switch op := rapid.IntRange(0, 99).Draw(t, "op"); {
			case op < 5:
				_, exists := groups[name]
				if (s.CreateGroup([]byte(name), ID{}, 0) == nil) != exists {
					t.Fatalf("create %s", name)
				}
				if !exists {
					groups[name] = &modelGroup{map[ID]modelPending{}, map[string]bool{}}
				}
			case op < 7:
				_, exists := groups[name]
				if s.DestroyGroup([]byte(name)) != exists {
					t.Fatalf("destroy %s", name)
				}
				delete(groups, name)
			case op < 12:
				frozen = append(frozen, s.Freeze().(*Stream))
				models := map[string]*modelGroup{}
				for name, m := range groups {
					models[name] = m.clone()
				}
				frozenModels = append(frozenModels, models)
			default:
				g := s.EditGroup([]byte(name))
				if m, exists := groups[name]; (g != nil) != exists {
					t.Fatalf("group %s", name)
				} else if exists {
					randomGroupOp(t, g, m, int64(i))
				}
			}
		}
		checkGroups(t, s, groups)
		for i := range frozen {
			checkGroups(t, frozen[i], frozenModels[i])
		}
	})
}

func randomGroupOp(t *rapid.T, g *Group, m *modelGroup, now int64) {
	name := rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "consumer")
	id := ID{rapid.Uint64Range(0, 150).Draw(t, "id"), 0}
	switch op := rapid.IntRange(0, 9).Draw(t, "group op"); {
	case op < 6:
		c := g.EditConsumer([]byte(name))
		if (c != nil) != m.consumers[name] {
			t.Fatalf("consumer %s", name)
		}
		if c == nil {
			c = g.CreateConsumer([]byte(name), now)
			m.consumers[name] = true
		}
		g.Deliver(id, c, now, uint64(op))
		m.pending[id] = modelPending{name, now, uint64(op)}
	case op < 9:
		_, exists := m.pending[id]
		if g.Ack(id) != exists {
			t.Fatalf("ack %v", id)
		}
		delete(m.pending, id)
	default:
		n := 0
		maps.DeleteFunc(m.pending, func(_ ID, p modelPending) bool {
			if p.holder == name {
				n++
			}
			return p.holder == name
		})
		if got := g.DeleteConsumer([]byte(name)); got != n {
			t.Fatalf("delete %s: %d, want %d", name, got, n)
		}
		delete(m.consumers, name)
	}
}

func checkGroups(t *rapid.T, s *Stream, groups map[string]*modelGroup) {
	if len(s.Groups()) != len(groups) {
		t.Fatalf("%d groups, want %d", len(s.Groups()), len(groups))
	}
	for _, g := range s.Groups() {
		m := groups[string(g.Name())]
		ids := slices.SortedFunc(maps.Keys(m.pending), ID.Compare)
		i, held := 0, 0
		for id, p := range g.All(ID{}) {
			got := modelPending{string(g.Holder(*p).Name()), p.DeliveredAt, p.Deliveries}
			if id != ids[i] || got != m.pending[id] {
				t.Fatalf("%v is %v, want %v %v", id, got, ids[i], m.pending[ids[i]])
			}
			i++
		}
		names := []string{}
		for c := range g.Consumers() {
			names = append(names, string(c.Name()))
			n := 0
			for id := range c.All(ID{}) {
				if m.pending[id].holder != string(c.Name()) {
					t.Fatalf("%s has %v", c.Name(), id)
				}
				n++
			}
			if n != c.PendingCount() {
				t.Fatalf("%s has %d entries, PendingCount = %d", c.Name(), n, c.PendingCount())
			}
			held += n
		}
		want := slices.Sorted(maps.Keys(m.consumers))
		if i != len(ids) || g.PendingCount() != i || held != i || fmt.Sprint(names) != fmt.Sprint(want) {
			t.Fatalf("%d pending, PendingCount = %d, %d owned by consumers, want %d; consumers %v, want %v",
				i, g.PendingCount(), held, len(ids), names, want)
		}
	}
}

// After XSETID lowers the last ID, a new node may reuse the base ID of a removed one. The cached
// deletedPrefix must not carry over.
func TestReusedNodeID(t *testing.T) {
	var p Packer
	s := New()
	pairs := [][]byte{[]byte("f"), []byte("v")}
	fill := func() {
		for i := range uint64(5) {
			if err := s.Add(&p, Limits{}, ID{1, i}, pairs); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill()
	s.Trim(&p, Trim{MaxLen: 2})
	s.Trim(&p, Trim{})
	s.SetIDs(ID{0, 1}, nil, nil)
	fill()
	n := 0
	for it := s.Range(&p, ID{}, MaxID); it.Next(); n++ {
	}
	if n != 5 || s.FirstID() != (ID{1, 0}) {
		t.Errorf("%d entries from %v on", n, s.FirstID())
	}
}

// RadixNodes matches the radix-tree-nodes count that Redis reports for the same keys.
func TestRadixNodes(t *testing.T) {
	tests := []struct {
		ids  []ID
		want int
	}{
		{nil, 1},
		{[]ID{{1, 1}}, 2},
		{[]ID{{1, 1}, {1, 2}}, 4},
		{[]ID{{1, 1}, {1, 2}, {1, 3}}, 5},
		{[]ID{{1, 1}, {1, 256}}, 6},
		{[]ID{{1, 1}, {1, 2}, {2, 1}}, 8},
	}
	for _, test := range tests {
		var p Packer
		s := New()
		for _, id := range test.ids {
			if err := s.Add(&p, Limits{NodeEntries: 1}, id, [][]byte{nil, nil}); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.RadixNodes(); got != test.want {
			t.Errorf("%v: %d nodes, want %d", test.ids, got, test.want)
		}
	}
}
