// Pauses exposes flaky tests and the races behind them. It writes instrumented copies of packages, in
// which goroutines randomly sleep before statements as they might on an overloaded host, and an overlay
// file that makes the go command build those copies. `make test-paused` uses it.
//
//	go run ./integration/pauses OUT PACKAGE-DIR ...
//
// Test files are always instrumented; other files only if the package starts goroutines.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pauses:", err)
		os.Exit(1)
	}
}

// run writes overlay.json and the instrumented files into the directory args[0].
func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: pauses OUT PACKAGE-DIR [PACKAGE-DIR ...]")
	}
	out, err := filepath.Abs(args[0])
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	replace := map[string]string{}
	for _, dir := range args[1:] {
		if dir, err = filepath.Abs(dir); err != nil {
			return err
		}
		files, err := withPauses(dir)
		if err != nil {
			return err
		}
		for path, text := range files {
			replace[path] = filepath.Join(out, fmt.Sprintf("%d.txt", len(replace))) // .txt, so that ./... ignores it
			if err := os.WriteFile(replace[path], text, 0o644); err != nil {
				return err
			}
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "overlay.json"), overlay, 0o644)
}
