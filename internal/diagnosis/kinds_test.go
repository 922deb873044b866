package diagnosis

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/topology"
)

var update = flag.Bool("update", false, "write the table of kinds into docs/reference/findings.md")

// The table in docs/reference/findings.md must match Kinds.
func TestKindsAreListed(t *testing.T) {
	const page, head = "../../docs/reference/findings.md", "| kind | means |\n| --- | --- |\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), head)
	if !ok {
		t.Fatalf("%s has no table of kinds", page)
	}
	_, after, _ := strings.Cut(rest, "\n\n")
	var table strings.Builder
	for _, r := range Kinds() {
		table.WriteString("| `" + string(r.Kind) + "` | " + r.Description + " |\n")
	}
	want := before + head + table.String()
	if after != "" {
		want += "\n" + after
	}
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatal("docs/reference/findings.md is out of date; run: go test ./internal/diagnosis -run Listed -args -update")
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Every declared kind has one row in the catalog and a check that names it, and no check spells a kind as
// a literal, which the compiler would accept.
func TestCatalogMatchesChecks(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	fset, declared, named := token.NewFileSet(), map[Kind]string{}, map[string]bool{}
	// the first and last argument that is a kind, by function
	kindArgs := map[string][2]int{"report": {0, 0}, "reclassify": {0, 0}, "escalate": {0, 0}, "Is": {0, 99}, "has": {1, 99}, "hasFault": {0, 99}}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.ValueSpec:
				if typ, ok := n.Type.(*ast.Ident); ok && typ.Name == "Kind" && name == "kinds.go" {
					declared[Kind(strings.Trim(n.Values[0].(*ast.BasicLit).Value, `"`))] = n.Names[0].Name
				}
			case *ast.Ident:
				named[n.Name] = named[n.Name] || name != "kinds.go" && name != "causes.go" && name != "changes.go"
			case *ast.CallExpr:
				method, ok := n.Fun.(*ast.SelectorExpr)
				if !ok {
					continue
				}
				span, takesKinds := kindArgs[method.Sel.Name]
				for i, arg := range n.Args {
					// ClusterNode.Is takes the flags of CLUSTER NODES.
					if lit, ok := arg.(*ast.BasicLit); ok && takesKinds && span[0] <= i && i <= span[1] && !(method.Sel.Name == "Is" && strings.HasPrefix(name, "cluster")) {
						t.Errorf("%s: use a constant for the kind %s", fset.Position(lit.Pos()), lit.Value)
					}
				}
			}
		}
	}
	for kind, name := range declared {
		if !kind.Known() {
			t.Errorf("%s has no row in the catalog", name)
		}
		if !named[name] && !slices.Contains(reasonCodes(), string(kind)) {
			t.Errorf("no check reports %s", name)
		}
	}
	if len(declared) != len(catalog) {
		t.Errorf("%d distinct kinds are declared, but the catalog has %d rows", len(declared), len(catalog))
	}
}

// reasonCodes returns the codes of a [topology.Reason] that are reported as the kind with the same text.
func reasonCodes() []string {
	return []string{topology.Tilt, topology.Behind, topology.Forming, topology.NoMajority, topology.Outvoted, topology.Standby, topology.HighQuorum, topology.Paused, topology.Interval, topology.Veto}
}

func TestReasonCodesAreKinds(t *testing.T) {
	for _, code := range reasonCodes() {
		if !Kind(code).Known() {
			t.Errorf("%s is not in the catalog", code)
		}
	}
}

// The alerting rules select only kinds that exist.
func TestAlertsUseKnownKinds(t *testing.T) {
	rules, err := os.ReadFile("../../deploy/prometheus/vedette.rules.yml")
	selectors := regexp.MustCompile(`vedette_sentinel_finding\w*\{[^}]*\bkind[=!~]+\\?"([a-z|-]+)`).FindAllStringSubmatch(string(rules), -1)
	if len(selectors) == 0 {
		t.Fatal("no selectors", err)
	}
	for _, m := range selectors {
		for kind := range strings.SplitSeq(m[1], "|") {
			if !Kind(kind).Known() {
				t.Errorf("the rules select the unknown kind %s", kind)
			}
		}
	}
}

// A reason that only a newer sentinel knows becomes a finding of that kind.
func TestUnknownKindPassesThrough(t *testing.T) {
	f := healthyFacts()
	f.Undecided.Code = "from-the-future"
	found := Diagnose(f)
	if len(found) != 1 || found[0].Kind != f.Undecided.Code || found[0].Health != Degraded || found[0].Master != f.Name {
		t.Errorf("%+v", found)
	}
}
