package hosts

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// confirmed returns the manual's commands as an operator runs them who answers yes.
func confirmed(blocks []string) string {
	return strings.NewReplacer("vedette apply", "vedette apply --yes", "vedette uninstall", "vedette uninstall --yes").Replace(strings.Join(blocks, "\n"))
}

// edit replaces text in vedette.yaml.
func edit(f *hosts.Fleet, old, replacement string) {
	f.T.Helper()
	text, err := os.ReadFile(f.Dir + "/vedette.yaml")
	if f.Check(err); !strings.Contains(string(text), old) {
		f.T.Fatalf("vedette.yaml has no %q:\n%s", old, text)
	}
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(strings.Replace(string(text), old, replacement, 1)), 0o644))
}

// applied runs a script, after which a second run must change nothing, and status must be plainly HEALTHY.
// It returns the script's output.
func applied(f *hosts.Fleet, script string, want ...string) string {
	f.T.Helper()
	out := converged(f, script, want...)
	f.AwaitOutput("vedette status > status.txt && head -1 status.txt | grep -v affected | sed 's/^/first: /' || cat status.txt", "first: HEALTHY")
	f.Run("sed -n '1p; /^[-!]/,$p' status.txt")
	return out
}

// lastStatus returns the transcript of the status that [applied] has accepted.
func lastStatus(f *hosts.Fleet) string {
	f.T.Helper()
	out, err := os.ReadFile(f.Dir + "/status.txt")
	f.Check(err)
	return transcript.Of("vedette status", string(out))
}

// converged runs a script, after which a second run must change nothing. It returns the script's output.
func converged(f *hosts.Fleet, script string, want ...string) string {
	f.T.Helper()
	out := f.Run(script)
	for _, text := range want {
		if !strings.Contains(out, text) {
			f.T.Errorf("the output lacks %q", text)
		}
	}
	if strings.Contains(out, "New plan") {
		f.T.Error("the first plan was incomplete")
	}
	secrets, err := f.Try("cat vedette-deploy/secrets/* vedette-deploy/application/secrets/* $(find vedette-deploy -path '*/users/*')")
	f.Check(err)
	for secret := range strings.FieldsSeq(secrets) {
		if strings.Contains(out, secret) {
			f.T.Error("the output has a secret")
		}
	}
	var second struct{ OK, Changed bool }
	if out, _ := f.Try("vedette apply --json 2>/dev/null"); json.Unmarshal([]byte(out), &second) != nil || !second.OK || second.Changed {
		f.T.Fatalf("the second run: %s", out)
	}
	return out
}

// installByApply installs the manual's file on empty hosts, through sudo.
func installByApply(t *testing.T, spare ...string) *hosts.Fleet {
	f := hosts.New(t)
	f.Boot(append([]string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "app1", "backup1"}, spare...)...)
	commands := harness.CodeOf(t, "how-to/install.md", "Installation", "")
	f.Run(commands[0])
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(harness.CodeOf(t, "how-to/install.md", "Installation", "yaml")[0]), 0o644))
	f.Run("cp -a vedette-deploy before; vedette apply --dry-run; diff -r before vedette-deploy; test ! -e hosts/10.0.0.1/usr/local/bin/vedette")
	f.Record("install-apply", applied(f, transcript.Echo(confirmed(commands[1:2]))))
	f.Record("install-status", lastStatus(f))
	f.Run(commands[2])
	f.Run(harness.CodeOf(t, "how-to/install.md", "Connecting applications", "")...)
	return f
}

