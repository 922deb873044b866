package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

type fixedImporter struct{ *types.Package }

func (i fixedImporter) Import(string) (*types.Package, error) { return i.Package, nil }

// buildModule type-checks a public package p, which may use an internal package q.
func buildModule(t *testing.T, public, internal string) *apidiff.Module {
	t.Helper()
	return buildChain(t, [][2]string{
		{modulePath + "/internal/q", "package q; const Used = 0; " + internal},
		{modulePath + "/p", `package p; import "q"; const _ = q.Used; ` + public},
	})
}

// buildChain type-checks packages, given as path and source, each of which imports the one before. The last is public.
func buildChain(t *testing.T, sources [][2]string) *apidiff.Module {
	t.Helper()
	var pkg *types.Package
	for _, src := range sources {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "", src[1], 0)
		if err == nil {
			pkg, err = (&types.Config{Importer: fixedImporter{pkg}}).Check(src[0], fset, []*ast.File{file}, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return &apidiff.Module{Path: modulePath, Packages: []*types.Package{pkg}}
}

func TestCompare(t *testing.T) {
	const typ, fn, alias = "type T struct{ A int };", "func F([]*T) {};", "type T = q.U;"
	path := filepath.Join(t.TempDir(), "api.zip")
	if err := writeBaseline(path, buildModule(t, typ+fn, "")); err != nil {
		t.Fatal(err)
	}
	released, err := readBaseline(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ public, internal, broken, added string }{
		{typ + fn, "", "", ""},
		{typ + fn + "func G() {}", "", "", "./p.G: added"},
		{typ, "", "./p.F: removed", ""},
		{typ + "func F([]T) {}", "", "./p.F: type changed", ""},
		{typ + "func F(...*T) {}", "", "./p.F: type changed", ""},
		{"type T struct{ A int64 };" + fn, "", "./p.T.A: type changed", ""},
		{"type T int;" + fn, "", "./p.T: type changed", ""},
		{alias + fn, "type U struct{ A int }", "", ""},
		{alias + fn, "type U struct{ B int }", "./p.T.A: removed", ""},
		{alias + fn, "type U struct{ A int; b []int }", "./p.T: old is comparable, new is not", ""},
		{typ + "func F([]*q.U) {}", "type U struct{ A int }", "./p.F: type changed", ""},
	} {
		broken, added := compare(released, buildModule(t, tt.public, tt.internal))
		if strings.Join(broken, "\n") != tt.broken || strings.Join(added, "\n") != tt.added {
			t.Errorf("%s / %s: broken %q, added %q; want %q, %q", tt.public, tt.internal, broken, added, tt.broken, tt.added)
		}
	}
}

// A name of any release must stay, and only names that the newest release lacks are additions.
func TestCompareAll(t *testing.T) {
	releases := []*apidiff.Module{buildModule(t, "const A, B = 0, 0", ""), buildModule(t, "const B, C, D = 0, 0, 0", "")}
	broken, added := compareAll(releases, buildModule(t, "const D, E = 0, 0", ""))
	if got := strings.Join(append(broken, added...), ", "); got != "./p.A: removed, ./p.B: removed, ./p.C: removed, ./p.E: added" {
		t.Error(got)
	}
}

// A library may move a type and leave an alias, as encoding/json did with RawMessage.
func TestAliasInALibrary(t *testing.T) {
	module := func(library, public string) *apidiff.Module {
		return buildChain(t, [][2]string{
			{"text", "package text; type Value []byte"},
			{"lib", `package lib; import "text"; type Other = text.Value; ` + library},
			{modulePath + "/p", `package p; import "lib"; ` + public},
		})
	}
	released := module("type Raw []byte", "func F(lib.Raw) {}")
	for _, tt := range []struct{ library, public, broken string }{
		{"type Raw = text.Value", "func F(lib.Raw) {}", ""},
		{"type Raw []byte", "func F(lib.Other) {}", "./p.F: type changed"},
	} {
		if broken, _ := compare(released, module(tt.library, tt.public)); strings.Join(broken, "\n") != tt.broken {
			t.Errorf("%s / %s: broken %q, want %q", tt.library, tt.public, broken, tt.broken)
		}
	}
}
