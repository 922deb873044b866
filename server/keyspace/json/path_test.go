package json

import (
	"strings"
	"testing"
)

// matches evaluates path on doc and returns the matches joined by commas.
func matches(t testing.TB, path, doc string) string {
	t.Helper()
	p, err := ParseQuery([]byte(path))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	var found []string
	if err := p.Each(New([]byte(canonical(t, doc))).Root(), func(_ Place, v Value) bool {
		found = append(found, string(v.AppendTo(nil)))
		return true
	}); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return strings.Join(found, ",")
}

func TestPaths(t *testing.T) {
	const doc = `{"f":[1,2,3],"g":{"h":[4,5]},"i":[{"n":1,"t":"ab"},{"n":2,"t":"cd"},{"t":"9"}]}`
	const shop = `{"a b":1,"a-b":2,"a\"b":3,"größe":4,"0":5,"x":[{"p":8.95,"q":9,"s":"a1"},{"p":9.0,"q":9,"s":"b"},{"p":null,"q":true}]}`
	for _, c := range []struct{ doc, path, want string }{
		{doc, `$.f[0,2]`, `1,3`}, {doc, `$.i[?(@.n>1)].t`, `"cd"`},
		{doc, `$.f[-2:]`, `2,3`}, {doc, `$.i[?(@.n!=1)].t`, `"cd","9"`},
		{doc, `$.f[0:3:2]`, `1,3`}, {doc, `$.i[?(@.t=~"b")].n`, `1`},
		{doc, `$.f[9]`, ``}, {doc, `$.x`, ``}, {doc, `$.f[-9]`, ``}, {doc, `$.f.x`, ``},
		{doc, `$.i[?(@.n==1 || @.n==2 && @.t=="x")].n`, `1`},
		{doc, `$.g.h[*]`, `4,5`}, {doc, `$.g.*[*]`, `4,5`}, {doc, `$.i[?(@.n)].n`, `1,2`},
		{doc, `$..[0]`, `1,4,{"n":1,"t":"ab"}`}, {doc, `$.g[?(@[0]==4)]`, `[4,5]`},
		{doc, `$["f","g"]`, `[1,2,3],{"h":[4,5]}`}, {doc, `$.f[?@<$.g.h[0]]`, `1,2,3`},
		{doc, `f[1]`, `2`}, {doc, `.f[1]`, `2`}, {doc, `["f"][1]`, `2`}, {doc, `$ .f`, ``},
		{doc, `..h`, `[4,5]`}, {doc, `$.f [ 0 ] `, `1`}, {doc, `$.[ 'f' ].[-1]`, `3`},
		{`{"a":[1],"b":2}`, `$..*`, `[1],2,1`}, {`[1]`, `.`, `[1]`}, {`[1]`, ``, `[1]`},
		{`{"$a":1,"a":{"$b":2}}`, `$a`, `1`}, {`{"$a":1,"a":{"$b":2}}`, `$.a.$b`, `2`},
		{shop, `$['a b']`, `1`}, {shop, `$.a-b`, `2`}, {shop, `$['a"b']`, `3`}, {shop, `$["a\"b"]`, `3`},
		{shop, `$.größe`, `4`}, {shop, `$.0`, `5`}, {shop, `$.x[?(@.p==9)].s`, `"b"`}, {shop, `$.x[?(@.p==@.q)].s`, `"b"`},
		{shop, `$.x[?(@.p<=9)].s`, `"a1","b"`}, {shop, `$.x[?(@.p)].q`, `9,9,true`}, {shop, `$.x[?(@.p==null)].q`, `true`},
		{shop, `$.x[?(@.s=~"^[a-z]\d$")].s`, `"a1"`}, {shop, `$.x[?(@.s>"a")].s`, `"a1","b"`}, {shop, `$.x[?(@.q>false)].q`, `true`},
		{shop, `$.x[?((@.s=="b" || @.q==true) && @.q!=9)].q`, `true`},
		{`[9007199254740993,9007199254740992]`, `$[?@==9007199254740993]`, `9007199254740993`},
		{`[[1,{"a":2}],[1,{"a":3}]]`, `$[?@[1]==$[1][1]]`, `[1,{"a":3}]`},
	} {
		if got := matches(t, c.path, c.doc); got != c.want {
			t.Errorf("%s: %s, want %s", c.path, got, c.want)
		}
	}
}

