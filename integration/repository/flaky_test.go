package repository

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	// mayLimitTime are the benchmarks, chaos, the tests on a real Kubernetes cluster, and the simulator, whose
	// time is all virtual.
	mayLimitTime packageSet = "./integration/bench/... ./integration/internal/chaos/... ./integration/kubernetes/... ./integration/sim"
	// testHelpers are checked although their files are not test files.
	testHelpers packageSet = `./integration/internal/harness ./integration/internal/workload ./internal/testsupport/redistest
		./internal/testsupport/s3test ./*/internal/*test`
	// notALimit begins a comment that says why the duration on its line, or on the next, cannot fail a slow run.
	notALimit = "// Not a limit: "
)

// Outside virtual time, the only upper limit on a duration is the hang guard. Allocations are measured by
// package allocs.
func TestTestsTolerateABusyHost(t *testing.T) {
	fset, packages := token.NewFileSet(), map[string][]*ast.File{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		dir := "./" + filepath.Dir(path)
		isTest := strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".go") && testHelpers.has(dir)
		if err != nil || !isTest || mayLimitTime.has(dir) {
			return err
		}
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		packages[dir] = append(packages[dir], file)
		return err
	})
	if err != nil || len(packages["./server"]) == 0 {
		t.Fatalf("found tests in %d packages: %v", len(packages), err)
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		for _, finding := range fragileChecks(fset, packages[dir]) {
			t.Errorf("%s (see docs/internals/testing.md#flaky-tests)", finding)
		}
	}
}

func TestFragileChecksAreFound(t *testing.T) {
	const helpers = `
		func limited() { context.WithTimeout(ctx, time.Second) }
		func inBubble(f func()) { synctest.Test(t, f) }
		func BenchmarkX() { limited() }`
	for body, want := range map[string]int{
		"if time.Since(t0) > time.Second { t.Fail() }":             1,
		"if time.Second < time.Now().Sub(t0) { t.Fail() }":         1,
		"took := time.Since(t0); if took != 0 { t.Fail() }":        1,
		"for time.Since(t0) < time.Second {}":                      1,
		"for end := time.Now().Add(d); time.Now().Before(end); {}": 1,
		"conn.SetReadDeadline(time.Now().Add(time.Second))":        1,
		"select { case <-time.After(time.Second): t.Fatal() }":     1,
		"context.WithTimeout(ctx, hang.Timeout/10)":                1,
		"dial(http.Client{Timeout: time.Second})":                  1,
		"limited()": 1,
		"inBubble(func() { testing.AllocsPerRun(1, f) })":               1,
		"runtime.ReadMemStats(&m)":                                      1,
		"inBubble(func() { limited() })":                                0,
		"if time.Since(t0) < time.Second { t.Fail() }":                  0,
		"if time.Since(t0) > hang.Timeout { t.Fail() }":                 0,
		"select { case <-c: t.Fatal(); case <-time.After(d): }":         0,
		"context.WithTimeout(ctx, d) " + notALimit + "it must expire\n": 0,
	} {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "x_test.go", "package x\nfunc TestX() {"+body+"}"+helpers, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if got := fragileChecks(fset, []*ast.File{file}); len(got) != want {
			t.Errorf("%s: found %q, want %d findings", body, got, want)
		}
	}
}

// fragileChecks returns the findings in the test files of one package.
func fragileChecks(fset *token.FileSet, files []*ast.File) (findings []string) {
	inRealTime, guards := realTimeFunctions(files), hangGuards(files)
	for _, file := range files {
		explained := map[int]bool{}
		for _, group := range file.Comments {
			if line := fset.Position(group.End()).Line; strings.HasPrefix(group.List[0].Text, notALimit) {
				explained[line], explained[line+1] = true, true
			}
		}
		for f := range nodesOf[*ast.FuncDecl](file) {
			if !inRealTime[f] {
				continue
			}
			for _, limit := range slices.Concat(elapsedLimits(f), deadlines(f)) {
				if at := fset.Position(limit.Pos()); !explained[at.Line] && !guards.MatchString(types.ExprString(limit)) {
					findings = append(findings, fmt.Sprintf("%s: %s limits real time", at, types.ExprString(limit)))
				}
			}
		}
		for call := range nodesOf[*ast.CallExpr](file) {
			if name := callee(call); name == "testing.AllocsPerRun" || name == "runtime.ReadMemStats" {
				findings = append(findings, fmt.Sprintf("%s: use package allocs instead of %s", fset.Position(call.Pos()), name))
			}
		}
	}
	return findings
}

// hangGuards matches the multiples of hang.Timeout, and of the constants that are defined by it.
func hangGuards(files []*ast.File) *regexp.Regexp {
	names := `hang\.Timeout|harness\.WaitTimeout|servertest\.Timeout`
	compile := func() *regexp.Regexp { return regexp.MustCompile(`^(\d+ \* )?(` + names + `)$`) }
	shared := compile()
	for _, file := range files {
		for spec := range nodesOf[*ast.ValueSpec](file) {
			if len(spec.Values) == 1 && shared.MatchString(types.ExprString(spec.Values[0])) {
				names += "|" + spec.Names[0].Name
			}
		}
	}
	return compile()
}

func nodesOf[N ast.Node](root ast.Node) func(func(N) bool) {
	return func(yield func(N) bool) {
		for node := range ast.Preorder(root) {
			if n, ok := node.(N); ok && !yield(n) {
				return
			}
		}
	}
}