// The sample that CI runs. A client with default settings sees no error, and keeps its connection.
func TestApply(t *testing.T) {
	hosts.Need(t)
	harness.Alone(t)
	f := installByApply(t, "10.0.0.4")
	app := f.StartApplication("app1")
	f.Step("verify the backup", func(_ *testing.T, f *hosts.Fleet) {
		f.AwaitOutput("vedette backup list mymaster", "Restorable to any time")
		f.Record("backup-verify", f.Run(transcript.Echo("vedette backup list mymaster\nvedette backup verify mymaster")))
	})
	f.Step("replace the master", func(t *testing.T, f *hosts.Fleet) {
		edit(f, f.Master(), "10.0.0.4")
		f.Record("replace-apply", applied(f, transcript.Echo("vedette apply --yes"), "nothing lost"))
		f.Record("replace-status", lastStatus(f))
		harness.Equal(t, len(f.Hosts()), 3)
		f.Fails("vedette apply --yes --file vedette.yaml --dir before", "before is an outdated copy", f.Dir+"/vedette-deploy")
	})
	app.Verify()
	harness.Equal(t, app.Reconnects(), 0)
	f.Step("stop the proxy", stoppedProxy().test)
	awaitPlainlyHealthy(f, hosts.On("app1", "vedette status"))
}

func TestApplySettingsAndCredentials(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Need(t, "openssl")
	harness.Alone(t)
	f := installByApply(t)
	app := f.StartApplication("app1")
	f.Step("two operators", func(_ *testing.T, f *hosts.Fleet) {
		f.Fails(`cp -a vedette-deploy copy; vedette apply --yes --renew > first.txt & first=$!; trap 'kill -9 $first' EXIT
			until grep -q '^\[2/' first.txt; do sleep 0.05; done; kill -STOP $first; cp -a vedette-deploy/. copy
			vedette apply --yes --file vedette.yaml --dir copy`, "another vedette apply is changing 10.0.0.1", "Nothing was changed")
		applied(f, "vedette apply --yes", "backup1: install the new bundle")
	})
	f.Step("renew", func(t *testing.T, f *hosts.Fleet) {
		f.Run("cp hosts/app1/etc/vedette-proxy/mymaster/tls/proxy.pem .")
		renew := confirmed(harness.CodeOf(t, "how-to/rotation.md", "Renewing certificates", ""))
		f.Record("renew-apply", applied(f, transcript.Echo(renew)))
		f.Fails("cmp proxy.pem hosts/app1/etc/vedette-proxy/mymaster/tls/proxy.pem", "differ")
	})
	f.Run("cp -a vedette-deploy old")
	f.Step("replace the CA", func(t *testing.T, f *hosts.Fleet) {
		const ping = "/application/profile -e -h 10.0.0.2 -p 6380 ping"
		commands := harness.CodeOf(t, "how-to/rotation.md", "The CA", "")
		f.Record("rotate-ca", applied(f, transcript.Echo(confirmed(commands[:1]))))
		f.Run("cp -a vedette-deploy between", "vedette cli --profile old"+ping, "vedette cli --profile between"+ping)
		f.Record("rotate-ca-finish", applied(f, transcript.Echo(confirmed(commands[1:]))))
		f.Run("vedette cli --profile between" + ping)
		f.Fails("vedette cli --cacert vedette-deploy/tls/ca.crt --profile old" + ping)
	})
	f.Step("passwords", func(t *testing.T, f *hosts.Fleet) {
		commands := confirmed(harness.CodeOf(t, "how-to/rotation.md", "Passwords", ""))
		applied(f, commands)
		applied(f, strings.ReplaceAll(commands, "admin", "internal"))
		checkRevoked(f, "server", "6379", "admin replication sentinel local-proxy backup-host")
		checkRevoked(f, "sentinel", "26379", "admin peer local-proxy backup-host")
	})
	f.Step("settings and users", applySettings)
	app.Verify()
	harness.Equal(t, app.Reconnects(), 0)
	f.Step("an application host is down", func(_ *testing.T, f *hosts.Fleet) {
		f.PowerOff("app1")
		f.Fails("vedette apply --yes --renew --rotate ca", "] backup1: install the new bundle", "app1 would be locked out")
		f.PowerOn("app1")
		applied(f, "vedette apply --yes", "app1: install")
	})
	f.Step("uninstall", applyUninstall)
}

