package main

import (
	"cmp"
	"errors"
	"go/ast"
	gobuild "go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// sourcePackage is what the stages need to know about a directory of Go files, in any module of the
// repository. Unlike go list, a scan also sees the files that build tags exclude.
type sourcePackage struct {
	dir       string   // relative to the repository
	module    string   // the directory of its go.mod
	imports   []string // also those of its tests
	lowLevel  bool     // it has assembly or imports unsafe, outside its tests
	testFiles []testFile
}

type testFile struct {
	name, text string
	tests      []string // tests, fuzz targets, and examples with output
}

// scanSource returns the packages that have tests, in the order of their directories.
func scanSource(tree fs.FS) (packages []*sourcePackage, err error) {
	if _, err := fs.Stat(tree, "go.mod"); err != nil {
		return nil, errors.New("run this in the repository's root directory")
	}
	modules := map[string]string{} // by directory
	err = fs.WalkDir(tree, ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if isIgnored(dir) {
			return fs.SkipDir
		}
		modules[dir] = modules[path.Dir(dir)]
		if _, err := fs.Stat(tree, path.Join(dir, "go.mod")); err == nil {
			modules[dir] = dir
		}
		p := &sourcePackage{dir: dir, module: modules[dir]}
		if err := p.scan(tree); err != nil {
			return err
		}
		if len(p.testFiles) > 0 {
			packages = append(packages, p)
		}
		return nil
	})
	return packages, err
}

// isIgnored reports whether the go command ignores a directory, or it holds build artifacts.
func isIgnored(dir string) bool {
	name := path.Base(dir)
	hidden := dir != "." && strings.ContainsAny(name[:1], "._")
	return hidden || name == "testdata" || dir == "bin" || dir == "dist"
}

func (p *sourcePackage) scan(tree fs.FS) error {
	entries, err := fs.ReadDir(tree, p.dir)
	for _, entry := range entries {
		switch path.Ext(entry.Name()) {
		case ".s":
			p.lowLevel = true
		case ".go":
			err = errors.Join(err, p.scanFile(tree, entry.Name()))
		}
	}
	return err
}

func (p *sourcePackage) scanFile(tree fs.FS, name string) error {
	text, err := fs.ReadFile(tree, path.Join(p.dir, name))
	if err != nil {
		return err
	}
	isTest := strings.HasSuffix(name, "_test.go")
	mode := parser.ImportsOnly
	if isTest {
		mode = parser.ParseComments | parser.SkipObjectResolution
	}
	file, err := parser.ParseFile(token.NewFileSet(), path.Join(p.dir, name), text, mode)
	if err != nil {
		return err
	}
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		p.imports = append(p.imports, imported)
		if imported == "unsafe" && !isTest {
			p.lowLevel = true
		}
	}
	if isTest {
		p.testFiles = append(p.testFiles, testFile{name: name, text: string(text), tests: testsOf(file)})
	}
	return nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

func testsOf(file *ast.File) (names []string) {
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if ok && f.Recv == nil && testName.MatchString(f.Name.Name) && f.Name.Name != "TestMain" {
			names = append(names, f.Name.Name)
		}
	}
	for _, example := range doc.Examples(file) {
		if example.Output != "" || example.EmptyOutput {
			names = append(names, "Example"+example.Name)
		}
	}
	return names
}

// compiles reports whether the build includes a file.
func (b build) compiles(f testFile) bool {
	context := gobuild.Default
	context.GOARCH = cmp.Or(b.arch, runtime.GOARCH)
	context.BuildTags = b.tags
	if b.race {
		context.BuildTags = append(slices.Clone(b.tags), "race")
	}
	context.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(f.text)), nil }
	matches, err := context.MatchFile(".", f.name)
	return matches && err == nil
}