func TestPathSyntaxErrors(t *testing.T) {
	for path, want := range map[string]string{
		`$.`:                              "position 3, expected a name",
		`$.a b`:                           "position 5, expected '.', '..' or '['",
		`$[`:                              "position 3, expected a name, a number, '*', ':' or '?'",
		`$[0`:                             "position 4, expected ']'",
		`$['a`:                            "position 5, expected '",
		`$[0:3:0]`:                        "position 8, expected a positive step",
		`$[?(@.a=1)]`:                     "position 8, expected ')', '&&' or '||'",
		`$[?(@.a==x)]`:                    "position 10, expected a path",
		`$[?("a")]`:                       "position 9, expected a comparison",
		`$[99999999999999999999]`:         "position 3, invalid number",
		strings.Repeat(".a", 1001):        "more than 1000 steps",
		"$" + strings.Repeat("[?(@", 100): "filters are nested too deeply",
	} {
		if _, err := ParsePath([]byte(path)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: %v, want %s", path, err, want)
		}
	}
}

// Filters support the operators and functions of Redis 8.10 beyond plain comparisons.
func TestFilters(t *testing.T) {
	for _, c := range []struct{ doc, path, want string }{
		{`[{"a":1,"b":1},{"b":2},{"a":1},{"c":3}]`, `$[?!@.a]`, `{"b":2},{"c":3}`},
		{`[{"a":1,"b":1},{"b":2},{"a":1},{"c":3}]`, `$[?!(@.a==1)]`, `{"b":2},{"c":3}`},
		{`[{"a":1,"b":1},{"b":2},{"a":1},{"c":3}]`, `$[?!@.a && @.b]`, `{"b":2}`},
		{`[{"a":1,"b":1},{"b":2}]`, `$[?!!@.a]`, `{"a":1,"b":1}`},
		{`[[1],[2],[1,2],[1,[2]]]`, `$[?(@ == [1,[2.0]])]`, `[1,[2]]`}, {`[{"x":1},{"x":2},{"y":1}]`, `$[?(@ == {'x':1})]`, `{"x":1}`},
		{`[{"a":2,"b":3},{"a":5,"b":2}]`, `$[?@.a + 1 == 3]`, `{"a":2,"b":3}`},
		{`[{"a":2,"b":3},{"a":5,"b":2}]`, `$[?@.a + @.b * 2 == 8]`, `{"a":2,"b":3}`},
		{`[{"a":2,"b":3},{"a":5,"b":2}]`, `$[?(@.a + @.b) * 2 == 10]`, `{"a":2,"b":3}`},
		{`[{"a":"x"},{"a":0}]`, `$[?1 / @.a != 5]`, ``},
		{`{"a":[1,2,3,4],"allow":[2,3]}`, `$.a[?@ in [2,4]]`, `2,4`}, {`{"a":[1,2,3,4],"allow":[2,3]}`, `$.a[?@ nin [2,4]]`, `1,3`},
		{`{"a":[1,2,3,4],"allow":[2,3]}`, `$.a[?@ in $.allow]`, `2,3`}, {`["S","M","XL"]`, `$[?@ in ['S', "M"]]`, `"S","M"`},
		{`[[1,2],[1,5],[]]`, `$[?@ subsetof [1,2,3]]`, `[1,2],[]`}, {`[[1,9],[8,9],[]]`, `$[?@ anyof [1,2,3]]`, `[1,9]`},
		{`[[4,5],[1,9],[],7]`, `$[?@ noneof [1,2,3]]`, `[4,5],[]`}, {`[[4,5],[1],"ab","größe"]`, `$[?@ sizeof 2]`, `[4,5],"ab"`},
		{`[[4,5],[1],"ab","größe"]`, `$[?@ size 5]`, `"größe"`}, {`[[],[1],"",[2,3],{},{"k":1},5]`, `$[?@ empty true]`, `[],"",{}`},
		{`[[],[1],"",[2,3],{},{"k":1},5]`, `$[?@ empty false]`, `[1],[2,3],{"k":1}`},
		{`[[1,2,3],[1],"abcd","x"]`, `$[?length(@) > 2]`, `[1,2,3],"abcd"`}, {`[{"a":1,"b":2,"c":3},{"a":1}]`, `$[?count(@.*) == 3]`, `{"a":1,"b":2,"c":3}`},
		{`[{"a":1},{"a":2}]`, `$[?value(@.a) == 1]`, `{"a":1}`}, {`["abc","xabc","a","b"]`, `$[?match(@, "a.*")]`, `"abc","a"`},
		{`["abc","xyz","b"]`, `$[?search(@, "b")]`, `"abc","b"`}, {`[{"x":"a","y":"b"},{"x":"a","y":"c"}]`, `$[?concat(@.x, @.y) == "ab"]`, `{"x":"a","y":"b"}`},
		{`[2.1,3.9,1.0]`, `$[?ceiling(@) == 3]`, `2.1`}, {`[2.1,2.9,3.5]`, `$[?floor(@) == 2]`, `2.1,2.9`},
		{`[{"n":-5},{"n":5},{"n":-3}]`, `$[?abs(@.n) == 5]`, `{"n":-5},{"n":5}`}, {`[{"n":[1,2]},{"n":[9,8]}]`, `$[?first(@.n) == 1]`, `{"n":[1,2]}`},
		{`[{"n":[1,2]},{"n":[9,8]}]`, `$[?last(@.n) == 8]`, `{"n":[9,8]}`}, {`[{"n":[1,2]},{"n":[9,8]}]`, `$[?index(@.n, -1) == 2]`, `{"n":[1,2]}`},
		{`[{"n":[3,1,2]},{"n":[5,6]}]`, `$[?sum(@.n) == 6]`, `{"n":[3,1,2]}`}, {`[{"n":[3,1,2]},{"n":[5,6]}]`, `$[?avg(@.n) == 2]`, `{"n":[3,1,2]}`},
		{`[{"a":[1,5]},{"a":[2]}]`, `$[?@.a[*] > 4]`, `{"a":[1,5]}`}, {`[{"in":1},{"in":2}]`, `$[?@.in==2]`, `{"in":2}`},
	} {
		if got := matches(t, c.path, c.doc); got != c.want {
			t.Errorf("%s: %s, want %s", c.path, got, c.want)
		}
	}
}