// Consent to lock out one host waives no other proxy.
func TestLockOutNamesEachHost(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := installByApply(t)
	f.Add("app2")
	f.Run(strings.Replace(hosts.InstallApplication, "app1", "app2", 1))
	f.PowerOff("app1")
	const rotate = "vedette apply --yes --wait 20s --rotate ca --accept lock-out:app1"
	const hasOldCertificate = "cmp client.crt vedette-deploy/application/tls/client.crt"
	f.Run("cp vedette-deploy/application/tls/client.crt .")
	f.Fails(rotate, "not everything has received the previous step", "the proxy "+f.IP("app2"))
	f.Run(hasOldCertificate)
	f.Fails(rotate+" --accept lock-out:"+f.IP("app2"), "1 step is blocked", "app1")
	f.Fails(hasOldCertificate, "differ")
}

func applySettings(_ *testing.T, f *hosts.Fleet) {
	const asReports = "vedette cli -e -h 10.0.0.2 -p 6380 --user reports --password-file vedette-deploy/users/reports.password "
	edit(f, "maxmemory: 1gb", "maxmemory: 900mb, appendonly: yes, failover-timeout: 50000")
	edit(f, "~orders:*", "~$(reboot);* %R~other:*")
	applied(f, "vedette apply --yes")
	f.Run(asReports+"get '$(reboot);1'", "vedette config get failover-timeout | grep 50000")
	f.Fails(asReports+"get orders:1", "NOPERM")

	f.Run("vedette config set maxmemory 800mb down-after-milliseconds 4000 maxclients 5000; vedette user set reports -get")
	applied(f, "vedette apply", `maxmemory is "800mb", but the file has "900mb"`, `is "4000", but`, "maxclients is", "user reports is")
	f.AwaitOutput("vedette status --json | grep -A12 'maxclients changed'", "(user admin)")
	applied(f, "vedette apply --yes --overwrite", "set outside the file")
	edit(f, "users:", "# users:")
	edit(f, "deleted-lines: revert", "deleted-lines: keep")
	applied(f, "vedette apply --yes", "vedette user delete reports")
	f.Run(asReports+"get other:1", "vedette config get maxmemory | grep 943718400")
}

func applyUninstall(t *testing.T, f *hosts.Fleet) {
	const get = "vedette cli -e -h 10.0.0.2 -p 6380 get greeting"
	nothingLeft := hosts.OnEach(append(f.Hosts(), "app1", "backup1"), `test -z "$(pidof vedette)$(find /etc/systemd -name 'vedette*')"`)
	f.Run(confirmed(harness.CodeOf(t, "how-to/install.md", "Uninstalling", "")), nothingLeft)
	applied(f, "vedette apply --yes")
	f.Run(get+" | grep hello", "vedette uninstall --all-hosts --purge --yes", nothingLeft)
	edit(f, "/var/backups/vedette", "/var/backups/second")
	applied(f, "vedette apply --yes")
	f.Run(`test -z "$(` + get + `)"`)
}

func TestApplyHostChanges(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := installByApply(t, "10.0.0.4", "10.0.0.5")
	app := f.StartApplication("app1")
	change := func(name, old, replacement, check string) {
		f.Step(name, func(t *testing.T, f *hosts.Fleet) {
			edit(f, old, replacement)
			applied(f, confirmed(harness.CodeOf(t, "how-to/hosts.md", "Changing hosts", "")))
			f.Run(check)
			app.AwaitProgress()
		})
	}
	f.Step("a firewall", func(_ *testing.T, f *hosts.Fleet) {
		f.Run(hosts.On("10.0.0.4", "nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; add rule ip t c tcp dport 26379 drop'"))
		f.Fails("sed 's/10.0.0.3]/10.0.0.3, 10.0.0.4]/' vedette.yaml > four.yaml; vedette apply --yes --file four.yaml", "cannot connect to 10.0.0.4:26379", "Nothing was changed")
		f.Run(hosts.On("10.0.0.4", "nft delete table ip t"))
	})
	change("add two", "10.0.0.3]", "10.0.0.3, 10.0.0.4, 10.0.0.5]", "vedette config get quorum | grep 3")
	change("remove two", "10.0.0.1, 10.0.0.2, ", "", "vedette config get quorum | grep 2; test -d hosts/10.0.0.1/var/lib/vedette/appendonlydir")
	change("zone", "10.0.0.3", "10.0.0.3@b", "cat hosts/10.0.0.3/var/lib/vedette*/*.conf | grep -Ec '^availability-zone \"?b' | grep 2")
	change("name", "10.0.0.4", "host4", "grep host4:6379 status.txt")
	f.Move("10.0.0.5", "10.0.0.6")
	change("address", "10.0.0.5", "10.0.0.6", "grep 10.0.0.6:6379 status.txt")
	f.PowerOff("10.0.0.3")
	change("replace a lost host with a former one", "10.0.0.3", "10.0.0.1", "grep 10.0.0.1:6379 status.txt")
	change("remove the backup", "backup:", "# backup:", "ls hosts/backup1/var/backups/vedette/*")
	app.Verify()
	harness.Equal(t, app.Reconnects(), 0)
}

