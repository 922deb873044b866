#!/bin/sh
# Packages a binary as a tarball, an image archive for `docker load`, and the Helm chart.
# Usage: deploy/package.sh BINARY ARCH DIR
# If BINARY is cross-compiled, set RUN to a build of the same source that runs on this host. IMAGE is the
# image's repository (default vedette). Equal inputs give equal bytes, which Docker and Helm would not.
# The tarball includes the site in the directory MANUAL, if that is set.
set -eu
umask 022
binary=$1 arch=$2 out=$3
here=$(dirname "$0")
version=$("${RUN:-$binary}" version | cut -d ' ' -f 2)
tag=${version%%+*} image=${IMAGE:-vedette}
when=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2>/dev/null || echo 0)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# archive OWNER DIR NAME... writes a tar file that does not depend on the time, the user or the umask.
archive() {
	owner=$1
	shift
	tar --create --format=gnu --sort=name --owner="$owner" --group="$owner" --numeric-owner --mode=go=rX --mtime="@$when" -C "$@"
}

# publish FILE DIR NAME... writes a compressed archive to the output directory.
publish() {
	file=$1
	shift
	archive 0 "$@" > "$work/archive.tar"
	gzip -n < "$work/archive.tar" > "$out/$file"
}

digest() { sha256sum < "$work/image/$1" | cut -d ' ' -f 1; }

"$here/install.sh" "$binary" /usr/local "$work/tarball"
publish "vedette-$version-linux-$arch.tar.gz" "$work/tarball/usr/local" .

# TestLongPackages compares this image with the one that the Dockerfile builds.
"$here/image-context.sh" "$binary" "$work/context"
mkdir "$work/image"
archive 0 "$work/context/root" . > "$work/image/root.tar"
archive 65532 "$work/context/volume" --mode=go=rwX data > "$work/image/data.tar"
cat > "$work/image/config.json" <<END
{
  "os": "linux",
  "architecture": "$arch",
  "created": "$(date -u -d "@$when" +%Y-%m-%dT%H:%M:%SZ)",
  "config": {
    "Env": ["PATH=/usr/local/bin:/bin", "VEDETTE_PROTECTED_MODE=no"],
    "User": "65532:65532",
    "WorkingDir": "/data",
    "Volumes": {"/data": {}},
    "ExposedPorts": {"6379/tcp": {}, "26379/tcp": {}},
    "StopSignal": "SIGTERM",
    "Healthcheck": {
      "Test": ["CMD", "/vedette", "ping", "--here"],
      "Interval": 2000000000, "Timeout": 3000000000, "StartPeriod": 5000000000, "Retries": 3
    },
    "Entrypoint": ["/vedette"],
    "Cmd": ["server", "--protected-mode", "no", "--dir", "/data"]
  },
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest root.tar)", "sha256:$(digest data.tar)"]}
}
END
cat > "$work/image/manifest.json" <<END
[{"Config": "config.json", "RepoTags": ["$image:$tag"], "Layers": ["root.tar", "data.tar"]}]
END
publish "vedette-$version-linux-$arch.image.tar.gz" "$work/image" manifest.json config.json root.tar data.tar

# The packaged chart has the binary's version, and selects this image.
cp -RL "$here/helm/vedette" "$work/vedette"
sed -i -e '/^appVersion:/d' -e "s|^version: .*|version: $tag\nappVersion: \"$tag\"|" "$work/vedette/Chart.yaml"
section='/^image:/,/^[^ #]/'
if [ "$(sed -n -E "$section{/^  (repository|tag): /p}" "$work/vedette/values.yaml" | wc -l)" -ne 2 ]; then
	echo "$0: the chart's values.yaml needs one line each for image.repository and image.tag" >&2
	exit 1
fi
sed -i -e "${section}s|^  repository: [^ ]*|  repository: $image|" -e "${section}s|^  tag: [^ ]*|  tag: \"$tag\"|" "$work/vedette/values.yaml"
publish "vedette-$tag.tgz" "$work" vedette
