package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// maxUnitBytes bounds what is read of a unit file.
const maxUnitBytes = 64 << 10

// serviceUnit is the systemd unit that has started this process.
type serviceUnit struct {
	dirs []string // in order of precedence
	name string
	args []string // of the running process
	// localAccount is set if its user and group were in /etc/passwd and /etc/group. Only then does their absence
	// prove anything.
	localAccount bool
}

func unitDirs() []string {
	return []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}
}

// findServiceUnit returns the unit whose ExecStart is exactly args, or nil.
func findServiceUnit(dirs, args []string) *serviceUnit {
	for _, dir := range dirs {
		paths, _ := filepath.Glob(filepath.Join(dir, "vedette*.service"))
		for _, path := range paths {
			u := &serviceUnit{dirs: dirs, name: filepath.Base(path), args: args}
			if settings, err := u.read(); err == nil && slices.Equal(strings.Fields(settings["ExecStart"]), args) {
				u.localAccount = settings["User"] != "" && checkAccount(settings) == nil
				return u
			}
		}
	}
	return nil
}

// read returns the last value of each setting in the unit and its drop-ins.
func (u *serviceUnit) read() (map[string]string, error) {
	var main string
	var dropIns []string
	for _, dir := range u.dirs {
		path := filepath.Join(dir, u.name)
		if _, err := os.Lstat(path); err == nil {
			main = cmp.Or(main, path)
		}
		found, _ := filepath.Glob(path + ".d/*.conf")
		dropIns = append(dropIns, found...)
	}
	if main == "" {
		return nil, nil
	}
	slices.SortStableFunc(dropIns, func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) })
	dropIns = slices.CompactFunc(dropIns, func(a, b string) bool { return filepath.Base(a) == filepath.Base(b) })
	settings := map[string]string{}
	for _, path := range append([]string{main}, dropIns...) {
		text, err := fscheck.ReadStart(path, maxUnitBytes)
		if err != nil || path == main && len(text) == 0 {
			return nil, err
		}
		for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			key, value, _ := strings.Cut(line, "=")
			settings[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
	}
	return settings, nil
}

// check returns an error if systemd could not start the unit as it is on disk. It does not judge values that
// systemd expands or unquotes. u may be nil.
func (u *serviceUnit) check(ctx context.Context, b *installedBinary) error {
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
		if reason, failed := strings.CutPrefix(out, cannotStart); failed {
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
