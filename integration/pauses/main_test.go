package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The go command builds the instrumented files, which keep their line numbers and have the expected
// number of pause points.
func TestOverlayIsUsed(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module example\ngo 1.27\n",
		"main.go": `package main
import "runtime"
func main() {
	c := make(chan int)
	go func() { _, _, line, _ := runtime.Caller(0); c <- line }()
	select {
	case line := <-c:
		switch {
		case line > 0:
			println("line", line, "of", len(pauseVisits)-1, "places")
		}
	}
}
//go:nosplit
func unpaused() { println() }`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := run([]string{out, dir}); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", "run", "-overlay", filepath.Join(out, "overlay.json"), ".")
	cmd.Dir = dir
	if output, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(output)) != "line 5 of 6 places" {
		t.Errorf("%s, %v", output, err)
	}
}
