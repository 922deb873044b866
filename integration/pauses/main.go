// Pauses finds tests that fail once in a long while, and the mistakes behind them. It writes copies of
// packages in which a goroutine may be held up before any statement, as on a busy machine, but much more
// often, and an overlay that makes the go command take the copies. `make test-paused` uses it.
//
//	go run ./integration/pauses OUT PACKAGE-FOLDER ...
//
// Tests are always changed, and the rest of a package if it starts goroutines.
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

// run writes overlay.json and the copies that it names into the first folder of args.
func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: pauses OUT PACKAGE-FOLDER [PACKAGE-FOLDER ...]")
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
			replace[path] = filepath.Join(out, fmt.Sprintf("%d.txt", len(replace))) // no package for ./...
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
