package bundle

import (
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/tools/profile"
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
	CAFile       = "tls/ca.crt"
	// HostCertFile holds the certificate and its key, so that a renewal replaces both atomically.
	HostCertFile = "tls/host.pem"
)

// Secret is the path of a secret in the deployment directory and, where it has a file, in a bundle.
type Secret string

// The secrets of a deployment. Passwords are named after the process that accepts them and the user.
const (
	ServerDefault     Secret = ApplicationDir + "/secrets/server-default.password"
	ServerAdmin       Secret = "secrets/server-admin.password"
	ServerReplication Secret = "secrets/server-replication.password"
	ServerSentinel    Secret = "secrets/server-sentinel.password"
	SentinelDefault   Secret = ApplicationDir + "/secrets/sentinel-default.password"
	SentinelAdmin     Secret = "secrets/sentinel-admin.password"
	SentinelPeer      Secret = "secrets/sentinel-peer.password"
	Dashboard         Secret = "secrets/dashboard-admin.password"
	ClusterSecret     Secret = "secrets/cluster-secret"
)

// Secrets holds the values of secrets.
type Secrets map[Secret]string

// user is an ACL user of the data servers or of the sentinels.
type user struct {
	name     string
	password Secret
	rules    string
}

func serverUsers() []user {
	return []user{
		{"default", ServerDefault, "~* &* +@all -@admin +role"},
		{"admin", ServerAdmin, "~* &* +@all"},
		{"replication", ServerReplication, "+psync +replconf +ping"},
		{"sentinel", ServerSentinel, "&__sentinel__:hello +subscribe +publish +failover +script|kill +function|kill +ping +info +multi +exec +slaveof " +
			"+config|rewrite +client|kill +client|setname +client|pause +client|unpause +client|unblock " +
			"+noloss +config|get +config|set +acl|list +acl|getuser +acl|setuser +acl|deluser +acl|save +role"},
	}
}

// sentinelUsers makes applications the default user, because many client libraries cannot send a user
// name to a sentinel.
func sentinelUsers() []user {
	return []user{
		{"default", SentinelDefault, "&* +ping +role +hello +client|setname +client|setinfo +@pubsub -publish +sentinel|get-master-addr-by-name " +
			"+sentinel|master +sentinel|masters +sentinel|replicas +sentinel|slaves +sentinel|sentinels"},
		{"admin", SentinelAdmin, "~* &* +@all"},
		{"peer", SentinelPeer, "&* +client|setname +ping +info +role +publish +subscribe +sentinel"},
	}
}

func allSecrets() []Secret {
	list := []Secret{Dashboard, ClusterSecret}
	for _, u := range slices.Concat(serverUsers(), sentinelUsers()) {
		list = append(list, u.password)
	}
	return list
}

// confWriter builds a configuration file.
type confWriter struct{ strings.Builder }

// line writes a directive, and quotes its arguments as necessary.
func (w *confWriter) line(directive string, args ...any) {
	w.WriteString(directive)
	for _, arg := range args {
		w.WriteString(" " + conf.QuoteIfNeeded(fmt.Sprint(arg)))
	}
	w.WriteString("\n")
}

func (w *confWriter) section(comment string) { w.WriteString("\n# " + comment + "\n") }

// listen writes the directives that data servers and sentinels share.
func (w *confWriter) listen(h Host, port int, dir, clientCertificates string) {
	w.WriteString("# Written by vedette init. The process rewrites this file, and vedette install never replaces it.\n")
	w.line("dir", dir)
	switch ip := net.ParseIP(h.Name); {
	case ip == nil: // a host often resolves its own name to a loopback address
		w.line(BindAll)
	case ip.IsLoopback():
		w.line("bind", h.Name)
	default:
		w.line("bind", h.Name, "127.0.0.1")
	}
	w.line("port", 0)
	w.line("tls-port", port)
	w.line("tls-cert-file", ConfigDir+"/"+HostCertFile)
	w.line("tls-key-file", ConfigDir+"/"+HostCertFile)
	w.line("tls-ca-cert-file", ConfigDir+"/"+CAFile)
	w.line("tls-auth-clients", clientCertificates)
	w.line("tls-replication", "yes")
}

// BindAll is the directive that listens on all interfaces.
const BindAll = "bind * -::*"

