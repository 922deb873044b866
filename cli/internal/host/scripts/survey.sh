# Describes this host for vedette apply, a fact per line. The host may not have Vedette yet.
# Arguments: the deployment's ID; "digest" or ""; "checks" or ""; the data directory that it should have, or ""; and
# HOST/PORT for each address to try. An installed host tries only those that begin with +.
set +e
same_file() { [ "$(stat -Lc %d:%i "$1")" = "$(stat -Lc %d:%i "$2" 2>/dev/null)" ]; }
id=$1 digest=$2 checks=$3 wanted_dir=$4
shift 4
echo "clock $(date +%s%N)"
read -r boot </proc/sys/kernel/random/boot_id # containers share it, and clones their machine ID
read -r machine </etc/machine-id
read -r name </proc/sys/kernel/hostname
echo "machine $boot $machine $name"
echo "arch $(uname -m)"
[ -d /run/systemd/system ] && echo systemd && systemctl --version | awk 'NR == 1 {print "systemd-version", $2}'
command -v dpkg >/dev/null && echo format deb
# Other systems may have rpm as a tool. Its database is then missing, and a query would create it, or it lacks the
# packages that the RPM requires.
rpm_has() { [ -d "$(rpm --eval "%{_dbpath}" 2>/dev/null)" ] && rpm --query --quiet "$@"; }
rpm_has --whatprovides coreutils && echo format rpm

version() { # BINARY
	set -- $("$1" version)
	version=$2
}
owner() { # of /usr/bin/vedette
	if rpm_has vedette; then # after an interrupted upgrade, it has two versions
		echo package rpm $(rpm --query --queryformat "%{VERSION} " vedette)
	elif status=$(dpkg-query -Wf '${Version} ${db:Status-Status}' vedette 2>/dev/null); then
		echo "package deb $status"
	fi
}
for binary in $(grep -Ehos "/usr/(local/)?bin/vedette" /etc/systemd/system/vedette-*.service) /usr/local/bin/vedette /usr/bin/vedette ""; do
	[ -e "$binary" ] && break
done
if [ "$binary" ]; then
	echo "binary $binary"
	version "$binary"
	echo "version $version"
	[ "$digest" ] && echo "digest $(sha256sum <$binary | cut -d " " -f 1)"
	same_file $binary /usr/bin/vedette && owner
fi

unit() { # ROLE UNIT
	file=/etc/systemd/system/$2.service
	[ -e "$file" ] || return
	state=$(systemctl show --property MainPID,UnitFileState "$2")
	pid=${state#*MainPID=}
	pid=${pid%%[!0-9]*}
	exe=/proc/$pid/exe stale="" port="" hold="" containers=""
	if [ -d "/proc/$pid" ] && ! [ -e "$exe" ]; then # root lacks CAP_SYS_PTRACE
		[ "$(stat -Lc %Z "$binary")" -gt "$(date -d "$(TZ=UTC systemctl show --value --property ExecMainStartTimestamp "$2")" +%s)" ] && stale=unknown
	elif [ -e "$exe" ] && ! same_file "$exe" "$binary" && ! cmp -s "$exe" "$binary"; then
		version "$exe"
		stale=${version:-unknown}
	fi
	if [ "$1" = proxy ]; then
		options=$(systemctl cat "$2" | grep -v "^#"; cat "$dir/sets")
		port=$(echo "$options" | sed -En "s/^(ExecStart=|--master).* --port[ =]([0-9]+).*/\2/p" | head -n 1)
		hold=$(echo "$options" | sed -En "s/.*--hold-timeout[ =]([0-9a-z.]+).*/\1/p" | tail -n 1)
		environment=$({ tr "\0" "\n" <"/proc/$pid/environ"; } 2>/dev/null) || environment=$options
		containers=$(echo "$environment" | sed -n "s/^.*VEDETTE_PROXY_CONTAINER_ADDRESS=//p" | tail -n 1)
	fi
	echo "unit $1" $state "Stale=$stale Port=$port Hold=$hold Containers=$containers"
}
bundle() { # ROLE NAME MANIFEST CERTIFICATE
	[ -e "$3" ] && grep -qs "\"id\": \"$id\"" "$3" || return
	echo "bundle $1 $2 $(awk '/END CERTIFICATE/ {exit} inside {printf "%s", $0} /BEGIN CERTIFICATE/ {inside = 1}' "$4")"
	installed=yes
}
manifest=/etc/vedette/bundle.json installed=""
if [ -e $manifest ] && bundle host "$(sed -En 's/^  "host": "(.*)".*/\1/p' $manifest)" $manifest /etc/vedette/tls/host.pem; then
	unit server vedette-server
	for dir in /var/lib/vedette/sets/*; do
		[ -e "$dir/server.conf" ] && echo configured && unit "server-${dir##*/}" "vedette-server-${dir##*/}"
	done
	unit sentinel vedette-sentinel
	[ -e /var/lib/vedette/server.conf ] || [ -e /var/lib/vedette-sentinel/sentinel.conf ] && echo configured
	sed -En 's/^  "rebuild": "(.*)".*/rebuild \1/p' $manifest
	echo "stamp $(cat /etc/vedette/applied.json)"
elif [ -e $manifest ]; then
	echo foreign
fi
for dir in /etc/vedette-proxy/*; do
	bundle proxy "${dir##*/}" "$dir/application.json" "$dir/tls/proxy.pem" && unit proxy "vedette-proxy-${dir##*/}"
done
for dir in /etc/vedette-backup/*; do
	role=backup
	grep -qs '"further": true' "$dir/backup.json" && role=backup-$(sed -En 's/^  "master": "(.*)".*/\1/p' "$dir/backup.json")
	bundle "$role" "${dir##*/}" "$dir/backup.json" "$dir/tls/backup.pem" && unit "$role" "vedette-backup-${dir##*/}"
done

for file in /var/lib/vedette/* /var/lib/vedette-sentinel/*; do
	[ -e "$file" ] && [ "${file##*/}" != lost+found ] && echo data
