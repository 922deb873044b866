# What the Debian package and the RPM have in common. deb.sh and rpm.sh source this file with their
# arguments, BINARY DIR [VERSION]. It leaves the package's files in $root, inside the temporary $work.
# ARCH is amd64 or arm64, by default this host's. deploy/install.sh describes RUN and MANUAL.
# shellcheck shell=sh disable=SC2034
if [ $# -lt 2 ]; then
	echo "usage: $0 BINARY DIR [VERSION]" >&2
	exit 2
fi
umask 022
binary=$(realpath "$1") out=$2 version=${3:-}
here=$(dirname "$0")
if [ -z "$version" ]; then
	version=$("${RUN:-$binary}" version | cut -d ' ' -f 2 | cut -d + -f 1)
	# Append the commit time, so that development builds sort chronologically after the release.
	version=$version$(TZ=UTC git -C "$here" log -1 --date=format-local:+%Y%m%d%H%M%S --format=%cd 2>/dev/null || true)
fi
# dpkg-deb and rpmbuild use this instead of the clock, so that equal inputs give equal bytes.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2>/dev/null || echo 1)}
export SOURCE_DATE_EPOCH
summary='Redis-compatible data server and Raft-based Sentinel'
description='A single binary that runs as a Redis-compatible data server, or as a
sentinel that monitors data servers and performs automatic failover.
Installing the package does not start any service.'

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root" "$out"
"$here/install.sh" "$binary" /usr "$root"
gzip -9n "$root/usr/share/man/man1/vedette.1"
# Patch the units to use /etc/vedette and to run as the vedette user, which owns that directory.
for unit in "$root"/usr/lib/systemd/system/*.service; do
	sed -i '1,/^\[Unit\]/{/^#/d}' "$unit"
	case ${unit##*/} in vedette-proxy.service | vedette-backup.service) continue ;; esac # they need no access to those files
	sed -i -e 's|/var/lib/[a-z-]*/\([a-z]*\.conf\)|/etc/vedette/\1|' \
		-e 's|^DynamicUser=yes|User=vedette\nRemoveIPC=yes\nReadWritePaths=/etc/vedette|' "$unit"
done
install -m 644 -D -t "$root/usr/share/vedette" "$here/debian/server.conf" "$here/debian/sentinel.conf"
