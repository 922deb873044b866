#!/bin/sh
# Runs a drill against docker-compose.yml, using Docker to kill, pause and disconnect containers.
#
#   sudo ./drill.sh partition-master --yes --output drill.html
#
# Takes the options of `vedette drill run`. The drill runs on the host but joins the Compose
# network, where names such as data1 resolve. COMPOSE_PROJECT_NAME overrides the project name.
# VEDETTE selects a binary other than the image's.
set -eu
project=${COMPOSE_PROJECT_NAME:-compose}

# container SERVICE prints the ID of the service's container.
container() {
  docker ps -aq --filter "label=com.docker.compose.project=$project" --filter "label=com.docker.compose.service=$1"
}

case ${1:-} in
break)
  node=$(container "$DRILL_HOST")
  case $DRILL_ROLE,$DRILL_SCENARIO in
  master,partition-master) docker network disconnect "${project}_vedette" "$node" ;;
  master,freeze-master | master,kill-leader-mid-failover) docker pause "$node" ;;
  *) docker kill "$node" ;;
  esac
  exit ;;
mend)
  node=$(container "$DRILL_HOST")
  case $DRILL_ROLE,$DRILL_SCENARIO in
  master,partition-master) docker network connect --alias "$DRILL_HOST" "${project}_vedette" "$node" ;;
  master,freeze-master | master,kill-leader-mid-failover) docker unpause "$node" ;;
  *) docker start "$node" ;;
  esac
  exit ;;
'' | -*)
  echo "usage: $0 SCENARIO [option ...]; vedette drill list explains the scenarios" >&2
  exit 2 ;;
esac

here=$(cd "$(dirname "$0")" && pwd)
watch=$(container watch)
pid=$([ -z "$watch" ] || docker inspect -f '{{.State.Pid}}' "$watch")
[ "${pid:-0}" -gt 0 ] || { echo "the 'watch' container of project $project is not running: start it with docker-compose up -d" >&2; exit 2; }
program=${VEDETTE:-/proc/$pid/root/vedette}

# Resolve names with Docker's embedded DNS server, ignoring the host's /etc/hosts.
etc=$(mktemp -d)
trap 'rm -rf "$etc"' EXIT
echo 'nameserver 127.0.0.11' > "$etc/resolv.conf"
echo '127.0.0.1 localhost' > "$etc/hosts"
export COMPOSE_PROJECT_NAME="$project"
unshare --mount sh -c 'for f in resolv.conf hosts; do mount --bind "$1/$f" "/etc/$f"; done && shift && exec nsenter "$@"' sh "$etc" \
  --net="/proc/$pid/ns/net" \
  "$program" drill run "$@" --sentinel sentinel1:26379,sentinel2:26380,sentinel3:26381 \
  --exec-fault "'$here/drill.sh' break" --exec-heal "'$here/drill.sh' mend"
