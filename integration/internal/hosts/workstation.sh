#!/bin/bash
# Sets up a fleet's workstation in the current directory, and in the new network and mount namespaces of this
# process. It then prints "ready". When its input ends, it removes the fleet.
set -eu
remove() {
	docker ps -aq --filter "label=vedette-fleet=$PWD" | xargs -r docker rm -fv >/dev/null
	rm -rf --one-file-system "$PWD"
}
trap remove EXIT

mkdir -m 755 bin hosts share .fleet
echo '127.0.0.1 localhost' >.fleet/hosts
echo 'nameserver 127.0.0.1' >.fleet/resolv.conf
chmod 644 .fleet/*
mount --bind .fleet/hosts /etc/hosts
ip -batch - <<END
link set lo up
link add br0 address 02:00:00:00:00:fe type bridge
addr add 10.0.0.254/24 dev br0
link set br0 up
END

ssh-keygen -q -t ed25519 -N '' -f .fleet/key
cat >ssh_config <<END
IdentityFile $PWD/.fleet/key
IdentitiesOnly yes
BatchMode yes
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
KexAlgorithms curve25519-sha256
LogLevel ERROR
END
for program in ssh scp; do
	printf '#!/bin/sh\nexec %s -F %s/ssh_config "$@"\n' "$(command -v $program)" "$PWD" | install /dev/stdin bin/$program
done

install /dev/stdin shell <<END
#!/bin/sh
export FLEET=$PWD SHARE=$PWD/share PATH=$PWD/bin:\$PATH XDG_STATE_HOME=$PWD/state
export VEDETTE_PROFILE=$PWD/vedette-deploy/profile VEDETTE_TIMEOUT=10s
exec nsenter --target $$ --net --mount --wd bash "\$@"
END

echo ready
cat
