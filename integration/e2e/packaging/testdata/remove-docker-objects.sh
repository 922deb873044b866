#!/bin/bash
# Waits until its input ends. It then removes the containers, volumes, networks and images whose names begin
# with PREFIX, and all containers on those networks.
# Usage: remove-docker-objects.sh PREFIX
set -euo pipefail
prefix=${1:?the prefix is missing}

with_prefix() { awk -v prefix="$prefix" 'index($0, prefix) == 1'; }
networks() { docker network ls --format '{{.Name}}' | with_prefix; }
volumes() { docker volume ls -q | with_prefix; }
images() { docker images --format '{{.Repository}}:{{.Tag}}' | with_prefix; }
containers() {
	docker ps -a --format '{{.Names}}' | with_prefix
	networks | xargs -r -I NETWORK docker ps -a --format '{{.Names}}' --filter network=NETWORK
}

cat >/dev/null
# Docker may still be creating or removing an object for a command that was interrupted.
for _ in {1..10}; do
	errors=$(
		exec 2>&1 >/dev/null
		set +e
		containers | sort -u | xargs -r docker rm -f -v
		volumes | xargs -r docker volume rm
		networks | xargs -r docker network rm
		images | xargs -r docker rmi -f
		true
	)
	left=$(containers && volumes && networks && images)
	[ -n "$left" ] || exit 0
	sleep 1
done
printf '%s\nThese objects remain:\n%s\n' "$errors" "$left" >&2
exit 1
