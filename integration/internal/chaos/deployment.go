//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/ca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// This file writes a world's configuration: the reference deployment with the plan's variations.

// The ports of the reference deployment.
const (
	serverPort        = 6379
	sentinelPort      = 26379
	embeddedProxyPort = 6380
	dashboardPort     = 8379
)

// logins holds the harness's credentials. It is zero unless the world is secured.
type logins struct{ server, sentinel client.Options }

// secured reports whether the world has TLS and ACL users. Its nodes then keep their addresses.
func (w *world) secured() bool { return w.deployment.Without&(reference.TLS|reference.Users) == 0 }

// configure replaces n's configuration file with one that names masterIP as the master.
func (w *world) configure(n *node, masterIP string) {
	p := reference.Process{Addr: reference.Addr{Port: n.port}, Dir: n.dataDir(), ConfigDir: w.dir, Zone: w.zone(n)}
	if w.secured() { // otherwise, the process neither binds nor announces an address that may change
		p.Host, p.ProxyPort, p.DashboardPort = n.ip(), embeddedProxyPort, dashboardPort
	}
	d, master := w.deployment, reference.Addr{Host: masterIP, Port: serverPort}
	if w.olderNodes[n.name] && n.isServer() { // it refuses directives and ACL rules that it does not know
		d.Without |= reference.AddedAfter(1)
	}
	text := d.SentinelConf(p, master)
	if n.isServer() {
		if w.plan.Mode.Sharded() || masterIP == n.ip() {
			master = p.Addr
		}
		d.ExtraServerLines = slices.Concat(d.ExtraServerLines, w.topology.serverDirectives())
		text = d.ServerConf(p, master)
	}
	w.check(os.WriteFile(n.configFile(), []byte(text), 0o600))
}

// secure writes the secrets, one certificate for all hosts, and the profiles of a secured world.
func (w *world) secure() error {
	now, names := time.Now(), []string{child.Host}
	for _, n := range w.nodes {
		names = append(names, n.ip())
	}
	authority, _, err := ca.New("chaos CA", now)
	if err != nil {
		return err
	}
	cert, key, err := authority.Issue("chaos", names, now, ca.ValidFor)
	if err != nil {
		return err
	}
	secrets := reference.NewSecrets()
	files := map[string]string{
		reference.CAFile: string(authority.CertPEM()), reference.HostCertFile: string(cert) + string(key),
		profileFile("admin"):                  profileText("admin", reference.SentinelAdmin, reference.ServerAdmin),
		profileFile(reference.LocalProxyUser): profileText(reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy),
	}
	for name, value := range secrets {
		files[string(name)] = value + "\n"
	}
	for name, text := range files {
		path := filepath.Join(w.dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			return err
		}
	}
	own := filepath.Join(w.dir, reference.HostCertFile)
	secure, err := tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{CACert: filepath.Join(w.dir, reference.CAFile), Cert: own, Key: own}})
	w.deployment.Secrets = secrets
	w.logins.server = client.Options{TLS: secure, Username: "admin", Password: secrets[reference.ServerAdmin]}
	w.logins.sentinel = client.Options{TLS: secure, Username: "admin", Password: secrets[reference.SentinelAdmin]}
	return err
}

func profileFile(user string) string { return user + ".profile" }

func profileText(user string, sentinelPassword, serverPassword reference.Secret) string {
	p := profile.Profile{Values: map[string]string{
		"user": user, "password-file": string(sentinelPassword), "data-user": user, "data-password-file": string(serverPassword),
		"cacert": reference.CAFile, "cert": reference.HostCertFile, "key": reference.HostCertFile,
	}}
	return p.Text()
}

// toolArgs returns the flags with which a vedette command reaches the replica set as user.
func (w *world) toolArgs(user string) []string {
	var addrs []string
	for _, n := range w.sentinels() {
		addrs = append(addrs, n.addr())
	}
	args := []string{"--master", masterName, "--sentinel", strings.Join(addrs, ",")}
	if w.secured() {
		args = append(args, "--profile", filepath.Join(w.dir, profileFile(user)))
	}
	return args
}
