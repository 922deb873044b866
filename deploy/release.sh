#!/bin/sh
# Builds the release artifacts: the packages of deploy/package.sh, a Debian package, an RPM and a CycloneDX
# SBOM per architecture, one image index for both, and checksums.
# Usage: deploy/release.sh BINARY DIR
# BINARY is a native build of this source tree. To install a tarball, unpack it in /usr/local.
set -eu
export LC_ALL=C # the order of the checksums
binary=$(realpath "$1") out=$2
cd "$(dirname "$0")/.."
version=$("$binary" version | cut -d ' ' -f 2)
# Operators write a package's name into vedette.yaml, so it has only the release number.
release=${version%%+*}
rm -rf "$out"
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

export MANUAL="$work/site" RUN="$binary"
scripts/site/build.py "$MANUAL"

# An SBOM includes the checksum of its generator, so that build must be reproducible too.
CGO_ENABLED=0 GOBIN=$work go install -trimpath github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0
for arch in amd64 arm64; do
	GOOS=linux GOARCH=$arch deploy/build.sh "$work/$arch/vedette"
	deploy/package.sh "$work/$arch/vedette" $arch "$out"
	ARCH=$arch deploy/deb.sh "$work/$arch/vedette" "$out" "$release"
	ARCH=$arch deploy/rpm.sh "$work/$arch/vedette" "$out" "$release"
	"$work/cyclonedx-gomod" bin -json -noserial -notimestamp -output "$out/vedette-$version-linux-$arch.cdx.json" "$work/$arch/vedette"
done
deploy/image-index.sh "$out/vedette-$version.oci.tar" "$out"/*.image.tar.gz
cd "$out"
sha256sum -- * > "$work/SHA256SUMS"
mv "$work/SHA256SUMS" .
ls -l
