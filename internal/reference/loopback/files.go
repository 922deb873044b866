package loopback

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/ca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// The files of a set, besides the certificates and secrets that package reference names. Each process
// has a subdirectory with its configuration, data and log file.
const (
	portsFile        = "ports.json" // written last, so it marks a complete set
	profileFile      = "profile"
	proxyProfileFile = "proxy.profile"
	serverConf       = "server.conf"
	sentinelConf     = "sentinel.conf"
)

// storedSet is the content of portsFile.
type storedSet struct {
	Revision int                `json:"revision"` // of the reference that the configuration files follow
	Hosts    [Members]hostPorts `json:"hosts"`
	// Nodes replace the hosts' servers in a cluster. Older versions refuse a host without one.
	Nodes []nodePorts `json:"nodes,omitempty"`
}

// hostPorts holds the ports of what one host of the reference deployment runs. An unused port is 0.
type hostPorts struct {
	Server    int `json:"server"`
	Relay     int `json:"relay,omitempty"`
	Sentinel  int `json:"sentinel"`
	Proxy     int `json:"proxy,omitempty"`
	Dashboard int `json:"dashboard,omitempty"`
}

// used returns the fields of h that a set with the configuration c needs.
func (h *hostPorts) used(c *Config) []*int {
	list := []*int{&h.Sentinel}
	if c.Shards == 0 {
		list = []*int{&h.Server, &h.Sentinel}
	}
	if c.Relays {
		list = append(list, &h.Relay)
	}
	if !c.BareSentinels {
		list = append(list, &h.Proxy, &h.Dashboard)
	}
	return list
}

func (s *Set) usedPorts() (list []*int) {
	for i := range s.hosts {
		list = append(list, s.hosts[i].used(&s.config)...)
	}
	for i := range s.nodes {
		list = append(list, &s.nodes[i].Server, &s.nodes[i].Bus)
	}
	return list
}

// ServerName returns the name of data server i, which is also its directory's.
func ServerName(i int) string { return fmt.Sprintf("data-%d", i+1) }

// SentinelName is like [ServerName] for a sentinel.
func SentinelName(i int) string { return fmt.Sprintf("sentinel-%d", i+1) }

// create allocates ports, and writes the secrets and configuration files of a new set.
func (s *Set) create() (err error) {
	s.nodes = make([]nodePorts, s.config.Shards*Members)
	for _, port := range s.usedPorts() {
		if *port, err = s.config.Ports.Free(); err != nil {
			return err
		}
	}
	if s.config.has(reference.Users) {
		s.Secrets = reference.NewSecrets()
	}
	for name, value := range s.Secrets {
		err = errors.Join(err, s.write(string(name), value+"\n"))
	}
	for i := range s.hosts {
		err = errors.Join(err, s.writeConfs(i))
	}
	for i := range s.nodes {
		err = errors.Join(err, s.writeNodeConf(i))
	}
	if err != nil {
		return err
	}
	return s.writePorts()
}

func (s *Set) writePorts() error {
	text, _ := json.Marshal(storedSet{s.revision, s.hosts, s.nodes}) // integers cannot fail
	return s.write(portsFile, string(text)+"\n")
}

// writeConfs writes the configuration files of host i. Their paths are relative to the process's
// directory.
func (s *Set) writeConfs(i int) error {
	h, d := s.hosts[i], s.config.Deployment(s.Secrets)
	server := reference.Process{Addr: reference.Addr{Host: child.Host, Port: h.Server}, Dir: ".", ConfigDir: ".."}
	sentinel := server
	sentinel.Port, sentinel.ProxyPort, sentinel.DashboardPort = h.Sentinel, h.Proxy, h.Dashboard
	master := reference.Addr{Host: child.Host, Port: s.announcedPort(0)}
	if err := s.write(filepath.Join(SentinelName(i), sentinelConf), d.SentinelConf(sentinel, master)); err != nil || d.Sharded {
		return err
	}
	follows := master
	if i == 0 {
		follows = server.Addr
	}
	if h.Relay != 0 {
		d.ExtraServerLines = append(slices.Clone(d.ExtraServerLines), fmt.Sprint("replica-announce-port ", h.Relay))
	}
	return s.write(filepath.Join(ServerName(i), serverConf), d.ServerConf(server, follows))
}

// load reads the ports and secrets of an existing set.
func (s *Set) load() error {
	text, err := os.ReadFile(s.path(portsFile))
	if err != nil {
		return err
	}
	var stored storedSet
	if err := json.Unmarshal(text, &stored); err != nil {
		return fmt.Errorf("%s: %w", s.path(portsFile), err)
	}
	if s.revision, s.hosts, s.nodes = stored.Revision, stored.Hosts, stored.Nodes; len(s.nodes) != s.config.Shards*Members {
		return fmt.Errorf("the deployment in %s has %d shards, not %d", s.Dir, len(s.nodes)/Members, s.config.Shards)
	}
	s.config.Without |= reference.AddedAfter(stored.Revision)
	if err := s.loadSecrets(); err != nil {
		return err
	}
	for i := range s.numServers() {
		// CONFIG REWRITE stores an absolute path, with which the copy of a set would use the original's data.
		err = errors.Join(err, s.replaceLine(filepath.Join(ServerName(i), serverConf), "dir", "dir ."),
			s.replaceLine(filepath.Join(SentinelName(i%Members), sentinelConf), "dir", "dir ."))
	}
	return errors.Join(err, s.reclaimPorts())
}