// callee returns the text of the function that e calls, or "".
func callee(e ast.Expr) string {
	if call, ok := e.(*ast.CallExpr); ok {
		return types.ExprString(call.Fun)
	}
	return ""
}

func calls(root ast.Node, matches func(callee string) bool) bool {
	for call := range nodesOf[*ast.CallExpr](root) {
		if matches(callee(call)) {
			return true
		}
	}
	return false
}

// realTimeFunctions returns the functions that a test or an exported helper reaches outside virtual time. It
// resolves functions by name, and treats all of a function that starts a bubble as virtual.
func realTimeFunctions(files []*ast.File) map[*ast.FuncDecl]bool {
	byName := map[string][]*ast.FuncDecl{}
	for _, file := range files {
		for f := range nodesOf[*ast.FuncDecl](file) {
			byName[f.Name.Name] = append(byName[f.Name.Name], f)
		}
	}
	virtual := map[string]bool{"synctest.Test": true, "simruntime.Run": true}
	startsBubble := func(f *ast.FuncDecl) bool { return calls(f, func(name string) bool { return virtual[name] }) }
	for known := 0; known != len(virtual); {
		known = len(virtual)
		for name, functions := range byName {
			if !virtual[name] && slices.ContainsFunc(functions, startsBubble) {
				virtual[name] = true
			}
		}
	}
	reached := map[*ast.FuncDecl]bool{}
	var visit func(name string)
	visit = func(name string) {
		for _, f := range byName[name] {
			if !reached[f] && !startsBubble(f) {
				reached[f] = true
				for id := range nodesOf[*ast.Ident](f) {
					visit(id.Name)
				}
			}
		}
	}
	for name := range byName {
		if ast.IsExported(name) && !strings.HasPrefix(name, "Benchmark") {
			visit(name)
		}
	}
	return reached
}

// resolver returns a function that replaces a variable of f by the call whose result was assigned to it.
func resolver(f *ast.FuncDecl) func(ast.Expr) ast.Expr {
	values := map[string]ast.Expr{}
	for assignment := range nodesOf[*ast.AssignStmt](f) {
		for i, value := range assignment.Rhs {
			if strings.HasPrefix(callee(value), "time.") {
				values[types.ExprString(assignment.Lhs[i])] = value
			}
		}
	}
	return func(e ast.Expr) ast.Expr { return cmp.Or(values[types.ExprString(e)], e) }
}

// elapsedLimits returns the upper bounds with which f compares elapsed time.
func elapsedLimits(f *ast.FuncDecl) (limits []ast.Expr) {
	resolve, inLoopCondition := resolver(f), map[*ast.BinaryExpr]bool{}
	isElapsed := func(e ast.Expr) bool {
		name := callee(resolve(e))
		return strings.HasPrefix(name, "time.Since") || strings.HasPrefix(name, "time.Now().Sub")
	}
	for loop := range nodesOf[*ast.ForStmt](f) {
		if loop.Cond != nil {
			for e := range nodesOf[*ast.BinaryExpr](loop.Cond) {
				inLoopCondition[e] = true
			}
		}
	}
	for e := range nodesOf[*ast.BinaryExpr](f) {
		either := inLoopCondition[e] || e.Op == token.NEQ || e.Op == token.EQL
		if isElapsed(e.X) && (either || e.Op == token.GTR || e.Op == token.GEQ) {
			limits = append(limits, e.Y)
		} else if isElapsed(e.Y) && (either || e.Op == token.LSS || e.Op == token.LEQ) {
			limits = append(limits, e.X)
		}
	}
	return limits
}

// deadlines returns the durations of f's contexts, deadlines, client timeouts, and timers that fail the test.
func deadlines(f *ast.FuncDecl) (limits []ast.Expr) {
	resolve := resolver(f)
	for call := range nodesOf[*ast.CallExpr](f) {
		switch name := callee(call); {
		case len(call.Args) == 0:
		case name == "context.WithTimeout", name == "net.DialTimeout":
			limits = append(limits, call.Args[len(call.Args)-1])
		case name == "harness.Within":
			limits = append(limits, call.Args[1])
		case strings.HasSuffix(name, "Deadline"), name == "time.Now().After", name == "time.Now().Before":
			if at := resolve(call.Args[len(call.Args)-1]); callee(at) == "time.Now().Add" {
				limits = append(limits, at.(*ast.CallExpr).Args[0])
			}
		}
	}
	for options := range nodesOf[*ast.CompositeLit](f) {
		if options.Type != nil && slices.Contains([]string{"http.Client", "admin.Access", "Access", "Endpoint"}, types.ExprString(options.Type)) {
			for field := range nodesOf[*ast.KeyValueExpr](options) {
				if types.ExprString(field.Key) == "Timeout" {
					limits = append(limits, field.Value)
				}
			}
		}
	}
	for clause := range nodesOf[*ast.CommClause](f) {
		if clause.Comm != nil && calls(clause, regexp.MustCompile(`\.(Fatal|Error)f?$|^panic$`).MatchString) {
			for receive := range nodesOf[*ast.UnaryExpr](clause.Comm) {
				if timer := resolve(receive.X); callee(timer) == "time.After" {
					limits = append(limits, timer.(*ast.CallExpr).Args[0])
				}
			}
		}
	}
	return limits
}
