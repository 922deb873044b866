package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// proxyUser runs the local proxies. It is not "vedette-proxy", which is the dynamic user of the unit in
// deploy/systemd.
const proxyUser = "vedette-local-proxy"

// maxSocketPath is the longest path of a Unix socket on Linux.
const maxSocketPath = 107

// proxyInstaller installs the application bundle.
type proxyInstaller struct {
	Options
	a    *bundle.Application
	name string
	port int
	// rebuilt is set if the deployment has been rebuilt since the proxy's last installation.
	rebuilt bool
}

// RunProxy installs the application bundle, starts its proxy and waits until that reaches the master.
func RunProxy(ctx context.Context, a *bundle.Application, o Options) error {
	in := &proxyInstaller{Options: o, a: a, name: cmp.Or(o.ProxyName, a.Master)}
	if err := cmp.Or(bundle.CheckProxyName(in.name), in.check(in.process())); err != nil {
		return err
	}
	for _, check := range []func(context.Context) error{in.chooseName, in.choosePort, in.checkBinary, in.checkPasswords} {
		if err := check(ctx); err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
	}
	profile := in.etc(bundle.ProfileFile)
	moved := in.rebuilt && losesSentinels(profile, in.a.Files[bundle.ProfileFile])
	if err := in.switchToSets(ctx); err != nil {
		return err
	}
	if err := in.writeFiles(ctx); err != nil {
		return err
	}
	// The proxy reloads its sentinels, but stays with the former deployment while one of its sentinels responds.
	// Unlike a stop, a restart keeps the clients connected.
	if moved {
		if err := in.interrupt(ctx, "try-restart", in.process(), profile, "the deployment was rebuilt at other addresses"); err != nil {
			return err
		}
	}
	if !in.startsServices() {
		in.say("The proxy was not started. Its command is:\n  vedette %s", in.arguments())
		return nil
	}
	if err := in.start(ctx, in.process(), "unix", in.socket()); err != nil {
		return err
	}
	return in.awaitService(ctx)
}

func (in *proxyInstaller) process() service.Process {
	return service.Process{Role: service.Proxy, Instance: in.name, Addr: bundle.Addr("127.0.0.1", in.port)}
}

func (in *proxyInstaller) etc(file string) string {
	return filepath.Join(in.Root, bundle.ProxyConfigDir, in.name, file)
}

func (in *proxyInstaller) socket() string { return in.Root + bundle.ProxySocket(in.name) }

// arguments returns the proxy's command line. Every local user may connect to the socket, as to the port.
func (in *proxyInstaller) arguments() string {
	own := in.listenArguments()
	if in.usesSets() {
		own = " --sets " + in.etc(setsFile)
	}
	return fmt.Sprintf("proxy --profile %s%s --unixsocketperm 666 --lend-certificate", in.etc(bundle.ProfileFile), own)
}

func (in *proxyInstaller) listenArguments() string {
	return fmt.Sprintf(" --port %d --unixsocket %s", in.port, in.socket())
}

// installedProxies returns the host's local proxies by name.
func (o *Options) installedProxies() (map[string]bundle.ApplicationManifest, error) {
	proxies := map[string]bundle.ApplicationManifest{}
	paths, _ := filepath.Glob(filepath.Join(o.Root, bundle.ProxyConfigDir, "*", bundle.ApplicationManifestFile)) // Root is a plain path
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if proxies[filepath.Base(filepath.Dir(path))], err = bundle.ParseApplicationManifest(text); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return proxies, nil
}

// chooseName finds the deployment's proxy on this host, or verifies that the name of a new one is unused.
func (in *proxyInstaller) chooseName(context.Context) error {
	proxies, err := in.installedProxies()
	if err != nil {
		return err
	}
	for name, old := range proxies {
		switch {
		case old.ID != in.a.ID:
			continue
		case in.ProxyName != "" && in.ProxyName != name:
			return fmt.Errorf("this deployment's proxy is already installed, with the name %s", name)
		case old.Serial > in.a.Serial:
			return fmt.Errorf("the bundle (serial %d) is older than the installed one (%d); use the latest from vedette init", in.a.Serial, old.Serial)
		}
		in.name, in.rebuilt = name, old.Rebuild != in.a.Rebuild
		return nil
	}
	if _, taken := proxies[in.name]; taken {
		return fmt.Errorf("the proxy %s on this host belongs to another deployment; install this one next to it with --name and --port", in.name)
	}
	if isOurUnit(in.unitPath(in.process())) {
		return fmt.Errorf("%s is left from an earlier installation; remove it with vedette uninstall --only proxy --name %s", in.process().Unit(), in.name)
	}
	paths := []string{in.unitPath(in.process()), in.socket()}
	for file := range in.a.Files {
		paths = append(paths, in.etc(file))
	}
	if i := slices.IndexFunc(paths, exists); i >= 0 {
		return fmt.Errorf("%s exists, and vedette install did not create it; move it away", paths[i])
	}
	if len(in.socket()) > maxSocketPath {
		return fmt.Errorf("the path %s is too long for a Unix socket; use a shorter --root or --name", in.socket())
	}
	return nil
}

var portArgument = regexp.MustCompile(`.* --port[ =](\d+)`)

