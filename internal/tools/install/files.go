package install

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/tools/bundle"
	"github.com/vedette-ha/vedette/internal/tools/service"
)

// serviceUser runs the services. The Debian package creates the same user.
const serviceUser = "vedette"

// owner is the user and group of a file. -1 leaves either unchanged.
type owner struct{ uid, gid int }

// writeFiles creates the user, the directories and the files. The manifest comes first: it marks the
// host as ours, so that an interrupted installation can be repeated.
func (in *installer) writeFiles(ctx context.Context, confs map[string]string, installed bool) error {
	services, err := in.ensureUser(ctx)
	if err != nil {
		return err
	}
	// The services can read their certificate, but cannot change what root's tools read.
	shared := owner{os.Geteuid(), services.gid}
	for _, dir := range []string{"", "tls", "secrets"} {
		if err := ensureDir(in.etc(dir), 0o755, 0o750, shared); err != nil {
			return err
		}
	}
	for _, f := range []struct {
		name string
		mode fs.FileMode
	}{
		{bundle.ManifestFile, 0o600}, {bundle.CAFile, 0o644}, {bundle.HostCertFile, 0o640}, {string(reference.Dashboard), 0o640},
		{string(reference.ServerAdmin), 0o600}, {string(reference.SentinelAdmin), 0o600}, {bundle.ProfileFile, 0o644},
	} {
		if err := in.put(in.etc(f.name), in.b.Files[f.name], f.mode, shared); err != nil {
			return err
		}
	}
	for _, c := range in.components() {
		if err := ensureDir(c.dir, 0o750, 0o700, services); err != nil {
			return err
		}
		if text, missing := confs[c.Role]; !missing {
			in.say("Keeping %s.", c.confPath())
		} else if err := in.put(c.confPath(), []byte(text), 0o600, services); err != nil {
			return err
		}
		if !installed && exists(in.etc(c.conf)) {
			in.say("%s is not used; the %s reads %s.", in.etc(c.conf), c.Role, c.confPath())
		}
	}
	return in.writeUnits(ctx, installed)
}

func (in *installer) ensureUser(ctx context.Context) (owner, error) {
	if in.Root != "" {
		return owner{-1, -1}, nil
	}
	if _, err := user.Lookup(serviceUser); err != nil {
		if _, err := service.Run(ctx, "useradd", "--system", "--user-group", "--home-dir", bundle.ServerDir, "--no-create-home", "--shell", "/usr/sbin/nologin", serviceUser); err != nil {
			return owner{}, fmt.Errorf("create the user %s with useradd: %w", serviceUser, err)
		}
		in.say("Created the user %s.", serviceUser)
	}
	u, err := user.Lookup(serviceUser)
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
func (in *installer) put(path string, contents []byte, mode fs.FileMode, o owner) error {
	if current, err := os.ReadFile(path); err == nil && bytes.Equal(current, contents) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := atomicfile.Write(path, atomicfile.Options{Perm: mode}, func(f *os.File) error {
		if err := f.Chown(o.uid, o.gid); err != nil {
			return err
		}
		_, err := f.Write(contents)
		return err
	})
	if err == nil {
		in.say("Wrote %s.", path)
	}
	return err
}

// writeUnits installs the binary and the systemd units. After the first installation, it only replaces
// missing ones: installing a renewed certificate must not upgrade the host or undo an operator's edits.
func (in *installer) writeUnits(ctx context.Context, installed bool) error {
	const defaultBinary = "/usr/local/bin/vedette"
	binary := in.Root + defaultBinary
	if slices.Contains([]string{in.Root + "/usr/bin/vedette", binary}, in.Executable) {
		binary = in.Executable
	} else if !installed || !exists(binary) && !exists(in.Root+"/usr/bin/vedette") {
		program, err := os.ReadFile(in.Executable)
		if err == nil {
			err = in.put(binary, program, 0o755, owner{-1, -1})
		}
		if err != nil {
			return err
		}
	}
	// A fixed user can read the renewed certificates, which a dynamic one cannot.
	adapt := strings.NewReplacer(defaultBinary, binary, "/var/lib/", in.Root+"/var/lib/",
		"DynamicUser=yes", "User="+serviceUser+"\nRemoveIPC=yes\nStateDirectoryMode=0750")
	for _, c := range in.components() {
		path := in.Root + "/etc/systemd/system/" + c.Unit() + ".service"
		if installed && exists(path) {
			continue
		}
		text, err := fs.ReadFile(in.Units, filepath.Base(path))
		if err != nil {
			return err
		}
		_, unit, _ := strings.Cut(string(text), "[Unit]") // drop the instructions for a manual installation
		if err := in.put(path, []byte("# Written by vedette install.\n[Unit]"+adapt.Replace(unit)), 0o644, owner{-1, -1}); err != nil {
			return err
		}
	}
	if !in.usesSystemd() || !exists("/run/systemd/system") {
		return nil
	}
	if _, err := service.Run(ctx, "systemctl", "daemon-reload"); err != nil {
		return fmt.Errorf("systemctl daemon-reload: %w", err)
	}
	return nil
}
