package config

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// For every directive, either the server reads its Config field, or its table entry has a no-op reason
// to log at startup.
func TestDirectivesAreUsedOrMarkedNoop(t *testing.T) {
	c := New()
	fields := make(map[uintptr]string)
	fieldsOf(reflect.ValueOf(c).Elem(), fields)
	read := readFields(t, "../..")
	for _, d := range c.table {
		field := fieldOf(reflect.ValueOf(d.v), fields)
		switch {
		case !read[field] && d.noop == "":
			t.Errorf("%s: Config.%s is never read; implement the directive or give its entry a noop reason", d.name, field)
		case read[field] && d.noop != "":
			t.Errorf("%s: Config.%s is read, but the entry is marked as a no-op: %s", d.name, field, d.noop)
		}
	}
}

// fieldsOf records a struct's field names, keyed by address.
func fieldsOf(v reflect.Value, names map[uintptr]string) {
	for i := range v.NumField() {
		names[v.Field(i).Addr().Pointer()] = v.Type().Field(i).Name
		switch v.Type().Field(i).Name {
		case "TLS", "Defaults", "Bloom", "Cuckoo", "Series", "Search":
			fieldsOf(v.Field(i), names)
		}
	}
}

// fieldOf returns the name of the first Config field that v points to.
func fieldOf(v reflect.Value, names map[uintptr]string) string {
	switch v.Kind() {
	case reflect.Pointer:
		if name := names[v.Pointer()]; name != "" || v.IsNil() {
			return name
		}
		return fieldOf(v.Elem(), names)
	case reflect.Struct:
		for _, field := range v.Fields() {
			if name := fieldOf(field, names); name != "" {
				return name
			}
		}
	}
	return ""
}

// readFields returns all names used in selector expressions in the server's source, excluding the
// directive tables.
func readFields(t *testing.T, root string) map[string]bool {
	read := make(map[string]bool)
	for _, dir := range []string{"server", "cli"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				strings.HasSuffix(path, "config/table.go") || strings.HasSuffix(path, "config/modules.go") || strings.HasSuffix(path, "config/search.go") {
				return err
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					read[s.Sel.Name] = true
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return read
}
