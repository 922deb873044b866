package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// sources holds the text of Go files by their path in the repository.
type sources map[string]string

// finding is one occurrence of a form.
type finding struct {
	file     string
	line     int
	function string // the name of the enclosing function, or ""
	form     form
	code     string // identifies the occurrence wherever it moves; an edit changes it
}

func (f finding) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", f.file, f.line, f.form.name, f.form.remedy)
}

// change is the difference between the base commit and the working tree.
type change struct {
	touched map[string]bool // the files that were added, edited or removed
	before  sources         // the touched files in the base commit
	after   sources         // the whole working tree, since any file may use a function as a value
}

// newFindings returns the findings in the touched files that have no counterpart in the base commit, ordered
// by position. Code that was only moved or re-indented has one, and a second copy does not.
func (c change) newFindings() ([]finding, error) {
	before, err := c.before.parse()
	if err != nil {
		return nil, fmt.Errorf("in the base commit: %w", err)
	}
	after, err := c.after.parse()
	if err != nil {
		return nil, err
	}
	var old, current []finding
	for _, file := range before {
		// An old function is never reported, even if it has since lost its exemption.
		old = append(old, file.findings(func(sourceFile, *ast.FuncDecl) bool { return true })...)
	}
	index := newIndex(after)
	for _, file := range after {
		if c.touched[file.name] {
			current = append(current, file.findings(index.shouldBeMethod)...)
		}
	}
	// The nearest counterpart is taken first, so that a copy is reported rather than its original.
	for _, key := range []func(finding) finding{
		func(f finding) finding { return f },
		func(f finding) finding {
			return finding{file: f.file, function: f.function, form: f.form, code: f.code}
		},
		func(f finding) finding { return finding{function: f.function, form: f.form, code: f.code} },
		func(f finding) finding { return finding{form: f.form, code: f.code} },
	} {
		old, current = subtract(old, current, key), subtract(current, old, key)
	}
	return current, nil
}

// subtract returns from, less one finding with an equal key for each of others.
func subtract(from, others []finding, key func(finding) finding) (rest []finding) {
	counts := map[finding]int{}
	for _, f := range others {
		counts[key(f)]++
	}
	for _, f := range from {
		if counts[key(f)] > 0 {
			counts[key(f)]--
		} else {
			rest = append(rest, f)
		}
	}
	return rest
}

type sourceFile struct {
	name      string
	text      string
	syntax    *ast.File
	positions *token.FileSet
}

// parse returns the files ordered by name.
func (s sources) parse() (files []sourceFile, err error) {
	positions := token.NewFileSet()
	for _, name := range slices.Sorted(maps.Keys(s)) {
		syntax, err := parser.ParseFile(positions, name, s[name], parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, sourceFile{name, s[name], syntax, positions})
	}
	return files, nil
}

// findings returns the forms in f, ordered by line. isMethod judges each function whose first parameter is a
// pointer.
func (f sourceFile) findings(isMethod func(sourceFile, *ast.FuncDecl) bool) (found []finding) {
	if ast.IsGenerated(f.syntax) {
		return nil
	}
	for _, decl := range f.syntax.Decls {
		name := ""
		if function, ok := decl.(*ast.FuncDecl); ok {
			name = function.Name.Name
			if receiver := firstPointer(function); receiver != "" && isMethod(f, function) {
				// The names identify it, so an old function may change its other parameters.
				found = append(found, finding{f.name, f.line(decl.Pos()), name, missedMethod, receiver + "." + name})
			}
		}
		for _, o := range findForms(decl) {
			found = append(found, finding{f.name, f.line(o.start), name, o.form, f.code(o.start, o.end)})
		}
	}
	slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(a.line, b.line) })
	return found
}

func (f sourceFile) isTest() bool { return strings.HasSuffix(f.name, "_test.go") }

// line returns the line number of pos, ignoring //line directives.
func (f sourceFile) line(pos token.Pos) int { return f.positions.PositionFor(pos, false).Line }

// code returns the whole lines from start to end, without white space.
func (f sourceFile) code(start, end token.Pos) string {
	lines := strings.Split(f.text, "\n")[f.line(start)-1 : f.line(end)]
	return strings.Join(strings.Fields(strings.Join(lines, "")), "")
}
