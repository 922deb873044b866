package main

import (
	"slices"
	"testing"
)

// formsIn returns the forms in files, all of which are new.
func formsIn(t *testing.T, files sources) (forms []form) {
	t.Helper()
	c := change{touched: map[string]bool{}, after: files}
	for name := range files {
		c.touched[name] = true
	}
	found, err := c.newFindings()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		forms = append(forms, f.form)
	}
	return forms
}

func TestStatements(t *testing.T) {
	for _, c := range []struct {
		name, code string
		want       []form
	}{
		{"call in an if", `if e.say(""); len(steps) == 0 {}`, []form{callInInit}},
		{"call in an else if", `if a {} else if f(); b {}`, []form{callInInit}},
		{"call in a switch", `switch f(); x {}`, []form{callInInit}},
		{"call in a type switch", `switch f(); x.(type) {}`, []form{callInInit}},
		{"receive in an if", `if <-done; err != nil {}`, []form{callInInit}},
		{"call in a function literal", `go func() { if f(); a {} }()`, []form{callInInit}},
		{"call as the condition", `if f() {}`, nil},

		{"untested field", `if step.Vacates = ""; err != nil {}`, []form{untestedInit}},
		{"another field is tested", `if s.a = 1; s.b {}`, []form{untestedInit}},
		{"a field of that name is tested", `if a := 1; s.a {}`, []form{untestedInit}},
		{"a longer name is tested", `if a := 1; ab {}`, []form{untestedInit}},
		{"used only in the body", `if x := f(); ok { g(x) }`, []form{untestedInit}},
		{"discarded result", `if _ = f(); ok {}`, []form{untestedInit}},
		{"untested increment", `if n++; ok {}`, []form{untestedInit}},
		{"send", `if ch <- 1; ok {}`, []form{untestedInit}},
		{"untested in a switch", `switch x := f(); y { case 1: g(x) }`, []form{untestedInit}},
		{"untested in a type switch", `switch x := f(); y.(type) {}`, []form{untestedInit}},
		{"tested error", `if err := f(); err != nil {}`, nil},
		{"one of two is tested", `if v, ok := m[k]; ok { g(v) }`, nil},
		{"tested field", `if s.n += 2; s.n > limit {}`, nil},
		{"tested increment", `if n++; n > limit {}`, nil},
		{"a part is tested", `if x := f(); x.a.b {}`, nil},
		{"the whole is tested", `if s.a = 1; valid(s) {}`, nil},
		{"tested by a method", `if s.a = 1; s.valid() {}`, nil},
		{"tested by its own method", `if x := f(); x.a.valid() {}`, nil},
		{"tested as an argument", `if x := f(); g(x).ok {}`, nil},
		{"tested as an index", `if i := f(); list[i].ok {}`, nil},
		{"tested collection", `if m[k] = v; len(m) > limit {}`, nil},
		{"tested through a pointer", `if *p = f(); *p > 0 {}`, nil},
		{"tested field of a result", `if f().a = 1; f().a > 0 {}`, nil},
		{"tested in a function literal", `if x := f(); slices.ContainsFunc(l, func(y int) bool { return x == y }) {}`, nil},
		{"tested by the tag", `switch x := f(); x {}`, nil},
		{"tested by a case", `switch x := f(); { case a: case x > 0: }`, nil},
		{"tested by a type switch", `switch x := f(); y := x.(type) {}`, nil},

		{"map as a conditional", `s = map[bool]string{true: a, false: b}[x]`, []form{boolMap}},
		{"map in parentheses", `if (map[bool]bool{true: a})[x] {}`, []form{boolMap}},
		{"stored map", `m = map[bool]int{}`, nil},
		{"other lookup table", `n = map[string]int{"a": 1}[x]`, nil},

		{"and on both sides", `x = a && b || c && d`, []form{mixedOperators}},
		{"and first in a chain", `x = a && b || c || d`, []form{mixedOperators}},
		{"and last", `x = a || b && c`, []form{mixedOperators}},
		{"mixed inside parentheses", `x = a || (b || c && d)`, []form{mixedOperators}},
		{"and in parentheses", `x = (a && b) || c`, nil},
		{"or in parentheses", `x = a && (b || c)`, nil},
		{"one operator", `x = a || b || c`, nil},

		{"fields at different depths", `e.approved, e.result.Notes = steps, notes`, []form{unrelatedFields}},
		{"fields of two variables", `a.n, b.list = a.n+1, nil`, []form{unrelatedFields}},
		{"fields of one value", `p.x, p.y = 1, 2`, nil},
		{"one field of two values", `a.n, b.n = 0, 0`, nil},
		{"swap", `a.x, b.y = b.y, a.x`, nil},
		{"handover", `a.x, b.y = b.y, nil`, nil},
		{"call with two results", `a.x, b.y = f()`, nil},
		{"comma ok", `a.x, b.ok = m[k]`, nil},
		{"short declaration", `i, j := 0, len(s)-1`, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := formsIn(t, sources{"p/a.go": "package p\nfunc f() {\n" + c.code + "\n}"})
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", c.code, got, c.want)
			}
		})
	}
}

func TestFunctionsThatShouldBeMethods(t *testing.T) {
	const cancel = "func Cancel(s *Session) {}\n"
	for _, c := range []struct {
		name, code, test, importer string
		reported                   bool
	}{
		{name: "plain", code: cancel, reported: true},
		{name: "called", code: cancel + "func f() { Cancel(nil) }", importer: "func f() { p.Cancel(nil) }", reported: true},
		{name: "variable of that name", code: cancel + "func f() { Cancel := 1; g(Cancel) }", reported: true},
		{name: "field of that name", code: cancel + "var v = T{Cancel: x.Cancel}", reported: true},
		{name: "value only in its test", code: cancel, test: "var v = Cancel", reported: true},
		{name: "name that only starts like New", code: "func newest(s *Session) {}", reported: true},
		{name: "reads no struct", code: "func readLine(s *Session) string { return x }", reported: true},
		{name: "method", code: "func (o *Options) Cancel(s *Session) {}"},
		{name: "constructor", code: "func newReader(s *Session) io.Reader { return x }"},
		{name: "constructor named Open", code: "func Open(o *Options) (*Session, error) { return x, nil }"},
		{name: "handler in a table", code: cancel + "var table = []row{{Run: Cancel}}"},
		{name: "handler as an argument", code: cancel + "func f() { register(Cancel) }"},
		{name: "handler in another package", code: cancel, importer: "var table = []row{{p.Cancel}}"},
		{name: "test helper", test: cancel},
		{name: "generic", code: "func get[T any](s *Session) {}"},
		{name: "assembly", code: "func sum(s *Session)"},
		{name: "symmetric", code: "func compare(a, b *Session) {}"},
		{name: "second parameter", code: "func f(n int, s *Session) {}"},
		{name: "no pointer", code: "func f(s Session) {}"},
		{name: "no struct", code: "func f(n *Count) {}"},
		{name: "struct of another package", importer: "func f(s *p.Session) {}\nfunc g(s *Session) {}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := formsIn(t, sources{
				"p/types.go":  "package p\ntype (Session struct{}; Options struct{}; Count int)",
				"p/a.go":      "package p\n" + c.code,
				"p/a_test.go": "package p\n" + c.test,
				"q/a.go":      "package q\n" + c.importer,
			})
			if slices.Contains(got, missedMethod) != c.reported {
				t.Errorf("got %v, want reported = %v", got, c.reported)
			}
		})
	}
}
