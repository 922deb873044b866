package simruntime

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
)

// buildSetting returns a flag with which the running binary was built, such as -tags.
func buildSetting(key string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, s := range build.Settings {
			if s.Key == key {
				return s.Value
			}
		}
	}
	return ""
}

// build writes the test binary of the current directory, with the edited runtime, to binary.
func build(binary string) error {
	goroot, dir, err := locate()
	if err != nil {
		return err
	}
	tc, err := newToolchain(goroot, dir)
	if err != nil {
		return err
	}
	tags := "-tags=" + buildSetting("-tags")
	if err = tc.relink(binary, tags); err != nil {
		fmt.Fprintf(os.Stderr, "simruntime: recompiling all packages: %v\n", err)
		_, err = tc.run("test", "-c", "-vet=off", tags, "-overlay="+tc.overlay, "-o", binary, ".")
	}
	return err
}

// locate returns the Go installation in use, and the directory for its edited runtime. That directory is part
// of the key in the build cache, so it varies only with the installation.
func locate() (goroot, dir string, err error) {
	env, err := output(exec.Command("go", "env", "GOROOT", "GOMOD"))
	if err != nil {
		return "", "", err
	}
	goroot, gomod, _ := strings.Cut(env, "\n")
	name := fmt.Sprintf("_go-%08x", crc32.ChecksumIEEE([]byte(goroot))) // ./... ignores a leading _
	return goroot, filepath.Join(filepath.Dir(gomod), "bin", "sim", name), nil
}

// toolchain is a Go installation with an overlay that edits its runtime.
type toolchain struct {
	// goroot is a symbolic link to the installation. The go command refuses an overlay for files in the module
	// cache, which is where it puts a toolchain that it downloads. The link does not affect the build cache.
	goroot            string
	overlay, trimpath string // see writeOverlay
}

// newToolchain writes the link to goroot, and the overlay, to dir.
func newToolchain(goroot, dir string) (tc toolchain, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return toolchain{}, err
	}
	tc.goroot = filepath.Join(dir, "goroot")
	if err := os.Symlink(goroot, tc.goroot); err != nil && !errors.Is(err, fs.ErrExist) {
		return toolchain{}, err
	}
	tc.overlay, tc.trimpath, err = writeOverlay(filepath.Join(tc.goroot, "src", "runtime"), dir)
	return tc, err
}

// run runs the toolchain's go command. It must not switch to another toolchain, which would reset GOROOT.
func (tc toolchain) run(args ...string) (string, error) {
	cmd := exec.Command(filepath.Join(tc.goroot, "bin", "go"), args...)
	cmd.Env = append(os.Environ(), "GOROOT="+tc.goroot, "GOTOOLCHAIN=local")
	return output(cmd)
}

// compileRuntime returns the archive of the edited runtime.
func (tc toolchain) compileRuntime() (string, error) {
	gcflags, forAll := strings.CutPrefix(buildSetting("-gcflags"), "all=")
	if !forAll {
		gcflags = ""
	}
	return tc.run("list", "-export", "-f={{.Export}}", "-overlay="+tc.overlay,
		fmt.Sprintf("-gcflags=runtime=%s '-trimpath=%s'", gcflags, tc.trimpath), "runtime")
}

// relink compiles only the runtime, and links it with the cached packages, which saves minutes. The linker
// refuses if the runtime's export data differs from what those were compiled against.
func (tc toolchain) relink(binary, tags string) error {
	edited, err := tc.compileRuntime()
	if err != nil {
		return err
	}
	packages, err := tc.run("list", "-export", "-test", "-deps", tags, "-f={{.ImportPath}}={{.Export}}", ".")
	if err != nil {
		return err
	}
	var config, main string
	for line := range strings.SplitSeq(packages+"\nruntime="+edited, "\n") { // a later line overrides an earlier one
		name, archive, _ := strings.Cut(line, "=")
		name, _, _ = strings.Cut(name, " ") // a test variant is "p [p.test]"
		if strings.HasSuffix(name, ".test") {
			main = archive
		} else if archive != "" {
			config += "packagefile " + name + "=" + archive + "\n"
		}
	}
	if err := os.WriteFile(binary+".importcfg", []byte(config), 0o644); err != nil {
		return err
	}
	_, err = tc.run("tool", "link", "-s", "-w", "-X=testing.testBinary=1", "-importcfg="+binary+".importcfg", "-o", binary, main)
	return err
}

// output runs a go command.
func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("go %s: %s", cmd.Args[1], exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}
