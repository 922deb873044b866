#!/bin/sh
# Builds a Debian package and prints its path.
# Usage: deploy/deb.sh BINARY DIR [VERSION]
# deploy/system-package.sh describes the variables.
set -eu
# shellcheck source=deploy/system-package.sh
. "$(dirname "$0")/system-package.sh"
arch=${ARCH:-$(dpkg --print-architecture)}

mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
# The result of du would depend on the file system.
kilobytes=$(find "$root" -type f -printf '%s\n' | awk '{ sum += int(($1 + 1023) / 1024) } END { print sum }')
mkdir "$root/DEBIAN"
install -m 755 -t "$root/DEBIAN" "$here/debian/postinst" "$here/debian/prerm" "$here/debian/postrm"
cat > "$root/DEBIAN/control" <<END
Package: vedette
Version: $version
Architecture: $arch
Maintainer: Vedette <vedette@localhost>
Installed-Size: $kilobytes
Depends: passwd
Section: database
Priority: optional
Description: $summary
$(echo "$description" | sed 's/^/ /')
END
dpkg-deb --root-owner-group --build "$root" "$out/vedette_${version}_$arch.deb" >&2
echo "$out/vedette_${version}_$arch.deb"
