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

// pauseFile is added to a package; it takes the package's name and the number of places.
const pauseFile = `package %s

import (
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"
)

var (
	pauseVisits [%d]atomic.Uint32
	pauseNext   atomic.Int64 // no pause earlier, in Unix nanoseconds
)

// pauseAt prefers places that are rarely passed. In virtual time it lets other goroutines go first.
func pauseAt(place int) {
	n := pauseVisits[place].Add(1)
	rare := n&(n-1) == 0
	if !rare && rand.IntN(32) != 0 {
		return
	}
	now := time.Now()
	if now.Year() < 2020 { // a bubble begins in 2000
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

// withPauses returns the files of the package in dir that are to be replaced or added, by their paths.
// All statements keep their lines.
func withPauses(dir string) (map[string][]byte, error) {
	texts, err := worthPausing(dir)
	if err != nil {
		return nil, err
	}
	files, count := map[string][]byte{}, 0
	added := map[string]string{} // the file with pauseAt, by the package's name: tests may have another
	for path, text := range texts {
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, pos := range slices.Backward(places(file)) {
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

// worthPausing reads the tests in dir, and the other files too if one of them starts a goroutine.
func worthPausing(dir string) (map[string][]byte, error) {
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

// places are the beginnings of the statements that other goroutines may notice, in their order.
func places(file *ast.File) (all []token.Pos) {
	ast.Inspect(file, func(n ast.Node) bool {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		case *ast.CommClause:
			list = n.Body
		}
		for _, s := range list {
			if acts(s) {
				all = append(all, s.Pos())
			}
		}
		return true
	})
	slices.Sort(all)
	return all
}

// acts reports whether s calls, sends or selects, apart from the blocks within it.
func acts(s ast.Stmt) (yes bool) {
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
