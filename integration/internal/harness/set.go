package harness

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
)

// MasterName is the master name in the sentinels' configuration.
const MasterName = "mymaster"

// Set is a master, its replicas, and the sentinels that monitor them.
type Set struct {
	T         *testing.T
	Servers   []*Process // the first starts as the master
	Sentinels []*Process

	// These apply to the processes that are added next.
	Quorum        int
	MasterPort    int
	SentinelLines string // follows the lines of the variations

	CLIBinary string   // for [Set.Tool]; the default is [Vedette]
	Env       []string // added to the environment of the tools

	noLoss bool // no-loss mode was requested
	spec   spec
	credentials
}

// StartSet starts the reference deployment with the given variations, and waits as [Set.AwaitSettled]
// does.
func StartSet(t *testing.T, variations ...Variation) *Set {
	t.Helper()
	s := StartServers(t, variations...)
	s.startSentinels()
	s.AwaitSettled()
	return s
}

// StartServers is like [StartSet], but starts only the data servers, and waits until they respond.
func StartServers(t *testing.T, variations ...Variation) *Set {
	t.Helper()
	s := newSet(t, variations)
	for _, binary := range s.spec.servers {
		s.defineServer(binary).Launch()
	}
	for _, p := range s.Servers {
		p.WaitReady()
	}
	return s
}

// Monitor is like [StartSet], but starts only the sentinels, and does not wait. They monitor the server or
// cluster node on a loopback port.
func Monitor(t *testing.T, port int, variations ...Variation) *Set {
	t.Helper()
	s := newSet(t, variations)
	s.MasterPort = port
	s.startSentinels()
	return s
}

func newSet(t *testing.T, variations []Variation) *Set {
	t.Helper()
	s := &Set{T: t, spec: newSpec(variations)}
	if s.spec.hostSize == "" {
		s.spec.hostSize = HostSize(t)
	}
	s.noLoss = s.spec.has(reference.NoLoss)
	s.Quorum, s.credentials = s.spec.quorum, newCredentials(t, &s.spec)
	return s
}

func (s *Set) startSentinels() {
	s.T.Helper()
	for _, binary := range s.spec.sentinels {
		s.AddSentinel(binary)
	}
}

// AddSentinel starts one more sentinel, and does not wait for it.
func (s *Set) AddSentinel(binary string) *Process {
	s.T.Helper()
	p := s.DefineSentinel(binary)
	p.Launch()
	return p
}

// AddSentinels starts n more sentinels, and waits as [Set.AwaitSettled] does.
func (s *Set) AddSentinels(binary string, n int) {
	s.T.Helper()
	if len(s.Sentinels) == 0 { // a new sentinel cluster has only its configuration
		s.noLoss = s.spec.has(reference.NoLoss)
	}
	for range n {
		s.AddSentinel(binary)
	}
	s.AwaitSettled()
}

// DefineSentinel is like [Set.AddSentinel], but leaves [Process.Launch] to the caller.
func (s *Set) DefineSentinel(binary string) *Process {
	s.T.Helper()
	p, at := s.newProcess(binary, len(s.Sentinels), 26379)
	p.Env = s.spec.hostSize.ProxyEnv()
	if !s.spec.bareSentinels {
		p.ProxyPort, p.DashboardPort = s.port(6380), s.port(8379)
		at.ProxyPort, at.DashboardPort = p.ProxyPort, p.DashboardPort
	}
	master := reference.Addr{Host: cmp.Or(s.spec.masterHostname, s.site(0).ip), Port: s.MasterPort}
	conf := s.deployment().SentinelConf(at, master) + s.SentinelLines + "\n"
	conf = withTimeout(conf, "down-after-milliseconds", s.spec.downAfter)
	conf = withTimeout(conf, "failover-timeout", s.spec.failoverTimeout)
	s.configure(p, "sentinel.conf", conf, reference.SentinelAdmin, "--sentinel")
	s.Sentinels = append(s.Sentinels, p)
	return p
}

