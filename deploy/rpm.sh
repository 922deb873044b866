#!/bin/sh
# Builds an RPM with the files and the maintainer scripts of the Debian package, and prints its path.
# Usage: deploy/rpm.sh BINARY DIR [VERSION]
# deploy/system-package.sh describes the variables. RPM_PAYLOAD=w0.ufdio disables the compression.
set -eu
if ! command -v rpmbuild >/dev/null; then
	echo "$0 needs rpmbuild. On Debian: apt-get install rpm" >&2
	exit 1
fi
# shellcheck source=deploy/system-package.sh
. "$(dirname "$0")/system-package.sh"
arch=$(echo "${ARCH:-$(uname -m)}" | sed 's/amd64/x86_64/; s/arm64/aarch64/')

# script NAME prints a maintainer script without its comments, escaped for a spec file.
script() { sed '/^#/d; s/%/%%/g' "$here/debian/$1"; }

# A scriptlet's argument is the number of versions that are installed afterward. Each scriptlet replaces
# it with the arguments that dpkg would pass. RPM has no purge.
cat > "$work/vedette.spec" <<END
Name: vedette
Version: $version
Release: 1
Summary: $summary
License: Unspecified
AutoReqProv: no
Requires(post): /usr/sbin/useradd, coreutils

%description
$description

%post
if [ "\$1" = 1 ]; then set -- configure ""; else set -- configure earlier; fi
$(script postinst)

%preun
if [ "\$1" = 0 ]; then set -- remove; else set -- upgrade; fi
$(script prerm)

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload

%files
%defattr(-,root,root,-)
/usr/share/vedette
/usr/share/doc/vedette
$(cd "$root" && find usr -type f ! -path 'usr/share/vedette/*' ! -path 'usr/share/doc/vedette/*' -printf '/%p\n')
END
# The spec has no %install, so rpmbuild packages the build root as it is, and strips nothing.
rpmbuild -bb --quiet --target "$arch-linux" --buildroot "$root" \
	--define "_topdir $work" --define "_rpmdir $work" --define "_dbpath $work/db" --define '_rpmfilename package.rpm' \
	--define '_build_id_links none' --define '_binary_filedigest_algorithm 8' --define "_binary_payload ${RPM_PAYLOAD:-w9.gzdio}" \
	--define '_buildhost localhost' --define 'use_source_date_epoch_as_buildtime 1' --define 'clamp_mtime_to_source_date_epoch 1' \
	"$work/vedette.spec" >&2
mv "$work/package.rpm" "$out/vedette-$version-1.$arch.rpm"
echo "$out/vedette-$version-1.$arch.rpm"
