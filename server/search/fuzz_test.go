package search

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

// Every input either runs to completion in bounded time or is rejected with a QueryError.
func FuzzQuery(f *testing.F) {
	ix := NewIndex(definition(f, "SCHEMA title TEXT tags TAG INDEXEMPTY INDEXMISSING price NUMERIC at GEO v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"))
	for i, title := range []string{"red shoe", "blue shoe", "hat"} {
		doc := hashDoc(title, "a,b", "5", "1,2", "-")
		doc.Values[4] = Value{There: true, Vectors: [][]byte{{byte(i), 1}}}
		if err := ix.Put([]byte(title), doc); err != nil {
			f.Fatal(err)
		}
	}
	ix.Synonyms.Add("g", [][]byte{[]byte("red"), []byte("hat")})
	for _, text := range []string{"red -blue|(hat)", `@tags:{a|b*|"c d"|w'?x*'}`, "@price:[(1 +inf] ~@at:[1 2 5 km]", `"red shoe"=>{$weight:2;$slop:1}`, "%%shoo%% *at *o*",
		"*=>[KNN 2 @v $v EF_RUNTIME 5 AS d]=>{$yield_distance_as:e}", "@v:[VECTOR_RANGE 9 $v]=>{$epsilon:1}", "ismissing(@tags) @price!=3", `\- a\ b 'x'`, `@tags:{""}`} {
		f.Add(text, true)
		f.Add(text, false)
	}
	f.Fuzz(func(t *testing.T, text string, dialect2 bool) {
		o := &QueryOptions{Dialect: 1, Slop: -1, Params: map[string][]byte{"v": {1, 2}, "n": []byte("7")}}
		if dialect2 {
			o.Dialect = 2
		}
		runtime.LockOSThread() // CPU time is measured per thread
		defer runtime.UnlockOSThread()
		began := growth.ThreadTime()
		q, err := ParseQuery([]byte(text), ix, o)
		if err != nil {
			if !errors.As(err, new(*QueryError)) {
				t.Errorf("%q: %T", text, err)
			}
			return
		}
		s := ix.Search(q, Order{Count: 10, By: -1})
		for steps := 0; !s.Step(neverYield); steps++ {
			if steps > 10 {
				t.Fatalf("query %q does not terminate", text)
			}
		}
		s.Hits(func([]byte, *Hit) {})
		if took := growth.ThreadTime() - began; took > 10*time.Second {
			t.Errorf("%q took %v", text, took)
		}
	})
}

func FuzzExpression(f *testing.F) {
	for _, text := range []string{"@a + 2*-3 % 4 ^ 2", "case(@a > 1 && !exists(@b), 'x', \"y\")", "substr('abc', -2, 1) == split('a,b')", "timefmt(@a, '%F') || format('%s', 1)"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := ParseExpression(text); err == nil {
			_ = e.Eval(func(name string) Cell { return TextCell(name) }).String()
		}
	})
}
