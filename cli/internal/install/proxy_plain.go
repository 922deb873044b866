package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file installs a local proxy for a deployment that has no bundles.

// plainManifestFile marks the directory of such a proxy as ours. It holds the master's name.
const plainManifestFile = "master"

// RunPlainProxy installs a local proxy for the master that a selects, starts it, and waits until it reaches the
// master. tls has the TLS directives of a connection profile. The proxy gets copies of their files.
func RunPlainProxy(ctx context.Context, a admin.Access, tls map[string]string, o Options) error {
	d := admin.Open(a)
	defer d.Close()
	in := &proxyInstaller{Options: o, a: &bundle.Application{}}
	files, err := in.planPlain(ctx, d, tls)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	if err := in.writePlain(ctx, files); err != nil {
		return err
	}
	if !in.startsServices() {
		in.say("The proxy was not started. Its command is:\n  vedette %s", in.arguments())
		return nil
	}
	if err := in.start(ctx, in.process(), "unix", in.socket()); err != nil {
		return err
	}
	err = in.awaitStart(ctx, in.process(), func() (bool, error) {
		err := errors.Join(tryDial(ctx, "unix", in.socket()), tryDial(ctx, "tcp", in.process().Addr))
		return err == nil, err
	})
	if err != nil {
		return err
	}
	var master string
	err = in.await(ctx, "the proxy to reach the master", func() (_ bool, err error) {
		master, err = in.checkPlainRoute(ctx, d)
		return err == nil, err
	})
	if err != nil {
		return fmt.Errorf("%w\nThe files are installed, and the proxy keeps running", err)
	}
	in.say("The proxy %s reaches the master %s. Applications on this host connect with their own password to:", in.name, master)
	in.say("  redis://:PASSWORD@%s\n  unix://:PASSWORD@%s", in.process().Addr, in.socket())
	return nil
}

// planPlain checks the deployment and the host, and returns the proxy's files by name.
func (in *proxyInstaller) planPlain(ctx context.Context, d *admin.Deployment, tls map[string]string) (files map[string][]byte, err error) {
	if in.a.Master, err = d.MasterName(ctx); err != nil {
		return nil, err
	}
	addr, err := d.MasterAddr(ctx, in.a.Master)
	if err != nil {
		return nil, err
	}
	switch _, err := d.Data(ctx, addr, "INFO", "server"); {
	case client.IsLoginError(err):
		return nil, fmt.Errorf("the master %s rejects the login: %s (pass the data servers' credentials with --data-user and --data-password-file)",
			addr, client.Reason(err))
	case err != nil:
		return nil, fmt.Errorf("the master %s does not reply: %s", addr, client.Reason(err))
	}
	in.name = cmp.Or(in.ProxyName, in.a.Master)
	if err := cmp.Or(bundle.CheckProxyName(in.name), in.check(in.process())); err != nil {
		return nil, err
	}
	a := d.Access()
	p := profile.Profile{Values: map[string]string{"master": in.a.Master, "user": a.Sentinel.Username, "data-user": a.Node.Username}}
	if a.Node.Username == "" && a.Sentinel.Username != "" {
		p.Values["data-user"] = "default"
	}
	for _, s := range d.Inspect(ctx).Sentinels {
		p.Sentinels = append(p.Sentinels, cmp.Or(s.Known, s.Addr))
	}
	slices.Sort(p.Sentinels)
	for _, check := range []func() error{
		func() error { return in.checkPlainName(p.Sentinels) },
		func() error { return in.choosePort(ctx) },
		func() error { return in.checkBinary(ctx) },
	} {
		if err := check(); err != nil {
			return nil, err
		}
	}
	files = map[string][]byte{}
	for option, password := range map[string]string{"password-file": a.Sentinel.Password, "data-password-file": a.Node.Password} {
		if password != "" {
			p.Values[option] = strings.TrimSuffix(option, "-file")
			files[p.Values[option]] = []byte(password + "\n")
		}
	}
	maps.Copy(p.Values, tls)
	for _, option := range []string{"cacert", "cert", "key"} {
		if tls[option] != "" {
			p.Values[option] = option + ".pem"
			if files[option+".pem"], err = os.ReadFile(tls[option]); err != nil {
				return nil, err
			}
		}
	}
	files[bundle.ProfileFile] = []byte(p.Text())
	return files, nil
}

// checkPlainName verifies that the proxy's name is unused, or belongs to this master of these sentinels.
func (in *proxyInstaller) checkPlainName(sentinels []string) error {
	master, err := os.ReadFile(in.etc(plainManifestFile))
	old, _ := profile.Load(in.etc(bundle.ProfileFile)) // it is missing after an interrupted installation
	shared := len(old.Sentinels) == 0 || slices.ContainsFunc(old.Sentinels, func(addr string) bool { return slices.Contains(sentinels, addr) })
	switch {
	case err == nil && strings.TrimSpace(string(master)) == in.a.Master && shared:
		return nil
	case exists(in.etc("")) || exists(in.unitPath(in.process())):
		return fmt.Errorf("the proxy %s on this host belongs to another deployment; install this one next to it with --name and --port", in.name)
	case len(in.socket()) > maxSocketPath:
		return fmt.Errorf("the path %s is too long for a Unix socket; use a shorter --root or --name", in.socket())
	}
	return nil
}

func (in *proxyInstaller) writePlain(ctx context.Context, files map[string][]byte) error {
	proxy, err := in.ensureUser(ctx, proxyUser, bundle.ProxySocketDir)
	if err != nil {
		return err
	}
	shared := owner{os.Geteuid(), proxy.gid}
	err = cmp.Or(ensureDir(filepath.Dir(in.etc("")), 0o755, 0o755, owner{-1, -1}), ensureDir(in.Root+bundle.ProxySocketDir, 0o755, 0o755, proxy),
		ensureDir(in.etc(""), 0o750, 0o750, shared), in.put(in.etc(plainManifestFile), []byte(in.a.Master+"\n"), 0o640, shared))
	for _, name := range slices.Sorted(maps.Keys(files)) { // the profile comes last
		if err == nil {
			err = in.put(in.etc(name), files[name], 0o640, shared)
		}
	}
	if err != nil {
		return err
	}
	return in.installUnit(ctx)
}

// checkPlainRoute verifies that the server behind the proxy is the master that the sentinels name.
func (in *proxyInstaller) checkPlainRoute(ctx context.Context, d *admin.Deployment) (master string, err error) {
	if master, err = d.MasterAddr(ctx, in.a.Master); err != nil {
		return "", err
	}
	direct, err := d.Data(ctx, master, "INFO", "server")
	if err != nil {
		return master, err
	}
	ctx, cancel := context.WithTimeout(ctx, d.Access().Timeout)
	defer cancel()
	login := d.Access().Node
	conn, err := client.Dial(ctx, "unix", in.socket(), client.Options{Username: login.Username, Password: login.Password, AuthOptional: true, Hurry: true})
	if err != nil {
		return master, fmt.Errorf("no reply from %s through the proxy: %s", master, client.Reason(err))
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "INFO", "server")
	if err == nil && info.Map(v.Text())["run_id"] != info.Map(direct.Text())["run_id"] {
		err = fmt.Errorf("the proxy's server is not the master that the sentinels know at %s", master)
	}
	return master, err
}
