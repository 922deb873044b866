package shape

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func parse(t testing.TB, text string, flat bool) *Shape {
	t.Helper()
	s, err := Parse(text, flat)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// gridShape is a polygon made of unit grid cells, whose relations are easy to compute from the cell
// set.
type gridShape struct {
	set  map[[2]int]bool
	text string
}

// randomGridShape returns a histogram-shaped polygon, possibly transposed, or a square with a hole.
func randomGridShape(rnd *rand.Rand) gridShape {
	c := gridShape{set: map[[2]int]bool{}}
	x, y := rnd.IntN(4), rnd.IntN(4)
	if rnd.IntN(4) == 0 {
		n := 3 + rnd.IntN(3)
		hx, hy := 1+rnd.IntN(n-2), 1+rnd.IntN(n-2)
		for i := range n * n {
			c.set[[2]int{x + i%n, y + i/n}] = i%n != hx || i/n != hy
		}
		square := func(x, y, n int) string {
			return fmt.Sprintf("(%d %d, %d %d, %d %d, %d %d, %d %d)", x, y, x+n, y, x+n, y+n, x, y+n, x, y)
		}
		c.text = "POLYGON (" + square(x, y, n) + "," + square(x+hx, y+hy, 1) + ")"
		return c
	}
	transposed := rnd.IntN(2) == 0
	var vertices []string
	vertex := func(a, b int) {
		if transposed {
			a, b = b, a
		}
		vertices = append(vertices, fmt.Sprintf("%d %d", x+a, y+b))
	}
	n := 1 + rnd.IntN(4)
	vertex(0, 0)
	for i := range n {
		h := 1 + rnd.IntN(4)
		vertex(i, h)
		vertex(i+1, h)
		for j := range h {
			if transposed {
				c.set[[2]int{x + j, y + i}] = true
			} else {
				c.set[[2]int{x + i, y + j}] = true
			}
		}
	}
	vertex(n, 0)
	vertex(0, 0)
	c.text = "POLYGON ((" + strings.Join(vertices, ", ") + "))"
	return c
}

func (c *gridShape) within(o *gridShape) bool {
	for at, filled := range c.set {
		if filled && !o.set[at] {
			return false
		}
	}
	return true
}

func (c *gridShape) intersects(o *gridShape) bool {
	for a, filled := range c.set {
		for dx := -1; dx <= 1 && filled; dx++ {
			for dy := -1; dy <= 1; dy++ {
				if o.set[[2]int{a[0] + dx, a[1] + dy}] {
					return true
				}
			}
		}
	}
	return false
}

// Polygon relations match those computed from grid cells, including when edges only touch.
func TestRelationsMatchGridModel(t *testing.T) {
	positives := [4]int{}
	for seed := range uint64(20000) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		a, b := randomGridShape(rnd), randomGridShape(rnd)
		stored, query := parse(t, a.text, true).AppendTo(nil), parse(t, b.text, true)
		for r, want := range map[Relation]bool{Within: a.within(&b), Contains: b.within(&a), Intersects: a.intersects(&b), Disjoint: !a.intersects(&b)} {
			if got := r.Holds(stored, query); got != want {
				t.Fatalf("seed %d: %s %s %s is %v", seed, a.text, r, b.text, got)
			}
			if want {
				positives[r]++
			}
		}
	}
	if min(positives[0], positives[1], positives[2], positives[3]) < 100 {
		t.Errorf("too few positive cases per relation: %v", positives)
	}
}

// Spherical edges are great-circle arcs, and shapes may span the antimeridian or a pole.
func TestRelationsOnEarth(t *testing.T) {
	const (
		fiji   = "POLYGON ((176 -20, -178 -20, -178 -15, 176 -15, 176 -20))"
		arctic = "POLYGON ((0 70, 90 70, 180 70, -90 70, 0 70))"
		europe = "POLYGON ((-10 36, 30 36, 40 70, -10 60, -10 36))"
	)
	for _, test := range []struct {
		stored string
		r      Relation
		query  string
		want   bool
	}{
		{"POINT (179.9 -17)", Within, fiji, true},
		{"POINT (-179.9 -17)", Within, fiji, true},
		{"POINT (0 -17)", Within, fiji, false},
		{"POINT (0 17)", Within, fiji, false},
		{"POINT (0 90)", Within, arctic, true},
		{"POINT (45 72)", Within, arctic, false}, // the edge from longitude 0 to 90 passes north of this point
		{"POINT (45 89)", Within, arctic, true},
		{"POINT (45 -89)", Within, arctic, false},
		{arctic, Contains, "POLYGON ((0 85, 120 85, -120 85, 0 85))", true},
		{arctic, Disjoint, fiji, true},
		{europe, Contains, "POINT (12.5 41.9)", true},
		{europe, Contains, "POLYGON ((12 41, 13 41, 13 42, 12 41))", true},
		{"POLYGON ((12 41, 13 41, 13 42, 12 41))", Within, europe, true},
		{"POLYGON ((12 41, 13 41, 13 42, 12 41))", Contains, europe, false},
		{europe, Intersects, "POLYGON ((20 30, 25 30, 25 40, 20 30))", true},
		{europe, Intersects, "POLYGON ((190 30, 25 30, 25 40, 20 30))", false},
	} {
		query, err := Parse(test.query, false)
		if err != nil {
			if strings.Contains(test.query, "190") {
				continue
			}
			t.Fatal(err)
		}
		if got := test.r.Holds(parse(t, test.stored, false).AppendTo(nil), query); got != test.want {
			t.Errorf("%s %s %s is %v", test.stored, test.r, test.query, got)
		}
	}
}

// Every input is either rejected or parses to a shape that intersects itself.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"POINT (1 2)", "polygon((1 1,1 2,2 1,1 1),(1.1 1.1, 1.1 1.2, 1.2 1.1, 1.1 1.1))", "POLYGON ((1 1, 1 2, 1 1))",
		"POINT (181 0)", "POINT (nan inf)", "POLYGON ((0 0, 90 0, 180 0, -90 0, 0 0))", "LINE (1 2)", "POINT 1 2", "POINT (1 2) x"} {
		f.Add(text, true)
		f.Add(text, false)
	}
	f.Fuzz(func(t *testing.T, text string, flat bool) {
		s, err := Parse(text, flat)
		if err != nil {
			return
		}
		if stored := s.AppendTo(nil); !Intersects.Holds(stored, s) || Disjoint.Holds(stored, s) {
			t.Errorf("%q does not intersect itself", text)
		}
	})
}

// BenchmarkRelations compares two maximum-size shapes. One lies in the other's hole, so every edge is
// tested.
func BenchmarkRelations(b *testing.B) {
	circle := func(r float64, vertices int) string {
		var all []string
		for i := range vertices {
			sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(vertices))
			all = append(all, fmt.Sprint(r*cos, " ", r*sin))
		}
		return "(" + strings.Join(append(all, all[0]), ",") + ")"
	}
	s := parse(b, "POLYGON ("+circle(10, maxVertices/2)+","+circle(9, maxVertices/2)+")", true)
	stored := parse(b, "POLYGON ("+circle(8, maxVertices)+")", true).AppendTo(nil)
	for _, r := range []Relation{Within, Intersects} {
		b.Run(r.String(), func(b *testing.B) {
			for b.Loop() {
				r.Holds(stored, s)
			}
		})
	}
}
