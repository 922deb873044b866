package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// aggregate runs FT.AGGREGATE * on an index with one document.
func aggregate(t *testing.T, text string, clauses ...string) ([][]Cell, error) {
	t.Helper()
	ix := NewIndex(definition(t, "SCHEMA t TEXT"))
	if err := ix.Put([]byte("1"), hashDoc(text)); err != nil {
		t.Fatal(err)
	}
	args := [][]byte{[]byte("*")}
	for _, w := range clauses {
		args = append(args, []byte(w))
	}
	a, err := ParseAggregation(args, &Settings{Dialect: 2, MaxResults: 10})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Begin(ix, Order{}, func([]byte, string) Cell { return TextCell(text) }); err != nil {
		t.Fatal(err)
	}
	done, stepErr := a.Step(neverYield)
	if !done {
		t.Fatal("aggregation did not finish in one step")
	}
	if stepErr != nil {
		return nil, stepErr
	}
	rows, _ := a.Rows(-1)
	return rows, nil
}

// substr clamps out-of-range offsets and lengths to the string.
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

// Doubling a string in each of 30 steps hits the row size limit instead of allocating gigabytes.
func TestRowSizeLimit(t *testing.T) {
	clauses := []string{"LOAD", "1", "@t"}
	for range 30 {
		clauses = append(clauses, "APPLY", "format('%s%s', @t, @t)", "AS", "t")
	}
	if _, err := aggregate(t, "text", clauses...); err != ErrRows {
		t.Errorf("doubling a string 30 times: got error %v, want ErrRows", err)
	}
	if rows, err := aggregate(t, "text", clauses[:23]...); len(rows) != 1 || err != nil {
		t.Errorf("%v, %v", rows, err)
	}
}

// An incremental SORTBY returns the same top rows as a full stable sort.
func TestIncrementalSort(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		s := &sortStep{a: new(Aggregation), by: []int{0}, desc: []bool{rnd.IntN(2) == 0}, limit: rnd.IntN(60)}
		var all [][]Cell
		for i := range rnd.IntN(100) {
			row := []Cell{NumberCell(float64(rnd.IntN(20))), NumberCell(float64(i))}
			all = append(all, row)
			s.push(row)
		}
		slices.SortStableFunc(all, s.compare)
		all = all[:min(len(all), s.limit)]
		sorted, done := s.flush(func() bool { return rnd.IntN(2) == 0 })
		for !done {
			sorted, done = s.flush(func() bool { return rnd.IntN(2) == 0 })
		}
		rows := slices.Concat(sorted.pages...)
		if got, want := fmt.Sprint(rows), fmt.Sprint(all); got != want {
			t.Fatalf("limit %d: got\n%s, want\n%s", s.limit, got, want)
		}
		size := 0
		for _, row := range rows {
			size += rowSize(row)
		}
		if size != s.a.bufferedBytes {
			t.Errorf("rows use %d bytes, but %d are accounted for", size, s.a.bufferedBytes)
		}
	}
}

func TestQuantile(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	for i := range 200 {
		q := &quantile{a: &Aggregation{}, fraction: min(1.1*rnd.Float64(), 1) * float64(bit.Of(i > 0))}
		all := make([]float64, 1+rnd.IntN(50*(1+i%100)))
		for i := range all {
			all[i] = float64(rnd.IntN(300))
			q.add([]Cell{TextCell(fmt.Sprint(all[i]))})
		}
		slices.Sort(all)
		if got, want := q.result().float(), all[min(int(q.fraction*float64(len(all))), len(all)-1)]; got != want {
			t.Fatalf("quantile %v of %d numbers is %v, want %v", q.fraction, len(all), got, want)
		}
	}
}

// Numeric arguments reject NaN, which a naive bounds check would accept.
func TestNaNArgumentsRejected(t *testing.T) {
	set := &Settings{Dialect: 2, MaxResults: 10}
	for _, line := range []string{"* LIMIT nan nan", "* LIMIT 0 nan", "* RETURN nan t", "* SLOP nan", "* PARAMS nan a b", "* GROUPBY nan @t",
		"* LOAD nan @t", "* SORTBY 1 @t MAX nan", "PREFIX nan a SCHEMA t TEXT", "SCORE nan SCHEMA t TEXT", "SCHEMA t TEXT WEIGHT nan"} {
		var args [][]byte
		for w := range strings.FieldsSeq(line) {
			args = append(args, []byte(w))
		}
		if _, err := ParseRequest(args, set); err == nil {
			t.Errorf("FT.SEARCH accepted %s", line)
		}
		if _, err := ParseAggregation(args, set); err == nil {
			t.Errorf("FT.AGGREGATE accepted %s", line)
		}
		if _, err := ParseDefinition(args); err == nil {
			t.Errorf("FT.CREATE accepted %s", line)
		}
	}
}
