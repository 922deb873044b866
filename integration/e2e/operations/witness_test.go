package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

func installWitnessFleet(t *testing.T) *harness.Fleet {
	f := harness.NewFleet(t)
	out := f.Run(harness.CodeOf(t, "how-to/witness.md", "Installation", "")...)
	command := strings.TrimSpace(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")[0])
	if !strings.Contains(strings.ReplaceAll(out, f.Ports["26379"], "26379"), command) {
		t.Errorf("init does not print %q", command)
	}
	if !strings.Contains(out, "HEALTHY") || strings.Contains(out, "Add a replica") || strings.Contains(out, "Run a replica") {
		t.Error("the deployment is not healthy, or status advises a third data server")
	}
	f.Run("test ! -e hosts/10.0.0.3/var/lib/vedette; test ! -e hosts/10.0.0.3/etc/systemd/system/vedette-server.service")
	return f
}

func awaitOutput(f *harness.Fleet, script, want string) {
	f.T.Helper()
	f.Eventually(func() error {
		if out, _ := f.Try(script); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return fmt.Errorf("%s: want %q, got %s", script, want, out)
		}
		return nil
	})
}

// The table and the commands of docs/how-to/witness.md are true. The rows after the master's need -all-procedures.
func TestLongWitness(t *testing.T) {
	harness.NeedLong(t)
	harness.Parallel(t)
	f := installWitnessFleet(t)
	const onSecond = "vedette cli -h 10.0.0.2 -p 6379 "
	f.Run("vedette cli -e -h 10.0.0.3 -p 6380 set before 1")

	f.Run("ssh 10.0.0.1 systemctl kill vedette-server vedette-sentinel")
	awaitOutput(f, onSecond+"set alone 1", "OK")
	awaitOutput(f, "vedette status", "only one copy")
	f.Run(onSecond + "get before | grep -x 1")
	if !*harness.AllProcedures {
		return
	}
	f.Run("ssh 10.0.0.1 systemctl start vedette-server vedette-sentinel")
	awaitOutput(f, "vedette status", "HEALTHY")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")...)
	awaitOutput(f, "vedette status", "blocks writes while either server is down")
	f.Fails("vedette restart --yes", "writes would stop", "--allow-downtime")

	f.Run("ssh 10.0.0.1 systemctl kill vedette-server vedette-sentinel") // now the replica
	awaitOutput(f, onSecond+"set blocked 1", "NOREPLICAS")
	awaitOutput(f, "vedette status", "no-loss-prefer consistency")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Continuing alone", "")...)
	awaitOutput(f, onSecond+"set after 1", "OK")
	f.Run("ssh 10.0.0.1 systemctl start vedette-server vedette-sentinel")
	awaitOutput(f, "vedette status", "HEALTHY")
	f.Run("ssh 10.0.0.3 systemctl kill vedette-sentinel", onSecond+"set without-witness 1 | grep OK",
		"vedette cli -h 10.0.0.1 -p 6379 exists before alone after without-witness | grep -x 4")
}

// The tools and the procedures work with a witness, and lose no acknowledged write.
func TestLongWitnessProcedures(t *testing.T) {
	harness.NeedLong(t)
	if !*harness.AllProcedures {
		t.Skip("-all-procedures runs it")
	}
	harness.Parallel(t)
	f := installWitnessFleet(t)
	install := func(hosts string) string {
		return "for n in " + hosts + "; do ssh 10.0.0.$n vedette install - < vedette-deploy/bundles/10.0.0.$n.tar; done"
	}
	f.Run(harness.CodeOf(t, "how-to/install.md", "Connecting applications", "")...)
	w := startWriter(f)
	f.Run("vedette init --update | grep 'already up to date'", "vedette init --renew", install("1 2 3"), "ssh 10.0.0.3 vedette status",
		"ssh 10.0.0.3 vedette check --live hosts/10.0.0.3/var/lib/vedette-sentinel/sentinel.conf | grep '^0 errors'",
		"vedette drill run switchover --yes")
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Rolling restart", "")...)
	w.awaitProgress()
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Requiring two copies", "")...)
	awaitOutput(f, "vedette drill run kill-master --dry-run", "Writes stop until")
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
	f.Run("vedette init --backup $PWD/store", "ssh backup1 vedette install - < vedette-deploy/bundles/backup.tar")
	for _, host := range f.Hosts() {
		f.Destroy(host)
	}
	f.Run("vedette init --rebuild", "! tar tf vedette-deploy/bundles/10.0.0.3.tar | grep dump", install("3 2 1"))
	f.Run(harness.CodeOf(t, "how-to/witness.md", "Changing hosts", "")...)
	f.AwaitHealthy()
	w.verify()
}
