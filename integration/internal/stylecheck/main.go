// Command stylecheck reports compressed forms of Go in new and changed lines.
//
// It compares the working tree, including untracked files, with a base commit. The forms are described in
// docs/internals/changing.md. It reads only syntax, so it covers every module and platform without a build.
package main

import (
	"flag"
	"fmt"
	"os"
)

// defaultBase is the last commit before the rules applied.
const defaultBase = "8997e38"

func main() {
	base := flag.String("base", defaultBase, "report only what has changed since this `revision`")
	flag.Parse()
	findings, err := check(".", *base)
	if err != nil {
		fmt.Fprintln(os.Stderr, "stylecheck:", err)
		os.Exit(2)
	}
	for _, f := range findings {
		fmt.Println(f)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// check returns the findings that the working tree around dir has gained since the revision base.
func check(dir, base string) ([]finding, error) {
	repo, err := openRepository(dir, base)
	if err != nil {
		return nil, err
	}
	c, err := repo.readChange()
	if err != nil {
		return nil, err
	}
	return c.newFindings()
}
