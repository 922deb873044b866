package topology

import (
	"cmp"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Sentinels and tools of different versions exchange this JSON. Each ignores the fields that it does not
// know, so fields may be added, but a released one must keep its name and type.
func TestReleasedFieldsRemain(t *testing.T) {
	released, err := os.ReadFile("testdata/released_fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	current := jsonFields("", reflect.TypeFor[Set]())
	for line := range strings.Lines(string(released)) {
		if line = strings.TrimSpace(line); !slices.Contains(current, line) {
			t.Errorf("missing: %s", line)
		}
	}
}

// jsonFields returns the path and type of every value in the JSON encoding of t.
func jsonFields(path string, t reflect.Type) (list []string) {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return jsonFields(path, t.Elem())
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		return []string{path + " " + t.Name()}
	case kind == reflect.Slice:
		return jsonFields(path+"[]", t.Elem())
	case kind == reflect.Map:
		return jsonFields(path+"{}", t.Elem())
	case kind != reflect.Struct:
		return []string{path + " " + kind.String()}
	}
	for f := range t.Fields() {
		switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case name == "-" || !f.IsExported():
		case f.Anonymous && name == "":
			list = append(list, jsonFields(path, f.Type)...)
		default:
			list = append(list, jsonFields(path+"."+cmp.Or(name, f.Name), f.Type)...)
		}
	}
	return list
}
