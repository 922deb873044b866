package hosts

import (
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// traces lists what a host has of Vedette, apart from the binary, the contents of its data directories and
// the user that owns the backups.
const traces = `find /etc/vedette* /etc/systemd/system /var/lib/vedette* /var/cache/vedette* -path "/var/*/*/*" -prune -o -path "*vedette*" \
		-printf "%p %u:%g %m\n" 2>/dev/null | sort
	cat /etc/systemd/system/vedette*.service 2>/dev/null | grep -v ^# | sort
	systemctl list-units --plain --no-legend "vedette*"
	cut -d : -f 1 /etc/passwd | grep vedette | grep -v backup-host | sort
	ps -o user:20= -C vedette | sort`

// removeAndReinstall gives the master's host all three bundles, and removes them in every way. Installing them
// again always has the same result.
func removeAndReinstall(t *testing.T, f *hosts.Fleet, deb string) {
	host := f.Master()
	on := func(script string) string { t.Helper(); return f.Run(hosts.On(host, script)) }
	install := func() string {
		t.Helper()
		command := "ssh root@" + host + " vedette install - < vedette-deploy/bundles/"
		f.Run(command+host+".tar", command+"application.tar --port 7000", command+"backup.tar")
		out, err := f.Try(hosts.On(host, traces))
		f.Check(err)
		return out
	}
	const stoppedWithData = `test -z "$(pidof vedette || find /etc/systemd -name "vedette*")"; test -d /var/lib/vedette/appendonlydir`
	f.Run("vedette init --backup /var/backups/orders")
	install()
	f.Fails("ssh root@"+host+" vedette uninstall", "--yes")
	f.Fails("ssh deploy@"+host+" vedette uninstall --yes", "requires root")
	on("vedette uninstall --yes; test ! -e /etc/vedette/tls; " + stoppedWithData)
	installed := install() // now with this version's units

	on("apt-get remove -qq vedette; test -e /etc/vedette/tls/host.pem; " + stoppedWithData)
	f.InstallPackage(deb, host)
	harness.Equal(t, install(), installed)

	on(`apt-get purge -qq vedette; test -n "$(ls /var/backups/orders)"`)
	harness.Equal(t, on(traces), "")
	if !tier.Includes(t, tier.Full) {
		return
	}
	f.InstallPackage(deb, host)
	harness.Equal(t, install(), installed)
	f.AwaitHealthy()
}

// Without the package, uninstall --purge leaves only the binary. It refuses while a server runs outside its unit.
func purgeHost(t *testing.T, f *hosts.Fleet) {
	const host = "10.0.0.3"
	f.Run(hosts.On(host, `systemctl stop vedette-server
		systemd-run --unit other --uid vedette --service-type notify vedette server /var/lib/vedette/server.conf --supervised systemd`))
	f.Fails(hosts.On(host, "vedette uninstall --purge --yes"), "stop it first", "Nothing was changed")
	f.Run(hosts.On(host, "systemctl stop other; vedette uninstall --purge --yes"))
	harness.Equal(t, f.Run(hosts.On(host, traces)), "")
}
