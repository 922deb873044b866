package startcheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/systemd"
)

// Unit is the systemd unit that has started this process.
type Unit struct {
	dirs []string // in order of precedence
	name string
	args []string // of the running process
	// localAccount is set if its user and group were in /etc/passwd and /etc/group. Only then does their absence
	// prove anything.
	localAccount bool
}

// FindUnit returns the unit whose ExecStart is exactly args, or nil.
func FindUnit(dirs, args []string) *Unit {
	for _, dir := range dirs {
		paths, _ := filepath.Glob(filepath.Join(dir, "vedette*.service"))
		for _, path := range paths {
			u := &Unit{dirs: dirs, name: filepath.Base(path), args: args}
			if settings, err := u.read(); err == nil && slices.Equal(strings.Fields(settings["ExecStart"]), args) {
				u.localAccount = settings["User"] != "" && checkAccount(settings) == nil
				return u
			}
		}
	}
	return nil
}

// read returns the service's settings, including those of drop-ins.
func (u *Unit) read() (map[string]string, error) {
	unit, err := systemd.LoadUnit(u.dirs, u.name)
	return unit.Service(), err
}

// Check returns an error if systemd could not start the unit as it is on disk. It does not judge values that
// systemd expands or unquotes. u may be nil.
func (u *Unit) Check(ctx context.Context, b *Binary) error {
	if u == nil {
		return nil
	}
	settings, err := u.read()
	if err != nil { // systemd can read more than this process
		return nil
	}
	const expanded = `$%"'\*?[`
	args := strings.Fields(settings["ExecStart"])
	if len(args) == 0 {
		return fmt.Errorf("its unit %s is missing, is masked or has no ExecStart", u.name)
	}
	if err := checkAccount(settings); u.localAccount && err != nil {
		return fmt.Errorf("its unit %s needs a missing account: %w", u.name, err)
	}
	paths := []string{args[0], settings["EnvironmentFile"]}
	if dir := settings["WorkingDirectory"]; dir != filepath.Join("/var/lib", settings["StateDirectory"]) { // systemd creates that one
		paths = append(paths, dir)
	}
	for _, path := range paths {
		if _, err := os.Stat(path); filepath.IsAbs(path) && !strings.ContainsAny(path, expanded) && errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("its unit %s needs a missing file: %w", u.name, err)
		}
	}
	if slices.Equal(args, u.args) || len(args) < 2 || args[0] != u.args[0] || strings.ContainsAny(settings["ExecStart"], expanded) {
		return nil
	}
	switch args[1] {
	case "server", "sentinel":
		out, _ := b.run(ctx, "", append([]string{"check-start"}, args[1:]...)...)
		if reason, failed := strings.CutPrefix(out, CannotStart); failed {
			return fmt.Errorf("with the new ExecStart of %s: %s", u.name, strings.TrimSpace(reason))
		}
	case "proxy":
		_, err := b.run(ctx, "", append([]string{"proxy", "--help"}, args[2:]...)...)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
			return fmt.Errorf("the new ExecStart of %s has an invalid option", u.name)
		}
	}
	return nil
}

// checkAccount returns an error if the user or group that a unit names does not exist. Package os/user would
// return the current user from its cache.
func checkAccount(settings map[string]string) error {
	if slices.Contains([]string{"yes", "true", "on", "1"}, settings["DynamicUser"]) {
		return nil
	}
	for _, account := range [...]struct{ name, file string }{{settings["User"], "/etc/passwd"}, {settings["Group"], "/etc/group"}} {
		if strings.Trim(account.name, "0123456789") == "" || strings.Contains(account.name, "%") {
			continue
		}
		if text, err := os.ReadFile(account.file); err == nil && !strings.Contains("\n"+string(text), "\n"+account.name+":") {
			return fmt.Errorf("%s is not in %s", account.name, account.file)
		}
	}
	return nil
}

// Disabled returns the name of the unit if no target wants it, so that it would not start at boot. u may be nil.
func (u *Unit) Disabled() string {
	if u == nil || slices.ContainsFunc(u.dirs, func(dir string) bool {
		links, _ := filepath.Glob(filepath.Join(dir, "*.*s", u.name)) // in TARGET.wants or TARGET.requires
		return len(links) > 0
	}) {
		return ""
	}
	return u.name
}
