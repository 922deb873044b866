package hosts

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// rpm's database on a Debian host has no other package, so it cannot satisfy dependencies.
const rpm = "rpm --nodeps"

// The RPM, and in the full tier also the tarball and the Debian package, are installed as in the manual.
func TestReleaseFiles(t *testing.T) {
	hosts.Need(t)
	harness.Need(t, "rpmbuild")
	if runtime.GOARCH != "amd64" {
		skip.Unsupported(t, "the manual's commands name the files for amd64")
	}
	harness.Parallel(t)
	commands := harness.CodeOf(t, "how-to/install.md", "Getting the binary", "")
	verify, installTarball, installDeb, installRPM := commands[0], commands[1], commands[2], commands[3]
	f := hosts.New(t)
	f.Boot("10.0.0.1")
	on := func(script string) string { return f.Run(hosts.On("10.0.0.1", "cd "+f.Share+"; "+script)) }

	buildRPM(f, "$SHARE", "1")
	f.Run("cd $SHARE; sha256sum *.rpm > SHA256SUMS")
	f.Step("install the RPM", func(t *testing.T, f *hosts.Fleet) {
		out := on(verify + strings.Replace(installRPM, "rpm", rpm, 1))
		if !strings.Contains(out, "systemctl enable --now") {
			t.Error("the installation did not name the next step")
		}
		harness.Equal(t, on("find /etc/systemd -name 'vedette*'; stat -c '%U %a' /etc/vedette/server.conf"), "vedette 640\n")
		on("systemctl enable --now vedette-server vedette-sentinel; vedette cli -e set greeting hello")
		on("vedette cli -e config set maxmemory 123mb; vedette cli -e config rewrite")
		harness.Equal(t, on("ps -o user= -C vedette"), "vedette\nvedette\n")
	})
	f.Step("upgrade", func(t *testing.T, f *hosts.Fleet) {
		const state = "systemctl show --property MainPID,UnitFileState vedette-server vedette-sentinel; cksum /etc/vedette/server.conf"
		before := on(state)
		buildRPM(f, "$SHARE/next", "2")
		if out := on(rpm + " --upgrade next/*.rpm"); !strings.Contains(out, "still use the old version") {
			t.Error("the upgrade did not ask for a restart")
		}
		harness.Equal(t, on(state), before)
		harness.Equal(t, on("rpm --query vedette; "+rpm+" --verify vedette"), "vedette-2-1.x86_64\n")
		harness.Equal(t, on("systemctl restart vedette-server; vedette cli get greeting"), "hello\n")
	})
	f.Step("erase", func(t *testing.T, f *hosts.Fleet) {
		on(rpm + " --erase vedette")
		harness.Equal(t, on("pidof vedette || find /etc/systemd /usr/bin /usr/lib /usr/share -name '*vedette*'"), "")
		on("grep ^maxmemory /etc/vedette/server.conf; test -d /var/lib/vedette/appendonlydir")
	})
	if !tier.Includes(t, tier.Full) {
		return
	}
	f.Package()
	on(installDeb + "apt-get purge -qq vedette")
	f.Run("env -u RUN " + harness.RepoPath("deploy/package.sh") + " bin/vedette amd64 $SHARE")
	on(installTarball)
}

// vedette apply installs, upgrades and downgrades the RPM, and refuses to overwrite it. After an upgrade with rpm,
// it restarts the processes.
func TestApplyWithTheRPM(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Need(t, "rpmbuild")
	harness.Alone(t)
	f, all := hosts.New(t), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	f.Boot(all...)
	checkInstalled := func(version string) {
		f.Run(hosts.OnEach(all, "rpm --query vedette-"+version+"; rpm --verify vedette; test ! -e /usr/local/bin/vedette"))
	}
	buildRPM(f, "$SHARE", "1")
	f.Run("cp $SHARE/vedette-1-*.rpm first.rpm", "vedette init 10.0.0.1 10.0.0.2 10.0.0.3", "echo 'package: first.rpm' >> vedette.yaml")
	f.Fails("vedette apply --yes", "cannot install the RPM; name a .deb file instead")
	provideRPMDependencies(f, all)
	applied(f, "vedette apply --yes", "install the package of Vedette 1")
	checkInstalled("1")

	f.Run("cp bin/vedette next; echo NEXT >> next; chmod +x next")
	f.UseBinary(f.Dir + "/next")
	buildRPM(f, "$SHARE", "2")
	deb := f.Package()
	edit(f, "package: first.rpm", "package: "+deb)
	f.Fails("vedette apply --yes", "runs the RPM, which the Debian package must not overwrite")
	edit(f, "package: "+deb, "# no package")
	f.Fails("vedette apply --yes --upgrade", "runs the RPM, which a binary must not overwrite")
	checkInstalled("1")

	f.Run(hosts.OnEach(all, "rpm --upgrade "+f.Share+"/vedette-2-*.rpm"))
	f.CheckStarts(1)
	applied(f, "vedette apply --yes")
	f.CheckStarts(2)

	edit(f, "# no package", "package: first.rpm")
	applied(f, "vedette apply --yes", "install the package of Vedette 1, replacing 2")
	checkInstalled("1")

	f.Run("cp $SHARE/vedette-2-*.rpm second.rpm")
	edit(f, "first.rpm", "second.rpm")
	applied(f, "vedette apply --yes", "install the package of Vedette 2, replacing 1")
	checkInstalled("2")
	f.CheckStarts(4)

	f.Run(hosts.On("10.0.0.3", `rpm --erase vedette; test -z "$(pidof vedette)"; test -d /var/lib/vedette/appendonlydir`))
}

// provideRPMDependencies gives Debian hosts an empty package that provides what an RPM-based system would.
func provideRPMDependencies(f *hosts.Fleet, names []string) {
	f.T.Helper()
	const spec = `Name: base
Version: 1
Release: 1
Summary: Dependencies of Vedette
License: Unspecified
Provides: coreutils, /bin/sh, /usr/sbin/useradd
%description
%files
`
	f.Check(os.WriteFile(f.Dir+"/base.spec", []byte(spec), 0o644))
	f.Run(`rpmbuild -bb --quiet --define "_topdir $PWD/rpmbuild" --define "_dbpath $PWD/rpmbuild/db" --define "_rpmdir $SHARE" ` +
		`--define "_rpmfilename base.rpm" base.spec`)
	f.Run(hosts.OnEach(names, "rpm --install "+f.Share+"/base.rpm"))
}

// buildRPM packages the workstation's binary, without compression.
func buildRPM(f *hosts.Fleet, dir, version string) {
	f.T.Helper()
	// make test-hosts has another RUN.
	f.Run("env -u RUN RPM_PAYLOAD=w0.ufdio " + harness.RepoPath("deploy/rpm.sh") + " bin/vedette " + dir + " " + version)
}
