package install

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file stops a proxy or a backup process that cannot follow a change by reloading its files.

// losesSentinels reports whether a process that started with the profile at path would not find the
// deployment in newProfile, because the majority of the addresses that it knows is gone.
func losesSentinels(path string, newProfile []byte) bool {
	text, _ := os.ReadFile(path)
	old, current := bundle.SentinelsOf(text), bundle.SentinelsOf(newProfile)
	kept := slices.DeleteFunc(slices.Clone(old), func(addr string) bool { return !slices.Contains(current, addr) })
	return len(old) > 0 && 2*len(kept) <= len(old)
}

// interrupt ends p gracefully if it is running, and the caller then starts it. verb is the command for systemd:
// stop, or try-restart. Without systemd, it recognizes p by its profile.
func (o *Options) interrupt(ctx context.Context, verb string, p service.Process, profile, reason string) error {
	if !o.startsServices() {
		o.say("Restart %s if it is running: %s.", p.Unit(), reason)
		return nil
	}
	o.say("Restarting %s: %s.", p.Unit(), reason)
	if o.usesSystemd() {
		return o.systemctl(ctx, verb, p)
	}
	pid := findProcess(p.Role, profile)
	if pid == 0 {
		return nil
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && err != syscall.ESRCH {
		return fmt.Errorf("stop %s (PID %d): %w", p.Unit(), pid, err)
	}
	return o.await(ctx, p.Unit()+" to stop", func() (bool, error) { return findProcess(p.Role, profile) != pid, nil })
}

// findProcess returns the ID of the proxy or backup process that runs with a profile, or 0.
func findProcess(role, profile string) int {
	command := map[string]string{service.Proxy: "/vedette proxy ", service.Backup: "/vedette backup run "}[role]
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	for _, path := range paths {
		text, _ := os.ReadFile(path) // the process may have exited
		program, args, _ := strings.Cut(string(text), "\x00")
		if line := "/" + filepath.Base(program) + " " + strings.ReplaceAll(args, "\x00", " "); strings.HasPrefix(line, command) && strings.Contains(line, " --profile "+profile+" ") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			return pid
		}
	}
	return 0
}

// findProcessIn returns the ID of the data server or sentinel whose working directory is dir, or 0. Its command
// line does not tell, because it has become a process title.
func findProcessIn(dir string) int {
	want, _ := os.Stat(dir)
	paths, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, path := range paths {
		pid, _ := strconv.Atoi(filepath.Base(path))
		if name, _ := os.ReadFile(path + "/comm"); strings.HasPrefix(string(name), "vedette") && pid != os.Getpid() {
			if cwd, _ := os.Stat(path + "/cwd"); os.SameFile(cwd, want) {
				return pid
			}
		}
	}
	return 0
}
