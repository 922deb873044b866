package bundle

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/reference"
)

// Directories of an installed host.
const (
	ConfigDir   = "/etc/vedette"
	ServerDir   = "/var/lib/vedette"
	SentinelDir = "/var/lib/vedette-sentinel"
)

// Files of a bundle. Those other than the two configuration files have the same path below ConfigDir.
const (
	ManifestFile = "bundle.json"
	ServerConf   = "server.conf"
	SentinelConf = "sentinel.conf"
	ProfileFile  = "profile"
	CAFile       = reference.CAFile
	HostCertFile = reference.HostCertFile
)

// applicationName is the name of the application bundle, and also a valid host name. A file never changes
// its meaning, because a host's bundle must not reach application hosts: whichever came first keeps the name.
const applicationName = "application"

// bundleName returns the path of a host's bundle. It avoids colons, which scp and tar take for a remote host.
func (s *Spec) bundleName(host string) string {
	if host == applicationName && s.HasApplicationBundle() && !s.HostOwnsApplicationTar {
		host += "_host"
	}
	return "bundles/" + strings.ReplaceAll(host, ":", "_") + ".tar"
}

func (s *Spec) applicationBundleName() string {
	if s.HostOwnsApplicationTar {
		return "bundles/" + applicationName + "_proxy.tar"
	}
	return "bundles/" + applicationName + ".tar"
}

// HasApplicationBundle reports whether the deployment's revision has the users that a local proxy needs.
func (s *Spec) HasApplicationBundle() bool {
	return reference.AddedAfter(s.Revision)&reference.LocalProxy == 0
}

// adoptCurrentRevision makes the bundles those of the current reference.
func (s *Spec) adoptCurrentRevision() {
	if !s.HasApplicationBundle() {
		s.HostOwnsApplicationTar = s.index(applicationName) >= 0 || slices.Contains(s.Retired, applicationName)
	}
	s.KeepsSavePoints = s.KeepsSavePoints || hasSavePoints(s.Revision)
	s.Revision = reference.Revision()
}

// initialMaster returns the host that h's configuration names as master. If h joins, `vedette install`
// replaces it, and it is never h itself, so that not even a bundle unpacked by hand starts a master.
func (s *Spec) initialMaster(h Host) string {
	hosts := s.DataHosts()
	if h.Join && hosts[0].Name == h.Name {
		return hosts[1].Name
	}
	return hosts[0].Name
}

// confHeader starts both configuration files.
const confHeader = "# Written by vedette init. The process rewrites this file, and vedette install never replaces it.\n"

// confs returns the configuration files of h.
func (s *Spec) confs(h Host, secrets reference.Secrets) (server, sentinel string) {
	return s.confsOf(h, s.Reference(s.Revision, secrets))
}

// confsOf returns the configuration files that d gives h.
func (s *Spec) confsOf(h Host, d *reference.Deployment) (server, sentinel string) {
	master := reference.Addr{Host: s.initialMaster(h), Port: s.Ports.Server}
	p := reference.Process{Addr: reference.Addr{Host: h.Name, Port: s.Ports.Server}, Zone: h.Zone, Dir: ServerDir, ConfigDir: ConfigDir, Witness: h.Witness}
	server = d.ServerConf(p, master)
	p.Port, p.Dir, p.ProxyPort, p.DashboardPort = s.Ports.Sentinel, SentinelDir, s.Ports.Proxy, s.Ports.Dashboard
	return confHeader + server, confHeader + d.SentinelConf(p, master)
}

// profileText returns a connection profile for one user on both sentinels and data servers. The paths
// are relative to the profile.
func (s *Spec) profileText(local, user string, sentinelPassword, serverPassword reference.Secret, cert, key string) []byte {
	relative := func(name reference.Secret) string { return strings.TrimPrefix(string(name), ApplicationDir+"/") }
	p := profile.Profile{
		Sentinels: s.Addrs(s.Ports.Sentinel), Servers: slices.Concat(s.ServerAddrs(), s.Addrs(s.Ports.Proxy)), Local: local,
		Values: map[string]string{"master": s.Master, "user": user, "data-user": user,
			"password-file": relative(sentinelPassword), "data-password-file": relative(serverPassword), "cacert": CAFile, "cert": cert, "key": key},
	}
	return []byte("# Connection profile for the vedette tools.\n" + p.Text())
}
