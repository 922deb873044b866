// Package licences holds the licences of the libraries that are compiled into the binary.
//
// licences.txt has the texts by module; a test compares it with the modules that the build
// uses, and writes it again with
//
//	go test ./internal/tools/licences -args -rewrite
package licences

import (
	_ "embed"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
)

//go:embed licences.txt
var texts string

// heading begins the text of a module in licences.txt.
const heading = "\n=== "

// goItself stands for Go's runtime and standard library.
const goItself = "Go"

// library is a module with its licence.
type library struct{ name, text string }

// all is what licences.txt has.
func all() (list []library) {
	for section := range strings.SplitSeq("\n"+texts, heading) {
		if name, text, ok := strings.Cut(section, "\n"); ok && name != "" {
			list = append(list, library{name, strings.Trim(text, "\n")})
		}
	}
	return list
}

// Write writes the licences of what a build is made of; those that are the same, once.
func Write(w io.Writer, build *debug.BuildInfo) error {
	versions := map[string]string{goItself: build.GoVersion}
	for _, m := range build.Deps {
		versions[m.Path] = m.Version
	}
	var order []string
	users := map[string][]string{} // by text
	for _, l := range all() {
		version, used := versions[l.name]
		if !used {
			continue
		}
		if users[l.text] == nil {
			order = append(order, l.text)
		}
		users[l.text] = append(users[l.text], strings.TrimSpace(l.name+" "+version))
		delete(versions, l.name)
	}
	for _, text := range order {
		if _, err := fmt.Fprintf(w, "%s\n\n%s\n\n%s\n\n", strings.Join(users[text], "\n"), text, strings.Repeat("-", 80)); err != nil {
			return err
		}
	}
	if len(versions) == 0 {
		return nil
	}
	var missing []string
	for name := range versions {
		missing = append(missing, name)
	}
	slices.Sort(missing)
	return fmt.Errorf("no licence is known of %s", strings.Join(missing, ", "))
}
