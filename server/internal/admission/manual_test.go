package admission

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/golden"
)

type constant struct{ name, comment string }

// constants returns the block of constants in file that begins with the given type.
func constants(t *testing.T, file, typeName string) (all []constant) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range parsed.Decls {
		if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.CONST && fmt.Sprint(d.Specs[0].(*ast.ValueSpec).Type) == typeName {
			for _, spec := range d.Specs {
				v := spec.(*ast.ValueSpec)
				all = append(all, constant{v.Names[0].Name, strings.TrimSpace(v.Comment.Text())})
			}
		}
	}
	return all
}

func TestManual(t *testing.T) {
	activities, conditions := constants(t, "table.go", "Activity"), constants(t, "table.go", "Condition")
	var page strings.Builder
	row := func(cells ...string) { fmt.Fprintf(&page, "| %s |\n", strings.Join(cells, " | ")) }
	head := func(title string, cells ...string) {
		fmt.Fprintf(&page, "\n## %s\n\n", title)
		row(cells...)
		row(slices.Repeat([]string{"---"}, len(cells))...)
	}
	with := func(c Condition, o Outcome) string {
		var names []string
		for a, cell := range table[c] {
			if cell == o {
				names = append(names, activities[a].name)
			}
		}
		return strings.Replace(strings.Join(names, ", "), "Read, Write, MayWrite, Publish, Ping, Other", "All client commands", 1)
	}
	head("Activities", "Activity", "Meaning")
	for _, a := range activities[:numActivities] {
		row(a.name, a.comment)
	}
	head("Conditions\n\nAn activity that a row does not name is allowed.", "Condition", "Holds while", "Refused", "Waits", "Exempt")
	exemptions := constants(t, "command.go", "exemption")
	for c := range numConditions {
		row(conditions[c].name, conditions[c].comment, with(c, Refuse), with(c, Wait), exemptions[rules[c].except].comment)
	}
	head("Errors", "Condition", "Error")
	for c, r := range rules {
		text := r.detail
		if r.err != nil {
			sentence, _, _ := strings.Cut(r.err.Error(), ". ")
			text = "`" + sentence + "`"
		}
		for _, a := range slices.Sorted(maps.Keys(r.errFor)) {
			text += fmt.Sprintf("<br>%s: `%s`", activities[a].name, r.errFor[a])
		}
		if text != "" {
			row(conditions[c].name, text)
		}
	}
	golden.Tail(t, "../../../docs/reference/admission.md", page.String())
}
