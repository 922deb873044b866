package packaging

import (
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// The RPM has the files of the Debian package, and both are reproducible. They and the tarball include the
// manual, but the image does not.
func TestSystemPackagesAgree(t *testing.T) {
	harness.Need(t, "dpkg-deb")
	harness.Need(t, "rpmbuild")
	harness.Parallel(t)
	s := newPackagingDir(t)
	const build = `export MANUAL=site ARCH=arm64 SOURCE_DATE_EPOCH=1700000000
		deploy/package.sh ./fake $ARCH $out; deploy/deb.sh ./fake $out; deploy/rpm.sh ./fake $out`
	const writeSite = "rm -rf site; mkdir -p site/how-to; echo page > site/how-to/install.html; "
	s.sh(writeSite + "out=out; " + build)
	s.sh("umask 077; export TZ=Asia/Tokyo; mkdir again; " + writeSite + "out=again; " + build + "; diff -r out again")

	const deb, rpm = "out/vedette_9.8.7_arm64.deb", "out/vedette-9.8.7-1.aarch64.rpm"
	const query = "rpm --dbpath $PWD/db --query --package " + rpm + " --queryformat "
	harness.Equal(t, s.sh("dpkg-deb --field "+deb+" Architecture"), "arm64")
	harness.Equal(t, s.sh(query+"'%{ARCH} %{BUILDTIME}'"), "aarch64 1700000000")

	// Only zsh's directory differs between the distributions.
	debFiles := s.sh("dpkg-deb --extract " + deb + ` deb; mv deb/usr/share/zsh/vendor-completions deb/usr/share/zsh/site-functions
		find deb -type f -printf '/%P %M root:root ' -exec sh -c 'sha256sum < "$0" | cut -d " " -f 1' {} ';' | sort`)
	rpmFiles := s.sh(query + `'[%{FILENAMES} %{FILEMODES:perms} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILEDIGESTS}\n]' | grep -v ' drwxr-xr-x ' | sort`)
	harness.Equal(t, rpmFiles, debFiles)

	s.sh("test -f deb/usr/share/doc/vedette/manual/how-to/install.html")
	s.sh("tar -tf out/*-arm64.tar.gz", "share/doc/vedette/manual/how-to/install.html")
	harness.Equal(t, s.sh("tar -xf out/*.image.tar.gz root.tar; tar -tf root.tar | sed -n /manual/p"), "")
}
