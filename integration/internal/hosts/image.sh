#!/bin/bash
# Builds the Docker image of the test hosts unless it exists, and prints its name: Debian with systemd and
# sshd. It needs root and debootstrap, but no image registry. DEBIAN_MIRROR=URL selects a mirror.
set -euo pipefail
packages=systemd,systemd-sysv,dbus,openssh-server,iproute2,iputils-ping,procps,nftables,sudo,rpm,redis-server,redis-sentinel
base=vedette-test-debian:$(echo $packages | sha256sum | head -c 12)
image=vedette-test-host:$(sha256sum <"$0" | head -c 12)

exists() { docker image inspect "$1" >/dev/null 2>&1; }

# The slow part is a separate image, which only a change of the packages rebuilds.
bootstrap() {
	root=$(mktemp -d)
	trap 'rm -rf --one-file-system "$root"' EXIT
	chmod 755 "$root"
	echo force-unsafe-io | install -D -m 644 /dev/stdin "$root/etc/dpkg/dpkg.cfg.d/no-fsync"
	debootstrap --variant=minbase --include=$packages bookworm "$root" ${DEBIAN_MIRROR:-} | tail -n 5
	cp "$root"/var/cache/apt/archives/redis-*.deb "$root"/usr/src
	rm -rf "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/* "$root"/usr/share/{doc,locale,man}/*
	tar -C "$root" -c . | docker import - "$base"
}

# configure runs inside the image.
configure() {
	# These units need a kernel or a console of their own, or only cost time.
	for unit in systemd-{sysctl,binfmt,modules-load,pstore,random-seed,logind}.service getty.target console-getty.service \
		{apt-daily,apt-daily-upgrade,dpkg-db-backup,fstrim,e2scrub_all}.timer e2scrub_reap.service sys-kernel-{config,debug,tracing}.mount \
		sys-fs-fuse-connections.mount dev-hugepages.mount proc-sys-fs-binfmt_misc.automount; do
		ln -sf /dev/null "/etc/systemd/system/$unit"
	done
	# A test that needs Debian's Redis installs it from /usr/src.
	dpkg --purge redis-server redis-sentinel redis-tools
	: >/etc/machine-id
	: >/etc/apt/sources.list
	rm -f /var/lib/dbus/machine-id

	# Each fleet has its own key. It admits root, and deploy, who may use sudo. Their tools tolerate a busy machine.
	useradd --create-home --shell /bin/bash --password '*' deploy
	echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy
	printf '%s\n' 'AuthorizedKeysFile /etc/ssh/fleet.pub' 'UsePAM no' 'SetEnv VEDETTE_TIMEOUT=10s' >/etc/ssh/sshd_config.d/fleet.conf

	# systemd needs its cgroup subtree writable, and shared mounts for the units' sandboxes. The fleet adds eth0.
	install /dev/stdin /boot.sh <<'END'
#!/bin/sh
for m in $(awk '$3 ~ /^cgroup/ {print $2}' /proc/mounts); do mount -o remount,bind,rw "$m"; done
# All hosts share one read-only volume for /usr, and keep their changes in /var.
mkdir -p /var/.usr/changes /var/.usr/work
mount -t overlay -o lowerdir=/usr,upperdir=/var/.usr/changes,workdir=/var/.usr/work overlay /usr || exit
mount --make-rshared /
until grep -q eth0 /proc/net/route; do sleep 0.1; done
exec /lib/systemd/systemd
END
}

exec 9>/run/lock/vedette-test-host
flock 9
if ! exists "$image"; then
	exists "$base" || bootstrap
	container=$(docker create --network none "$base" bash -ec "$(declare -f configure); configure")
	docker start --attach "$container"
	docker commit "$container" "$image"
	docker rm "$container"
fi >&2
# Docker fills the volume for /usr when it creates the first container with it.
volume=${image/:/-}
docker volume inspect "$volume" >/dev/null 2>&1 || docker run --rm --network none -v "$volume:/usr" "$image" true
echo "$image"
