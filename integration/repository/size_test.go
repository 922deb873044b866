package repository

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"testing"
)

// Length limits in lines, so that a file has one job and a function fits on a screen. Data tables
// inside a function do not count.
const (
	fileLines = 500
	funcLines = 70
	// A file or function listed in outsized must have its recorded length updated once it has shrunk by
	// more than this many lines.
	shrinkage = 10
)

// outsized returns the recorded lengths of the files and functions (file:name or file:Type.name) that
// exceed fileLines or funcLines. They may only shrink, and no entry may be added.
func outsized() map[string]int {
	return map[string]int{
		"failover/script_test.go:simulation.command":                             80,
		"integration/e2e/persistence/aof_tools_test.go:TestChecksAgreeWithRedis": 72,
		"integration/e2e/compat/migrate_test.go:TestMigrateReplies":              79,
		"integration/e2e/compat/scripting_test.go:TestBusyScript":                79,
		"integration/e2e/security/tls_change_test.go:TestChangingToTLSAndBack":   95,
		"internal/lua/machine.go:State.execute":                                  417,
		"internal/lua/pattern.go:matcher.matchItems":                             84,
		"sentinel/config/read_test.go:TestRewrite":                               73,
		"sentinel/dashboard/dashboard_test.go:TestOpenAPIMatchesAllResponses":    73,
	}
}

func TestSizes(t *testing.T) {
	known := outsized()
	check := func(name string, lines, most int) {
		was, named := known[name]
		delete(known, name)
		switch {
		case lines > max(most, was):
			t.Errorf("%s has %d lines, and may have %d: split it", name, lines, max(most, was))
		case named && lines <= most:
			t.Errorf("%s has %d lines: take it out of outsized", name, lines)
		case lines < was-shrinkage:
			t.Errorf("%s has shrunk: write %d in outsized", name, lines)
		}
	}
	for _, name := range allFiles(t) {
		if path.Ext(name) != ".go" {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if ast.IsGenerated(file) {
			continue
		}
		check(name, bytes.Count(text, []byte("\n")), fileLines)
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				check(name+":"+funcName(f), codeLines(fset, f), funcLines)
			}
		}
	}
	for name := range known {
		t.Errorf("%s is gone: take it out of outsized", name)
	}
}

// codeLines is how many lines f has, without those inside its tables, which may grow: literals,
// and calls with a long list of values, such as the fields of INFO.
func codeLines(fset *token.FileSet, f *ast.FuncDecl) int {
	span := func(n ast.Node) int { return fset.Position(n.End()).Line - fset.Position(n.Pos()).Line }
	lines := span(f) + 1
	ast.Inspect(f, func(n ast.Node) bool {
		table := false
		switch n := n.(type) {
		case *ast.CompositeLit:
			table = true
		case *ast.CallExpr:
			table = len(n.Args) > 20
		}
		if table {
			lines -= span(n)
		}
		return !table
	})
	return lines
}

// funcName returns the name of f, or Type.name if f is a method.
func funcName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	on := f.Recv.List[0].Type
	for {
		switch t := on.(type) {
		case *ast.StarExpr:
			on = t.X
		case *ast.IndexExpr:
			on = t.X
		case *ast.IndexListExpr:
			on = t.X
		case *ast.Ident:
			return t.Name + "." + f.Name.Name
		default:
			return f.Name.Name
		}
	}
}