// A deployment of the previous release is adopted and upgraded. A later upgrade fails, is undone, and succeeds.
func TestApplyUpgrade(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f, all := hosts.New(t), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "app1", "backup1"}
	oldBinary, _ := f.OldRelease()
	f.UseBinary(oldBinary)
	f.Add(all...)
	f.Install("--backup /var/backups/vedette --backup-option '--keep 14d' --server-setting 'maxmemory 1gb'")
	f.Run(hosts.InstallApplication, hosts.InstallBackup, "vedette config set maxmemory 900mb; vedette user set shop on '>secret' '~shop:*' +@all -@dangerous")
	f.UseBinary(harness.Vedette)
	app := f.StartApplication("app1")
	f.Step("adopt", func(_ *testing.T, f *hosts.Fleet) {
		applied(f, "vedette apply; cat vedette.yaml", "Nothing to change", "maxmemory: 900mb", "shop:")
		edit(f, "# applications: [app1.example.com, app2.example.com]", "applications: [app1]")
		edit(f, "# host: backup1.example.com", "host: backup1")
		applied(f, "vedette apply", "Nothing to change")
	})
	f.Step("upgrade", func(t *testing.T, f *hosts.Fleet) {
		applied(f, confirmed(harness.CodeOf(t, "how-to/upgrade.md", "Upgrade", "")), "reconnect once")
		f.CheckRunningBinaries()
		f.Run("vedette init --update | grep 'already up to date'")
	})
	app.AwaitProgress()
	reconnects := app.Reconnects()
	f.Step("fail and go back", func(_ *testing.T, f *hosts.Fleet) {
		// A server does not start with a binary that has this mark.
		f.Run("cp bin/vedette marked; echo MARK >> marked", hosts.OnEach(all[:3], `dir=/etc/systemd/system/vedette-server.service.d; mkdir $dir
			printf '%s\n' '[Service]' 'ExecStartPre=/bin/sh -c "! tail -c 5 /usr/local/bin/vedette | grep MARK"' > $dir/mark.conf; systemctl daemon-reload`))
		edit(f, "# binary: vedette", "binary: marked")
		f.Fails("vedette apply --yes", "The upgrade has stopped at", "To go back")
		f.Fails("vedette apply --yes --wait 3s", "The upgrade has stopped at")
		f.Run("tail -qc 5 hosts/*/usr/local/bin/vedette | grep -ac MARK | grep -x 1")
		edit(f, "binary: marked", "binary: bin/vedette")
		applied(f, "vedette apply --yes")
	})
	f.Step("upgrade to a package", func(_ *testing.T, f *hosts.Fleet) {
		f.Run("cp bin/vedette next; echo NEXT >> next; DPKG_DEB_COMPRESSOR_TYPE=none " + harness.RepoPath("deploy/deb.sh") + " next . 3; mv vedette_3_*.deb next.deb")
		edit(f, "binary: bin/vedette", "package: next.deb")
		applied(f, "vedette apply --yes", "] app1: restart the local proxy")
		f.CheckRunningBinaries()
	})
	app.Verify()
	harness.Equal(t, app.Reconnects(), reconnects)
}
