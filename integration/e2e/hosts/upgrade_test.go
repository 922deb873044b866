package hosts

import (
	"os"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const deploymentOfLatestRelease = `hosts: [db1.example.com, db2.example.com, db3.example.com]
applications: [app1]
ssh: {user: deploy}
sets:
  mymaster:
  events: {shards: 1, port: 6382}
`

// The main path of apply. The latest release installs a replica set and a cluster on hosts with names, through
// sudo. This version then takes over its files and processes, under clients with default settings.
func TestUpgradeFromLatestRelease(t *testing.T) {
	hosts.Need(t)
	old := harness.BuildRelease(t, harness.LatestRelease)
	harness.Alone(t)
	f := hosts.New(t)
	f.UseBinary(old)
	f.Boot("db1.example.com", "db2.example.com", "db3.example.com", "app1")
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(deploymentOfLatestRelease), 0o644))
	f.Run("vedette apply --yes")
	first := hosts.Set{Addr: hosts.LocalProxy}
	pages, events := manualSets()
	f.Run(fill(first, "first"), fill(events, "event"))
	app, clusterApp := f.StartApplication("app1"), f.StartApplicationOf("app1", events)

	f.UseBinary(harness.Vedette)
	f.Step("upgrade", func(t *testing.T, f *hosts.Fleet) {
		applied(f, confirmed(harness.CodeOf(t, "how-to/upgrade.md", "Upgrade", "")), "] app1: restart the local proxy")
		f.CheckRunningBinaries()
		f.Run("for host in hosts/*; do cmp bin/vedette $host/usr/local/bin/vedette; done")
	})
	f.Step("every host has the same view", checkViewsOfAllHosts)
	f.Step("rotate", func(_ *testing.T, f *hosts.Fleet) {
		const secret = "vedette-deploy/secrets/server-replication.password"
		const login = "vedette cli -e -h db2.example.com -p 6379 --user replication --password-file "
		f.Run("cp "+secret+" old.password", login+"old.password ping")
		applied(f, "vedette apply --yes --rotate internal; vedette apply --yes --rotate internal --finish")
		f.Run(login + secret + " ping")
		f.Fails(login+"old.password ping", "WRONGPASS")
	})
	f.Step("add a shard and a cache", func(_ *testing.T, f *hosts.Fleet) {
		edit(f, "shards: 1, port: 6382}", "shards: 2, port: 6382}\n  pages: {kind: cache, port: 6381}")
		applied(f, "vedette apply --yes", "Migrated")
		f.Run(fill(pages, "page"), isFilled(pages, "page"))
	})
	f.Step("the master's host loses power", func(_ *testing.T, f *hosts.Fleet) { powerOffMastersHost(f, app) })
	app.Verify()
	clusterApp.Verify()
	harness.Equal(t, app.Reconnects(), 0)
	f.Run(isFilled(first, "first"), isFilled(events, "event"))
}

// The example of docs/how-to/upgrade.md: an upgrade from the latest release, a refused rollback, and a rollback.
func TestUpgradePage(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	old := harness.BuildRelease(t, harness.LatestRelease)
	harness.Alone(t)
	f := hosts.New(t)
	f.UseBinary(old)
	f.Boot("10.0.0.1", "10.0.0.2", "10.0.0.3", "app1")
	const file = "hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\napplications: [app1]\nssh: {user: deploy}\nsets:\n  mymaster:\n"
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(file), 0o644))
	set := hosts.Set{Addr: hosts.LocalProxy}
	f.Run("vedette apply --yes", fill(set, "first"))

	f.UseBinary(harness.Vedette)
	upgrade := confirmed(harness.CodeOf(t, "how-to/upgrade.md", "Upgrade", ""))
	f.Record("upgrade-apply", applied(f, transcript.Echo(upgrade)))
	f.Record("upgrade-verify", converged(f, transcript.Echo("vedette apply --upgrade --dry-run"), "Nothing to change"))

	const newSetting = "mymaster: {settings: {fair-client-limits: yes}}"
	apply := transcript.Echo("vedette apply --yes")
	f.Run("ln -s " + old + " vedette-0.3.0")
	edit(f, "hosts:", "binary: vedette-0.3.0\nhosts:")
	edit(f, "mymaster:", newSetting)
	f.Record("rollback-refused", f.Fails(apply, "lacks fair-client-limits", "Nothing was changed"))
	edit(f, newSetting, "mymaster:")
	f.Record("rollback-apply", f.Run(apply))
	converged(f, "vedette apply --dry-run", "Nothing to change")
	f.CheckRunningBinaries()
	f.Run("for host in hosts/*; do cmp vedette-0.3.0 $host/usr/local/bin/vedette; done", isFilled(set, "first"))
}
