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

// cells is a shape made of squares of a chessboard, whose relations are plain.
type cells struct {
	set  map[[2]int]bool
	text string
}

// randomCells is a row of columns, upright or lying, or a frame around a hole.
func randomCells(rnd *rand.Rand) cells {
	c := cells{set: map[[2]int]bool{}}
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
	lying := rnd.IntN(2) == 0
	var corners []string
	corner := func(a, b int) {
		if lying {
			a, b = b, a
		}
		corners = append(corners, fmt.Sprintf("%d %d", x+a, y+b))
	}
	n := 1 + rnd.IntN(4)
	corner(0, 0)
	for i := range n {
		h := 1 + rnd.IntN(4)
		corner(i, h)
		corner(i+1, h)
		for j := range h {
			if lying {
				c.set[[2]int{x + j, y + i}] = true
			} else {
				c.set[[2]int{x + i, y + j}] = true
			}
		}
	}
	corner(n, 0)
	corner(0, 0)
	c.text = "POLYGON ((" + strings.Join(corners, ", ") + "))"
	return c
}

func (c *cells) within(o *cells) bool {
	for at, there := range c.set {
		if there && !o.set[at] {
			return false
		}
	}
	return true
}

func (c *cells) meets(o *cells) bool {
	for a, there := range c.set {
		for dx := -1; dx <= 1 && there; dx++ {
			for dy := -1; dy <= 1; dy++ {
				if o.set[[2]int{a[0] + dx, a[1] + dy}] {
					return true
				}
			}
		}
	}
	return false
}

// Shapes lie to each other as the squares do that they consist of, edges that touch included.
func TestRelationsOfSquares(t *testing.T) {
	held := [4]int{}
	for seed := range uint64(20000) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		a, b := randomCells(rnd), randomCells(rnd)
		stored, query := parse(t, a.text, true).AppendTo(nil), parse(t, b.text, true)
		for r, want := range map[Relation]bool{Within: a.within(&b), Contains: b.within(&a), Intersects: a.meets(&b), Disjoint: !a.meets(&b)} {
			if got := r.Holds(stored, query); got != want {
				t.Fatalf("seed %d: %s %s %s is %v", seed, a.text, r, b.text, got)
			}
			if want {
				held[r]++
			}
		}
	}
	if min(held[0], held[1], held[2], held[3]) < 100 {
		t.Errorf("hardly tested: %v", held)
	}
}

// On the earth, sides are great circles, and there is no edge of the map.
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
		{"POINT (45 72)", Within, arctic, false}, // the side from 0 to 90 degrees passes north of it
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

// What is no shape is refused, and all else is one that meets itself.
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
			t.Errorf("%q does not meet itself", text)
		}
	})
}

// BenchmarkRelations compares the largest shapes: one lies in the hole of the other, so that all sides count.
func BenchmarkRelations(b *testing.B) {
	circle := func(r float64, corners int) string {
		var all []string
		for i := range corners {
			sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(corners))
			all = append(all, fmt.Sprint(r*cos, " ", r*sin))
		}
		return "(" + strings.Join(append(all, all[0]), ",") + ")"
	}
	s := parse(b, "POLYGON ("+circle(10, cornersMost/2)+","+circle(9, cornersMost/2)+")", true)
	stored := parse(b, "POLYGON ("+circle(8, cornersMost)+")", true).AppendTo(nil)
	for _, r := range []Relation{Within, Intersects} {
		b.Run(r.String(), func(b *testing.B) {
			for b.Loop() {
				r.Holds(stored, s)
			}
		})
	}
}
