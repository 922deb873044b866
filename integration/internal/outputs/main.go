// Outputs writes the transcripts that tests have recorded into the pages of the manual. It runs no test, and
// leaves a mark without a record as it is. make outputs calls it; package transcript has the formats.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vedette-ha/vedette/integration/internal/transcript"
)

func main() {
	results := flag.String("results", "bin/test-results", "the test runner's directory of results")
	flag.Parse()
	err := filepath.WalkDir("docs", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		return updatePage(path, *results)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// updatePage fills the marks of a page, and prints what has happened to each.
func updatePage(path, results string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page := string(text)
	for _, mark := range transcript.Marks(page) {
		record, err := os.ReadFile(transcript.Path(results, mark.Name))
		outcome := "written"
		switch {
		case err == nil:
			page = transcript.Fill(page, mark, string(record))
		case !errors.Is(err, fs.ErrNotExist):
			return err
		case mark.Text == "":
			outcome = "no record, and EMPTY"
		default:
			outcome = "no record; kept"
		}
		fmt.Printf("%-32s %-20s %s\n", path, mark.Name, outcome)
	}
	if page == string(text) {
		return nil
	}
	return os.WriteFile(path, []byte(page), 0o644)
}
