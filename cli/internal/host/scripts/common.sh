# This file precedes each of the others. They run as root, in sh -e.
# They use its variables, and some split lists into words.
# shellcheck disable=SC2034,SC2046,SC2086
export LC_ALL=C
umask 022
config_dir=/etc/vedette server_dir=/var/lib/vedette sentinel_dir=/var/lib/vedette-sentinel unit_dir=/etc/systemd/system
default_binary=/usr/local/bin/vedette
data_mount=var-lib-vedette.mount relocation=/var/lib/vedette-relocation

fail() {
	echo "$*" >&2
	exit 1
}

# own_mount prints the directory that relocate.sh has mounted on the usual one. An operator's unit has the same name.
own_mount() {
	if grep -qsx "# Written by vedette apply." "$unit_dir/$data_mount"; then
		sed -n "s/^What=//p" "$unit_dir/$data_mount"
	fi
}

# as_service runs a command as the user of the data servers and the sentinel. Root must not follow their links.
as_service() { (cd / && runuser -u vedette -- "$@"); }

# binary_of FORMAT FILE prints the binary in a package. A minimal RPM-based system may have only one of cpio and tar.
binary_of() {
	if [ "$1" = deb ]; then
		dpkg-deb --fsys-tarfile "$2" | tar -xO ./usr/bin/vedette
	elif command -v cpio >/dev/null; then
		rpm2cpio "$2" | cpio --extract --quiet --to-stdout ./usr/bin/vedette
	else
		rpm2archive - <"$2" | tar -xzO ./usr/bin/vedette
	fi
}

# receive FORMAT DIGEST DIRECTORY stores its input as $received, and sets $candidate to the binary in it. Both are
# in the directory, which must allow programs, until the script ends.
receive() {
	mkdir -p "$3"
	received=$(mktemp "$3/.vedette.XXXXXX") candidate=$received
	trap 'rm -f "$received" "$received.binary"' EXIT
	trap 'exit 1' HUP PIPE TERM
	cat >"$received"
	[ "$(sha256sum <"$received")" = "$2  -" ] || fail "the file was damaged in transit"
	if [ "$1" ]; then
		candidate=$received.binary
		binary_of "$1" "$received" >"$candidate"
	fi
	chmod 755 "$candidate"
}

# would_start BINARY FILE OMITTED [LINES] prints why a process would not start, and fails. Its configuration is the
# file, without the directives that match the pattern OMITTED, and with the lines.
would_start() {
	role=${2##*/}
	# shellcheck disable=SC2016 # for the inner shell
	as_service sh -c '
		copy=$(mktemp) || exit
		trap "rm -f $copy" EXIT
		{ grep -Ev "^($4) " "$3"; printf %s "$5"; } >"$copy"
		reason=$("$1" check-start "$2" "$copy" 2>&1) && exit
		line=$(echo "$reason" | sed -En "s|.*$copy:([0-9]+):.*|\1|p" | head -n 1)
		directive=$(sed -En "${line:-1}s/^((sentinel )?[a-z-]+).*/, at the directive \1/p" "$copy")
		echo "$3$([ "$line" ] && echo "$directive"): $(echo "$reason" | sed -E "s|^It would not start: ($copy:[0-9]+: )?||" | tr "\n" " ")"
		exit 1' sh "$1" "${role%.conf}" "$2" "${3:-#}" "${4:-}"
}

# check_candidate INSTALLED OMITTED is like would_start for $candidate and each process that starts with the installed
# binary. One that starts with neither is no reason to keep that.
check_candidate() {
	[ -e "$config_dir/tls/host.pem" ] || return 0
	for file in "$server_dir/server.conf" "$server_dir"/sets/*/server.conf "$sentinel_dir/sentinel.conf"; do
		[ -e "$file" ] || continue
		rejection=$(would_start "$candidate" "$file" "$2") && continue
		if [ "$1" ] && would_start "$1" "$file" "" >/dev/null && "$candidate" --help | grep -qw check-start; then
			echo "$rejection"
			return 1
		fi
	done
}
