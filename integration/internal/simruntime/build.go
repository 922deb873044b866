package simruntime

import (
	"errors"
	"fmt"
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
	env, err := goCommand("env", "GOROOT", "GOMOD")
	if err != nil {
		return err
	}
	goroot, gomod, _ := strings.Cut(env, "\n")
	// The directory is part of the key in the build cache, so it must not vary.
	overlay, trimpath, err := writeOverlay(filepath.Join(goroot, "src", "runtime"), filepath.Join(filepath.Dir(gomod), "bin", "sim", "runtime"))
	if err != nil {
		return err
	}
	tags := "-tags=" + buildSetting("-tags")
	if err = relink(binary, overlay, trimpath, tags); err != nil {
		fmt.Fprintf(os.Stderr, "simruntime: recompiling all packages: %v\n", err)
		_, err = goCommand("test", "-c", "-vet=off", tags, "-overlay="+overlay, "-o", binary, ".")
	}
	return err
}

// relink compiles only the runtime, and links it with the cached packages, which saves minutes. The linker
// refuses if the runtime's export data differs from what those were compiled against.
func relink(binary, overlay, trimpath, tags string) error {
	gcflags, forAll := strings.CutPrefix(buildSetting("-gcflags"), "all=")
	if !forAll {
		gcflags = ""
	}
	edited, err := goCommand("list", "-export", "-f={{.Export}}", "-overlay="+overlay,
		fmt.Sprintf("-gcflags=runtime=%s '-trimpath=%s'", gcflags, trimpath), "runtime")
	if err != nil {
		return err
	}
	packages, err := goCommand("list", "-export", "-test", "-deps", tags, "-f={{.ImportPath}}={{.Export}}", ".")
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
	_, err = goCommand("tool", "link", "-s", "-w", "-X=testing.testBinary=1", "-importcfg="+binary+".importcfg", "-o", binary, main)
	return err
}

func goCommand(args ...string) (string, error) {
	out, err := exec.Command("go", args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("go %s: %s", args[0], exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}
