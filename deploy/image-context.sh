#!/bin/sh
# Prepares the build context of deploy/Dockerfile.
# Usage: deploy/image-context.sh BINARY DIR
# Set BUSYBOX to a static busybox binary, such as /bin/busybox, to include the usual shell tools.
# CA_BUNDLE names the CA certificates for S3; the default is this host's.
set -eu
umask 022
binary=$1 context=$2
bin="$context/root/usr/local/bin"
mkdir -p "$context/volume/data" "$bin" "$context/root/bin"
chmod 777 "$context/volume/data" # for any --user
install -m 755 "$binary" "$context/root/vedette"
for name in server sentinel cli check-aof check-rdb benchmark; do
  ln -s /vedette "$bin/redis-$name"
  ln -s /vedette "$bin/valkey-$name"
done
# An entry point for CI systems that cannot pass a command to a service.
printf '#!/bin/sh\nexec /vedette dev "$@"\n' > "$bin/vedette-dev"
chmod 755 "$bin/vedette-dev"
if [ -n "${BUSYBOX:-}" ]; then
  cp "$BUSYBOX" "$context/root/bin/busybox"
  for name in $("$BUSYBOX" --list); do
    [ "$name" = busybox ] || ln -s busybox "$context/root/bin/$name"
  done
else
  ln -s /vedette "$context/root/bin/sh" # a minimal shell; see cli/internal/sh
  ln -s /vedette "$context/root/bin/bash"
fi
bundle=${CA_BUNDLE:-}
for file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt; do
  [ ! -f "$file" ] || bundle=${bundle:-$file}
done
if [ -n "$bundle" ]; then
  mkdir -p "$context/root/etc/ssl/certs"
  install -m 644 "$bundle" "$context/root/etc/ssl/certs/ca-certificates.crt"
else
  echo "No CA certificates found: set CA_BUNDLE, or backups to S3 will need AWS_CA_BUNDLE." >&2
fi
cp "$(dirname "$0")/Dockerfile" "$context/"
