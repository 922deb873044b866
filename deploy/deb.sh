#!/bin/sh
# Builds a Debian package for the host architecture and prints its path.
# Usage: deploy/deb.sh BINARY DIR [VERSION]
set -eu
binary=$(realpath "$1") folder=$2
here=$(dirname "$0")
version=${3:-}
if [ -z "$version" ]; then
	version=$("$binary" version | cut -d ' ' -f 2 | cut -d + -f 1)
	# Append the commit time, so that development builds sort chronologically after the release.
	version=$version$(TZ=UTC git -C "$here" log -1 --date=format-local:+%Y%m%d%H%M%S --format=%cd 2>/dev/null || true)
fi
arch=$(dpkg --print-architecture)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

"$here/install.sh" "$binary" /usr "$root"
gzip -9n "$root/usr/share/man/man1/vedette.1"
mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
# Patch the units to use /etc/vedette and to run as the vedette user, which owns that directory.
for unit in "$root"/usr/lib/systemd/system/*.service; do
	sed -i '1,/^\[Unit\]/{/^#/d}' "$unit"
	case ${unit##*/} in vedette-proxy.service | vedette-backup.service) continue ;; esac # they need no access to those files
	sed -i -e 's|/var/lib/[a-z-]*/\([a-z]*\.conf\)|/etc/vedette/\1|' \
		-e 's|^DynamicUser=yes|User=vedette\nRemoveIPC=yes\nReadWritePaths=/etc/vedette|' "$unit"
done
install -m 644 -D -t "$root/usr/share/vedette" "$here/debian/server.conf" "$here/debian/sentinel.conf"

mkdir "$root/DEBIAN"
install -m 755 -t "$root/DEBIAN" "$here/debian/postinst" "$here/debian/prerm" "$here/debian/postrm"
cat > "$root/DEBIAN/control" <<END
Package: vedette
Version: $version
Architecture: $arch
Maintainer: Vedette <vedette@localhost>
Installed-Size: $(du -sk --exclude=DEBIAN "$root" | cut -f 1)
Depends: passwd
Section: database
Priority: optional
Description: Redis-compatible data server and Raft-based Sentinel
 A single binary that runs as a Redis-compatible data server, or as a
 sentinel that monitors data servers and performs automatic failover.
 Installing the package does not start any service.
END
mkdir -p "$folder"
dpkg-deb --root-owner-group --build "$root" "$folder/vedette_${version}_$arch.deb" >&2
echo "$folder/vedette_${version}_$arch.deb"