// unitPort returns the port in the unit of a local proxy, or 0. Only the unit or its setsFile records it.
func (o *Options) unitPort(name string) int {
	text, _ := os.ReadFile(o.unitPath(service.Process{Role: service.Proxy, Instance: name}))
	unit, _ := systemd.ParseUnit(text) // the settings before an invalid line still count
	port := 0
	if m := portArgument.FindStringSubmatch(unit.Service()["ExecStart"] + " " + o.firstSetLine(name)); m != nil {
		port, _ = strconv.Atoi(m[1])
	}
	return port
}

// choosePort takes the port of the installed proxy, or verifies that the port of a new one is free.
func (in *proxyInstaller) choosePort(context.Context) error {
	unit := in.unitPath(in.process())
	switch in.port = in.unitPort(in.name); {
	case !exists(unit):
	case in.port == 0:
		return fmt.Errorf("the ExecStart line of %s has no --port", unit)
	case in.ProxyPort != 0 && in.ProxyPort != in.port:
		return fmt.Errorf("the proxy is installed with port %d; to change that, edit %s and restart it", in.port, unit)
	default:
		return nil
	}
	in.port = cmp.Or(in.port, in.ProxyPort, bundle.ProxyPort)
	if user := in.portUser(); user != "" {
		return fmt.Errorf("port %d belongs to %s; choose another for the proxy with --port", in.port, user)
	}
	return nil
}

// portUser describes what has the proxy's port, or returns "". An installed service counts while it is stopped.
func (in *proxyInstaller) portUser() string {
	text, _ := os.ReadFile(filepath.Join(in.Root, bundle.ConfigDir, bundle.ManifestFile))
	if host, err := bundle.ParseManifest(text); err == nil && slices.Contains(host.OwnPorts(), in.port) {
		return "this host's data server or sentinel"
	}
	proxies, _ := in.installedProxies() // chooseName has read them
	for name := range proxies {
		if name != in.name && in.unitPort(name) == in.port {
			return "the proxy " + name
		}
	}
	for _, host := range []string{"127.0.0.1", "::1"} {
		if errors.Is(tryListen(host, in.port), syscall.EADDRINUSE) {
			return "another process"
		}
	}
	return ""
}

// checkBinary verifies that the host's binary can run a new proxy. It is not replaced, since that would
// upgrade the host's other services.
func (in *proxyInstaller) checkBinary(ctx context.Context) error {
	binary := in.installedBinary()
	if binary == "" || binary == in.Executable || exists(in.unitPath(in.process())) {
		return nil
	}
	if _, err := service.Run(ctx, binary, append(strings.Fields(in.arguments()), "--help")...); err != nil {
		return fmt.Errorf("%s cannot run a local proxy; upgrade it first (%w)", binary, err)
	}
	return nil
}

// writeFiles creates the user, the directories and the files. The manifest comes first: it marks the
// directory as ours, so that an interrupted installation can be repeated.
func (in *proxyInstaller) writeFiles(ctx context.Context) error {
	proxy, err := in.ensureUser(ctx, proxyUser, bundle.ProxySocketDir)
	if err != nil {
		return err
	}
	// Only the proxy can read its files, and it cannot change them.
	shared := owner{os.Geteuid(), proxy.gid}
	if err := cmp.Or(ensureDir(in.Root+bundle.ProxyConfigDir, 0o755, 0o755, owner{-1, -1}), ensureDir(in.Root+bundle.ProxySocketDir, 0o755, 0o755, proxy)); err != nil {
		return err
	}
	for _, dir := range []string{"", "tls", "secrets"} {
		if err := ensureDir(in.etc(dir), 0o750, 0o750, shared); err != nil {
			return err
		}
	}
	if err := in.writeSets(in.listenArguments()); err != nil {
		return err
	}
	// The certificate comes last, because it tells vedette rotate that the other files are in place.
	for _, file := range []string{bundle.ApplicationManifestFile, bundle.CAFile,
		string(reference.SentinelLocalProxy), string(reference.ServerLocalProxy), bundle.ProfileFile, bundle.ProxyCertFile} {
		if err := in.put(in.etc(file), in.a.Files[file], 0o640, shared); err != nil {
			return err
		}
	}
	return in.installUnit(ctx)
}

// installUnit installs the binary, and creates or updates the proxy's unit.
func (in *proxyInstaller) installUnit(ctx context.Context) error {
	binary, err := in.ensureBinary(false)
	updater := in.Options
	if err == nil && !exists(in.unitPath(in.process())) {
		err = in.writeUnit(in.process(), func(u *systemd.Unit) { in.adaptUnit(u, binary) })
		updater.Progress = func(string) {} // the file is reported once
	}
	if err == nil {
		err = updater.updateProxyUnit(in.process())
	}
	if err != nil {
		return err
	}
	return in.reloadUnits(ctx)
}

// adaptUnit turns the unit of a manually installed proxy into that of a local one.
func (in *proxyInstaller) adaptUnit(u *systemd.Unit, binary string) {
	u.Set("Unit", "Description", "Vedette local proxy for "+in.name)
	u.Remove("Service", "EnvironmentFile")
	u.Set("Service", "ExecStart", binary+" "+in.arguments())
	if setFixedUser(u, proxyUser); in.usesSets() {
		u.Set("Service", "FileDescriptorStoreMax", setsStoreSize)
	}
	u.Set("Service", "StateDirectory", filepath.Base(bundle.ProxySocketDir))
}
