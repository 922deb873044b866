package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// runProcedure runs a procedure of the operations manual with TLS and passwords under a writing client, and
// then restarts everything. No acknowledged write is lost or repeated, and no user is locked out.
//
// A procedure starts with three healthy hosts, of which 10.0.0.1 is the master, and must leave a deployment
// that becomes healthy by itself.
func runProcedure(t *testing.T, procedure func(*testing.T, *hosts.Fleet)) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t) // beside another fleet, starved sentinels hold elections, which the rotations forbid
	f := hosts.Installed(t)
	w := startWriter(f)
	procedure(t, f)
	checkAfterProcedure(f, w)
}

func TestProceduresFailoverAndMaintenance(t *testing.T) { runProcedure(t, failOverAndPause) }

func TestProceduresAddAndRemoveHost(t *testing.T) { runProcedure(t, addAndRemoveHost) }

func TestProceduresReplaceMaster(t *testing.T) { runProcedure(t, replaceMaster) }

func TestProceduresReinstallMaster(t *testing.T) { runProcedure(t, reinstallMaster) }

func TestProceduresRenewCertificates(t *testing.T) { runProcedure(t, renewCertificates) }

func TestProceduresRotateAdminPassword(t *testing.T) { runProcedure(t, rotateAdminPassword) }

func TestProceduresRotateInternalSecrets(t *testing.T) { runProcedure(t, rotateInternalSecrets) }

func TestProceduresReplaceCA(t *testing.T) { runProcedure(t, replaceCA) }

func TestProceduresLoseHostInRotations(t *testing.T) { runProcedure(t, loseHostDuringRotations) }

func TestProceduresRotatePassword(t *testing.T) { runProcedure(t, rotateApplicationPassword) }

func TestProceduresSettingsAndUsers(t *testing.T) { runProcedure(t, changeSettingsAndUsers) }

func TestProceduresStandbySite(t *testing.T) { runProcedure(t, switchSites) }

func TestProceduresUpgradeAndRollback(t *testing.T) { runProcedure(t, upgradeAndRollBack) }

func TestProceduresPowerFailure(t *testing.T) { runProcedure(t, crashEverything) }

func TestProceduresLoseMastersHost(t *testing.T) { runProcedure(t, loseMasterHost) }

func TestProceduresReplaceEveryHost(t *testing.T) { runProcedure(t, replaceEveryHost) }

func TestProceduresRenewLocalProxy(t *testing.T) { runProcedure(t, renewLocalProxy) }

func checkAfterProcedure(f *hosts.Fleet, w *fleetWriter) {
	f.T.Helper()
	f.AwaitHealthy()
	w.awaitProgress()
	f.RestartEverything()
	f.AwaitHealthy()
	w.awaitProgress()
	f.CheckLogins()
	w.verify()
}

func failOverAndPause(t *testing.T, f *hosts.Fleet) {
	f.Run(harness.CodeOf(t, "how-to/failover.md", "Manual failover (planned switchover)", "")...)
	if f.Master() == "10.0.0.1" {
		t.Error("the master has not moved")
	}
	f.Run(harness.CodeOf(t, "how-to/failover.md", "Maintenance mode", "")...)
	f.AwaitHealthy()
	f.Run("ssh 10.0.0.1 vedette check --live /var/lib/vedette/server.conf /var/lib/vedette-sentinel/sentinel.conf | grep '^0 errors'")

	// A second installation keeps the rewritten configuration of the former master.
	f.Run("ssh 10.0.0.1 vedette install - < vedette-deploy/bundles/10.0.0.1.tar", "grep ^replicaof hosts/10.0.0.1/var/lib/vedette/server.conf")
	f.CheckStarts(1)

	// The advised command works when pasted into a shell without a profile.
	f.Run("vedette pause mymaster")
	f.Fails("vedette restart --yes --wait 1s", `finding "paused"`, "Nothing was restarted")
	f.Eventually(func() error {
		out, _ := f.Try("VEDETTE_PROFILE= vedette status --profile vedette-deploy/profile --json | grep -o -m 1 '\"vedette resume .*\"'")
		if out == "" {
			return fmt.Errorf("status does not advise to resume")
		}
		f.Run("VEDETTE_PROFILE=; " + strings.Trim(out, "\"\n"))
		return nil
	})
}

