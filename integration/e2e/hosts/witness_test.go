package hosts

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func installWitnessFleet(t *testing.T) *hosts.Fleet {
	f := hosts.New(t)
	f.Add("10.0.0.1", "10.0.0.2", "10.0.0.3")
	out := f.Run(harness.CodeOf(t, "how-to/witness.md", "Installation", "")...)
	command := strings.TrimSpace(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")[0])
	if !strings.Contains(out, command) {
		t.Errorf("init does not print %q", command)
	}
	if !strings.Contains(out, "HEALTHY") || strings.Contains(out, "Add a replica") || strings.Contains(out, "Run a replica") {
		t.Error("the deployment is not healthy, or status advises a third data server")
	}
	f.Run("test ! -e hosts/10.0.0.3/var/lib/vedette; test ! -e hosts/10.0.0.3/etc/systemd/system/vedette-server.service")
	return f
}

// The table and the commands of docs/how-to/witness.md are true. The rows after the master's are in the full tier.
func TestWitness(t *testing.T) {
	hosts.Need(t)
	harness.Parallel(t)
	f := installWitnessFleet(t)
	const onSecond = "vedette cli -h 10.0.0.2 -p 6379 "
	f.Run("vedette cli -e -h 10.0.0.3 -p 6380 set before 1")

	f.Kill("10.0.0.1")
	f.AwaitOutput(onSecond+"set alone 1", "OK")
	f.AwaitOutput("vedette status", "only one copy")
	f.Run(onSecond + "get before | grep -x 1")
	if !tier.Includes(t, tier.Full) {
		return
	}
	f.Run("ssh 10.0.0.1 systemctl start vedette-server vedette-sentinel")
	f.AwaitOutput("vedette status", "HEALTHY")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")...)
	f.AwaitOutput("vedette status", "blocks writes while either server is down")
	f.Fails("vedette restart --yes", "writes would stop", "--allow-downtime")

	f.Kill("10.0.0.1") // now the replica
	f.AwaitOutput(onSecond+"set blocked 1", "NOREPLICAS")
	f.AwaitOutput("vedette status", "no-loss-prefer consistency")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Continuing alone", "")...)
	f.AwaitOutput(onSecond+"set after 1", "OK")
	f.Run("ssh 10.0.0.1 systemctl start vedette-server vedette-sentinel")
	f.AwaitOutput("vedette status", "HEALTHY")
	f.Kill("10.0.0.3")
	f.Run(onSecond+"set without-witness 1 | grep OK",
		"vedette cli -h 10.0.0.1 -p 6379 exists before alone after without-witness | grep -x 4")
}

// The tools and the procedures work with a witness, and lose no acknowledged write.
func TestWitnessProcedures(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Parallel(t)
	f := installWitnessFleet(t)
	f.Add("10.0.0.4", "app1", "backup1")
	install := func(numbers string) string {
		return "for n in " + numbers + "; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done"
	}
	f.Run(hosts.InstallApplication)
	w := startWriter(f)
	f.Run("vedette init --update | grep 'already up to date'", "vedette init --renew", install("1 2 3"), "ssh 10.0.0.3 vedette status",
		"ssh 10.0.0.3 vedette check --live /var/lib/vedette-sentinel/sentinel.conf | grep '^0 errors'")
	// All hosts share this machine's disk. With the default patience, one slow fsync takes the only replica out of the
	// in-sync set, and the sentinels then rightly refuse the switchover.
	const setPatience = "vedette cli -e -h 10.0.0.3 -p 26379 sentinel set mymaster ack-patience-milliseconds "
	f.Run(setPatience+"5000", "vedette drill run switchover --yes", setPatience+"500")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Rolling restart", "")...)
	w.awaitProgress()
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")...)
	f.AwaitOutput("vedette drill run kill-master --dry-run", "Writes stop until")
	f.Run("vedette restart --yes --allow-downtime")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Continuing alone", "")...)

	// A new witness, and a new data host in the place of the master.
	f.Destroy("10.0.0.3")
	f.Run("vedette init --replace 10.0.0.3", install("3"), "test ! -e hosts/10.0.0.3/var/lib/vedette")
	master := f.Master()
	f.Destroy(master)
	f.Run("vedette init --replace "+master, install(strings.TrimPrefix(master, "10.0.0.")))
	w.awaitProgress()

	w.stop()
	f.Run("vedette init --backup $SHARE/store", "ssh backup1 vedette install - < vedette-deploy/bundles/backup.tar")
	f.Destroy(f.Hosts()...)
	f.Run("vedette init --rebuild", "! tar tf vedette-deploy/bundles/10.0.0.3.tar | grep dump", install("3 2 1"))
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Changing hosts", "")...)
	f.AwaitHealthy()
	w.verify()
}
