# Installs the software on the input, unless a process would not start with it. Restarts nothing.
# Arguments: "deb", "rpm", or "" for a binary; its digest; the installed binary; true to keep that as .old; seconds
# to wait for the package manager's lock.
format=$1 installed=$3 keep_old=$4 patience=$5
target=${installed:-$default_binary}
if [ "$format" ]; then
	target=$default_binary
fi
receive "$format" "$2" "${target%/*}"
"$candidate" version
rejection=$(check_candidate "$installed" "") || fail "the installed version was kept, because this one rejects $rejection"

if [ -z "$format" ]; then
	sync "$candidate"
	if $keep_old; then
		ln -f "$target" "$target.old"
	fi
	mv "$candidate" "$target"
	exit
fi

if [ "$format" = rpm ]; then
	locked="transaction lock .*temporarily unavailable"
	set -- rpm --upgrade --oldpackage --replacepkgs # like dpkg, it then accepts an older or the same version
else
	locked="locked by another process"
	set -- dpkg --install
fi
deadline=$(($(date +%s) + patience))
until output=$("$@" "$received" 2>&1); do
	if ! echo "$output" | grep -q "$locked" || [ "$(date +%s)" -ge "$deadline" ]; then
		fail "$output"
	fi
	echo "Waiting for another program to release $1's lock."
	sleep 5
done
# The units of a host that had a binary keep their path.
[ "$installed" != "$default_binary" ] || ln -sf /usr/bin/vedette "$default_binary"
