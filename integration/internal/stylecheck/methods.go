package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The names of constructors. Those of the second kind must also return a struct of their package.
var (
	newName  = regexp.MustCompile(`^[nN]ew([A-Z]|$)`)
	loadName = regexp.MustCompile(`^([oO]pen|[lL]oad|[pP]arse|[rR]ead)([A-Z]|$)`)
)

// member is a package-level name.
type member struct{ pkg, name string }

// index holds what decides whether a function should be a method. A value is a name that is used other than
// by a call, such as a handler in a table.
type index struct {
	structs        map[member]bool // by directory
	localValues    map[member]bool // by directory; tests do not count
	importedValues map[member]bool // by package name
}

func newIndex(files []sourceFile) index {
	x := index{structs: map[member]bool{}, localValues: map[member]bool{}, importedValues: map[member]bool{}}
	for _, file := range files {
		for _, decl := range file.syntax.Decls {
			x.addImportedValues(decl)
			if !file.isTest() {
				x.addStructs(path.Dir(file.name), decl)
				x.addLocalValues(path.Dir(file.name), decl)
			}
		}
	}
	return x
}

// shouldBeMethod reports whether the first parameter of f points to a struct of its package, and f has no
// reason to be a function.
func (x index) shouldBeMethod(file sourceFile, f *ast.FuncDecl) bool {
	dir, name := path.Dir(file.name), f.Name.Name
	switch {
	case !x.structs[member{dir, firstPointer(f)}], file.isTest():
		return false
	case f.Type.TypeParams != nil, f.Body == nil: // a method can be neither generic nor in assembly
		return false
	case len(f.Type.Params.List[0].Names) > 1: // symmetric, as in compare(a, b *T)
		return false
	case newName.MatchString(name), loadName.MatchString(name) && x.structs[member{dir, firstResult(f)}]:
		return false
	}
	return !x.localValues[member{dir, name}] && !x.importedValues[member{file.syntax.Name.Name, name}]
}

// firstPointer returns T if f is no method and its first parameter is a *T, and otherwise "".
func firstPointer(f *ast.FuncDecl) string {
	if f.Recv != nil || f.Type.Params.NumFields() == 0 {
		return ""
	}
	if pointer, ok := f.Type.Params.List[0].Type.(*ast.StarExpr); ok {
		return types.ExprString(pointer.X)
	}
	return ""
}

// firstResult returns T if the first result of f is a T or a *T, and "" if f has none.
func firstResult(f *ast.FuncDecl) string {
	if f.Type.Results.NumFields() == 0 {
		return ""
	}
	return strings.TrimPrefix(types.ExprString(f.Type.Results.List[0].Type), "*")
}

func (x index) addStructs(dir string, decl ast.Decl) {
	group, ok := decl.(*ast.GenDecl)
	if !ok || group.Tok != token.TYPE {
		return
	}
	for _, spec := range group.Specs {
		spec := spec.(*ast.TypeSpec)
		if _, ok := spec.Type.(*ast.StructType); ok {
			x.structs[member{dir, spec.Name.Name}] = true
		}
	}
}

func (x index) addImportedValues(decl ast.Decl) {
	ast.PreorderStack(decl, nil, func(node ast.Node, stack []ast.Node) bool {
		if s, ok := node.(*ast.SelectorExpr); ok && s.Sel.IsExported() && !isCalled(s, stack) {
			if pkg, ok := s.X.(*ast.Ident); ok {
				x.importedValues[member{pkg.Name, s.Sel.Name}] = true
			}
		}
		return true
	})
}

// addLocalValues records the unqualified names that decl uses as values, except those that it declares.
func (x index) addLocalValues(dir string, decl ast.Decl) {
	var used []string
	declared := map[string]bool{}
	ast.PreorderStack(decl, nil, func(node ast.Node, stack []ast.Node) bool {
		name, ok := node.(*ast.Ident)
		if !ok {
			return true
		}
		switch parent := stack[len(stack)-1].(type) {
		case *ast.FuncDecl, *ast.SelectorExpr:
		case *ast.KeyValueExpr:
			if parent.Value == name {
				used = append(used, name.Name)
			}
		default:
			if declares(parent, name) {
				declared[name.Name] = true
			} else if !isCalled(name, stack) {
				used = append(used, name.Name)
			}
		}
		return true
	})
	for _, name := range used {
		if !declared[name] {
			x.localValues[member{dir, name}] = true
		}
	}
}

// declares reports whether name, a child of parent, is a new variable, parameter or field.
func declares(parent ast.Node, name *ast.Ident) bool {
	switch parent := parent.(type) {
	case *ast.AssignStmt:
		return parent.Tok == token.DEFINE && name.Pos() < parent.TokPos
	case *ast.RangeStmt:
		return parent.Tok == token.DEFINE && name.Pos() < parent.TokPos
	case *ast.ValueSpec:
		return slices.Contains(parent.Names, name)
	case *ast.Field:
		return slices.Contains(parent.Names, name)
	}
	return false
}
