package vectors

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/vedette-ha/vedette/server/search/vector"
)

func vec(numbers ...float64) []byte { return vector.Append(nil, vector.Float32, numbers...) }

func drawVec(r *rand.Rand, dim int) []byte {
	numbers := make([]float64, dim)
	for i := range numbers {
		numbers[i] = r.NormFloat64()
	}
	return vec(numbers...)
}

type model map[string][2]string // vector, attributes

func (s *Set) assertMatches(t *testing.T, want model) {
	t.Helper()
	if s.Len() != len(want) {
		t.Fatalf("%d elements, want %d", s.Len(), len(want))
	}
	attributes := 0
	for name, w := range want {
		p, ok := s.Place([]byte(name))
		if !ok || string(s.Name(p)) != name || string(s.Attributes(p)) != w[1] {
			t.Fatalf("%s: index %d, found %v, name %s, attributes %s, want %s", name, p, ok, s.Name(p), s.Attributes(p), w[1])
		}
		if w[1] != "" {
			attributes++
		}
		found := s.Search(&Query{Vector: []byte(w[0]), Count: 1, Exact: true, Epsilon: 2})
		if q := found[0].Place; q != p && found[0].Score > s.Similarity(p, p)+1e-6 {
			t.Fatalf("%s is nearer to the vector of %s", s.Name(q), name)
		}
	}
	if s.AttributesCount() != attributes {
		t.Errorf("%d elements have attributes, want %d", s.AttributesCount(), attributes)
	}
}

// Under random operations a Set matches a map, snapshots do not change, and a serialization round trip
// preserves the elements and the graph.
func TestSetMatchesModel(t *testing.T) {
	const dim = 12
	for _, storage := range []vector.Storage{vector.Exact, vector.Q8} {
		r := rand.New(rand.NewPCG(5, uint64(storage)))
		s, err := New(Options{Dim: dim, Storage: storage, Links: 4})
		if err != nil {
			t.Fatal(err)
		}
		now := model{}
		var frozen *Set
		var frozenWant model
		for step := range 4000 {
			name := fmt.Sprint("element:", r.IntN(200))
			w, exists := now[name]
			switch r.IntN(5) {
			case 0, 1:
				w[0] = string(drawVec(r, dim))
				if s.Put([]byte(name), []byte(w[0]), 20) == exists {
					t.Fatalf("%s is new: %v", name, !exists)
				}
				now[name] = w
			case 2:
				if p, _ := s.Place([]byte(name)); exists {
					w[1] = fmt.Sprintf(`{"n":%d}`, r.IntN(5))[:r.IntN(2)*7]
					s.SetAttributes(p, []byte(w[1]))
					now[name] = w
				}
			default:
				if s.Remove([]byte(name)) != exists {
					t.Fatalf("Remove(%s): want %v", name, exists)
				}
				delete(now, name)
			}
			if step%500 == 499 {
				s.assertMatches(t, now)
				if frozen != nil {
					frozen.assertMatches(t, frozenWant)
				}
				frozen, frozenWant = s.Freeze().(*Set), model{}
				maps.Copy(frozenWant, now)
				reload(t, s).assertMatches(t, now)
			}
		}
	}
}

// reload round-trips s through a Loader and checks that further inserts give both sets the same graph.
func reload(t *testing.T, s *Set) *Set {
	t.Helper()
	l, err := NewLoader(s.Options, nil)
	if err != nil {
		t.Fatal(err)
	}
	stride := uint64(1 + s.Len()%2*100) // node IDs written by Redis may have gaps
	s.EachNode(func(n *Node) {
		n.ID *= stride
		for _, links := range n.Links {
			for i := range links {
				links[i] *= stride
			}
		}
		if err := l.Add(n); err != nil {
			t.Fatal(err)
		}
	})
	loaded, err := l.Set()
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 { // apply identical inserts to both sets
		name, v := fmt.Append(nil, "more", i), drawVec(rand.New(rand.NewPCG(uint64(i), 1)), s.Dim)
		s.Put(name, v, 20)
		loaded.Put(name, v, 20)
	}
	for p := range uint32(s.Len()) {
		if a, b := s.Links(p), loaded.Links(p); !reflect.DeepEqual(a, b) || !bytes.Equal(s.Name(p), loaded.Name(p)) {
			t.Fatalf("%s is linked with %v and %s with %v", s.Name(p), a, loaded.Name(p), b)
		}
	}
	for i := range 50 {
		s.Remove(fmt.Append(nil, "more", i))
		loaded.Remove(fmt.Append(nil, "more", i))
	}
	return loaded
}

// The fast Walsh–Hadamard projection matches multiplication by the explicit matrix.
func TestReduce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, o := range []Options{{Dim: 3, Input: 5}, {Dim: 1, Input: 1}, {Dim: 16, Input: 16}, {Dim: 100, Input: 300}} {
		s, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		in := drawVec(r, o.Input)
		got, matrix := s.reduce(in), s.Matrix()
		other := *s
		other.matrix = make([]float32, o.Dim*o.Input)
		for i := range other.matrix {
			other.matrix[i] = math.Float32frombits(binary.LittleEndian.Uint32(matrix[i*4:]))
		}
		want := other.reduce(in)
		for i := range o.Dim {
			a, b := math.Float32frombits(binary.LittleEndian.Uint32(got[i*4:])), math.Float32frombits(binary.LittleEndian.Uint32(want[i*4:]))
			if math.Abs(float64(a-b)) > 1e-5 {
				t.Errorf("%+v: component %d is %v, want %v", o, i, a, b)
			}
		}
		l, err := NewLoader(o, matrix)
		if err != nil || l.set.matrix != nil || l.set.Options.Links != vector.Links {
			t.Errorf("%+v: error %v, or the default matrix was stored", o, err)
		}
	}
}
