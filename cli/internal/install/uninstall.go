package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Scope selects what to uninstall. The zero value selects every bundle, and keeps the data.
type Scope struct {
	Kind, Name, Deployment string // empty matches all
	KeepConfig             bool   // keep certificates, passwords and profiles, as the removal of a package does
	Purge                  bool   // also delete the data, and the units' drop-ins
}

func (s Scope) includes(in installation) bool {
	matches := func(want, got string) bool { return want == "" || want == got }
	return matches(s.Kind, in.kind) && matches(s.Name, in.name) && matches(s.Deployment, in.deployment())
}

// Removal is the plan of an uninstallation. Manifests go last, so an interrupted one can be planned again.
type Removal struct {
	Steps []Step
	Kept  []string // the data directories that stay

	o     Options
	scope Scope
}

// Step is one change to the host.
type Step struct {
	Text string
	run  func(context.Context) error
}

// stampFile is where vedette apply records its last run, next to a host's manifest.
const stampFile = "applied.json"

// PlanRemoval returns the steps that undo the installations in s. It changes nothing.
func PlanRemoval(ctx context.Context, s Scope, o Options) (*Removal, error) {
	if err := o.checkRoot("uninstalling"); err != nil {
		return nil, err
	}
	r := &Removal{o: o, scope: s}
	for _, in := range o.installations() {
		if s.includes(in) {
			if err := r.plan(ctx, in); err != nil {
				return nil, fmt.Errorf("%w\nNothing was changed", err)
			}
		}
	}
	return r, nil
}

func (r *Removal) plan(ctx context.Context, in installation) error {
	for _, p := range in.processes {
		if pid := r.o.findPID(in, p); pid != 0 && (!exists(r.o.unitPath(p)) || !r.o.supervises(ctx, p)) {
			return fmt.Errorf("the %s is running (PID %d), and not from its systemd unit; stop it first", p.Role, pid)
		}
		if exists(r.o.unitPath(p)) {
			r.add("stop and remove the service "+p.Unit(), func(ctx context.Context) error { return r.o.removeUnit(ctx, p) })
		}
		if r.scope.Purge {
			r.delete(r.o.unitPath(p) + ".d")
		}
	}
	if r.delete(in.scratch...); !r.scope.KeepConfig {
		r.delete(in.config...)
	}
	data := slices.DeleteFunc(slices.Clone(in.data), func(dir string) bool { return !exists(dir) })
	switch {
	case in.kind != Host || !exists(in.manifest):
	case !r.scope.Purge: // the manifest stays too: it tells the next installation whose data this is
		r.Kept = data
	case len(in.data) == 0:
		return fmt.Errorf("%s is damaged or too new, so it does not tell which data is this deployment's; omit --purge, and delete the data yourself", in.manifest)
	default:
		for _, dir := range data {
			r.add("DELETE THE DATA in "+dir, func(context.Context) error { return emptyDir(dir) })
		}
		r.delete(filepath.Join(filepath.Dir(in.manifest), stampFile), in.manifest)
	}
	return nil
}

func (r *Removal) add(text string, run func(context.Context) error) {
	r.Steps = append(r.Steps, Step{text, run})
}

func (r *Removal) delete(paths ...string) {
	for _, path := range paths {
		if exists(path) {
			r.add("delete "+path, func(context.Context) error { return os.RemoveAll(path) })
		}
	}
}

// Run executes the plan, and then removes the directories and users that nothing needs any more.
func (r *Removal) Run(ctx context.Context) error {
	for _, step := range r.Steps {
		r.o.say("  %s", step.Text)
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := step.run(ctx); err != nil {
			return fmt.Errorf("%s: %w\nRun this command again to continue", step.Text, err)
		}
	}
	for _, dir := range []string{bundle.ConfigDir + "/tls", bundle.ConfigDir + "/secrets", bundle.ConfigDir, bundle.ProxyConfigDir, bundle.BackupConfigDir} {
		_ = syscall.Rmdir(r.o.Root + dir) // only if it is empty
	}
	if !exists(r.o.Root + bundle.ProxyConfigDir) {
		_ = syscall.Rmdir(r.o.Root + bundle.ProxySocketDir)
	}
	// The backups' user stays, because it owns them.
	r.o.removeUser(ctx, proxyUser, bundle.ProxyConfigDir, bundle.ProxySocketDir)
	r.o.removeUser(ctx, serviceUser, bundle.ConfigDir, bundle.SentinelDir, bundle.ServerDir)
	return r.o.reloadUnits(ctx)
}

// supervises reports whether systemd runs a process for p.
func (o *Options) supervises(ctx context.Context, p service.Process) bool {
	if !o.systemdRuns() {
		return false
	}
	state, err := service.Run(ctx, "systemctl", "show", "--property", "ActiveState", p.Unit())
	return err == nil && state != "ActiveState=inactive" && state != "ActiveState=failed"
}

// removeUnit stops p, and deletes its unit and the links that enable it.
func (o *Options) removeUnit(ctx context.Context, p service.Process) error {
	if o.systemdRuns() {
		// systemd refuses to stop a unit that it cannot load.
		if err := o.systemctl(ctx, "stop", p); err != nil && (ctx.Err() != nil || o.supervises(ctx, p)) {
			return err
		}
		_ = o.systemctl(ctx, "reset-failed", p) // fails if systemd has already forgotten the unit
	}
	dir, name := filepath.Split(o.unitPath(p))
	links, _ := filepath.Glob(dir + "*/" + name) // Root is a plain path
	for _, path := range links {
		if kind := filepath.Ext(filepath.Dir(path)); kind == ".wants" || kind == ".requires" {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
	}
	return os.Remove(o.unitPath(p))
}

// emptyDir deletes the contents of a directory, and the directory too unless it is a mount point or a link.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	_ = syscall.Rmdir(dir)
	return err
}

// removeUser deletes a user that ensureUser has created, once its directories are gone. One of them is its home.
func (o *Options) removeUser(ctx context.Context, name string, dirs ...string) {
	if u, err := user.Lookup(name); o.Root != "" || err != nil || !slices.Contains(dirs, u.HomeDir) || slices.ContainsFunc(dirs, exists) {
		return
	}
	if _, err := service.Run(ctx, "userdel", name); err != nil {
		o.say("Keeping the user %s: %v", name, err)
	} else {
		o.say("  delete the user %s", name)
	}
}
