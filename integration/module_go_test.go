package integration

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// A WebAssembly module written in Go builds, loads and runs as docs/modules.md describes.
func TestLongModuleInGo(t *testing.T) {
	needLong(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "godelif.wasm")
	build := exec.Command("go", "build", "-buildmode=c-shared", "-o", file, "../module/examples/godelif")
	build.Env = append(build.Environ(), "GOOS=wasip1", "GOARCH=wasm", "GOFLAGS=-pgo=off")
	for _, step := range []*exec.Cmd{build, exec.Command(vedette, "module", "pack", file, "../module/examples/godelif/delif.jsonl")} {
		if out, err := step.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", step, err, out)
		}
	}
	c := dial(t, startVedette(t, "--enable-module-command", "yes"))
	c.send("MODULE", "LOAD", file)
	_ = c.c.SetReadDeadline(time.Now().Add(5 * waitTimeout)) // compiling takes seconds of CPU time
	if loaded, err := readReply(c.br); err != nil || loaded.text != "OK" {
		t.Fatalf("MODULE LOAD: %q, %v", loaded.raw, err)
	}
	for _, step := range [][]string{
		{"OK", "SET", "lock", "me"},
		{"0", "KEY.DELIF", "lock", "you"},
		{"1", "KEY.DELIF", "lock", "me"},
		{"0", "EXISTS", "lock"},
	} {
		if got := c.do(step[1:]...); got.text != step[0] {
			t.Errorf("%v: %q, want %s", step[1:], got.raw, step[0])
		}
	}
}
