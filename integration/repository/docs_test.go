package repository

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// Every package has a doc comment and appears in the package tree of docs/internals/architecture.md.
func TestPackagesAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tree, _ := strings.Cut(string(doc), "```text\n")
	tree, _, _ = strings.Cut(tree, "```")
	for _, p := range listPackages(t) {
		if p.Doc == "" && len(p.GoFiles) > 0 {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
		if rel, _ := strings.CutPrefix(p.ImportPath, module); rel != "" && !strings.Contains(tree, path.Base(rel)+"/") {
			t.Errorf("%s is not in the tree of docs/internals/architecture.md", p.ImportPath)
		}
	}
}

// Every page, anchor and source file that a Markdown page refers to exists.
func TestDocReferencesExist(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#]*)#?([^)]*)\)`)
	source := regexp.MustCompile("`([a-z_/]+\\.go)`")
	files := allFiles(t)
	for _, page := range files {
		if path.Ext(page) != ".md" {
			continue
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target := page
			if m[1] != "" {
				target = path.Join(path.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if m[2] != "" && !slices.Contains(anchors(t, target), m[2]) {
				t.Errorf("%s links to #%s, which %s does not have", page, m[2], target)
			}
		}
		for _, m := range source.FindAllStringSubmatch(string(text), -1) {
			// A page may omit leading directories.
			if !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix("/"+f, "/"+m[1]) }) {
				t.Errorf("%s refers to %s, which does not exist", page, m[1])
			}
		}
	}
}

// Operating procedures must work on what vedette init deploys. A bare redis-cli lacks its certificates, and
// the password variables override the profile's login.
func TestProceduresUseTheProfile(t *testing.T) {
	bypass := regexp.MustCompile(`redis-cli|REDISCLI_AUTH|VEDETTE_(DATA_)?PASSWORD`)
	pages, err := filepath.Glob("docs/runbooks/*.md")
	if len(pages) == 0 {
		t.Fatal("no runbooks", err)
	}
	for _, page := range append(pages, "docs/how-to/troubleshooting.md", "docs/how-to/monitoring.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		if found := bypass.Find(text); found != nil {
			t.Errorf("%s uses %s; use vedette cli with the connection profile", page, found)
		}
	}
}

// Every test that a Markdown page cites exists. A name that ends in * is a prefix.
func TestCitedTestsExist(t *testing.T) {
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	citation := regexp.MustCompile(`\bTest[A-Z]\w*\*?`)
	var declared []string
	cited := make(map[string][]string) // by page
	for _, file := range allFiles(t) {
		isPage := path.Ext(file) == ".md"
		if !isPage && !strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if isPage {
			cited[file] = citation.FindAllString(string(text), -1)
			continue
		}
		for _, m := range declaration.FindAllSubmatch(text, -1) {
			declared = append(declared, string(m[1]))
		}
	}
	for page, names := range cited {
		for _, name := range names {
			prefix, isPrefix := strings.CutSuffix(name, "*")
			matches := func(test string) bool { return test == name || isPrefix && strings.HasPrefix(test, prefix) }
			if !slices.ContainsFunc(declared, matches) {
				t.Errorf("%s cites %s, which does not exist", page, name)
			}
		}
	}
}

// Every Go identifier that a design cites exists.
func TestDesignsCiteRealNames(t *testing.T) {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	citation := regexp.MustCompile("`(?:\\w+\\.)?(\\w*[a-z][A-Z]\\w*)`")
	exists, cited := map[string]bool{}, map[string]string{}
	for _, file := range allFiles(t) {
		isDesign := path.Base(file) == "DESIGN.md"
		if !isDesign && path.Ext(file) != ".go" {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if isDesign {
			for _, m := range citation.FindAllSubmatch(text, -1) {
				cited[string(m[1])] = file
			}
			continue
		}
		for line := range strings.Lines(string(text)) {
			code, _, _ := strings.Cut(line, "//")
			for name := range strings.FieldsFuncSeq(code, separates) {
				exists[name] = true
			}
		}
	}
	for name, page := range cited {
		if !exists[name] {
			t.Errorf("%s cites %s, which does not exist", page, name)
		}
	}
}

// anchors returns the link anchors of a page's headings.
func anchors(t *testing.T, page string) (names []string) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?m)^#+ (.*)$").FindAllStringSubmatch(string(text), -1) {
		name := regexp.MustCompile(`[^\p{L}\p{N}_ -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		names = append(names, strings.ReplaceAll(name, " ", "-"))
	}
	return names
}
