package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file holds what all kinds of bundle need from the host: users, files, the binary and services.

func (o *Options) say(format string, args ...any) { o.Progress(fmt.Sprintf(format, args...)) }

func (o *Options) usesSystemd() bool { return o.Root == "" && o.StartCommand == "" }

func (o *Options) systemdRuns() bool { return o.usesSystemd() && exists("/run/systemd/system") }

func (o *Options) startsServices() bool { return !o.NoStart && (o.Root == "" || o.StartCommand != "") }

// plainPath matches paths that need no quoting in a configuration file, a unit or a shell.
var plainPath = regexp.MustCompile(`^[A-Za-z0-9_./+-]*$`)

// check returns an error if the options cannot be used to install and start p.
func (o *Options) check(p service.Process) error {
	if _, err := service.Expand(o.StartCommand, p); err != nil {
		return err
	}
	if err := o.checkRoot("installing"); err != nil {
		return err
	}
	if o.usesSystemd() && !o.NoStart && !o.systemdRuns() {
		return errors.New("systemd is not running on this host; use --start-command for another service manager, or --no-start")
	}
	return nil
}

// checkRoot returns an error if this process cannot work below Root.
func (o *Options) checkRoot(activity string) error {
	switch {
	case !plainPath.MatchString(o.Root):
		return fmt.Errorf("--root may contain only letters, digits and _ . / + -; got %q", o.Root)
	case o.Root == "" && os.Geteuid() != 0:
		return errors.New(activity + " requires root; use sudo, or --root DIR for a private installation")
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// tryListen returns the error of listening on a TCP port.
func tryListen(host string, port int) error {
	ln, err := net.Listen("tcp", bundle.Addr(host, port))
	if err == nil {
		ln.Close()
	}
	return err
}

// owner is the user and group of a file. -1 leaves either unchanged.
type owner struct{ uid, gid int }

// ensureUser creates a system user and its group, unless they exist.
func (o *Options) ensureUser(ctx context.Context, name, home string) (owner, error) {
	if o.Root != "" {
		return owner{-1, -1}, nil
	}
	if _, err := user.Lookup(name); err != nil {
		if _, err := service.Run(ctx, "useradd", "--system", "--user-group", "--home-dir", home, "--no-create-home", "--shell", "/usr/sbin/nologin", name); err != nil {
			return owner{}, fmt.Errorf("create the user %s with useradd: %w", name, err)
		}
		o.say("Created the user %s.", name)
	}
	u, err := user.Lookup(name)
	if err != nil {
		return owner{}, err
	}
	uid, _ := strconv.Atoi(u.Uid) // numeric on Linux
	gid, _ := strconv.Atoi(u.Gid)
	return owner{uid, gid}, nil
}

// ensureDir creates a directory with mode. An existing one, which may protect other files, only gains the
// permissions in needed.
func ensureDir(path string, mode, needed fs.FileMode, o owner) error {
	if stat, err := os.Stat(path); err == nil {
		mode = stat.Mode().Perm() | needed
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	if err := os.Chown(path, o.uid, o.gid); err != nil {
		return err
	}
	return os.Chmod(path, mode)
}

// put replaces a file atomically, unless it already has the contents.
func (o *Options) put(path string, contents []byte, mode fs.FileMode, by owner) error {
	if current, err := os.ReadFile(path); err == nil && bytes.Equal(current, contents) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := atomicfile.Write(path, atomicfile.Options{Perm: mode}, func(f *os.File) error {
		if err := f.Chown(by.uid, by.gid); err != nil {
			return err
		}
		_, err := f.Write(contents)
		return err
	})
	if err == nil {
		o.say("Wrote %s.", path)
	}
	return err
}

// The places of the binary: where the units in deploy/systemd expect it, and where the package puts it.
const (
	defaultBinary = "/usr/local/bin/vedette"
	packageBinary = "/usr/bin/vedette"
)

// installedBinary returns the path of the host's binary, or "" if there is none.
func (o *Options) installedBinary() string {
	paths := []string{o.Root + defaultBinary, o.Root + packageBinary}
	if slices.Contains(paths, o.Executable) {
		return o.Executable
	}
	if i := slices.IndexFunc(paths, exists); i >= 0 {
		return paths[i]
	}
	return ""
}

// Binary returns the path at which units find the binary. It may not exist yet.
func (o *Options) Binary() string { return cmp.Or(o.installedBinary(), o.Root+defaultBinary) }

// ensureBinary returns the binary that units should run. It installs the running one if the host has none,
// or with replace.
func (o *Options) ensureBinary(replace bool) (string, error) {
	if binary := o.installedBinary(); binary == o.Executable || binary != "" && !replace {
		return binary, nil
	}
	program, err := os.ReadFile(o.Executable)
	if err != nil {
		return "", err
	}
	return o.Root + defaultBinary, o.put(o.Root+defaultBinary, program, 0o755, owner{-1, -1})
}

func (o *Options) unitPath(p service.Process) string {
	return o.Root + "/etc/systemd/system/" + p.Unit() + ".service"
}

// unitHeader marks the units that this package may update and remove.
const unitHeader = "# Written by vedette install.\n"

// UnitTemplate returns a role's unit in deploy/systemd.
func (o *Options) UnitTemplate(role string) (systemd.Unit, error) {
	text, err := fs.ReadFile(o.Units, service.Process{Role: role}.Unit()+".service")
	if err != nil {
		return systemd.Unit{}, err
	}
	return systemd.ParseUnit(text)
}

// writeUnit writes the unit of p: the one in deploy/systemd for its role, after adapt.
func (o *Options) writeUnit(p service.Process, adapt func(*systemd.Unit)) error {
	unit, err := o.UnitTemplate(p.Role)
	if err != nil {
		return err
	}
	adapt(&unit)
	return o.put(o.unitPath(p), []byte(unitHeader+unit.String()), 0o644, owner{-1, -1})
}

// setFixedUser replaces the unit's dynamic user, which could not read renewed certificates.
func setFixedUser(u *systemd.Unit, user string) {
	u.Remove("Service", "DynamicUser")
	u.Set("Service", "User", user)
	u.Set("Service", "RemoveIPC", "yes")
}

func (o *Options) reloadUnits(ctx context.Context) error {
	if !o.systemdRuns() {
		return nil
	}
	if _, err := service.Run(ctx, "systemctl", "daemon-reload"); err != nil {
		return fmt.Errorf("systemctl daemon-reload: %w", err)
	}
	return nil
}

// systemctl applies a command such as stop to p, and waits for its effect.
func (o *Options) systemctl(ctx context.Context, verb string, p service.Process) error {
	ctx, cancel := context.WithTimeoutCause(ctx, o.Wait, fmt.Errorf("timed out after %v", o.Wait))
	defer cancel()
	if _, err := service.Run(ctx, "systemctl", verb, p.Unit()); err != nil {
		return fmt.Errorf("systemctl %s %s: %w", verb, p.Unit(), err)
	}
	return nil
}

// start starts p unless it is running, in which case it listens on addr.
func (o *Options) start(ctx context.Context, p service.Process, network, addr string) error {
	if !o.usesSystemd() {
		if conn, err := (&net.Dialer{Timeout: o.Wait}).DialContext(ctx, network, addr); err == nil {
			return conn.Close()
		}
	}
	return o.launch(ctx, p)
}

// launch runs the command that starts p.
func (o *Options) launch(ctx context.Context, p service.Process) error {
	ctx, cancel := context.WithTimeoutCause(ctx, o.Wait, fmt.Errorf("timed out after %v", o.Wait))
	defer cancel()
	// --no-block, because a service that fails is restarted indefinitely.
	command := "systemctl enable --quiet " + p.Unit() + " && systemctl start --no-block " + p.Unit()
	if !o.usesSystemd() {
		command, _ = service.Expand(o.StartCommand, p) // check has tried it
	}
	if _, err := service.Run(ctx, "sh", "-c", command); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

// startTimeout limits the wait for a process to listen, which it does before it loads data.
const startTimeout = time.Minute

// failureDelay gives a unit that failed before this installation the time to start again.
const failureDelay = 5 * time.Second

// awaitStart calls check until it is done, or until systemd reports that p fails.
func (o *Options) awaitStart(ctx context.Context, p service.Process, check func() (done bool, err error)) error {
	began := time.Now()
	return service.Await(ctx, "the "+p.Role, min(o.Wait, startTimeout), o.Progress, func() (bool, error) {
		done, err := check()
		if !done && time.Since(began) > failureDelay {
			if failure := o.unitFailure(ctx, p); failure != nil {
				return true, failure
			}
		}
		return done, err
	})
}

// unitFailure returns an error with the end of p's log if systemd reports that it fails.
func (o *Options) unitFailure(ctx context.Context, p service.Process) error {
	if !o.usesSystemd() {
		return nil
	}
	if state, _ := service.Run(ctx, "systemctl", "show", "--property", "SubState", p.Unit()); state != "SubState=auto-restart" && state != "SubState=failed" {
		return nil
	}
	log, _ := service.Run(ctx, "journalctl", "--no-pager", "--output=cat", "--lines=8", "--unit", p.Unit())
	return fmt.Errorf("%s fails to start. The end of journalctl -u %[1]s:\n%s", p.Unit(), log)
}

func (o *Options) await(ctx context.Context, what string, check func() (done bool, err error)) error {
	return service.Await(ctx, what, o.Wait, o.Progress, check)
}
