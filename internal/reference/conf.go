package reference

import (
	"crypto/sha256"
	"fmt"
	"net"
	"path"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Files below [Process.ConfigDir], besides the [Dashboard] password.
const (
	CAFile = "tls/ca.crt"
	// HostCertFile holds the certificate and its key, so that a renewal replaces both atomically.
	HostCertFile = "tls/host.pem"
)

// BindAll is the directive that listens on all interfaces.
const BindAll = "bind * -::*"

// Addr is the address of a data server or sentinel. Host is an IP address or a host name.
type Addr struct {
	Host string
	Port int
}

// Process says where a data server or sentinel runs.
type Process struct {
	Addr
	Zone      string // may be empty
	Dir       string // for its data and state
	ConfigDir string // has the certificates and the dashboard's password

	BusPort int // of a cluster node; 0 selects its port plus [BusPortOffset]

	ProxyPort, DashboardPort int  // of a sentinel; 0 leaves the port closed
	Witness                  bool // the sentinel's host has no data server
}

// ServerConf returns the configuration of a data server. It replicates from master, unless that is its
// own address. A cluster node ignores master, and starts alone.
func (d *Deployment) ServerConf(p Process, master Addr) string {
	var w confWriter
	d.listen(&w, p, "yes")
	w.section("Settings and replication")
	for _, s := range d.ServerSettings() {
		w.line(s.Directive())
	}
	if d.Sharded {
		d.clusterNode(&w, p)
	} else {
		if master != p.Addr {
			w.line("replicaof", master.Host, master.Port)
		}
		w.line("replica-announce-ip", p.Host)
	}
	if d.has(Users) {
		w.line("masteruser", "replication")
		w.line("masterauth", d.Secrets[ServerReplication])
	}
	if p.Zone != "" {
		w.line("availability-zone", p.Zone)
	}
	d.finish(&w, d.ServerUsers(), d.ServerUserLines, d.ExtraServerLines)
	return w.String()
}

// BusPortOffset is the default distance between a cluster node's port and that of its cluster bus.
const BusPortOffset = 10000

// BusSecret returns the cluster nodes' cluster-secret. They need one, because applications have certificates
// from the same CA. It changes with the sentinels' secret, but does not reveal that.
func (s Secrets) BusSecret() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte("cluster bus "+s[ClusterSecret])))
}

func (d *Deployment) clusterNode(w *confWriter, p Process) {
	w.line("cluster-enabled", "yes")
	w.line("cluster-announce-ip", p.Host)
	if p.BusPort != 0 {
		w.line("cluster-port", p.BusPort)
	}
	if d.has(TLS) {
		w.line("tls-cluster", "yes")
	}
	if d.has(Users) {
		w.line("cluster-secret", d.Secrets.BusSecret())
	}
}

// SentinelConf returns the configuration of a sentinel that starts by monitoring master.
func (d *Deployment) SentinelConf(p Process, master Addr) string {
	var w confWriter
	// Browsers reach the dashboard without a certificate. The proxy port requires one regardless.
	d.listen(&w, p, "optional")
	w.section("Sentinel cluster")
	w.line("sentinel announce-ip", p.Host)
	w.line("sentinel resolve-hostnames", "yes") // a host that is added later may have a name
	w.line("sentinel announce-hostnames", "yes")
	if p.Witness {
		w.line("sentinel witness", "yes")
	}
	if d.has(Users) {
		w.line("sentinel sentinel-user", "peer")
		w.line("sentinel sentinel-pass", d.Secrets[SentinelPeer])
		w.line("sentinel cluster-secret", d.Secrets[ClusterSecret])
	}
	if p.Zone != "" {
		w.line("availability-zone", p.Zone)
	}
	w.section("Replica set")
	w.line("sentinel monitor", d.Master, master.Host, master.Port, d.Quorum)
	if d.has(Users) {
		w.line("sentinel auth-user", d.Master, "sentinel")
		w.line("sentinel auth-pass", d.Master, d.Secrets[ServerSentinel])
	}
	for _, s := range d.MasterSettings() {
		w.line("sentinel "+s.Name, d.Master, s.Value)
	}
	if p.ProxyPort != 0 && !d.Sharded {
		w.section("Proxy")
		w.line("sentinel proxy-port", d.Master, p.ProxyPort)
	}
	if p.DashboardPort != 0 {
		w.section("Dashboard")
		w.line("sentinel http-port", p.DashboardPort)
		if d.has(Users) {
			w.line("sentinel http-user", "admin")
			w.line("sentinel http-password-file", path.Join(p.ConfigDir, string(Dashboard)))
		}
	}
	d.finish(&w, d.SentinelUsers(), d.SentinelUserLines, d.ExtraSentinelLines)
	return w.String()
}

// listen writes the directives that data servers and sentinels share.
func (d *Deployment) listen(w *confWriter, p Process, clientCertificates string) {
	w.line("dir", p.Dir)
	switch ip := net.ParseIP(p.Host); {
	case ip == nil: // a host often resolves its own name to a loopback address
		w.line(BindAll)
	case ip.IsLoopback():
		w.line("bind", p.Host)
	default:
		w.line("bind", p.Host, "127.0.0.1")
	}
	if !d.has(TLS) {
		w.line("port", p.Port)
		return
	}
	w.line("port", 0)
	w.line("tls-port", p.Port)
	w.line("tls-cert-file", path.Join(p.ConfigDir, HostCertFile))
	w.line("tls-key-file", path.Join(p.ConfigDir, HostCertFile))
	w.line("tls-ca-cert-file", path.Join(p.ConfigDir, CAFile))
	w.line("tls-auth-clients", clientCertificates)
	w.line("tls-replication", "yes")
}

// finish writes the users and the extra lines.
func (d *Deployment) finish(w *confWriter, users []User, userLines, extra []string) {
	if userLines == nil {
		for _, u := range users {
			userLines = append(userLines, u.Directive(d.Secrets))
		}
	}
	if d.has(Users) {
		w.section("Users")
		w.line(strings.Join(userLines, "\n"))
	}
	if len(extra) > 0 {
		w.section("Additional settings")
		w.line(strings.Join(extra, "\n"))
	}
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
