package install

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// serviceUser runs the services. The Debian package creates the same user.
const serviceUser = "vedette"

// hostFile is a file of a host's bundle in [bundle.ConfigDir].
type hostFile struct {
	name string
	mode fs.FileMode
}

// hostFiles returns them in the order in which they are written.
func hostFiles() []hostFile {
	return []hostFile{
		{bundle.ManifestFile, 0o600}, {bundle.CAFile, 0o644}, {string(reference.Dashboard), 0o640},
		{string(reference.ServerAdmin), 0o600}, {string(reference.SentinelAdmin), 0o600}, {bundle.ProfileFile, 0o644},
		{bundle.HostCertFile, 0o640}, // last, because it tells vedette rotate that the others are in place
	}
}

// writeFiles creates the user, the directories and the files. The manifest comes first: it marks the
// host as ours, so that an interrupted installation can be repeated.
func (in *installer) writeFiles(ctx context.Context, confs map[string]string, installed bool) error {
	services, err := in.ensureUser(ctx, serviceUser, bundle.ServerDir)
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
	for _, f := range hostFiles() {
		if err := in.put(in.etc(f.name), in.b.Files[f.name], f.mode, shared); err != nil {
			return err
		}
	}
	for _, c := range in.components() {
		if err := in.writeState(c, confs, services); err != nil {
			return err
		}
		if !installed && exists(in.etc(c.conf)) {
			in.say("%s is not used; the %s reads %s.", in.etc(c.conf), c.Role, c.confPath())
		}
	}
	return in.writeUnits(ctx, installed)
}

// writeState creates the directory of c. Its configuration comes last, so it never starts without its data.
func (in *installer) writeState(c component, confs map[string]string, by owner) (err error) {
	dirs := []string{c.dir}
	if c.Instance != "" {
		dirs = []string{in.Root + bundle.ServerDir, filepath.Dir(c.dir), c.dir}
	}
	for n, dir := range dirs {
		if stat, err := os.Lstat(dir); n > 0 && err == nil && !stat.IsDir() { // the service can write to its parent
			return fmt.Errorf("%s is not a directory; to use another volume, mount it there", dir)
		}
		if err := ensureDir(dir, 0o750, 0o700, by); err != nil {
			return err
		}
	}
	text, missing := confs[c.conf]
	if !missing {
		in.say("Keeping %s.", c.confPath())
		return nil
	}
	if c.Role == service.Server && in.b.SeedOf(c.instance) != nil {
		err = in.writeData(c, by)
	}
	if nodes, path := confs[c.instance.File(nodesConf)], filepath.Join(c.dir, nodesConf); err == nil && nodes != "" && !exists(path) {
		err = in.put(path, []byte(nodes), 0o600, by)
	}
	if err != nil {
		return err
	}
	return in.put(c.confPath(), []byte(text), 0o600, by)
}

// writeUnits installs the binary and the systemd units. After the first installation, it only replaces
// missing ones: installing a renewed certificate must not upgrade the host or undo an operator's edits.
func (in *installer) writeUnits(ctx context.Context, installed bool) error {
	binary, err := in.ensureBinary(!installed)
	if err != nil {
		return err
	}
	adapt := func(u *systemd.Unit, c component) {
		paths := strings.NewReplacer(defaultBinary, binary, bundle.SentinelDir, c.dir, bundle.ServerDir, c.dir)
		if c.Instance != "" {
			u.Set("Unit", "Description", "Vedette data server of "+c.instance.Monitored())
			u.Set("Service", "StateDirectory", strings.TrimPrefix(c.instance.Dir(), "/var/lib/"))
		}
		for name, value := range u.Service() {
			u.Set("Service", name, paths.Replace(value))
		}
		setFixedUser(u, serviceUser)
		u.Set("Service", "StateDirectoryMode", "0750")
	}
	for _, c := range in.components() {
		if installed && exists(in.unitPath(c.Process)) {
			continue
		}
		if err := in.writeUnit(c.Process, func(u *systemd.Unit) { adapt(u, c) }); err != nil {
			return err
		}
	}
	return in.reloadUnits(ctx)
}
