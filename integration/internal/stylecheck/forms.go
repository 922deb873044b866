package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// form is a way of writing that saves a line and costs the reader.
type form struct{ name, remedy string }

var (
	callInInit      = form{"call in the header of an if or switch", "put the call on its own line"}
	untestedInit    = form{"if or switch initializes nothing that it tests", "put the assignment on its own line"}
	boolMap         = form{"map[bool] literal used as a conditional", "write an if"}
	mixedOperators  = form{"&& and || mixed without parentheses", "name the conditions, or add parentheses"}
	unrelatedFields = form{"parallel assignment to fields of different values", "write one assignment for each"}
	missedMethod    = form{"function whose first parameter is a struct of its package", "write a method, or a new type that owns the state"}
)

// occurrence is a form and the code that has it.
type occurrence struct {
	form       form
	start, end token.Pos
}

// findForms returns the forms in the statements and expressions under root.
func findForms(root ast.Node) (found []occurrence) {
	ast.PreorderStack(root, nil, func(node ast.Node, stack []ast.Node) bool {
		switch n := node.(type) {
		case *ast.IfStmt:
			found = append(found, checkInit(n.Init, n.Body, n.Cond)...)
		case *ast.SwitchStmt:
			found = append(found, checkInit(n.Init, n.Body, switchTests(n)...)...)
		case *ast.TypeSwitchStmt:
			found = append(found, checkInit(n.Init, n.Body, n.Assign)...)
		case *ast.IndexExpr:
			if isBoolMapLiteral(n.X) {
				found = append(found, occurrence{boolMap, n.Pos(), n.End()})
			}
		case *ast.BinaryExpr:
			outermost := !isOperator(stack[len(stack)-1], token.LOR)
			if outermost && n.Op == token.LOR && hasBareAnd(n) {
				found = append(found, occurrence{mixedOperators, n.Pos(), n.End()})
			}
		case *ast.AssignStmt:
			if assignsUnrelatedFields(n) {
				found = append(found, occurrence{unrelatedFields, n.Pos(), n.End()})
			}
		}
		return true
	})
	return found
}

// checkInit checks the init statement of an if or switch, which may be nil, against what that tests.
func checkInit(init ast.Stmt, body *ast.BlockStmt, tests ...ast.Node) []occurrence {
	var targets []ast.Expr
	switch init := init.(type) {
	case nil:
		return nil
	case *ast.ExprStmt:
		return []occurrence{{callInInit, init.Pos(), body.Lbrace}}
	case *ast.AssignStmt:
		targets = init.Lhs
	case *ast.IncDecStmt:
		targets = []ast.Expr{init.X}
	}
	for _, test := range tests {
		if slices.ContainsFunc(targets, func(target ast.Expr) bool { return reads(test, target) }) {
			return nil
		}
	}
	return []occurrence{{untestedInit, init.Pos(), body.Lbrace}}
}

// switchTests returns the tag of a switch, and the expressions of its cases.
func switchTests(s *ast.SwitchStmt) (tests []ast.Node) {
	if s.Tag != nil {
		tests = append(tests, s.Tag)
	}
	for _, clause := range s.Body.List {
		for _, e := range clause.(*ast.CaseClause).List {
			tests = append(tests, e)
		}
	}
	return tests
}

// reads reports whether code uses target, a part of it, or a value that contains it.
func reads(code ast.Node, target ast.Expr) bool {
	written := accessPath(target)
	found := false
	ast.PreorderStack(code, nil, func(node ast.Node, stack []ast.Node) bool {
		e, ok := node.(ast.Expr)
		if !ok || isInSelector(stack) {
			return true
		}
		read := accessPath(e)
		if method, ok := e.(*ast.SelectorExpr); ok && isCalled(e, stack) && !strings.HasPrefix(read, written) {
			read = accessPath(method.X) // a method may read any field of its receiver
		}
		if read != "" && (strings.HasPrefix(read, written) || strings.HasPrefix(written, read)) {
			found = true
		}
		return true
	})
	return found
}

// accessPath returns the variable or call at which e starts, and the fields that it selects: "a.b.c." for
// a.b[i].c. It returns "" for other expressions.
func accessPath(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name + "."
	case *ast.CallExpr, *ast.TypeAssertExpr:
		return types.ExprString(e) + "."
	case *ast.SelectorExpr:
		if owner := accessPath(e.X); owner != "" {
			return owner + e.Sel.Name + "."
		}
	case *ast.IndexExpr:
		return accessPath(e.X)
	case *ast.StarExpr:
		return accessPath(e.X)
	case *ast.ParenExpr:
		return accessPath(e.X)
	}
	return ""
}

// isInSelector reports whether the node that stack encloses is one side of a selector.
func isInSelector(stack []ast.Node) bool {
	if len(stack) == 0 {
		return false
	}
	_, ok := stack[len(stack)-1].(*ast.SelectorExpr)
	return ok
}

// isCalled reports whether e is the function of a call. stack holds the nodes that enclose e.
func isCalled(e ast.Expr, stack []ast.Node) bool {
	if len(stack) == 0 {
		return false
	}
	call, ok := stack[len(stack)-1].(*ast.CallExpr)
	return ok && call.Fun == e
}

func isBoolMapLiteral(e ast.Expr) bool {
	literal, ok := ast.Unparen(e).(*ast.CompositeLit)
	if !ok {
		return false
	}
	m, ok := literal.Type.(*ast.MapType)
	return ok && types.ExprString(m.Key) == "bool"
}

func isOperator(n ast.Node, op token.Token) bool {
	binary, ok := n.(*ast.BinaryExpr)
	return ok && binary.Op == op
}

// hasBareAnd reports whether a chain of || has an && without parentheses as an operand.
func hasBareAnd(e ast.Expr) bool {
	if or, ok := e.(*ast.BinaryExpr); ok && or.Op == token.LOR {
		return hasBareAnd(or.X) || hasBareAnd(or.Y)
	}
	return isOperator(e, token.LAND)
}

// assignsUnrelatedFields reports whether a assigns different fields of different values, such as e.approved
// and e.result.Notes, although it could be split. It cannot if one value reads another's target, as in a swap.
func assignsUnrelatedFields(a *ast.AssignStmt) bool {
	if len(a.Lhs) != len(a.Rhs) {
		return false
	}
	owners := map[string]bool{}
	fields := map[string]bool{}
	for i, target := range a.Lhs {
		for j, value := range a.Rhs {
			if i != j && reads(value, target) {
				return false
			}
		}
		if field, ok := target.(*ast.SelectorExpr); ok {
			owners[types.ExprString(field.X)] = true
			fields[field.Sel.Name] = true
		}
	}
	return len(owners) > 1 && len(fields) > 1
}
