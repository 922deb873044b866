package failover

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// The topology's fields are exported for reading. Only package monitor assigns to them.
func TestOnlyTheMonitorWritesTheTopology(t *testing.T) {
	pkgs, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo, BuildFlags: []string{"-pgo=off"},
	}, ".", "./internal/...")
	if err != nil || packages.PrintErrors(pkgs) > 0 {
		t.Fatal("cannot load the packages: ", err)
	}
	for _, p := range pkgs {
		if p.Name == "monitor" {
			continue
		}
		for _, file := range p.Syntax {
			for n := range ast.Preorder(file) {
				if slices.ContainsFunc(assigned(n), func(e ast.Expr) bool { return inTopology(p.TypesInfo, e) }) {
					t.Errorf("%s: assignment to the topology", p.Fset.Position(n.Pos()))
				}
			}
		}
	}
}

func assigned(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	}
	return nil
}

// inTopology reports whether e is reached through a field of the topology.
func inTopology(info *types.Info, e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.StarExpr:
		return inTopology(info, e.X)
	case *ast.IndexExpr:
		return inTopology(info, e.X)
	case *ast.SelectorExpr:
		field := info.Uses[e.Sel]
		if field.Name() == "Announce" || field.Name() == "Member" {
			return false // part of a Hostnames or a Data, which the caller owns
		}
		return strings.HasSuffix(field.Pkg().Path(), "/monitor") || inTopology(info, e.X)
	}
	return false
}