// ParseQuery accepts expressions, which evaluate correctly; ParsePath rejects them.
func TestExpressionQueries(t *testing.T) {
	const doc = `{"a":2,"b":4,"arr":[1,2,3],"obj":{"x":1,"y":2},"books":[{"t":"a","price":30},{"t":"b","price":5}],"s":"größe","big":9223372036854775807}`
	for path, want := range map[string]string{
		`$.a + 1`: `3`, `$.a * $.b`: `8`, `($.a + $.b) / 2`: `3.0`, `$.arr.length()`: `3`, `length($.arr)`: `3`, `$.a / 0`: ``, `$.a % 0`: ``,
		`-$.a`: `-2`, `-(-$.a)`: `2`, `$.a - 1 - 1`: `0`, `$.a -1`: `1`, `$.b % 3`: `1`, `$.big + 1`: `9.223372036854776e18`, `$.big * 2.5 * 0`: `0.0`,
		`$.obj~`: `"x","y"`, `$.obj.keys()`: `"x","y"`, `$.obj.keys().count()`: `2`, `$.books~`: ``, `$~`: `"a","b","arr","obj","books","s","big"`,
		`$.books[*]~`: `"t","price","t","price"`, `$.arr.append(9)`: `1,2,3,9`, `$.arr.append($.none)`: ``, `$.arr.append($.arr[*])`: `1,2,3,[1,2,3]`,
		`$.books[?(@.price >= 10)].append({"t":"X"})`: `{"t":"a","price":30},{"t":"X"}`, `$.books[*].price.max()`: `30`, `$.arr.avg()`: `2.0`,
		`$.arr.stddev()`: `0.816496580927726`, `sum($.arr)`: `6`, `min($.books)`: ``, `length($.a)`: ``, `length($.arr, 1)`: ``, `$.s.length()`: `5`,
		`($.a)`: `2`, `$.a == 2`: `true`, `$.a in [1]`: `false`, `match($.s, "g.*e")`: `true`, `$.arr.index(-1) + 0.5`: `3.5`,
	} {
		if got := matches(t, path, doc); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
		if p, err := ParsePath([]byte(path)); path != `($.a)` && err == nil {
			t.Errorf("ParsePath accepted %s, with %d steps", path, len(p.steps))
		}
	}
	for _, path := range []string{`$.obj~.x`, `$.obj~~`, `$.obj.keys()~`, `$.a +`, `$.a.nothing()`, `@.a + 1`, `5 +`, `"x"`, strings.Repeat("($.a+", 20),
		"$.a" + strings.Repeat(" + 1", 1001), "$.a" + strings.Repeat(".value()", 1001)} {
		if _, err := ParseQuery([]byte(path)); err == nil {
			t.Errorf("ParseQuery accepted %.40s", path)
		}
	}
}

