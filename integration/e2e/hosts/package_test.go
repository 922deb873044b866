package hosts

import (
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

// The previous release's package is installed and upgraded, the hosts are rebooted, and the package is
// removed from the master's host. A client with default settings notices nothing.
func TestPackageLifecycle(t *testing.T) {
	hosts.Need(t)
	harness.Alone(t)
	f, all := hosts.New(t), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "app1"}
	oldBinary, oldPackage := f.OldRelease()
	newPackage := f.Package()
	f.Boot(all...)
	f.InstallPackage(oldPackage, all...)
	f.UseBinary(oldBinary)
	f.Install("")
	f.Run(hosts.InstallApplication)
	f.UseBinary(harness.Vedette)
	app := f.StartApplication("app1")

	f.Step("upgrade", func(t *testing.T, f *hosts.Fleet) {
		f.InstallPackage(newPackage, all...)
		f.CheckStarts(1)
		checkFailoverHere(f)
		f.Run("vedette restart --yes", "vedette init --update")
		harness.Equal(t, app.Reconnects(), 0)
		f.Run(restartProxy) // the old proxy closes its connections
		f.CheckRunningBinaries()
		app.AwaitProgress()
	})
	reconnects := app.Reconnects()
	f.Step("restart the proxy", restartProxyUnderClients)
	f.Step("reboot the master", func(t *testing.T, f *hosts.Fleet) {
		f.AwaitHealthy()
		f.Reboot(f.Master())
		f.AwaitHealthy()
		app.AwaitProgress()
	})
	f.Step("remove", func(t *testing.T, f *hosts.Fleet) { removeAndReinstall(t, f, newPackage) })
	app.Verify()
	harness.Equal(t, app.Reconnects(), reconnects)
	f.Step("reboot the application host", rebootApplicationHost)
	f.Step("kill and stop the proxy", killAndStopProxy)
	f.Step("roll back the proxy", func(_ *testing.T, f *hosts.Fleet) { rollBackProxy(f, oldPackage) })
}
