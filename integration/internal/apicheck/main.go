// Command apicheck compares the module's public Go API with the recorded releases, using apidiff.
//
// It fails if a change is incompatible with any of them and not in api/exceptions.txt, or if the
// additions since the newest differ from api/added.txt. Run it from the root of the repository.
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

const (
	modulePath     = "github.com/vedette-ha/vedette"
	addedFile      = "api/added.txt"
	exceptionsFile = "api/exceptions.txt"
)

// baselines lists the files with the API of each release, oldest first.
const baselines = "api/e3a198b.zip,api/f198edf.zip,api/0a774f1.zip,api/8997e38.zip"

func main() {
	files := flag.String("baseline", baselines, "comma-separated `files` with the released APIs, oldest first")
	record := flag.String("record", "", "write the last baseline from the checkout in this `directory`")
	accept := flag.Bool("accept", false, "write the current additions to "+addedFile)
	flag.Parse()
	if err := run(strings.Split(*files, ","), *record, *accept); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func run(files []string, record string, accept bool) error {
	current, err := loadModule(record)
	if err != nil {
		return err
	}
	if record != "" {
		return writeBaseline(files[len(files)-1], current)
	}
	releases := make([]*apidiff.Module, len(files))
	for i, file := range files {
		if releases[i], err = readBaseline(file); err != nil {
			return err
		}
	}
	broken, added := compareAll(releases, current)
	if err := checkListed(exceptionsFile, broken); err != nil {
		return fmt.Errorf("%w\nKeep the released name, for example as a deprecated alias", err)
	}
	if accept {
		header := "# Public names added since the newest baseline. Written by `make api`.\n"
		return os.WriteFile(addedFile, []byte(header+strings.Join(added, "\n")+"\n"), 0o644)
	}
	if err := checkListed(addedFile, added); err != nil {
		return fmt.Errorf("%w\nUnexport new names or move them under internal/. To make them public, run `make api`", err)
	}
	return nil
}

// checkListed returns an error unless file lists exactly the given changes, apart from # comments.
func checkListed(file string, changes []string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	listed, diff := strings.Split(string(text), "\n"), ""
	for _, change := range changes {
		if !slices.Contains(listed, change) {
			diff += "\n+ " + change
		}
	}
	for _, line := range listed {
		if line != "" && line[0] != '#' && !slices.Contains(changes, line) {
			diff += "\n- " + line
		}
	}
	if diff != "" {
		return fmt.Errorf("the public API differs from %s:%s", file, diff)
	}
	return nil
}
