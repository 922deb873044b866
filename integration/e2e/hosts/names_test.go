package hosts

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/internal/topology"
)

const namedDeployment = `hosts: [db1.example.com, db2.example.com, db3.example.com]
applications: [app1]
ssh: {user: deploy}
`

// Each host resolves its own name to 127.0.1.1, and the others resolve it to its network address.
func TestHostNames(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := hosts.New(t)
	f.Boot("db1.example.com", "db2.example.com", "db3.example.com", "app1")
	f.Run("vedette init db1.example.com db2.example.com db3.example.com")
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(namedDeployment), 0o644))
	applied(f, "vedette apply --yes")
	app := f.StartApplication("app1")
	f.Step("every host has the same view", checkViewsOfAllHosts)
	f.Step("failover --here", failOverFromMastersHost)
	f.Step("no announced addresses", runWithoutAnnouncedAddresses)
	f.Step("a cluster is created from one of its hosts", createClusterFromItsHost)
	f.Step("the master's host loses power", func(_ *testing.T, f *hosts.Fleet) { powerOffMastersHost(f, app) })
	app.Verify()
}

// askSentinel returns a script that sends a SENTINEL subcommand to a host's sentinel.
func askSentinel(host, subcommand string) string {
	return "vedette cli -e -h " + host + " -p 26379 sentinel " + subcommand
}

// checkViewsOfAllHosts checks that each sentinel counts every other member once and uses fast detection, and
// that status is HEALTHY wherever it runs.
func checkViewsOfAllHosts(_ *testing.T, f *hosts.Fleet) {
	others := len(f.Hosts()) - 1
	for _, host := range f.Hosts() {
		master := askSentinel(host, "master mymaster")
		f.AwaitOutput(master, fmt.Sprintf("num-slaves %d num-other-sentinels %d ", others, others))
		f.AwaitOutput(master, "silent-wait 500 ")
		awaitPlainlyHealthy(f, "ssh deploy@"+host+" sudo vedette status")
	}
	awaitPlainlyHealthy(f, "vedette status")
}

// failOverFromMastersHost checks that failover --here moves the master only on the master's host.
func failOverFromMastersHost(t *testing.T, f *hosts.Fleet) {
	old := f.Master()
	f.Run("ssh deploy@" + hostOtherThan(f, old) + " sudo vedette failover --here --yes | grep 'nothing to do'")
	f.Run("ssh deploy@" + old + " sudo vedette failover --here --yes | grep 'is now the master'")
	checkViewsOfAllHosts(t, f)
	if f.Master() == old {
		t.Errorf("%s is still the master", old)
	}
}

// runWithoutAnnouncedAddresses starts a second replica set whose processes announce neither names nor addresses.
// Only its master is configured by name. Every sentinel must know all members by their network addresses.
func runWithoutAnnouncedAddresses(_ *testing.T, f *hosts.Fleet) {
	all := f.Hosts()
	master := all[0]
	const server = "systemd-run --unit plain-server vedette server --port 7000 --protected-mode no --dir /run/plain"
	f.Run(hosts.OnEach(all, "mkdir /run/plain"), hosts.On(master, server), hosts.OnEach(all[1:], server+" --replicaof "+master+" 7000"))
	f.Run(hosts.OnEach(all, `printf '%s\n' 'port 27000' 'protected-mode no' 'dir /run/plain' 'sentinel resolve-hostnames yes' \
		'sentinel monitor plain `+master+` 7000 2' > /run/plain/sentinel.conf
		systemd-run --unit plain-sentinel vedette sentinel /run/plain/sentinel.conf`))
	for _, host := range all {
		ask := "vedette cli --profile none -e -h " + host + " -p 27000 sentinel "
		f.AwaitOutput(ask+"master plain", fmt.Sprintf("num-slaves %d num-other-sentinels %[1]d ", len(all)-1))
		f.AwaitOutput(ask+"get-master-addr-by-name plain", f.IP(master)+" 7000")
		for _, peer := range all {
			if peer != host {
				f.AwaitOutput(ask+"sentinels plain", "ip "+f.IP(peer)+" port 27000")
			}
		}
	}
	for _, host := range all {
		f.AwaitOutput("vedette cli --profile none -e -h "+host+" -p 27000 sentinel ckquorum plain", "OK 3 usable")
	}
	f.Run(hosts.OnEach(all, "systemctl stop plain-sentinel plain-server; rm -r /run/plain"))
}

// createClusterFromItsHost runs cluster create and cluster add on the last host, which has two of the nodes.
func createClusterFromItsHost(t *testing.T, f *hosts.Fleet) {
	all := f.Hosts()
	last := all[len(all)-1]
	node := func(port string) string {
		return "mkdir /run/node" + port + "; systemd-run --unit node" + port + " vedette server --cluster-enabled yes --protected-mode no --port " + port + " --dir /run/node" + port
	}
	f.Run(hosts.OnEach(all, node("7001")), hosts.On(last, node("7002")))
	f.Run(hosts.On(last, "vedette cluster create --profile none --time-limit 30s "+strings.Join(all, ":7001 ")+":7001"))
	f.Run(hosts.On(last, "vedette cluster add --profile none "+last+":7001 "+last+":7002"))
	for _, host := range all {
		nodes := "vedette cli --profile none -e -h " + host + " -p 7001 cluster nodes"
		f.AwaitOutput(nodes, f.IP(last)+":7002@")
		if out := f.Run(nodes); strings.Contains(out, " 127.") {
			t.Errorf("%s knows a node by a loopback address", host)
		}
	}
	f.Run(hosts.OnEach(all, "systemctl stop 'node700*'; rm -r /run/node700*"))
}

// powerOffMastersHost checks that the sentinels replace the master with fast detection and with all replicas.
// The host stays off.
func powerOffMastersHost(f *hosts.Fleet, app *hosts.Application) {
	old := f.Master()
	survivor := hostOtherThan(f, old)
	f.PowerOff(old)
	app.AwaitProgress()
	f.T.Logf("the longest write took %v", app.LongestPause())
	history := askSentinel(survivor, "history mymaster count 1")
	f.AwaitOutput(history, "kind automatic")
	out, err := f.Try(history)
	f.Check(err)
	record := strings.Join(strings.Fields(out), " ")
	if !strings.Contains(record, "verdict silent") {
		f.T.Errorf("the failover did not use fast detection: %s", record)
	}
	// A replica that the failover leaves out is not reconfigured, and the new master's writes wait for it.
	if strings.Contains(record, topology.UnfitAddress) {
		f.T.Errorf("the failover left out a replica: %s", record)
	}
}

func hostOtherThan(f *hosts.Fleet, host string) string {
	return slices.DeleteFunc(f.Hosts(), func(name string) bool { return name == host })[0]
}
