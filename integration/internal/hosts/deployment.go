package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// This file installs Vedette on the hosts, and injects faults into its services.

// The commands that install the bundles of the manual's application host and backup host.
const (
	InstallApplication = "ssh root@app1 vedette install - < vedette-deploy/bundles/application.tar"
	InstallBackup      = "ssh root@backup1 vedette install - < vedette-deploy/bundles/backup.tar"
)

// Installed returns three healthy hosts, of which 10.0.0.1 is the master, and the application host app1.
// The spare hosts have only the binary.
func Installed(t *testing.T, spare ...string) *Fleet {
	t.Helper()
	f := New(t)
	f.Add(append([]string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "app1"}, spare...)...)
	f.Install("")
	f.Run(InstallApplication)
	return f
}

// Install installs a deployment on 10.0.0.1 to 10.0.0.3, with commands that every release has.
func (f *Fleet) Install(initOptions string) (output string) {
	f.T.Helper()
	return f.Run("vedette init 10.0.0.1 10.0.0.2 10.0.0.3 "+initOptions,
		"for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh root@$host vedette install - < vedette-deploy/bundles/$host.tar; done")
}

// Add boots new hosts that have the workstation's binary as /usr/local/bin/vedette.
func (f *Fleet) Add(names ...string) {
	f.T.Helper()
	f.Boot(names...)
	f.Run(forEach(names, "install bin/vedette hosts/$host/usr/local/bin/vedette"))
}

// Package builds the Debian package of the binary under test, and returns its path.
func (f *Fleet) Package() string {
	f.T.Helper()
	return f.buildPackage(harness.RepoPath("."), harness.Vedette, "2")
}

// previousRelease is the commit from which the hosts are upgraded.
const previousRelease = "0a774f1"

// OldRelease returns the previous release's binary, or that of -old, and its package, which has the
// release's own units and maintainer scripts.
func (f *Fleet) OldRelease() (binary, deb string) {
	f.T.Helper()
	if binary = *harness.OldBinary; binary == "" {
		binary = harness.BuildRelease(f.T, previousRelease)
	}
	return binary, f.buildPackage(harness.CheckOut(f.T, previousRelease), binary, "1")
}

func (f *Fleet) buildPackage(source, binary, version string) string {
	f.T.Helper()
	path, err := run("env", "-u", "RUN", "DPKG_DEB_COMPRESSOR_TYPE=none", source+"/deploy/deb.sh", binary, f.Share, version) // make test-hosts has another RUN
	f.Check(err)
	return path
}

// InstallPackage installs, upgrades or downgrades the package of hosts.
func (f *Fleet) InstallPackage(deb string, names ...string) {
	f.T.Helper()
	f.Run(OnEach(names, "apt-get install -qq -o Dpkg::Use-Pty=0 --allow-downgrades "+deb))
}

// Units returns the enabled Vedette services of a running host.
func (f *Fleet) Units(name string) (units []string) {
	links, _ := filepath.Glob(f.Dir + "/hosts/" + name + "/etc/systemd/system/multi-user.target.wants/vedette*.service")
	for _, path := range links {
		units = append(units, strings.TrimSuffix(filepath.Base(path), ".service"))
	}
	return units
}

// Hosts returns the running hosts with an enabled sentinel.
func (f *Fleet) Hosts() []string {
	return slices.DeleteFunc(f.running(), func(name string) bool { return !slices.Contains(f.Units(name), "vedette-sentinel") })
}

// Master returns the host of the master.
func (f *Fleet) Master() string {
	f.T.Helper()
	return strings.Fields(f.Run("vedette cli -e -h " + f.Hosts()[0] + " -p 26379 sentinel get-master-addr-by-name mymaster"))[0]
}

// unitStarting identifies systemd's message "Starting UNIT" in the journal.
const unitStarting = "MESSAGE_ID=7d4958e842da4a758f6c1cdc7b36dcc5"

// Starts returns how often systemd has started each enabled unit, by "HOST UNIT".
func (f *Fleet) Starts() map[string]int {
	f.T.Helper()
	counts := map[string]int{}
	for _, name := range f.running() {
		out, err := f.Try(On(name, fmt.Sprintf("journalctl --sync; journalctl --output cat --output-fields UNIT --since @%.6f %s",
			float64(f.host(name).erased.UnixMicro())/1e6, unitStarting)))
		f.Check(err)
		for _, unit := range f.Units(name) {
			counts[name+" "+unit] = strings.Count(out, unit+".service")
		}
	}
	return counts
}

// Kill sends SIGKILL to units of a host, by default to all. systemd does not restart them until it is told to.
func (f *Fleet) Kill(name string, units ...string) {
	f.T.Helper()
	if len(units) == 0 {
		units = f.Units(name)
	}
	if len(units) == 0 {
		return
	}
	f.Run(On(name, `units="`+strings.Join(units, " ")+`" dir=/run/systemd/system/vedette-.service.d
		mkdir $dir; printf "[Service]\nRestart=no\n" > $dir/down.conf; systemctl daemon-reload
		systemctl kill --signal KILL $units; systemctl stop $units; rm -r $dir; systemctl daemon-reload`))
}

// Destroy kills the services of hosts, and erases all of Vedette but the binary. That is faster than a new host.
func (f *Fleet) Destroy(names ...string) {
	f.T.Helper()
	for _, name := range names {
		f.Kill(name)
		f.Run(On(name, "rm -rf /{etc,run,var/lib,var/cache,etc/systemd/system{,/*.wants}}/vedette*; systemctl daemon-reload; systemctl reset-failed"))
		f.host(name).erased = time.Now()
	}
}

// RestartEverything stops all sentinels and data servers, and then starts them.
func (f *Fleet) RestartEverything() {
	f.T.Helper()
	for _, step := range []string{"stop vedette-sentinel", "stop vedette-server", "start vedette-server vedette-sentinel"} {
		f.Run(OnEach(f.Hosts(), "systemctl "+step))
	}
}

// ApplicationLogin returns the options of an application on the workstation that reads its files now.
func (f *Fleet) ApplicationLogin() (o link.Options, err error) {
	dir := f.Dir + "/vedette-deploy/application/"
	password, err := os.ReadFile(dir + "secrets/server-default.password")
	if err != nil {
		return o, err
	}
	o.Dial, o.Password = f.Dialer(Workstation), strings.TrimSpace(string(password))
	o.TLS, err = tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{CACert: dir + "tls/ca.crt", Cert: dir + "tls/client.crt", Key: dir + "tls/client.key"}})
	return o, err
}

// LocalProxy is the address of an application host's proxy, for [Fleet.LocalLogin].
const LocalProxy = "127.0.0.1:6379"

// LocalLogin returns the options of an application on a host with a local proxy.
func (f *Fleet) LocalLogin(name string) link.Options {
	f.T.Helper()
	login, err := f.ApplicationLogin()
	f.Check(err)
	return link.Options{Dial: f.Dialer(name), Password: login.Password}
}