done
mounted=$(own_mount)
echo "data-directory $mounted"
if [ -L $server_dir ]; then
	echo "data-obstacle $server_dir is a link"
elif [ -z "$mounted" ] && { mountpoint -q $server_dir || [ -e $unit_dir/$data_mount ]; }; then
	echo "data-obstacle $server_dir has a mount of your own"
elif [ "$wanted_dir" ] && [ "$wanted_dir" != "$mounted" ] && realpath -m "$wanted_dir/" | grep -qF "$(realpath -m "${mounted:-$server_dir}")/"; then
	echo "data-obstacle it is inside the present directory"
elif [ "$wanted_dir" != "$mounted" ] && [ "$wanted_dir" ] && [ "$wanted_dir" != "$(cat $relocation 2>/dev/null)" ] &&
	[ "$(find "$wanted_dir/" -mindepth 1 -maxdepth 1 ! -name lost+found 2>/dev/null)" ]; then
	echo "data-obstacle $wanted_dir is not empty"
fi
du -sk $server_dir/ 2>/dev/null | awk '{print "data-size", $1}'
if [ -f /etc/vedette-operators/directory ]; then # the digest first, so that it is never that of a later copy
	echo "copy-digest $(sha256sum </etc/vedette-operators/directory | cut -d " " -f 1)"
	sed -n "2{s/^/copy /p;q}" /etc/vedette-operators/directory
fi

data=${wanted_dir:-$server_dir}
[ "$mounted" ] && [ -z "$wanted_dir" ] && data=/var/lib
until [ -d "$data/" ]; do
	data=${data%/*}
done
data=$data/
df -Pk $data | awk 'NR == 2 {print "disk", $4}'
awk '/^MemTotal:/ {print "memory", $2} $4 == "0A" {sub(/.*:/, "", $2); print "listening", $2}' /proc/meminfo /proc/net/tcp*
cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null | sed "s/^/memory-limit /" # of a container
[ "$checks" ] || exit 0

if file=$(mktemp $data/.vedette-fsync.XXXXXX); then
	exec 3>"$file"
	rm "$file"
	echo "fsync $(dd if=/dev/zero of=/dev/fd/3 bs=4096 count=10 oflag=dsync 2>&1 | awk '/copied/ {print $(NF-3) / 10}')"
fi
! command -v bash >/dev/null || for address; do
	[ "$installed" ] && [ "$address" = "${address#+}" ] && continue
	address=${address#+}
	{
		# shellcheck disable=SC2016 # for the inner shell
		reason=$(timeout 5 bash -c 'exec 3<>"/dev/tcp/$0"' "$address" 2>&1) ||
			echo "connect $address $(echo "${reason:-timed out}" | sed "s/.*: //; q")"
	} &
done
wait
