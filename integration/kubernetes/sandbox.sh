#!/bin/bash
# Runs a command, as root, where a Kubernetes cluster cannot affect the host: in new network, mount,
# PID, IPC, UTS and cgroup namespaces, and in new cgroups. There is no route to the host or beyond.
# The root file system, /sys and the global sysctls are read-only, and /run is empty, which hides the
# host's Docker and containerd. The command writes to $SANDBOX, which is removed afterward.
#
# Usage: sandbox.sh COMMAND [ARGUMENT ...]
# The files in $SANDBOX/logs are copied to $SANDBOX_LOGS, if that is set. Likewise, $SANDBOX/outputs is
# copied into $VEDETTE_TEST_RESULTS.
set -euo pipefail

# Prints "DIRECTORY TYPE OPTIONS" for each mounted cgroup hierarchy.
hierarchies() { awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup" { print $2, $3, $4 }' /proc/self/mounts; }

# Creates a cgroup in each hierarchy. In version 1 it is a child of ours, so that our limits apply.
# Version 2 cannot enable controllers below a cgroup that has processes.
create_cgroups() {
  local dir type options parent
  while read -r dir type options; do
    parent=$dir
    [ "$type" = cgroup2 ] || parent=$dir$(awk -F: -v have=",$options," 'index(have, "," $2 ",") { print $3 }' /proc/self/cgroup)
    dir=$parent/${SANDBOX##*/}
    mkdir "$dir"
    cgroups+=("$dir")
    if [[ $type = cgroup && ,$options, = *,cpuset,* ]]; then
      cat "$parent/cpuset.cpus" >"$dir/cpuset.cpus"
      cat "$parent/cpuset.mems" >"$dir/cpuset.mems"
    fi
    # By default, the whole cluster would get the CPU share of one process.
    [ ! -f "$dir/cpu.shares" ] || echo 4096 >"$dir/cpu.shares"
  done < <(hierarchies)
}

clean_up() {
  trap '' INT TERM HUP
  [ -z "$child" ] || kill -KILL "$child" 2>/dev/null || true # ends the PID namespace
  local dir
  for dir in "${cgroups[@]}"; do
    for _ in $(seq 100); do
      find "$dir" -depth -type d -exec rmdir {} + 2>/dev/null && continue 2
      sleep 0.2
    done
    echo "sandbox.sh: cannot remove the cgroup $dir" >&2
  done
  if [ -n "${SANDBOX_LOGS:-}" ]; then
    mkdir -p "$SANDBOX_LOGS"
    cp -r "$SANDBOX/logs/." "$SANDBOX_LOGS"
  fi
  if [ -n "${VEDETTE_TEST_RESULTS:-}" ] && [ -d "$SANDBOX/outputs" ]; then
    cp -r "$SANDBOX/outputs" "$VEDETTE_TEST_RESULTS/"
  fi
  rm -rf --one-file-system "$SANDBOX"
}

outside() {
  [ "$(id -u)" = 0 ] || { echo 'sandbox.sh: must run as root' >&2 && exit 1; }
  SANDBOX=$(mktemp -d /var/tmp/vedette-kube.XXXXXX)
  export SANDBOX
  cgroups=() child=
  trap clean_up EXIT
  trap 'exit 130' INT TERM HUP
  mkdir "$SANDBOX"/{logs,tmp}
  create_cgroups
  (
    for dir in "${cgroups[@]}"; do echo "$BASHPID" >"$dir/cgroup.procs"; done
    exec unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --mount-proc "$0" --inside "$@"
  ) &
  child=$!
  local status=0
  wait "$child" || status=$?
  child=
  exit "$status"
}

# Mounts the sysfs of the new network namespace, with only the new cgroups below it.
mount_sys() {
  local mounted dir type options
  mounted=$(hierarchies)
  umount --recursive /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while read -r dir type options; do
    mkdir -p "$dir"
    mount -t "$type" -o "$options" "$type" "$dir"
  done <<<"$mounted"
  # Move to a sibling of the pods' cgroup, or each thread would get the CPU share of all pods together.
  for dir in /sys/fs/cgroup /sys/fs/cgroup/*; do
    if [ -f "$dir/cpu.shares" ] || [ -f "$dir/cgroup.controllers" ]; then
      mkdir "$dir/system"
      echo 1 >"$dir/system/cgroup.procs"
    fi
  done
  if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
    sed 's/[a-z_]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
  fi
}

# Only /proc/sys/net belongs to a namespace. The kubelet insists on setting six global tunables, so it
# gets ordinary files in their place.
protect_sysctls() {
  local name
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
    cat "/proc/sys/$name" >"/run/${name##*/}"
    mount --bind "/run/${name##*/}" "/proc/sys/$name"
  done
}

inside() {
  [ $$ = 1 ] || { echo 'sandbox.sh: --inside is for internal use' >&2 && exit 1; }
  mount --bind "$SANDBOX" "$SANDBOX"
  mount -t tmpfs tmpfs /run
  mount_sys
  protect_sysctls
  mount -o remount,bind,ro /
  export HOME=$SANDBOX TMPDIR=$SANDBOX/tmp
  "$@" &
  wait $! # as process 1, the shell also reaps orphans
}

if [ "${1:-}" = --inside ]; then
  shift
  inside "$@"
else
  outside "$@"
fi