func (w *confWriter) users(users []user, secrets Secrets) {
	w.section("Users")
	for _, u := range users {
		fmt.Fprintf(w, "user %s on #%x %s\n", u.name, sha256.Sum256([]byte(secrets[u.password])), u.rules)
	}
}

func (w *confWriter) settings(lines []string) {
	if len(lines) > 0 {
		w.section("Settings given to vedette init")
		w.WriteString(strings.Join(lines, "\n") + "\n")
	}
}

// initialMaster returns the host that h's configuration names as master. If h joins, `vedette install`
// replaces it, and it is never h itself, so that not even a bundle unpacked by hand starts a master.
func (s *Spec) initialMaster(h Host) string {
	if h.Join && s.Hosts[0].Name == h.Name {
		return s.Hosts[1].Name
	}
	return s.Hosts[0].Name
}

func (s *Spec) serverConf(h Host, secrets Secrets) string {
	var w confWriter
	w.listen(h, s.Ports.Server, ServerDir, "yes")
	w.section("Persistence and replication")
	w.line("appendonly", "yes")
	w.line("appendfsync", "always") // otherwise no-loss mode needs an operator after a power failure
	if master := s.initialMaster(h); master != h.Name {
		w.line("replicaof", master, s.Ports.Server)
	}
	w.line("replica-announce-ip", h.Name)
	w.line("masteruser", "replication")
	w.line("masterauth", secrets[ServerReplication])
	if h.Zone != "" {
		w.line("availability-zone", h.Zone)
	}
	w.section("A master accepts no write until the sentinels confirm it, even if its directory is empty")
	w.line("startup-gate", "yes")
	w.line("startup-gate-timeout", 1<<31-1)
	w.users(serverUsers(), secrets)
	w.settings(s.ServerSettings)
	return w.String()
}

func (s *Spec) sentinelConf(h Host, secrets Secrets) string {
	var w confWriter
	// Browsers reach the dashboard without a certificate. The proxy port requires one regardless.
	w.listen(h, s.Ports.Sentinel, SentinelDir, "optional")
	w.section("Sentinel cluster")
	w.line("sentinel announce-ip", h.Name)
	w.line("sentinel resolve-hostnames", "yes") // a host that is added later may have a name
	w.line("sentinel announce-hostnames", "yes")
	w.line("sentinel sentinel-user", "peer")
	w.line("sentinel sentinel-pass", secrets[SentinelPeer])
	w.line("sentinel cluster-secret", secrets[ClusterSecret])
	if h.Zone != "" {
		w.line("availability-zone", h.Zone)
	}
	w.section("Replica set")
	w.line("sentinel monitor", s.Master, s.initialMaster(h), s.Ports.Server, len(s.Hosts)/2+1)
	w.line("sentinel auth-user", s.Master, "sentinel")
	w.line("sentinel auth-pass", s.Master, secrets[ServerSentinel])
	w.line("sentinel down-after-milliseconds", s.Master, 5000)
	w.line("sentinel failover-timeout", s.Master, 60000)
	w.line("sentinel no-loss", s.Master, "yes")
	w.section("Proxy and dashboard")
	w.line("sentinel proxy-port", s.Master, s.Ports.Proxy)
	w.line("sentinel http-port", s.Ports.Dashboard)
	w.line("sentinel http-user", "admin")
	w.line("sentinel http-password-file", ConfigDir+"/"+string(Dashboard))
	w.users(sentinelUsers(), secrets)
	w.settings(s.SentinelSettings)
	return w.String()
}

// profileText returns a connection profile for one user on both sentinels and data servers. The paths
// are relative to the profile.
func (s *Spec) profileText(local, user string, sentinelPassword, serverPassword Secret, cert, key string) []byte {
	relative := func(name Secret) string { return strings.TrimPrefix(string(name), ApplicationDir+"/") }
	p := profile.Profile{
		Sentinels: s.Addrs(s.Ports.Sentinel), Servers: slices.Concat(s.Addrs(s.Ports.Server), s.Addrs(s.Ports.Proxy)), Local: local,
		Values: map[string]string{"master": s.Master, "user": user, "data-user": user,
			"password-file": relative(sentinelPassword), "data-password-file": relative(serverPassword), "cacert": CAFile, "cert": cert, "key": key},
	}
	return []byte("# Connection profile for the vedette tools.\n" + p.Text())
}
