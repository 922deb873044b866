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

// Limits on the fields of a struct outside tests. An embedded type is one field.
const (
	maxFields = 60
	// maxMirrorFields applies to mirrorTypes.
	maxMirrorFields = 250
)

// mirrorTypes returns the types (directory.Type) that have a field for each directive or INFO field, and
// so grow with the product.
func mirrorTypes() []string { return []string{"server/config.Config", "internal/info.Server"} }

// outsizedTypes returns the recorded field counts of the types that already have too many jobs. They may
// only shrink, and no entry may be added.
func outsizedTypes() map[string]int {
	return map[string]int{
		"failover.Machine":                     36,
		"failover/internal/monitor.ReplicaSet": 19,
		"failover/internal/sequence.Sequence":  14,
		"internal/diagnosis.checker":           3,
		"proxy/internal/session.Session":       24,
		"replication.Node":                     20,
		"sentinel.Sentinel":                    44,
		"sentinel.loop":                        27,
		"server.Server":                        101,
		"server.session":                       76,
		"server/appendonly.File":               28,
		"server/cluster.State":                 22,
		"server/command.Ctx":                   29,
		"server/indexes.Set":                   18,
		"server/node.Node":                     25,
	}
}

func TestTypeSizes(t *testing.T) {
	fields := countFields(t, os.DirFS("."), allFiles(t))
	recorded := outsizedTypes()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if remedy := fieldRemedy(name, fields[name], recorded); remedy != "" {
			t.Errorf("%s has %d fields: %s", name, fields[name], remedy)
		}
	}
	for _, name := range slices.AppendSeq(mirrorTypes(), maps.Keys(recorded)) {
		if _, exists := fields[name]; !exists {
			t.Errorf("%s is gone: rename or remove its entry", name)
		}
	}
}

// fieldRemedy returns what to do about a type with this many fields, or "".
func fieldRemedy(name string, fields int, recorded map[string]int) string {
	limit := maxFields
	if slices.Contains(mirrorTypes(), name) {
		limit = maxMirrorFields
	}
	if count, listed := recorded[name]; listed {
		if fields < count {
			return "record the smaller count in outsizedTypes"
		}
		limit = count
	}
	if fields > limit {
		return fmt.Sprintf("give the new state its own type; the limit is %d", limit)
	}
	return ""
}

// countFields returns the number of fields of each struct type, on the platform where it has the most.
func countFields(t *testing.T, tree fs.FS, files []string) map[string]int {
	t.Helper()
	fields := map[string]int{}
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
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return false
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					key := path.Dir(name) + "." + n.Name.Name
					fields[key] = max(fields[key], s.Fields.NumFields())
				}
			}
			return true
		})
	}
	return fields
}

func TestFieldsAreCounted(t *testing.T) {
	tree := fstest.MapFS{
		"p/a.go":       {Data: []byte("package p; type T[K any] struct{ a, b int; U }; func (T[K]) A() {}")},
		"p/b_linux.go": {Data: []byte("package p; type U struct{ a, b int }")},
		"p/b_other.go": {Data: []byte("package p; type U struct{}")},
		"p/a_test.go":  {Data: []byte("package p; type V struct{ a int }")},
	}
	got := countFields(t, tree, slices.Sorted(maps.Keys(tree)))
	want := map[string]int{"p.T": 3, "p.U": 2}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEveryTypeHasAFieldLimit(t *testing.T) {
	recorded := map[string]int{"p.Small": 9, "p.Large": 101}
	for _, c := range []struct {
		name, typeName string
		fields         int
		want           string // the remedy's first word
	}{
		{"unlisted, at the limit", "p.New", 60, ""},
		{"unlisted, over the limit", "p.New", 61, "give"},
		{"mirror, at its limit", "server/config.Config", 250, ""},
		{"mirror, over its limit", "server/config.Config", 251, "give"},
		{"recorded and unchanged", "p.Large", 101, ""},
		{"recorded and grown", "p.Large", 102, "give"},
		{"recorded below the general limit, and grown", "p.Small", 10, "give"},
		{"recorded and shrunk", "p.Large", 100, "record"},
	} {
		if got, _, _ := strings.Cut(fieldRemedy(c.typeName, c.fields, recorded), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