// withTimeout changes the reference's value of a master setting in place, so that the file has it once.
func withTimeout(conf, setting string, d time.Duration) string {
	if d == 0 {
		return conf
	}
	directive := fmt.Sprintf("sentinel %s %s", setting, MasterName)
	return replaceLine(conf, directive, fmt.Sprint(directive, " ", d.Milliseconds()))
}

// replaceLine replaces the first line of a directive, if there is one. That is the reference's line.
func replaceLine(conf, directive, line string) string {
	before, rest, found := strings.Cut(conf, "\n"+directive+" ")
	if !found {
		return conf
	}
	_, after, _ := strings.Cut(rest, "\n")
	return before + "\n" + line + "\n" + after
}

func (s *Set) defineServer(binary string) *Process {
	s.T.Helper()
	p, at := s.newProcess(binary, len(s.Servers), 6379)
	if len(s.Servers) == 0 {
		s.MasterPort = at.Port
	}
	master := reference.Addr{Host: s.site(0).ip, Port: s.MasterPort}
	d := s.deployment()
	if binary == Vedette {
		d.ExtraServerLines = slices.Concat(s.spec.hostSize.ServerLines(), d.ExtraServerLines)
	}
	s.configure(p, "redis.conf", d.ServerConf(at, master), reference.ServerAdmin)
	s.Servers = append(s.Servers, p)
	return p
}

func (s *Set) deployment() *reference.Deployment {
	return &reference.Deployment{Master: MasterName, Quorum: s.Quorum, Secrets: s.secrets, Without: s.spec.without,
		ExtraServerLines: s.spec.serverLines, ExtraSentinelLines: s.spec.sentinelLines}
}

// newProcess allocates the address and the directory of a process on the given host.
func (s *Set) newProcess(binary string, host, standardPort int) (*Process, reference.Process) {
	s.T.Helper()
	site := s.site(host)
	p := &Process{T: s.T, IP: site.ip, TLS: s.tls, host: site.host, hub: s.spec.hub,
		Process: child.Process{Program: binary, Port: s.port(standardPort), Dir: s.T.TempDir()}}
	p.Name = filepath.Base(binary) + " " + p.Addr()
	return p, reference.Process{Addr: reference.Addr{Host: p.IP, Port: p.Port}, Dir: p.Dir, ConfigDir: s.configDir}
}

// configure writes p's configuration file, and sets its command line and its login.
func (s *Set) configure(p *Process, name, conf string, password reference.Secret, args ...string) {
	s.T.Helper()
	if s.spec.has(reference.Users) {
		p.login = []string{"AUTH", adminUser, s.secrets[password]}
	} else if p.host != nil {
		conf += "protected-mode no\n"
	}
	if s.spec.plaintextPorts {
		p.TLSPort, p.Port, p.TLS = p.Port, FreePort(s.T), nil
		conf = replaceLine(conf, "port", fmt.Sprint("port ", p.Port))
	}
	if s.spec.defaultAddressing {
		for _, directive := range []string{"replica-announce-ip", "sentinel announce-ip", "sentinel resolve-hostnames", "sentinel announce-hostnames"} {
			conf = replaceLine(conf, directive, "")
		}
	}
	p.ConfFile = filepath.Join(p.Dir, name)
	Must(s.T, os.WriteFile(p.ConfFile, []byte(conf), 0o600))
	p.Args = append([]string{p.ConfFile}, args...)
	if s.spec.launcher != nil {
		p.Wrap(s.spec.launcher...)
	}
}

func (s *Set) site(host int) site {
	if s.spec.hosts == nil {
		return site{ip: child.Host}
	}
	return s.spec.hosts[host]
}

// port returns the standard port in a network namespace, and a free one on loopback.
func (s *Set) port(standard int) int {
	s.T.Helper()
	if s.spec.hosts != nil {
		return standard
	}
	return FreePort(s.T)
}