// Round converts all-numeric arrays to the given floating-point format.
func TestFloats(t *testing.T) {
	for _, c := range []struct{ format, doc, want string }{
		{"fp16", `[[1,2,3,4e3],[5,6.0,7,8]]`, `[[1.0,2.0,3.0,4000.0],[5.0,6.0,7.0,8.0]]`},
		{"FP16", `{"a":1,"b":[0.1,65519,6e-8,1e-9],"c":[1,"x"],"d":[]}`, `{"a":1,"b":[0.099975586,65504.0,5.9604645e-8,0.0],"c":[1,"x"],"d":[]}`},
		{"BF16", `[0.1,1e38]`, `[0.100097656,9.96921e37]`}, {"FP32", `[0.1,16777217]`, `[0.1,16777216.0]`}, {"FP64", `[0.1,5]`, `[0.1,5.0]`},
		{"FP16", `[[65520]]`, "value out of range for FP16"}, {"FP32", `[1e39]`, "value out of range for FP32"},
	} {
		got, err := FloatsOf([]byte(c.format)).Round(nil, Text([]byte(canonical(t, c.doc))))
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != c.want {
			t.Errorf("%s %s: %s, want %s", c.format, c.doc, got, c.want)
		}
	}
}

// Repeated recursive descent that would run for hours fails quickly with an error.
func TestWorkIsLimited(t *testing.T) {
	doc := New([]byte(strings.Repeat("[", 60) + strings.Repeat("]", 60)))
	for _, path := range []string{strings.Repeat("..*", 60), `$..[?(@..*..*..*..*..*..x)]`} {
		p, err := ParsePath([]byte(path))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Find(doc.Root()); err == nil {
			t.Errorf("%.30s did not exceed the work limit", path)
		}
	}
}

// The work limit also covers long filters, long index lists and expensive regular expressions.
func TestWorkOfStepsIsLimited(t *testing.T) {
	doc := New([]byte("[" + strings.Repeat(`"`+strings.Repeat("x", 50)+`",`, 9999) + "1]"))
	for _, path := range []string{
		"$[?(" + strings.Repeat("@==1||", 100_000) + "@==2)]",
		"$[" + strings.Repeat("-2,", 1_000_000) + "-2]",
		`$[?(@=~"` + strings.Repeat("(x?){50}", 30) + `y")]`,
		`$[?(@=~$[0])]`,
	} {
		p, err := ParsePath([]byte(path))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Find(doc.Root()); err == nil {
			t.Errorf("%.30s did not exceed the work limit", path)
		}
	}
	if _, err := ParsePath([]byte(`$[?(@=~"` + strings.Repeat("(x?){1000}", 30) + `y")]`)); err == nil {
		t.Error("a regular expression with 30,000 states was accepted")
	}
}

func FuzzPath(f *testing.F) {
	f.Add(`$.a[?(@.b==1&&@.c=~"x")]..d[1:2]`)
	f.Add(`a["b",'c'][-1,2].*`)
	f.Add(`-$.a[0].b + length($..c) * 2 / count($.b~)`)
	f.Add(`$.a[?!(@ in [1,{"x":2}]) && concat(@.c,'y') sizeof 2].append(1).index(-1)`)
	doc := New([]byte(`{"a":[{"b":1,"c":"x"},[1,2,[3]]],"b":{"a":{"b":null}}}`))
	f.Fuzz(func(t *testing.T, path string) {
		p, err := ParseQuery([]byte(path))
		if err != nil {
			return
		}
		if p.result != nil {
			_ = p.Each(doc.Root(), func(_ Place, v Value) bool {
				if _, err := Append(nil, v.AppendTo(nil)); err != nil {
					t.Errorf("%q evaluates to invalid JSON %s: %v", path, v.AppendTo(nil), err)
				}
				return true
			})
			return
		}
		m, err := p.Find(doc.Root())
		if err == nil && p.Static && m.Len() > 1 {
			t.Errorf("%q has %d matches", path, m.Len())
		}
		if v, ok, _ := p.First(doc.Root()); err == nil && ok != (m.Len() > 0) {
			t.Errorf("%q: first %v, %d matches, %v", path, ok, m.Len(), v)
		}
	})
}
