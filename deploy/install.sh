#!/bin/sh
# Installs a binary with its man page, shell completions, licenses and systemd units.
# Usage: deploy/install.sh BINARY PREFIX [DESTDIR]
# If BINARY is cross-compiled, set RUN to a build of the same source that runs on this host.
# Set MANUAL to the directory that make site has built to install the manual too.
set -eu
binary=$1 prefix=$2 to=${3:-}$2
run=$(realpath "${RUN:-$binary}")
here=$(dirname "$0")

put() { install -D -m 644 /dev/stdin "$to/$1"; }
install -D -m 755 "$binary" "$to/bin/vedette"
"$run" man | put share/man/man1/vedette.1
"$run" completion bash | put share/bash-completion/completions/vedette
"$run" completion zsh | put share/zsh/site-functions/_vedette
"$run" completion fish | put share/fish/vendor_completions.d/vedette.fish
"$run" licences | put share/doc/vedette/copyright
put share/doc/vedette/sentinel.conf.example < "$here/../sentinel.conf.example"
for unit in vedette-server vedette-sentinel vedette-proxy vedette-backup; do
	sed "s|/usr/local/bin/|$prefix/bin/|" "$here/systemd/$unit.service" | put "lib/systemd/system/$unit.service"
done
if [ -n "${MANUAL:-}" ]; then
	rm -rf "$to/share/doc/vedette/manual"
	cp -RH "$MANUAL" "$to/share/doc/vedette/manual"
	chmod -R u=rwX,go=rX "$to/share/doc/vedette/manual"
fi
