package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// pauseFile is the template of the file added to each package. Its arguments are the package name and
// the number of pause points.
const pauseFile = `package %s

import (
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"
)

var (
	pauseVisits [%d]atomic.Uint32
	pauseNext   atomic.Int64 // earliest time of the next pause, in Unix nanoseconds
)

// pauseAt sleeps at random, favoring rarely executed points. In virtual time it only yields.
func pauseAt(point int) {
	n := pauseVisits[point].Add(1)
	rare := n&(n-1) == 0
	if !rare && rand.IntN(32) != 0 {
		return
	}
	now := time.Now()
	if now.Year() < 2020 { // a synctest bubble starts in 2000
		runtime.Gosched()
		return
	}
	if !rare || rand.IntN(40) != 0 || now.UnixNano() < pauseNext.Load() {
		return
	}
	d := rand.N(500 * time.Millisecond)
	if rand.IntN(2) == 0 {
		d /= 10
	}
	pauseNext.Store(now.Add(8 * d).UnixNano())
	time.Sleep(d)
}
`

// withPauses instruments the package in dir and returns the files to replace or add, by path. Line
// numbers are preserved.
func withPauses(dir string) (map[string][]byte, error) {
	texts, err := filesToInstrument(dir)
	if err != nil {
		return nil, err
	}
	files, count := map[string][]byte{}, 0
	added := map[string]string{} // file that defines pauseAt, by package name; external tests need their own
	for path, text := range texts {
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, pos := range slices.Backward(pausePoints(file)) {
			text = slices.Insert(text, set.Position(pos).Offset, fmt.Appendf(nil, "pauseAt(%d); ", count)...)
			count++
		}
		files[path] = text
		if name := file.Name.Name; !isTest(path) {
			added[name] = "pauses.go"
		} else if added[name] == "" {
			added[name] = name + "_pauses_test.go"
		}
	}
	for name, file := range added {
		files[filepath.Join(dir, file)] = fmt.Appendf(nil, pauseFile, name, count+1)
	}
	return files, nil
}

func isTest(path string) bool { return strings.HasSuffix(path, "_test.go") }

// filesToInstrument reads the test files in dir, and also the other files if any of them starts a
// goroutine.
func filesToInstrument(dir string) (map[string][]byte, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	starts, concurrent := regexp.MustCompile(`(?m)^\s*go \w|\.Go\(`), false
	texts := map[string][]byte{}
	for _, path := range paths {
		if texts[path], err = os.ReadFile(path); err != nil {
			return nil, err
		}
		concurrent = concurrent || !isTest(path) && starts.Match(texts[path])
	}
	for _, path := range paths {
		if !concurrent && !isTest(path) {
			delete(texts, path)
		}
	}
	return texts, nil
}

// pausePoints returns the sorted positions of the statements whose effects other goroutines may
// observe.
func pausePoints(file *ast.File) (all []token.Pos) {
	ast.Inspect(file, func(n ast.Node) bool {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !isNosplit(n)
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		case *ast.CommClause:
			list = n.Body
		}
		for _, s := range list {
			if mayInteract(s) {
				all = append(all, s.Pos())
			}
		}
		return true
	})
	slices.Sort(all)
	return all
}

// isNosplit reports whether f must not grow the stack, and so cannot pause.
func isNosplit(f *ast.FuncDecl) bool {
	return f.Doc != nil && slices.ContainsFunc(f.Doc.List, func(c *ast.Comment) bool { return c.Text == "//go:nosplit" })
}

// mayInteract reports whether s contains a call, send or select outside its nested blocks.
func mayInteract(s ast.Stmt) (yes bool) {
	ast.Inspect(s, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.BlockStmt, *ast.CaseClause, *ast.CommClause, *ast.DeferStmt:
			return false
		case *ast.CallExpr, *ast.SendStmt, *ast.SelectStmt:
			yes = true
		}
		return !yes
	})
	return yes
}
