package repository

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// maxMethods limits a type, which could otherwise grow without bound across many short files.
const maxMethods = 100

// typeSize counts what a type declares outside tests, on all platforms. An embedded type is one field.
type typeSize struct{ methods, fields int }

// outsizedTypes returns the recorded sizes of the types (directory.Type) that exceed maxMethods. They may
// only shrink, and no entry may be added.
func outsizedTypes() map[string]typeSize {
	return map[string]typeSize{
		"failover.Machine":                     {206, 36},
		"failover/internal/monitor.ReplicaSet": {118, 19},
		"failover/internal/sequence.Sequence":  {135, 14},
		"internal/diagnosis.checker":           {149, 3},
		"proxy/internal/session.Session":       {134, 24},
		"replication.Node":                     {210, 20},
		"sentinel.Sentinel":                    {106, 44},
		"sentinel.loop":                        {107, 27},
		"server.Server":                        {283, 101},
		"server.session":                       {179, 76},
		"server/appendonly.File":               {107, 29},
		"server/cluster.State":                 {246, 22},
		"server/command.Ctx":                   {381, 29},
		"server/indexes.Set":                   {106, 18},
		"server/node.Node":                     {181, 25},
	}
}

func TestTypeSizes(t *testing.T) {
	sizes, recorded := measureTypes(t, os.DirFS("."), allFiles(t)), outsizedTypes()
	names := maps.Clone(sizes)
	maps.Copy(names, recorded)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if remedy := sizes[name].remedy(recorded[name]); remedy != "" {
			t.Errorf("%s has %d methods and %d fields: %s", name, sizes[name].methods, sizes[name].fields, remedy)
		}
	}
}

// remedy returns what to do about a type of this size, or "". recorded is zero for an unlisted type.
func (s typeSize) remedy(recorded typeSize) string {
	listed := recorded != typeSize{}
	switch {
	case s == recorded, s.methods <= maxMethods && !listed:
		return ""
	case s.methods <= maxMethods:
		return "take it out of outsizedTypes"
	case !listed:
		return fmt.Sprintf("split it; the limit is %d methods", maxMethods)
	case s.methods > recorded.methods || s.fields > recorded.fields:
		return fmt.Sprintf("split it; the limits are %d and %d", recorded.methods, recorded.fields)
	}
	return "record the smaller size in outsizedTypes"
}

func measureTypes(t *testing.T, tree fs.FS, files []string) map[string]typeSize {
	t.Helper()
	sizes, seen := map[string]typeSize{}, map[string]bool{}
	for _, name := range files {
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		prefix := path.Dir(name) + "."
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if method := prefix + funcName(n); n.Recv != nil && !seen[method] {
					seen[method] = true
					key := strings.TrimSuffix(method, "."+n.Name.Name)
					sizes[key] = typeSize{sizes[key].methods + 1, sizes[key].fields}
				}
				return false
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					key := prefix + n.Name.Name
					sizes[key] = typeSize{sizes[key].methods, max(sizes[key].fields, s.Fields.NumFields())}
				}
			}
			return true
		})
	}
	return sizes
}

func TestTypesAreMeasuredAcrossFiles(t *testing.T) {
	tree := fstest.MapFS{
		"p/a.go":       {Data: []byte("package p; type T[K any] struct{ a, b int; U }; func (T[K]) A() {}; func F() {}")},
		"p/b_linux.go": {Data: []byte("package p; func (*T[K]) B() {}")},
		"p/b_other.go": {Data: []byte("package p; func (*T[K]) B() {}")},
		"p/a_test.go":  {Data: []byte("package p; func (*T[K]) C() {}")},
	}
	got := measureTypes(t, tree, slices.Sorted(maps.Keys(tree)))
	if want := (map[string]typeSize{"p.T": {2, 3}}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOutsizedTypesMayOnlyShrink(t *testing.T) {
	for _, c := range []struct {
		size, recorded typeSize
		want           string // the remedy's first word
	}{
		{typeSize{100, 9}, typeSize{}, ""},
		{typeSize{101, 9}, typeSize{}, "split"},
		{typeSize{120, 9}, typeSize{120, 9}, ""},
		{typeSize{121, 8}, typeSize{120, 9}, "split"},
		{typeSize{110, 10}, typeSize{120, 9}, "split"},
		{typeSize{119, 9}, typeSize{120, 9}, "record"},
		{typeSize{100, 9}, typeSize{120, 9}, "take"},
	} {
		if got, _, _ := strings.Cut(c.size.remedy(c.recorded), " "); got != c.want {
			t.Errorf("%v, recorded as %v: got %q, want %q", c.size, c.recorded, got, c.want)
		}
	}
}
