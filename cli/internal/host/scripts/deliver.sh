# Installs the software on the input, unless a process would not start with it. Restarts nothing.
# Arguments: true for a package; its digest; the installed binary; true to keep that as .old; seconds to wait for dpkg.
is_package=$1 installed=$3 keep_old=$4 patience=$5
target=${installed:-$default_binary}
if $is_package; then
	target=$default_binary
fi
receive "$is_package" "$2" "${target%/*}"
"$candidate" version
rejection=$(check_candidate "$installed" "") || fail "the installed version was kept, because this one rejects $rejection"

if ! $is_package; then
	sync "$candidate"
	if $keep_old; then
		ln -f "$target" "$target.old"
	fi
	mv "$candidate" "$target"
	exit
fi

deadline=$(($(date +%s) + patience))
until output=$(dpkg --install "$received" 2>&1); do
	if ! echo "$output" | grep -q "locked by another process" || [ "$(date +%s)" -ge "$deadline" ]; then
		fail "$output"
	fi
	echo "Waiting for another program to release dpkg's lock."
	sleep 5
done
# The units of a host that had a binary keep their path.
[ "$installed" != "$default_binary" ] || ln -sf /usr/bin/vedette "$default_binary"