// reclaimPorts reserves the ports of an existing set. The processes of an owner that has just been
// killed may need a moment to release them.
func (s *Set) reclaimPorts() error {
	deadline := time.Now().Add(2 * time.Second)
	for _, port := range s.usedPorts() {
		if *port < 1 || *port > math.MaxUint16 {
			return fmt.Errorf("%s: invalid port %d", s.path(portsFile), *port)
		}
		for err := child.CheckFree(*port); err != nil; err = child.CheckFree(*port) {
			if time.Now().After(deadline) {
				return fmt.Errorf("the deployment in %s needs port %d, by which its members know each other; stop the process that uses it: %w", s.Dir, *port, err)
			}
			time.Sleep(pollInterval)
		}
		s.config.Ports.Reserve(*port)
	}
	return nil
}

func (s *Set) loadSecrets() error {
	if !s.config.has(reference.Users) {
		return nil
	}
	s.Secrets = reference.Secrets{}
	d := s.config.Deployment(nil)
	for _, name := range d.SecretNames() {
		value, err := os.ReadFile(s.path(string(name)))
		if err != nil {
			return err
		}
		s.Secrets[name] = strings.TrimSuffix(string(value), "\n")
	}
	return nil
}

// replaceLine replaces the lines of a configuration file that begin with the given words.
func (s *Set) replaceLine(file, words, line string) error {
	text, err := os.ReadFile(s.path(file))
	if err != nil {
		return err
	}
	return s.write(file, regexp.MustCompile(`(?m)^`+words+` .*$`).ReplaceAllLiteralString(string(text), line))
}

// SetPasswords replaces the random passwords of the application and the dashboard, before [Set.Start].
// With an empty application password, clients need none.
func (s *Set) SetPasswords(application, dashboard string) (err error) {
	s.Secrets[reference.ServerDefault], s.Secrets[reference.Dashboard] = application, dashboard
	d := s.config.Deployment(nil)
	users := d.ServerUsers()
	user := users[slices.IndexFunc(users, func(u reference.User) bool { return u.Password == reference.ServerDefault })]
	line := user.Directive(s.Secrets)
	if application == "" {
		line = fmt.Sprintf("user %s on nopass %s", user.Name, user.Rules)
	}
	for i := range s.numServers() {
		err = errors.Join(err, s.replaceLine(filepath.Join(ServerName(i), serverConf), "user "+user.Name, line))
	}
	return errors.Join(err, s.write(string(reference.ServerDefault), application+"\n"), s.write(string(reference.Dashboard), dashboard+"\n"))
}

// issueCertificates writes a new CA certificate and one certificate for all processes and clients. It
// returns the configuration of a client. The CA's key is not kept.
func (s *Set) issueCertificates() (*tls.Config, error) {
	now := time.Now()
	authority, _, err := ca.New("Vedette loopback CA", now)
	if err != nil {
		return nil, err
	}
	cert, key, err := authority.Issue(child.Host, []string{child.Host, "localhost"}, now, ca.ValidFor)
	if err != nil {
		return nil, err
	}
	err = errors.Join(s.write(reference.CAFile, string(authority.CertPEM())), s.write(reference.HostCertFile, string(cert)+string(key)))
	if err != nil {
		return nil, err
	}
	host := s.path(reference.HostCertFile)
	return tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{CACert: s.path(reference.CAFile), Cert: host, Key: host}})
}

// writeProfiles writes the connection profiles of the administrator and of the local proxy.
func (s *Set) writeProfiles() error {
	return errors.Join(
		s.write(profileFile, s.profileText(s.Admin.Node.Username, reference.SentinelAdmin, reference.ServerAdmin)),
		s.write(proxyProfileFile, s.profileText(reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy)))
}

func (s *Set) profileText(user string, sentinelPassword, serverPassword reference.Secret) string {
	p := profile.Profile{Sentinels: s.Admin.Sentinels, Local: child.Host, Values: map[string]string{"master": s.Name}}
	for i := range s.numServers() {
		p.Servers = append(p.Servers, s.Addr(i))
	}
	if s.config.has(reference.Users) {
		p.Values["user"], p.Values["password-file"] = user, string(sentinelPassword)
		p.Values["data-user"], p.Values["data-password-file"] = user, string(serverPassword)
	}
	if s.config.has(reference.TLS) {
		p.Values["cacert"], p.Values["cert"], p.Values["key"] = reference.CAFile, reference.HostCertFile, reference.HostCertFile
	}
	return p.Text()
}

// Profile returns the path of the administrator's connection profile.
func (s *Set) Profile() string { return s.path(profileFile) }

func (s *Set) path(name string) string { return filepath.Join(s.Dir, name) }

func (s *Set) write(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(s.path(name)), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteBytes(s.path(name), atomicfile.Options{Perm: 0o600}, []byte(text))
}
