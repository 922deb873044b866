package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The Go module in module/examples builds, loads and runs.
func TestLongModuleInGo(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	file := filepath.Join(t.TempDir(), "godelif.wasm")
	build := exec.Command("go", "build", "-buildmode=c-shared", "-o", file, harness.RepoPath("module/examples/godelif"))
	build.Env = append(build.Environ(), "GOOS=wasip1", "GOARCH=wasm", "GOFLAGS=-pgo=off")
	for _, step := range []*exec.Cmd{build, exec.Command(harness.Vedette, "module", "pack", file, harness.RepoPath("module/examples/godelif/delif.jsonl"))} {
		if out, err := step.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", step, err, out)
		}
	}
	c := harness.Dial(t, harness.StartVedette(t, "--enable-module-command", "yes"))
	c.Send("MODULE", "LOAD", file)
	_ = c.Conn.SetReadDeadline(time.Now().Add(5 * harness.WaitTimeout)) // compiling takes seconds of CPU time
	if loaded, err := harness.ReadReply(c.Reader); err != nil || loaded.Text != "OK" {
		t.Fatalf("MODULE LOAD: %q, %v", loaded.Raw, err)
	}
	for _, step := range [][]string{
		{"OK", "SET", "lock", "me"},
		{"0", "KEY.DELIF", "lock", "you"},
		{"1", "KEY.DELIF", "lock", "me"},
		{"0", "EXISTS", "lock"},
	} {
		if got := c.Do(step[1:]...); got.Text != step[0] {
			t.Errorf("%v: %q, want %s", step[1:], got.Raw, step[0])
		}
	}
}

// The Go module in docs/how-to/modules.md builds, loads and runs as written.
func TestLongModulesPageInGo(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	const project = "github.com/vedette-ha/vedette"
	dir := t.TempDir()
	// A copy of the package stands in for the download.
	harness.Must(t, os.CopyFS(dir+"/download/module", os.DirFS(harness.RepoPath("module"))))
	for name, text := range map[string]string{
		"download/go.mod": "module " + project + "\ngo 1.24\n",
		"main.go":         harness.CodeOf(t, "how-to/modules.md", "Modules in C, Rust or Go", "go")[0],
		"hello.jsonl":     harness.CodeOf(t, "how-to/modules.md", "Modules in C, Rust or Go", "json")[0],
	} {
		harness.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	script := "export GOPROXY=off GOWORK=off GOFLAGS=-buildvcs=false\n" +
		strings.Replace(harness.CodeOf(t, "how-to/modules.md", "Modules in C, Rust or Go", "sh")[2], "go get", "go mod edit -replace "+project+"=./download && go get", 1)
	server := harness.StartVedette(t, "--enable-module-command", "local")
	if out := runShell(t, server, dir, script+"redis-cli -r 2 HELLO.COUNT a"); !strings.HasSuffix(out, "OK\n1\n2\n") {
		t.Errorf("the module does not count:\n%s", out)
	}
}

// runShell runs a script in dir, with redis-cli directed at server, and returns its output.
func runShell(t *testing.T, server *harness.Process, dir, script string) string {
	t.Helper()
	cmd := exec.Command("sh", "-ec", strings.ReplaceAll(script, "redis-cli", fmt.Sprint(harness.Need(t, "redis-cli"), " -p ", server.Port)))
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "PATH="+filepath.Dir(harness.Vedette)+":"+os.Getenv("PATH"))
	out, err := harness.Output(t, cmd, 10*harness.WaitTimeout) // allows for compiling
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, script, out)
	}
	return out
}
