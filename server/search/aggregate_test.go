package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// aggregate answers FT.AGGREGATE * of an index with one document.
func aggregate(t *testing.T, text string, words ...string) ([][]Cell, error) {
	t.Helper()
	ix := NewIndex(definition(t, "SCHEMA t TEXT"))
	if err := ix.Put([]byte("1"), hashOf(text)); err != nil {
		t.Fatal(err)
	}
	args := [][]byte{[]byte("*")}
	for _, w := range words {
		args = append(args, []byte(w))
	}
	a, err := ParseAggregation(args, &Settings{Dialect: 2, MaxResults: 10})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Begin(ix, Order{}, func([]byte, string) Cell { return TextCell(text) }); err != nil {
		t.Fatal(err)
	}
	done, stepErr := a.Step(always)
	if !done {
		t.Fatal("it goes on")
	}
	if stepErr != nil {
		return nil, stepErr
	}
	rows, _ := a.Rows(-1)
	return rows, nil
}

// No number takes SUBSTR out of its text.
func TestSubstr(t *testing.T) {
	text := strings.Repeat("0123456789", 200)
	for args, want := range map[string]string{
		"1998, 1": "8", "1998, 9223372036854774784": "89", "1998, -1": "89", "-2, 1": "8", "1e300, 1e300": "", "-1e300, 2": "01",
		"1998, 'x'": "", "1999, 2": "9", "2000, 1": "",
	} {
		rows, err := aggregate(t, text, "APPLY", "substr(@t, "+args+")", "AS", "x")
		if err != nil || len(rows) != 1 || !slices.ContainsFunc(rows[0], func(c Cell) bool { return c.String() == want }) {
			t.Errorf("substr(…, %s) is %.200v, %v; want %q", args, rows, err, want)
		}
	}
}

// Thirty steps, each of which makes a text twice as long, do not make one of gigabytes.
func TestRowsAreLimited(t *testing.T) {
	words := []string{"LOAD", "1", "@t"}
	for range 30 {
		words = append(words, "APPLY", "format('%s%s', @t, @t)", "AS", "t")
	}
	if _, err := aggregate(t, "text", words...); err != ErrRows {
		t.Errorf("a text that grows: %v", err)
	}
	if rows, err := aggregate(t, "text", words[:23]...); len(rows) != 1 || err != nil {
		t.Errorf("%v, %v", rows, err)
	}
}

// SORTBY in slices keeps the rows that sorting all of them gives, equal ones in the order they came.
func TestSortedInSlices(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		s := &sortStep{a: new(Aggregation), by: []int{0}, desc: []bool{rnd.IntN(2) == 0}, most: rnd.IntN(60)}
		var all [][]Cell
		for i := range rnd.IntN(100) {
			row := []Cell{NumberCell(float64(rnd.IntN(20))), NumberCell(float64(i))}
			all = append(all, row)
			s.push(row)
		}
		slices.SortStableFunc(all, s.compare)
		all = all[:min(len(all), s.most)]
		sorted, done := s.end(func() bool { return rnd.IntN(2) == 0 })
		for !done {
			sorted, done = s.end(func() bool { return rnd.IntN(2) == 0 })
		}
		rows := slices.Concat(sorted.pages...)
		if got, want := fmt.Sprint(rows), fmt.Sprint(all); got != want {
			t.Fatalf("%d rows:\n%s, not\n%s", s.most, got, want)
		}
		held := 0
		for _, row := range rows {
			held += rowSize(row)
		}
		if held != s.a.held {
			t.Errorf("the rows take %d bytes, and count for %d", held, s.a.held)
		}
	}
}

func TestQuantile(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	for i := range 200 {
		q := &quantile{a: &Aggregation{}, share: min(1.1*rnd.Float64(), 1) * float64(bit.Of(i > 0))}
		all := make([]float64, 1+rnd.IntN(50*(1+i%100)))
		for i := range all {
			all[i] = float64(rnd.IntN(300))
			q.add([]Cell{TextCell(fmt.Sprint(all[i]))})
		}
		slices.Sort(all)
		if got, want := q.result().float(), all[min(int(q.share*float64(len(all))), len(all)-1)]; got != want {
			t.Fatalf("quantile %v of %d numbers is %v, want %v", q.share, len(all), got, want)
		}
	}
}

// NaN is no count: it lies between no limits.
func TestNotANumberIsNoCount(t *testing.T) {
	set := &Settings{Dialect: 2, MaxResults: 10}
	for _, line := range []string{"* LIMIT nan nan", "* LIMIT 0 nan", "* RETURN nan t", "* SLOP nan", "* PARAMS nan a b", "* GROUPBY nan @t",
		"* LOAD nan @t", "* SORTBY 1 @t MAX nan", "PREFIX nan a SCHEMA t TEXT", "SCORE nan SCHEMA t TEXT", "SCHEMA t TEXT WEIGHT nan"} {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		if _, err := ParseRequest(args, set); err == nil {
			t.Errorf("FT.SEARCH takes %s", line)
		}
		if _, err := ParseAggregation(args, set); err == nil {
			t.Errorf("FT.AGGREGATE takes %s", line)
		}
		if _, err := ParseDefinition(args); err == nil {
			t.Errorf("FT.CREATE takes %s", line)
		}
	}
}