func addAndRemoveHost(t *testing.T, f *hosts.Fleet) {
	f.Add("10.0.0.4")
	// Change passwords and a user behind the back of the deployment directory.
	f.Run(`umask 077; echo 'new pass"word' > replication.password
	vedette rotate-password replication --new-password-file replication.password --finish
	vedette rotate-password sentinel --new-password-file sentinel.password --generate --finish
	vedette user set reporter on '>secret' +ping
	vedette cli -e -h 10.0.0.1 -p 26379 sentinel set mymaster down-after-milliseconds 6000
	vedette failover --yes --to 10.0.0.2:6379`)
	f.Fails("vedette init --add 10.0.0.4", "vedette-deploy/secrets/server-replication.password", "vedette-deploy/secrets/server-sentinel.password", "Nothing was changed")
	f.Run(`test ! -e vedette-deploy/bundles/10.0.0.4.tar; for user in replication sentinel; do cp $user.password vedette-deploy/secrets/server-$user.password; done`)

	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Adding a host", "")...)
	f.Run("vedette cli -e -h 10.0.0.4 -p 6379 --user reporter -a secret ping",
		"ssh 10.0.0.1 vedette cli -e -h 10.0.0.4 -p 6379 role", // a profile that does not list the new host
		"vedette cli -h 10.0.0.4 -p 26379 sentinel master mymaster | grep -x 6000")
	f.AwaitHealthy()
	f.Run("vedette failover --yes --to 10.0.0.4:6379")
	f.Fails("vedette init --remove 10.0.0.4", "still running")
	if out := f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Removing a host", "")...); !strings.Contains(out, "nothing lost") {
		t.Error("the master was removed without a planned failover")
	}
	f.Run("vedette init --remove 10.0.0.4")
}

// After all hosts have lost power, the replica set resumes without an operator.
func crashEverything(_ *testing.T, f *hosts.Fleet) {
	all := f.Hosts()
	f.PowerOff(all...)
	f.PowerOn(all...)
}

func replaceMaster(t *testing.T, f *hosts.Fleet) {
	f.Destroy("10.0.0.1")
	f.Add("10.0.0.5")
	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Replacing a host", "")...)
}

// The initial master's original bundle, installed on an erased host, yields a replica.
func reinstallMaster(t *testing.T, f *hosts.Fleet) {
	const install = "ssh 10.0.0.1 vedette install --wait %s - < vedette-deploy/bundles/10.0.0.1.tar"
	f.Run("vedette pause mymaster")
	f.Destroy("10.0.0.1")
	f.Fails(fmt.Sprintf(install, "1s"), "must fail over first", "Nothing was changed")
	f.Run("test ! -e hosts/10.0.0.1/etc/vedette; vedette resume mymaster", fmt.Sprintf(install, "2m"))
	if f.Master() == "10.0.0.1" {
		t.Error("the empty host is the master")
	}
}

func renewCertificates(t *testing.T, f *hosts.Fleet) {
	f.Run("cp -a vedette-deploy old", "echo stale > vedette-deploy/secrets/dashboard-admin.password")
	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Renewing certificates", "")...)
	f.Run(`! cmp old/application/tls/client.crt vedette-deploy/application/tls/client.crt || exit 1
		cmp old/secrets/dashboard-admin.password hosts/10.0.0.2/etc/vedette/secrets/dashboard-admin.password
		vedette cli --profile old/application/profile -e -h 10.0.0.2 -p 6380 ping`)
	f.Fails("ssh 10.0.0.1 vedette install - < old/bundles/10.0.0.1.tar", "older than the installed")

	// A stale directory renews certificates, and extends the CA, without locking out root.
	f.Run(`echo stale > vedette-deploy/secrets/server-admin.password
		vedette init --renew --valid-for 1825d
		ssh 10.0.0.3 vedette install - < vedette-deploy/bundles/10.0.0.3.tar
		cp old/secrets/server-admin.password vedette-deploy/secrets/`)
	f.CheckStarts(1)
}

func upgradeAndRollBack(t *testing.T, f *hosts.Fleet) {
	f.Run("cp bin/vedette vedette")
	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Upgrade", "")...)
	f.CheckStarts(2)
	f.CheckRunningBinaries()
	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Rollback", "")...)
	f.CheckStarts(3)
	f.CheckRunningBinaries()
}

func interruptRestart(t *testing.T, f *hosts.Fleet) {
	// A fault from a moment ago is found before anything is stopped.
	const conf = "hosts/10.0.0.2/var/lib/vedette/server.conf"
	f.Run("echo no-such-directive 1 >> " + conf)
	f.Fails("vedette restart --yes", "server 10.0.0.2:6379 would not start again", "Nothing was restarted")
	f.Run("grep -v no-such-directive " + conf + " > repaired.conf; cat repaired.conf > " + conf)
	f.AwaitHealthy()

	f.Run("vedette restart --dry-run")
	f.Fails("echo n | vedette restart", "--yes")
	f.Fails("vedette restart --yes --wait 2s --command 'true {host} {role}'", "the same process is still running")
	f.Fails("vedette restart --yes --command 'echo no route to {host} {role}; false'", "no route to 10.0.0.")
	f.CheckStarts(1)

	// The tool is killed after it has restarted the sentinels and stopped a replica.
	f.Fails(`vedette restart --yes --command 'if [ {role} = sentinel ]; then ssh {host} systemctl restart {service}
		else ssh {host} systemctl stop {service}; kill -9 $PPID; fi'`, "Restarting the server")
	if out := f.Run(harness.CodeOf(t, "how-to/failover.md", "Rolling restart", "")...); !strings.Contains(out, "3 processes to restart") {
		t.Error("the run was not resumed")
	}
	f.CheckStarts(2)
}
