package integration

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var allProcedures = flag.Bool("all-procedures", false, "with -long, run every operating procedure, which takes several minutes")

// procedures returns the procedures of the operations manual. Each starts with three healthy hosts, of
// which 10.0.0.1 is the master, and must leave a deployment that becomes healthy by itself.
func procedures() map[string]func(*testing.T, *fleet) {
	return map[string]func(*testing.T, *fleet){
		"failover and maintenance": failOverAndPause,
		"add and remove a host":    addAndRemoveHost,
		"replace the master":       replaceMaster,
		"reinstall the master":     reinstallMaster,
		"renew certificates":       renewCertificates,
		"rotate admin password":    rotateAdminPassword,
		"rotate password":          rotateApplicationPassword,
		"settings and users":       changeSettingsAndUsers,
		"standby site":             switchSites,
		"upgrade and rollback":     upgradeAndRollBack,
		"interrupted restart":      interruptRestart,
		"power failure":            crashEverything,
		"lose the master's host":   loseMasterHost,
		"replace every host":       replaceEveryHost,
		"renew a local proxy":      renewLocalProxy,
	}
}

// Every procedure runs with TLS and passwords under a writing client, followed by a restart of
// everything. No acknowledged write is lost or repeated, and no user is locked out.
func TestLongProcedures(t *testing.T) {
	needLong(t)
	t.Parallel()
	for name, procedure := range procedures() {
		t.Run(name, func(t *testing.T) {
			// One at a time: several deployments with TLS starve each other on a small host.
			if !*allProcedures && name != "interrupted restart" {
				t.Skip("-all-procedures runs it")
			}
			f := installedFleet(t)
			w := f.startWriter()
			procedure(t, f)
			f.awaitHealthy()
			w.awaitProgress()
			f.restartEverything()
			f.awaitHealthy()
			w.awaitProgress()
			f.checkLogins()
			w.verify()
		})
	}
}

// wantStarts checks how often every data server and sentinel has been started, and that the local proxy
// has never been restarted.
func wantStarts(t *testing.T, f *fleet, want int) {
	t.Helper()
	for unit, n := range f.starts() {
		if unit == localProxyUnit && n != 1 || unit != localProxyUnit && n != want {
			t.Errorf("%s was started %d times", unit, n)
		}
	}
}

func failOverAndPause(t *testing.T, f *fleet) {
	f.run(codeOf(t, "operations.md", "Manual failover (planned switchover)", "")...)
	if f.master() == "10.0.0.1" {
		t.Error("the master has not moved")
	}
	f.run(codeOf(t, "operations.md", "Maintenance mode", "")...)
	f.awaitHealthy()
	f.run("ssh 10.0.0.1 vedette check --live hosts/10.0.0.1/var/lib/vedette/server.conf hosts/10.0.0.1/var/lib/vedette-sentinel/sentinel.conf | grep '^0 errors'")

	// A second installation keeps the rewritten configuration of the former master.
	f.run("ssh 10.0.0.1 vedette install - < vedette-deploy/bundles/10.0.0.1.tar", "grep ^replicaof hosts/10.0.0.1/var/lib/vedette/server.conf")
	wantStarts(t, f, 1)

	// The advised command works when pasted into a shell without a profile.
	f.run("vedette pause mymaster")
	f.fails("vedette restart --yes --wait 1s", `finding "paused"`, "Nothing was restarted")
	f.eventually(func() error {
		out, _ := f.try("VEDETTE_PROFILE= vedette status --profile vedette-deploy/profile --json | grep -o '\"vedette resume .*\"'")
		if out == "" {
			return fmt.Errorf("status does not advise to resume")
		}
		f.run("VEDETTE_PROFILE=; " + strings.Trim(out, "\"\n"))
		return nil
	})
}

func addAndRemoveHost(t *testing.T, f *fleet) {
	// Change passwords and a user behind the back of the deployment directory.
	f.run(`umask 077; echo 'new pass"word' > replication.password
	vedette rotate-password replication --new-password-file replication.password --finish
	vedette rotate-password sentinel --new-password-file sentinel.password --generate --finish
	vedette user set reporter on '>secret' +ping
	vedette cli -e -h 10.0.0.1 -p 26379 sentinel set mymaster down-after-milliseconds 6000
	vedette failover --yes --to 10.0.0.2:6379`)
	f.fails("vedette init --add 10.0.0.4", "vedette-deploy/secrets/server-replication.password", "vedette-deploy/secrets/server-sentinel.password", "Nothing was changed")
	f.run(`test ! -e vedette-deploy/bundles/10.0.0.4.tar; for user in replication sentinel; do cp $user.password vedette-deploy/secrets/server-$user.password; done`)

	f.run(codeOf(t, "operations.md", "Adding a host", "")...)
	f.run("vedette cli -e -h 10.0.0.4 -p 6379 --user reporter -a secret ping",
		"ssh 10.0.0.1 vedette cli -e -h 10.0.0.4 -p 6379 role", // a profile that does not list the new host
		"vedette cli -h 10.0.0.4 -p 26379 sentinel master mymaster | grep -x 6000")
	f.awaitHealthy()
	f.run("vedette failover --yes --to 10.0.0.4:6379")
	f.fails("vedette init --remove 10.0.0.4", "still running")
	if out := f.run(codeOf(t, "operations.md", "Removing a host", "")...); !strings.Contains(out, "nothing lost") {
		t.Error("the master was removed without a planned failover")
	}
	f.run("vedette init --remove 10.0.0.4")
}

