package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A deployment of revision 0 is upgraded and updated under a writing client, while a host is down. The
// result survives a crash of everything, and serves a local proxy through the loss of the master's host.
func TestUpdateDeployment(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Parallel(t)
	old, f := harness.BuildRelease(t, harness.Revision0), hosts.New(t)
	f.UseBinary(old)
	f.Add("10.0.0.1", "10.0.0.2", "10.0.0.3")
	f.Install("")
	f.UseBinary(harness.Vedette)
	f.Add("app1")
	w := startWriter(f)
	f.Run("vedette cli -e -h 10.0.0.1 -p 26379 sentinel set mymaster failover-timeout 50000")
	f.Fails("vedette init --update --dry-run", "all data servers: add the user local-proxy",
		"all data servers: too old for client-list-without-permission, config-get-without-permission, fair-client-limits; upgrade first", "all sentinels: too old for crash-down-after-milliseconds")
	f.Run(`test -z "$(grep -rl local-proxy vedette-deploy hosts/*/var/lib/*/*.conf; vedette cli -h 10.0.0.1 -p 6379 acl users | grep local-proxy)"`)

	f.Run(`for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host install /dev/stdin /usr/local/bin/vedette < bin/vedette; done
		for host in 10.0.0.3 10.0.0.2 10.0.0.1; do ssh $host systemctl restart vedette-sentinel vedette-server; done`)
	f.AwaitHealthy()
	down := map[bool]string{true: "10.0.0.2", false: "10.0.0.3"}[f.Master() == "10.0.0.3"]
	f.Run("ssh " + down + " systemctl stop vedette-sentinel vedette-server")
	f.Fails("vedette init --update", "bundles/application.tar", "data server "+down+":6379: connection refused", "failover-timeout 50000", "incomplete")
	f.Run("ssh " + down + " systemctl start vedette-sentinel vedette-server")
	f.Eventually(func() error {
		if out, err := f.Try(harness.CodeOf(t, "how-to/by-hand.md", "Updating the configuration", "")[0]); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	const savePoints = "vedette cli -e -h 10.0.0.1 -p 6379 config get save"
	f.Run(savePoints+" | grep 3600", "vedette init --update | grep -e --drop-save-points")
	f.Run("vedette init --update --drop-save-points", `test "$(`+savePoints+`)" = save`)
	f.Run(hosts.InstallApplication)

	crashEverything(t, f)
	f.AwaitHealthy()
	// With the update complete, the command lists every difference from the reference.
	const want = "Kept, although the reference deployment differs:\n  all sentinels: failover-timeout 50000 (the reference has 60000)\nThe deployment is already up to date.\n"
	f.Eventually(func() error {
		if out, err := f.Try("vedette init --update"); err != nil || out != want {
			return fmt.Errorf("after a restart of everything, got %v:\n%swant:\n%s", err, out, want)
		}
		return nil
	})
	if out := f.Run("vedette cli -e -h 10.0.0.1 -p 26379 sentinel desired mymaster get"); strings.Contains(out, "auth-pass") {
		t.Error("the sentinel reveals its password")
	}
	f.CheckLocalProxy()
	loseMasterHost(t, f)
	w.awaitProgress()
	w.verify()

	// The old release can still renew the hosts' certificates, from either version's bundles.
	f.Run("vedette init --renew", "cp "+old+" $SHARE/old; ssh 10.0.0.1 $SHARE/old install - < vedette-deploy/bundles/10.0.0.1.tar", old+" init --renew")
}
