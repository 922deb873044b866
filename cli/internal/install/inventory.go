package install

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file finds what bundles have put on the host. A manifest or a unit's header proves that it is ours.

// Host is the kind of a host's bundle. The other kinds are [service.Proxy] and [service.Backup].
const Host = "host"

// installation is what one bundle installs. Any of its paths may be missing.
type installation struct {
	kind, name string
	manifest   string
	processes  []service.Process // in the order in which they stop
	scratch    []string          // useless without the processes
	config     []string          // what the bundle would write again
	data       []string          // directories with what no bundle has
}

// installations returns the host's installations, clients first.
func (o *Options) installations() (list []installation) {
	for _, role := range []string{service.Backup, service.Proxy} {
		for _, name := range o.instances(role) {
			list = append(list, o.clientInstallation(service.Process{Role: role, Instance: name}))
		}
	}
	return append(list, o.hostInstallation())
}

// clientManifest returns the path of the manifest of a local proxy or a backup.
func (o *Options) clientManifest(p service.Process) string {
	if plain := filepath.Join(o.Root, bundle.ProxyConfigDir, p.Instance, plainManifestFile); p.Role == service.Proxy && exists(plain) {
		return plain
	}
	if p.Role == service.Proxy {
		return filepath.Join(o.Root, bundle.ProxyConfigDir, p.Instance, bundle.ApplicationManifestFile)
	}
	return filepath.Join(o.Root, bundle.BackupConfigDir, p.Instance, bundle.BackupManifestFile)
}

// instances returns the names of the local proxies, backups or further data servers. Purging an earlier package left only their units.
func (o *Options) instances(role string) (names []string) {
	all := service.Process{Role: role, Instance: "*"}
	patterns := map[string]func(string) bool{o.unitPath(all): isOurUnit}
	if role == service.Server {
		patterns[o.Root+bundle.Instance{ID: "*"}.Dir()] = exists
	} else {
		patterns[o.clientManifest(all)] = exists
	}
	if role == service.Proxy {
		patterns[filepath.Join(o.Root, bundle.ProxyConfigDir, "*", plainManifestFile)] = exists
	}
	for pattern, ours := range patterns {
		prefix, suffix, _ := strings.Cut(pattern, "*")
		paths, _ := filepath.Glob(pattern) // Root is a plain path
		for _, path := range paths {
			if name := path[len(prefix) : len(path)-len(suffix)]; ours(path) && bundle.CheckProxyName(name) == nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func isOurUnit(path string) bool {
	text, _ := os.ReadFile(path)
	return strings.HasPrefix(string(text), unitHeader)
}

func (o *Options) clientInstallation(p service.Process) installation {
	in := installation{kind: p.Role, name: p.Instance, manifest: o.clientManifest(p), processes: []service.Process{p}}
	if in.scratch = []string{o.workDir(p)}; p.Role == service.Proxy {
		in.scratch, _ = filepath.Glob(o.Root + bundle.ProxySocket(p.Instance+setSeparator+"*"))
		in.scratch = append(in.scratch, o.Root+bundle.ProxySocket(p.Instance))
	}
	if exists(in.manifest) {
		entries, _ := filepath.Glob(filepath.Dir(in.manifest) + "/*")
		in.config = append(slices.DeleteFunc(entries, func(path string) bool { return path == in.manifest }), filepath.Dir(in.manifest))
	}
	return in
}

func (o *Options) hostInstallation() installation {
	dir := o.Root + bundle.ConfigDir
	in := installation{kind: Host, manifest: filepath.Join(dir, bundle.ManifestFile)}
	text, err := os.ReadFile(in.manifest)
	manifest, invalid := bundle.ParseManifest(text)
	// The data server stops first, because a master needs the sentinels to hand over its role.
	for _, id := range o.instances(service.Server) {
		in.processes = append(in.processes, service.Process{Role: service.Server, Instance: id})
	}
	for _, role := range []string{service.Server, service.Sentinel} {
		p := service.Process{Role: role}
		listed := invalid == nil && (role == service.Sentinel || !manifest.Self().Witness)
		if listed || isOurUnit(o.unitPath(p)) {
			in.processes = append(in.processes, p)
		}
		if listed {
			in.data = append(in.data, o.stateDir(role))
		}
	}
	for _, f := range hostFiles() {
		if err == nil && f.name != bundle.ManifestFile {
			in.config = append(in.config, filepath.Join(dir, f.name))
		}
	}
	return in
}

func (o *Options) stateDir(role string) string {
	if role == service.Server {
		return o.Root + bundle.ServerDir
	}
	return o.Root + bundle.SentinelDir
}

// deployment returns the ID in the manifest, whatever its format, or "".
func (in installation) deployment() string {
	var manifest struct{ ID string }
	text, _ := os.ReadFile(in.manifest)
	_ = json.Unmarshal(text, &manifest)
	return manifest.ID
}

// findPID returns the ID of an installation's process, under any service manager, or 0.
func (o *Options) findPID(in installation, p service.Process) int {
	if in.kind != Host {
		return findProcess(p.Role, filepath.Join(filepath.Dir(in.manifest), bundle.ProfileFile))
	}
	return findProcessIn(filepath.Join(o.stateDir(p.Role), bundle.Instance{ID: p.Instance}.File("")))
}