// After all processes have crashed, the replica set resumes without an operator.
func crashEverything(_ *testing.T, f *fleet) {
	hosts := strings.Join(f.hosts(), " ")
	f.run("for step in kill start; do for host in " + hosts + "; do ssh $host systemctl $step vedette-server vedette-sentinel; done; done")
}

func replaceMaster(t *testing.T, f *fleet) {
	f.destroy("10.0.0.1")
	f.run(codeOf(t, "operations.md", "Replacing a host", "")...)
}

// The initial master's original bundle, installed on an erased host, yields a replica.
func reinstallMaster(t *testing.T, f *fleet) {
	const install = "ssh 10.0.0.1 vedette install --wait %s - < vedette-deploy/bundles/10.0.0.1.tar"
	f.run("vedette pause mymaster")
	f.destroy("10.0.0.1")
	f.fails(fmt.Sprintf(install, "1s"), "must fail over first", "Nothing was changed")
	f.run("test ! -e hosts/10.0.0.1/etc; vedette resume mymaster", fmt.Sprintf(install, "2m"))
	if f.master() == "10.0.0.1" {
		t.Error("the empty host is the master")
	}
}

func renewCertificates(t *testing.T, f *fleet) {
	f.run("cp -a vedette-deploy old", "echo stale > vedette-deploy/secrets/dashboard-admin.password")
	f.run(codeOf(t, "operations.md", "Renewing certificates", "")...)
	f.run(`! cmp old/application/tls/client.crt vedette-deploy/application/tls/client.crt || exit 1
		cmp old/secrets/dashboard-admin.password hosts/10.0.0.2/etc/vedette/secrets/dashboard-admin.password
		vedette cli --profile old/application/profile -e -h 10.0.0.2 -p 6380 ping`)
	f.fails("ssh 10.0.0.1 vedette install - < old/bundles/10.0.0.1.tar", "older than the installed")

	// A stale directory renews certificates, and extends the CA, without locking out root.
	f.run(`echo stale > vedette-deploy/secrets/server-admin.password
		vedette init --renew --valid-for 1825d
		ssh 10.0.0.3 vedette install - < vedette-deploy/bundles/10.0.0.3.tar
		cp old/secrets/server-admin.password vedette-deploy/secrets/`)
	wantStarts(t, f, 1)
}

func rotateAdminPassword(t *testing.T, f *fleet) {
	f.run(codeOf(t, "operations.md", "Rotating the administrator's password", "")...)
	f.run("test ! -e admin.password")
}

func upgradeAndRollBack(t *testing.T, f *fleet) {
	runInstalledBinaries := func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for name, u := range f.units {
			if exe, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", u.PID())); err != nil || exe != u.Program {
				t.Errorf("%s runs %s, want %s (%v)", name, exe, u.Program, err)
			}
		}
	}
	f.run(`cp "$BINARY" vedette`)
	f.run(codeOf(t, "upgrade.md", "Upgrade", "")...)
	wantStarts(t, f, 2)
	runInstalledBinaries()
	f.run(codeOf(t, "upgrade.md", "Rollback", "")...)
	wantStarts(t, f, 3)
	runInstalledBinaries()
}

func interruptRestart(t *testing.T, f *fleet) {
	f.run("vedette restart --dry-run")
	f.fails("echo n | vedette restart", "--yes")
	f.fails("vedette restart --yes --wait 2s --command 'true {host} {role}'", "the same process is still running")
	f.fails("vedette restart --yes --command 'echo no route to {host} {role}; false'", "no route to 10.0.0.")
	wantStarts(t, f, 1)

	// The tool is killed after it has restarted the sentinels and stopped a replica.
	f.fails(`vedette restart --yes --command 'if [ {role} = sentinel ]; then ssh {host} systemctl restart {service}
		else ssh {host} systemctl stop {service}; kill -9 $PPID; fi'`, "Restarting the server")
	if out := f.run(codeOf(t, "operations.md", "Rolling restart", "")...); !strings.Contains(out, "3 processes to restart") {
		t.Error("the run was not resumed")
	}
	wantStarts(t, f, 2)
}
